"""Functions in separate processes, as in their images."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
from joserfc import jwt
from joserfc.jwk import ECKey, KeySet

from harness.servers.http_server import free_port
from harness.worlds.catalogue_copies import note_as_compared
from polyshare.core.events import ASSET_REGISTERED, Event
from polyshare.registry.auth.tokens import AUDIENCE

ISSUER, TOKEN = "https://issuer.example.org", "the-platforms-own-token"


@dataclass
class FunctionHost:
    """Everything that functions need besides store and ledger, in a folder."""

    folder: Path
    settings: dict[str, str]
    bearer: str

    @contextmanager
    def serve(self, function: str, **environ: str) -> Iterator[Served]:
        port, log = free_port(), self.folder / f"{function}.log"
        kept = {k: v for k, v in os.environ.items() if not k.startswith(("POLYSHARE_", "OTEL_"))}
        named = {f"POLYSHARE_{name.upper()}": value for name, value in self.settings.items()}
        with log.open("ab") as output:
            process = subprocess.Popen(
                [sys.executable, "-m", "polyshare.registry.web.serve"],
                env={**kept, **named, "FUNCTION_TARGET": function, "PORT": str(port), **environ},
                stdout=output,
                stderr=subprocess.STDOUT,
            )
        try:
            served = Served(f"http://127.0.0.1:{port}", process, log)
            served.wait()
            yield served
        finally:
            process.kill()
            process.wait(timeout=10)


@dataclass
class Served:
    url: str
    process: subprocess.Popen[bytes]
    log: Path

    def wait(self) -> None:
        until = time.monotonic() + 60
        while True:
            try:
                assert httpx.get(f"{self.url}/healthz").text == "ok"
                return
            except httpx.TransportError:
                assert self.process.poll() is None, self.log.read_text()
                assert time.monotonic() < until, self.log.read_text()
                time.sleep(0.05)

    def lines(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.log.read_text().splitlines()]

    def event(self, **headers: str) -> httpx.Response:
        sent, body = Event(ASSET_REGISTERED, "1", subject="s").structured()
        sent["authorization"] = f"Bearer {TOKEN}"
        return httpx.post(self.url, content=body, headers={**sent, **headers}, timeout=60)


def make_host(folder: Path) -> FunctionHost:
    key = ECKey.generate_key("P-256", {"kid": "first"})
    (folder / "jwks.json").write_text(json.dumps(KeySet([key]).as_dict(private=False)))
    (folder / "token").write_text(TOKEN)
    now = int(time.time())
    claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": "alice", "exp": now + 3600, "orgs": {"acme": "publisher"}}
    root = {"chain_id": 1, "registry": "0x" + "11" * 20, "definitions": dict.fromkeys("1234", "0x" + "22" * 20)}
    settings = {
        "database": note_as_compared(f"sqlite:///{folder}/catalogue.sqlite"),
        "s3_endpoint": "http://127.0.0.1:1",
        "s3_access_key_file": str(folder / "token"),
        "s3_secret_key_file": str(folder / "token"),
        "functions_url": "http://127.0.0.1:1/{function}",
        "event_token_file": str(folder / "token"),
        "jwt_issuer": ISSUER,
        "jwks_file": str(folder / "jwks.json"),
        "trust_root": json.dumps(root),
    }
    return FunctionHost(folder, settings, str(jwt.encode({"alg": "ES256", "kid": "first"}, claims, key)))
