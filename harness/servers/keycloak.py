"""A real Keycloak, which `make test-keycloak` downloads, with a realm that is set up as docs/server.md says."""

from __future__ import annotations

import os
import secrets
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx

from harness.paths import ROOT
from harness.servers.http_server import free_port
from harness.waiting import wait_until
from polyshare.stack.supervision.listening import answers

PROGRAM = ROOT / ".make/keycloak/bin/kc.sh"
PASSWORD = "only for tests"


@contextmanager
def running(folder: Path) -> Iterator[str]:
    """Its URL. To reuse a running one, set POLYSHARE_TEST_KEYCLOAK; its user and password must be `admin`."""
    if url := os.environ.get("POLYSHARE_TEST_KEYCLOAK"):
        yield url
        return
    port = free_port()
    command = [PROGRAM, "start-dev", "--http-host=127.0.0.1", f"--http-port={port}", "--cache=local", "--db=dev-mem"]
    environ = {**os.environ, "KC_BOOTSTRAP_ADMIN_USERNAME": "admin", "KC_BOOTSTRAP_ADMIN_PASSWORD": "admin"}
    with (
        (folder / "keycloak.log").open("w") as log,
        subprocess.Popen(command, env=environ, stdout=log, stderr=log, start_new_session=True) as process,
    ):
        try:
            wait_until(lambda: answers(f"http://127.0.0.1:{port}/realms/master"), 600)
            yield f"http://127.0.0.1:{port}"
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def make_realm(url: str, users: Mapping[str, Sequence[str]], offline: Sequence[str]) -> str:
    """The issuer of a new realm with these users and their groups. Only those in `offline` may have offline tokens."""
    name, in_token = secrets.token_hex(4), {"access.token.claim": "true"}
    mappers = {
        "oidc-audience-mapper": {"included.client.audience": "polyshare"},
        "oidc-group-membership-mapper": {"claim.name": "groups", "full.path": "false"},
    }
    client = {
        "clientId": "polyshare",
        "publicClient": True,
        "redirectUris": ["http://127.0.0.1/page/signed-in"],  # on this host, it stands for any port
        "attributes": {"oauth2.device.authorization.grant.enabled": "true", "pkce.code.challenge.method": "S256"},
        "protocolMappers": [
            {"name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config | in_token}
            for kind, config in mappers.items()
        ],
    }
    realm = {
        "realm": name,
        "enabled": True,
        "accessTokenLifespan": 35,  # seconds: so short that it is soon renewed
        "revokeRefreshToken": True,
        "oauth2DevicePollingInterval": 1,
        "clients": [client],
        "groups": [{"name": group} for group in sorted({group for groups in users.values() for group in groups})],
        "users": [_user(user, groups, user in offline) for user, groups in users.items()],
    }
    login = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
    with httpx.Client(base_url=url, timeout=240) as admin:
        token = admin.post("/realms/master/protocol/openid-connect/token", data=login).json()["access_token"]
        admin.post("/admin/realms", json=realm, headers={"authorization": f"Bearer {token}"}).raise_for_status()
    return f"{url}/realms/{name}"


def _user(name: str, groups: Sequence[str], offline: bool) -> dict[str, Any]:
    return {
        **dict.fromkeys(("username", "firstName", "lastName"), name),
        "id": f"{name}-{secrets.token_hex(4)}",
        "email": f"{name}@example.org",
        "enabled": True,
        "credentials": [{"type": "password", "value": PASSWORD}],
        "groups": list(groups),
        "realmRoles": ["offline_access"] if offline else [],
    }
