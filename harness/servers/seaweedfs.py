"""SeaweedFS as the embedded stack runs it, for tests that need no other part of the stack."""

from __future__ import annotations

import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from polyshare.registry.ports import Bucket, Signed
from polyshare.registry.store.keys import StaticCredentials
from polyshare.registry.store.s3 import S3Store
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs import weed
from polyshare.stack.supervision.listening import inner_ports
from polyshare.stack.supervision.processes import Supervisor


@dataclass(frozen=True)
class SeaweedFS:
    layout: Layout
    ports: dict[str, int]
    supervisor: Supervisor

    @property
    def endpoint(self) -> str:
        return weed.endpoint(self.ports)

    @property
    def keyring(self) -> Keyring:
        return Keyring(self.layout)

    def store(self) -> S3Store:
        """The store, with its buckets created."""
        store = s3_store(self.endpoint, self.keyring.read("s3_access_key"), self.keyring.read("s3_secret_key"))
        store.create_buckets()
        return store


@contextmanager
def serving(folder: Path) -> Iterator[SeaweedFS]:
    layout = Layout(folder)
    layout.make()
    keyring = Keyring(layout)
    keyring.make()
    ports = inner_ports(layout, weed.PORTS)
    supervisor = Supervisor(layout.log)
    try:
        supervisor.start(weed.service(layout, keyring, ports, "http://127.0.0.1:9/{function}"))
        yield SeaweedFS(layout, ports, supervisor)
    finally:
        supervisor.stop("store")
        weed.remove_sockets(ports)


def s3_store(endpoint: str, access_key: str, secret_key: str) -> S3Store:
    buckets = {Bucket(name): bucket for name, bucket in weed.BUCKETS.items()}
    return S3Store(
        endpoint=endpoint, region=weed.REGION, keys=StaticCredentials(access_key, secret_key), buckets=buckets
    )


def over_http(method: str, signed: Signed, body: bytes = b"") -> tuple[int, bytes]:
    """Send a presigned request; returns the response's status and body."""
    data = body if method == "PUT" else None
    request = urllib.request.Request(signed.url, data=data, headers=dict(signed.headers), method=method)
    if data is not None:
        request.add_header("Content-Type", "")
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        return error.code, b""
