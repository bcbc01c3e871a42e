"""A token crosses a network as plain text only on request. A proxy on this machine stands for that network."""

import json
import time

import pytest

from harness.servers.http_server import reply, running, server_for
from polyshare import Client, Misconfigured
from polyshare.cli import main
from polyshare.client import Profile

URL = "http://registry.test"


@pytest.fixture
def seen(monkeypatch, tmp_path):
    """The Authorization header of each request that the network carries."""
    headers = []

    def respond(request, body):
        headers.append(request.headers["authorization"])
        reply(request, 200, json.dumps({"assets": [], "cursor": None}).encode())

    with running(server_for(respond)) as proxy:
        for name in ("POLYSHARE_URL", "POLYSHARE_TOKEN", "POLYSHARE_ALLOW_HTTP", "NO_PROXY", "no_proxy"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
        yield headers


def test_token_is_not_sent(seen, capsys):
    with pytest.raises(Misconfigured, match="POLYSHARE_ALLOW_HTTP=1"):
        Client(url=URL, token="secret").list()
    assert main(["login", "--url", URL, "--token", "secret"]) != 0
    assert "use an https:// address" in capsys.readouterr().err
    assert seen == []


def test_refresh_token_is_not_sent(seen, tmp_path):
    renewal = {"issuer": URL, "client": "cli", "refresh": "secret", "expires": time.time()}
    saved = tmp_path / "profile.json"
    saved.write_text(json.dumps({"url": "http://127.0.0.1:9", "token": "old", "renewal": renewal}))
    saved.chmod(0o600)
    with pytest.raises(Misconfigured, match=URL):
        Client(Profile.read()).list()
    assert seen == []


def test_public_assets_need_no_setting(seen):
    assert Client(url=URL).list().assets == []
    assert seen == [None]


def test_login_remembers_the_setting(seen, monkeypatch):
    monkeypatch.setenv("POLYSHARE_ALLOW_HTTP", "1")
    Client(url=URL, token="first").list()
    assert main(["login", "--url", URL, "--token", "second"]) == 0
    monkeypatch.delenv("POLYSHARE_ALLOW_HTTP")
    assert main(["login", "--url", URL, "--token", "third"]) == 0
    assert main(["list"]) == 0
    assert list(dict.fromkeys(seen)) == ["Bearer first", "Bearer second", "Bearer third"]
