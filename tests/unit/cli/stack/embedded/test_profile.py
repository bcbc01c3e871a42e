"""Tokens of the embedded issuer, and the profile that the CLI uses."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest
from click.testing import CliRunner

from harness.servers.http_server import QuietHandler, listening
from polyshare.cli.start.login import login
from polyshare.client import Client
from polyshare.client.profile import save_profile
from polyshare.core.domain.assets import Role
from polyshare.errors import Invalid, Misconfigured, Unauthenticated, Unavailable
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator
from polyshare.stack.embedded.issuer import issue
from polyshare.stack.embedded.profile import make_profile, save_as_current
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json, write_json

ISSUER = "http://127.0.0.1:8080/issuer"


@pytest.fixture
def layout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Layout:
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "config/profile.json"))
    monkeypatch.setattr(Client, "list", lambda *_, **__: None)  # with it, login asks the registry about the token
    made = Layout(tmp_path / "data")
    made.make()
    Keyring(made).make()
    settings = {
        "functions_url": "http://127.0.0.1:8080/{function}",
        "jwt_issuer": ISSUER,
        "ledger_public_rpc": "http://x",
    }
    write_json(made.settings, settings | {"trust_root": {"chain_id": 1337, "registry": "0x00", "definitions": {}}})
    return made


def key_of(layout: Layout) -> dict[str, str]:
    key: dict[str, str] = read_json(Keyring(layout).path("issuer.jwk"))
    return key


def test_token_contains_subject_and_roles(layout: Layout) -> None:
    token = issue(key_of(layout), ISSUER, "ann", {"acme": "publisher", "else": "reader"}, 60)
    caller = TokenAuthenticator(AcceptedIssuer(ISSUER, str(layout.jwks))).caller(f"Bearer {token}", time.time())
    assert caller.subject == "ann"
    assert caller.organisations == {"acme": Role.PUBLISHER, "else": Role.READER}


def test_token_expires(layout: Layout) -> None:
    token = issue(key_of(layout), ISSUER, "ann", {"acme": "publisher"}, 60)
    with pytest.raises(Unauthenticated):
        TokenAuthenticator(AcceptedIssuer(ISSUER, str(layout.jwks))).caller(f"Bearer {token}", time.time() + 61)


@pytest.mark.parametrize(
    ("subject", "organisations"),
    [("", {"a": "admin"}), ("x" * 256, {"a": "admin"}), ("ann", {"A b": "admin"}), ("ann", {"a": "king"})],
)
def test_tokens_for_invalid_subjects_or_roles_are_refused(
    layout: Layout, subject: str, organisations: dict[str, str]
) -> None:
    with pytest.raises(Invalid):
        issue(key_of(layout), ISSUER, subject, organisations, 60)


def test_published_keys_are_public_and_secrets_are_created_once(layout: Layout) -> None:
    assert "d" not in json.loads(layout.jwks.read_bytes())["keys"][0]
    before = {path.name: path.read_bytes() for path in layout.secrets.iterdir()}
    Keyring(layout).make()
    assert {path.name: path.read_bytes() for path in layout.secrets.iterdir()} == before


def test_profile_of_a_remote_registry_is_not_overwritten(layout: Layout, tmp_path: Path) -> None:
    current = tmp_path / "config/profile.json"
    assert save_as_current(make_profile(layout)) == current
    assert save_as_current(make_profile(layout)) == current
    write_json(current, {"url": "https://{function}.models.example.org", "token": "t"})
    assert save_as_current(make_profile(layout)) is None
    assert read_json(current)["token"] == "t"


def test_new_login_keeps_the_signers_that_the_user_trusts(layout: Layout, tmp_path: Path) -> None:
    current, signers = tmp_path / "config/profile.json", {"alice": "ssh-ed25519 AAAA"}
    profile = make_profile(layout)
    save_profile(current, {**profile, "ledger": {**profile["ledger"], "signers": signers}})
    assert CliRunner().invoke(login, ["--data", str(layout.data)]).exit_code == 0
    assert read_json(current)["ledger"]["signers"] == signers


def test_login_to_a_remote_registry_saves_url_and_token(layout: Layout, tmp_path: Path) -> None:
    class WithoutIssuer(QuietHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"authority": "", "ledger": {}}')

    with listening(WithoutIssuer) as url:
        arguments = ["--url", url, "--organisation", "acme", "--json"]
        done = CliRunner().invoke(login, arguments, input="the-token\n")
    assert done.exit_code == 0, done.output
    assert "the-token" not in done.output
    assert read_json(tmp_path / "config/profile.json") == {
        "url": url + "/{function}",
        "token": "the-token",
        "organisation": "acme",
        "authority": "",
        "ledger": {},
    }


def test_next_login_keeps_what_an_invitation_pinned(layout: Layout, tmp_path: Path) -> None:
    pinned = {"authority": "the registry's own", "ledger": {"chain_id": 1337}}
    save_profile(tmp_path / "config/profile.json", {"url": "https://models.example.org/{function}", **pinned})
    done = CliRunner().invoke(login, ["--url", "https://models.example.org", "--token", "new"])
    assert done.exit_code == 0, done.output
    saved = read_json(tmp_path / "config/profile.json")
    assert {name: saved[name] for name in ("token", *pinned)} == {"token": "new", **pinned}


def test_trust_root_from_the_operator_replaces_that_of_the_first_use(layout: Layout, tmp_path: Path) -> None:
    contracts = {"chain_id": 1, "registry": "0x" + "11" * 20, "definitions": {}}
    first = {**contracts, "rpc": "https://node", "validators": {"block": 1, "addresses": ["0x" + "22" * 20]}}
    known = {"url": "https://models.example.org/{function}", "ledger": {**first, "first_use": True}}
    save_profile(tmp_path / "config/profile.json", known)
    given = {**contracts, "log": {"key": "log+1234+key", "witnesses": [], "quorum": 0}}
    write_json(tmp_path / "trust.json", given)
    arguments = ["--url", "https://models.example.org", "--token", "t", "--trust-root", str(tmp_path / "trust.json")]
    done = CliRunner().invoke(login, arguments)
    assert done.exit_code == 0, done.output
    assert read_json(tmp_path / "config/profile.json")["ledger"] == {**given, "rpc": "https://node"}


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["--url", "http://127.0.0.1:1"], Unavailable),
        (["--url", "https://{function}.x", "--role", "admin"], Invalid),
        (["--token", "x"], Invalid),
        (["--data", "/nowhere"], Misconfigured),
    ],
)
def test_invalid_login_changes_nothing(
    layout: Layout, tmp_path: Path, arguments: list[str], error: type[Exception]
) -> None:
    done = CliRunner().invoke(login, arguments, input="t\n")
    assert isinstance(done.exception, error)
    assert not (tmp_path / "config/profile.json").exists()
