import shlex

import pytest

from harness.worlds.sites import two_sites
from harness.worlds.world import ADMIN
from polyshare.cli import main
from polyshare.client.profile import save_profile


@pytest.fixture
def sites(tmp_path, monkeypatch):
    for kind in ("CACHE", "STATE"):
        monkeypatch.setenv(f"XDG_{kind}_HOME", str(tmp_path / kind.lower()))
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    monkeypatch.chdir(tmp_path)
    with two_sites(tmp_path) as found:
        yield found


@pytest.fixture
def polyshare(sites, capsys):
    """Runs a command as the admin of a site, or as somebody without a registry who has pinned the origin."""

    def run(site, command, expect=0):
        saved = {"ledger": (site or sites.origin).profile.ledger}
        if site:
            saved |= {"url": site.profile.url, "token": site.server.token(ADMIN), "organisation": "acme"}
        save_profile(sites.folder / "profile.json", saved)
        code = main(shlex.split(command))
        printed = capsys.readouterr()
        assert code == expect, printed
        return " ".join((printed.out + printed.err).split())

    return run
