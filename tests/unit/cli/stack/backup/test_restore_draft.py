"""The tests of stack/backup/test_restore_draft.py on the command line."""

import pytest

from polyshare.cli import main
from polyshare.stack.folder.layout import Layout
from polyshare.stack.folder.restore_draft import drafting

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")

FIRST = {"trust_root.json": "first", "ledger/journal": "first", "caddy/key": "only in the first"}


@pytest.fixture
def layout(tmp_path):
    return Layout(tmp_path / "my data")


def files_in(layout):
    return {str(path.relative_to(layout.data)): path.read_text() for path in layout.data.rglob("*") if path.is_file()}


def leave_unfinished(layout, files):
    with pytest.raises(KeyboardInterrupt), drafting(layout, ["/backup"]) as draft:  # noqa: PT012
        draft.begin()
        for name in files:
            (draft.layout.data / name).parent.mkdir(exist_ok=True)
            (draft.layout.data / name).write_text("left over")
        draft.move_out()
        raise KeyboardInterrupt


@pytest.mark.parametrize("command", ["rebuild", "backup other", "check", "service install --print", "witness new-log"])
def test_commands_of_the_operator_name_the_restore(layout, capsys, monkeypatch, command):
    monkeypatch.chdir(layout.data.parent)
    leave_unfinished(layout, FIRST)
    before = files_in(layout)
    assert main([*command.split(), "--data", str(layout.data)]) == 1
    assert f"run polyshare restore /backup --data '{layout.data}'" in capsys.readouterr().err
    assert files_in(layout) == before


def test_outside_database_is_refused_before_any_change(layout, capsys, monkeypatch):
    variable = "POLYSHARE_DATABASE"
    monkeypatch.setenv(variable, "unused")
    assert main(["restore", str(layout.data.parent), "--data", str(layout.data)]) == 2
    assert f"unset {variable}" in capsys.readouterr().err
    assert not layout.data.exists()
