"""The tests of client/files/test_stale_folder.py on the command line."""

import pytest

from harness.samples.folders import read, write
from polyshare.cli import main


@pytest.mark.parametrize("command", [("dataset", "add"), ("model", "import")])
def test_a_stale_folder_is_refused_until_its_user_insists(alice, tmp_path, command, capsys):
    assert main([*command, str(write(tmp_path / "first", {"a.csv": "1"})), "--name", "acme/data"]) == 0
    monday, tuesday = (alice.fetch("acme/data", tmp_path / day).folder for day in ("monday", "tuesday"))
    for rows in ("2", "3"):
        assert main([*command, str(write(monday, {"a.csv": rows})), "--name", "acme/data"]) == 0
    stale = [*command, str(write(tuesday, {"a.csv": "4"})), "--name", "acme/data"]
    assert main(stale) == 1
    assert "Fetch acme/data@3 into a new folder" in capsys.readouterr().err
    assert read(alice.fetch("acme/data", tmp_path / "newest").folder) == {"a.csv": "3"}
    assert main([*stale, "--allow-stale"]) == 0
    assert main(stale) == 0, "the folder is now a copy of the newest version"
