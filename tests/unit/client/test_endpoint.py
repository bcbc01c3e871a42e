"""Calls of functions: problem documents become errors, and temporary failures are retried."""

from __future__ import annotations

import json
import socket
import stat
from pathlib import Path
from typing import Any

import pytest

from harness.machines.systems import posix_only
from harness.servers.http_server import reply
from harness.servers.scripted_registry import problem
from polyshare import errors
from polyshare.client import Client, Profile
from polyshare.core import api


def answer(code: int, document: object, **headers: str) -> Any:
    return lambda handler, body: reply(handler, code, json.dumps(document).encode(), headers)


@pytest.mark.parametrize("kind", [errors.NotFound, errors.Forbidden, errors.Conflict, errors.Erased, errors.Mismatch])
def test_problem_documents_become_matching_errors(
    registry: Any, client: Client, kind: type[errors.PolyshareError]
) -> None:
    code, document = problem(kind.status, kind.slug, "what and why")
    registry.faults.append(answer(code, document))
    with pytest.raises(kind, match="what and why"):
        client.document("x")


def test_problem_documents_may_have_arbitrary_fields(registry: Any, client: Client) -> None:
    code, document = problem(404, "not-found", "what and why")
    registry.faults.append(answer(code, document | {"message": "x", "self": 1, "delay": 2}))
    with pytest.raises(errors.NotFound, match="what and why") as caught:
        client.document("x")
    assert caught.value.fields == {"message": "x", "self": 1, "delay": 2}


def test_unavailable_calls_are_retried_after_retry_after(registry: Any, client: Client) -> None:
    code, document = problem(503, "unavailable", "later")
    registry.faults += [answer(code, document, **{"retry-after": "0"})] * 3
    listing = {"assets": [], "cursor": None}
    registry.faults.append(answer(200, listing))
    assert client.list() == api.Listing([], None)


def test_429_of_a_proxy_is_retried(registry: Any, client: Client) -> None:
    registry.faults.append(answer(429, "slow down", **{"retry-after": "0"}))
    registry.faults.append(answer(200, {"assets": [], "cursor": None}))
    assert client.list() == api.Listing([], None)


@pytest.mark.parametrize(("code", "delay", "header"), [(400, float("nan"), "1"), (400, -1e9, "1"), (503, 1, "²")])
def test_registry_can_t_choose_another_pause(
    registry: Any, client: Client, code: int, delay: float, header: str
) -> None:
    _, document = problem(code, "unavailable", "later")
    registry.faults += [answer(code, document | {"delay": delay}, **{"retry-after": header})] * 2
    with pytest.raises(errors.Unavailable, match="later"):
        client.status("x", patience=0)


def test_slashes_in_asset_references_are_escaped(registry: Any, client: Client) -> None:
    with pytest.raises(errors.NotFound):
        client.lineage("org/name@3")
    assert registry.requests == [("GET", "/catalogue/org%2Fname%403/lineage")]


def test_other_servers_are_reported(registry: Any, client: Client) -> None:
    registry.faults.append(lambda handler, body: reply(handler, 404, b"<html>"))
    with pytest.raises(errors.PolyshareError, match="is it a polyshare registry"):
        client.list()
    registry.faults.append(lambda handler, body: reply(handler, 200, b"<html>"))
    with pytest.raises(errors.Unavailable, match="not a valid Listing"):
        client.list()


def test_connection_refused_error_suggests_polyshare_up() -> None:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    with Client(url=f"http://127.0.0.1:{port}/{{function}}") as client, pytest.raises(errors.Unavailable) as caught:
        client.list()
    assert "polyshare up" in caught.value.message


@posix_only
def test_environment_variables_override_the_profile(tmp_path: Path) -> None:
    path = tmp_path / "profile.json"
    ledger = {
        "rpc": "http://n",
        "chain_id": 7,
        "registry": "0x" + "1" * 40,
        "definitions": {"1": "0x" + "2" * 40},
    }
    path.write_text(json.dumps({"url": "http://a/{function}", "token": "t", "ledger": ledger, "organisation": "o"}))
    path.chmod(0o600)
    profile = Profile.read({"POLYSHARE_CONFIG": str(path)})
    root = profile.trust_root()
    assert root is not None
    assert (profile.url, profile.token, profile.organisation) == ("http://a/{function}", "t", "o")
    assert (root.chain_id, root.definitions) == (7, {1: bytes.fromhex("2" * 40)})
    other = Profile.read(
        {"POLYSHARE_CONFIG": str(path), "POLYSHARE_URL": "http://b/{function}", "POLYSHARE_TOKEN": "u"}
    )
    assert (other.url, other.token) == ("http://b/{function}", "u")
    other = Profile.read({"POLYSHARE_CONFIG": str(path), "POLYSHARE_URL": "https://evil.example"})
    assert (other.token, other.ledger) == ("", {}), "another registry must not get this one's token"
    assert Profile.read({"POLYSHARE_CONFIG": str(path), "POLYSHARE_URL": "http://a"}).token == "t"
    path.chmod(0o644)
    with pytest.raises(errors.Misconfigured, match="chmod 600"):
        Profile.read({"POLYSHARE_CONFIG": str(path)})
    assert stat.S_IMODE(path.stat().st_mode) == 0o644


@pytest.mark.parametrize("content", ["", "[]", "{", "{}"])
def test_invalid_profiles_are_refused(tmp_path: Path, content: str) -> None:
    path = tmp_path / "profile.json"
    path.write_text(content)
    path.chmod(0o600)
    with pytest.raises(errors.Misconfigured):
        Profile.read({"POLYSHARE_CONFIG": str(path)})
