"""Other people's servers that check no digests: Azurite, fake-gcs-server, and moto for S3."""

from __future__ import annotations

import base64
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import httpx
import pytest

from harness.machines.machine import choose_port
from harness.paths import ROOT
from harness.servers.http_server import QuietHandler, listening
from harness.waiting import wait_until
from polyshare.registry.bootstrap import open_store
from polyshare.registry.settings import Settings
from polyshare.registry.store.probe import Service

KINDS = ("azurite", "fake-gcs", "moto")
ACCOUNT, ACCOUNT_KEY = "devstoreaccount1", base64.b64encode(b"a key for tests only").decode()
_PROGRAMS = ROOT / ".make/stores"
_FIRST_PORT = 17_000

Fault = Callable[[BaseHTTPRequestHandler, bytes], httpx.Response | None]  # gets a request's body; None passes it on


@dataclass(frozen=True)
class Emulator:
    kind: str
    origin: str
    key_file: Path

    def settings(self, name: str) -> dict[str, str]:
        """The settings of a registry whose buckets begin with this name."""
        key = str(self.key_file)
        if self.kind == "azurite":
            return {"store_url": f"az://{ACCOUNT}/{name}?endpoint={self.origin}/{ACCOUNT}", "store_key_file": key}
        if self.kind == "fake-gcs":
            return {"store_url": f"gs://{name}?endpoint={self.origin}"}
        buckets = {f"bucket_{bucket}": f"{name}-{bucket}" for bucket in ("blobs", "journal", "inbox")}
        return {"s3_endpoint": self.origin, "s3_access_key_file": key, "s3_secret_key_file": key, **buckets}

    def environ(self, name: str) -> dict[str, str]:
        return {f"POLYSHARE_{setting.upper()}": value for setting, value in self.settings(name).items()}

    def service(self, name: str) -> Service:
        unused = ("database", "s3_endpoint", "functions_url", "event_token_file", "jwt_issuer", "jwks_file")
        return open_store(Settings(**dict.fromkeys(unused, "") | self.settings(name)))

    def with_buckets(self, name: str) -> Service:
        service = self.service(name)
        service.create_buckets()
        return service

    @contextmanager
    def behind(self, fault: Fault) -> Iterator[Emulator]:
        """The same server behind a proxy, for the answers that only a real cloud gives."""
        with proxy(self.origin, fault) as origin:
            yield replace(self, origin=origin)


def new_name() -> str:
    return f"test{os.urandom(4).hex()}"


@contextmanager
def emulating(kind: str, folder: Path, *options: str, host: str = "127.0.0.1") -> Iterator[Emulator]:
    """Run a server, with its files in `folder`."""
    port = choose_port(_FIRST_PORT)
    command = [*(str(word).replace("127.0.0.1", host) for word in _command(kind, port, folder)), *options]
    if not Path(command[0]).exists():
        pytest.skip(f"{kind} is not installed: make test-slow installs it")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "key").write_text(ACCOUNT_KEY)
    environ = {**os.environ, "AZURITE_ACCOUNTS": f"{ACCOUNT}:{ACCOUNT_KEY}"}
    with (folder / "log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log, env=environ) as process:
        try:
            wait_until(lambda: _listens(host, port) or process.poll() is not None, 120, f"{kind} did not start")
            assert process.poll() is None, (folder / "log").read_text()
            yield Emulator(kind, f"http://{host}:{port}", folder / "key")
        finally:
            process.kill()


def _listens(host: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def _command(kind: str, port: int, folder: Path) -> list[object]:
    if kind == "azurite":
        options = "--silent", "--disableTelemetry", "--location", folder
        return [_PROGRAMS / "node_modules/.bin/azurite-blob", *options, "--blobHost", "127.0.0.1", "--blobPort", port]
    if kind == "fake-gcs":
        address = "-public-host", f"127.0.0.1:{port}", "-external-url", f"http://127.0.0.1:{port}"
        options = "-scheme", "http", "-backend", "memory", "-log-level", "error"
        return [_PROGRAMS / "fake-gcs-server", *options, *address, "-host", "127.0.0.1", "-port", port]
    return [sys.executable, "-m", "moto.server", "--host", "127.0.0.1", "--port", port]


@contextmanager
def proxy(origin: str, fault: Fault) -> Iterator[str]:
    """Forward each request to `origin` with its own Host header, unless `fault` answers it."""

    class Proxy(QuietHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            answer = fault(self, body)
            if answer is None:
                answer = client.request(self.command, origin + self.path, headers=self.headers.items(), content=body)
            self.send_response_only(answer.status_code)
            for name, value in answer.headers.items():
                if name not in ("transfer-encoding", "content-encoding", "content-length"):
                    self.send_header(name, value)
            is_head = self.command == "HEAD"
            size = answer.headers.get("content-length", "0") if is_head else str(len(answer.content))
            self.send_header("content-length", size)
            self.end_headers()
            self.wfile.write(b"" if is_head else answer.content)

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    with httpx.Client(trust_env=False, timeout=60) as client, listening(Proxy) as url:
        yield url
