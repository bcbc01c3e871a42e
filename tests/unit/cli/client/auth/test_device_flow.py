"""Renewing a token while the user logs in elsewhere."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness.servers.http_server import QuietHandler, listening
from polyshare.cli import main
from polyshare.client.auth.device_flow import ProfileToken
from polyshare.client.profile import Profile, read_profile, save_profile


class Issuer(QuietHandler):
    def do_GET(self) -> None:
        trust = {"chain_id": 1, "registry": "0x" + "11" * 20, "definitions": {}, "rpc": None}
        self._answer({"token_endpoint": f"http://{self.headers['host']}/token", **trust})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self._answer({"access_token": "renewed", "refresh_token": "next", "expires_in": 300})

    def _answer(self, document: dict[str, Any]) -> None:
        data = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


@pytest.fixture
def profile(tmp_path: Path) -> Iterator[dict[str, Any]]:
    with listening(Issuer) as issuer:
        renewal = {"issuer": issuer, "client": "polyshare", "refresh": "first", "expires": 0}
        saved = {"url": "https://one.example.org", "token": "ended", "renewal": renewal}
        save_profile(tmp_path / "profile.json", saved)
        yield saved


def test_renewed_token_is_kept(profile: dict[str, Any], tmp_path: Path) -> None:
    path = tmp_path / "profile.json"
    assert ProfileToken(Profile(**profile, path=path)).token() == "renewed"
    assert ProfileToken(Profile.read({"POLYSHARE_CONFIG": str(path)})).token() == "renewed"


def test_pinning_keeps_a_token_that_is_renewed_meanwhile(
    profile: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "profile.json"
    monkeypatch.setenv("POLYSHARE_CONFIG", str(path))
    save_profile(path, {**profile, "url": profile["renewal"]["issuer"]})
    assert main(["trust", "pin"]) == 0
    saved = read_profile(path)
    assert saved["ledger"]["chain_id"] == 1
    assert (saved["token"], saved["renewal"]["refresh"]) == ("renewed", "next")


@pytest.mark.parametrize("renewal", [{}, {"expires": 2e9}])
def test_registry_gets_no_token_of_another(profile: dict[str, Any], tmp_path: Path, renewal: dict[str, Any]) -> None:
    session = ProfileToken(Profile(**profile, path=tmp_path / "profile.json"))
    other = {"url": "https://two.example.org", "token": "for the other", "renewal": renewal}
    save_profile(tmp_path / "profile.json", other)
    assert session.token() == "renewed"
    assert read_profile(tmp_path / "profile.json") == other
