"""The tests of registry/operations/evaluations/test_requirements.py on the command line."""

from harness.worlds.scored_models import (
    add_rows,
)
from harness.worlds.vouched_registry import vouched_registry
from polyshare.cli import main
from polyshare.client.profile import save_profile


def test_only_the_command_line_advises_its_option_to_wait(tmp_path, monkeypatch, capsys):
    with vouched_registry(tmp_path / "registry") as (server, profile):
        server.world.imported(name="late")
        add_rows(server.world)
        refused = server.call("evaluate", "POST", "/", {"model": "acme/late", "dataset": "acme/march"})
        assert (refused.status, refused.json["unfinished"], b"--wait" in refused.body) == (409, True, False)
        save_profile(tmp_path / "profile.json", {"url": profile.url, "token": profile.token, "organisation": "acme"})
        monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
        assert main(["evaluate", "acme/late", "--dataset", "acme/march"]) != 0
    assert "translate it, or add --wait" in capsys.readouterr().err
