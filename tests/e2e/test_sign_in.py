"""People sign in at an issuer of their own, stay signed in, and give machines limited tokens."""

from __future__ import annotations

import json
import re
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from harness.machines.machine import Machine, polyshare_command
from harness.paths import ROOT
from harness.servers.http_server import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def issuer() -> Iterator[str]:
    port = free_port()
    command = ["node", str(ROOT / "harness/servers/issuer.mjs"), str(port)]
    pipe = subprocess.PIPE  # the issuer ends when its input is closed
    with subprocess.Popen(command, cwd=ROOT, stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdout is not None
        assert any(line == "ready\n" for line in process.stdout)
        yield f"http://127.0.0.1:{port}"


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory, issuer: str) -> Iterator[Machine]:
    groups = json.dumps({"ml": {"acme": "publisher"}, "guests": {"acme": "reader"}})
    chosen = {"ISSUER": issuer, "CLIENT": "polyshare", "AUDIENCE": "registry", "GROUPS": groups}
    settings = {f"POLYSHARE_OIDC_{name}": value for name, value in chosen.items()}
    with Machine(tmp_path_factory.mktemp("sign-in"), **settings).running() as machine:
        yield machine


def sign_in(machine: Machine, issuer: str, user: str, group: str) -> None:
    """Log in as a user does who confirms the code in a browser."""
    url = machine.state["url"].removesuffix("/{function}")
    environ = {**machine.environ, "POLYSHARE_CONFIG": str(machine.home / f"{user}.json")}
    command = [polyshare_command(), "login", "--url", url, "--organisation", "acme"]
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, env=environ, text=True, **pipes) as login:
        assert login.stdin is not None
        assert login.stderr is not None
        login.stdin.write("\n")  # yes, sign in there
        login.stdin.flush()
        assert f"open {issuer}/device?user_code=" in login.stderr.readline()
        code = re.findall(r"\S+", login.stderr.readline())[-1]
        assert httpx.get(f"{issuer}/approve/{code}/{user}/{group}").text == "approved"
        assert login.wait(30) == 0, login.stderr.read()


def test_people_sign_in_with_their_groups_and_stay_signed_in(registry: Machine, issuer: str) -> None:
    (registry.home / "data.csv").write_text("x,y\n1,2\n")
    sign_in(registry, issuer, "bob", "guests")
    sign_in(registry, issuer, "alice", "ml")
    as_alice, as_bob = ({"POLYSHARE_CONFIG": str(registry.home / f"{user}.json")} for user in ("alice", "bob"))
    registry.polyshare("dataset", "add", "data.csv", "--name", "shared", environ=as_alice)
    registry.polyshare("fetch", "acme/shared", "-o", "copy", environ=as_bob)
    refused = registry.polyshare("dataset", "add", "data.csv", "--name", "own", environ=as_bob, expect=1)
    assert "publisher" in refused.stderr

    first = json.loads((registry.home / "alice.json").read_text())["token"]
    time.sleep(2.5)  # the token's last minute begins
    with ThreadPoolExecutor(4) as pool:  # a refresh token works once, and using it twice ends the session
        list(pool.map(lambda _: registry.polyshare("show", "acme/shared", environ=as_alice), range(4)))
    assert json.loads((registry.home / "alice.json").read_text())["token"] != first
    time.sleep(2.5)
    registry.polyshare("show", "acme/shared", environ=as_alice)


def test_machines_get_limited_tokens(registry: Machine) -> None:
    (registry.home / "data.csv").write_text("x,y\n1,2\n")
    token = registry.polyshare("token", "create", "ci", "--role", "reader", "--days", "7").stdout.strip()
    registry.polyshare("dataset", "add", "data.csv", "--name", "shared")
    machine = {"POLYSHARE_TOKEN": token, "POLYSHARE_URL": registry.state["url"]}
    registry.polyshare("fetch", "local/shared", "-o", "by-token", environ=machine)
    assert "publisher" in registry.polyshare("dataset", "add", "data.csv", environ=machine, expect=1).stderr
    assert (
        "log in" in registry.polyshare("token", "create", "more", "--role", "reader", environ=machine, expect=1).stderr
    )
    assert "revoke it" in registry.polyshare("token", "create", "ci", expect=1).stderr
    assert "ci" in registry.polyshare("token", "list").stdout
    registry.polyshare("token", "revoke", "ci")
    assert "revoked or has expired" in registry.polyshare("list", environ=machine, expect=1).stderr
    assert "no token" in registry.polyshare("token", "revoke", "ci", expect=1).stderr
    url = registry.state["url"].removesuffix("/{function}")
    assert "revoked or has expired" in registry.polyshare("login", "--url", url, "--token", token, expect=1).stderr
    registry.polyshare("list")  # with the profile that it had before
    assert "--token" in registry.polyshare("login", "--url", url, typed="", expect=1).stderr
