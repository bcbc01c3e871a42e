"""The functions and the store of http_world.py on a local port, for real clients. It starts in milliseconds."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from types import SimpleNamespace

import httpx

from harness.servers.http_server import reply, running, server_for
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE
from polyshare.client import Client, Profile
from polyshare.core.domain.assets import Caller
from polyshare.registry.ports import Bucket, Signed

_STORE = "/store/"


class WorldServer(HttpWorld):
    """All events are delivered before a request is answered, so a registered asset is on the ledger."""

    def __init__(self, folder: Path, chain_id: int = 1337) -> None:
        folder.mkdir(exist_ok=True)
        super().__init__(folder, seed=folder, chain_id=chain_id)
        self.downloaded = 0  # bytes from the store
        self.lock = threading.Lock()  # for tests that change the world while clients run
        self.http = server_for(lambda request, body: reply(request, *self.answer(request, body)))
        self.url = f"http://127.0.0.1:{self.http.server_port}"

    def answer(self, request: BaseHTTPRequestHandler, body: bytes) -> tuple[int, bytes]:
        with nullcontext() if "wait=" in request.path else self.lock:
            answer = self._store_answer if request.path.startswith(_STORE) else self._function_answer
            return answer(request, body)

    def answer_without_socket(self, request: httpx.Request) -> httpx.Response:
        """For an `httpx.MockTransport`, in tests that send very many requests."""
        received = SimpleNamespace(command=request.method, path=request.url.raw_path.decode(), headers=request.headers)
        status, data = self.answer(received, request.content)
        return httpx.Response(status, headers={"content-length": str(len(data))}, stream=httpx.ByteStream(data))

    def profile(self, caller: Caller = ALICE) -> Profile:
        return Profile(self.url + "/{function}", self.token(caller), "acme")

    def client(self, caller: Caller = ALICE) -> Client:
        return Client(self.profile(caller))

    def blobs(self) -> dict[str, bytes]:
        return {one.key: self.store.get(Bucket.BLOBS, one.key) for one in self.store.list(Bucket.BLOBS)}

    def damage(self, data: bytes, *, missing: bool = False) -> None:
        """Change these bytes in each object that has them, or delete it."""
        for key, stored in self.blobs().items():
            if data in stored and missing:
                self.store.delete(Bucket.BLOBS, [key])
            elif data in stored:
                self.store.put(Bucket.BLOBS, key, stored.replace(data, bytes(len(data))))

    def _function_answer(self, request: BaseHTTPRequestHandler, body: bytes) -> tuple[int, bytes]:
        address, _, query = request.path.partition("?")
        name, _, path = address[1:].partition("/")
        headers = {header.lower(): value for header, value in request.headers.items()}
        answer = self.call(name, request.command, f"/{path}", body or None, caller=None, headers=headers, query=query)
        if request.command == "POST":
            self.clock.time += 0.01
            self.world.settle()
        return answer.status, answer.body.replace(b"memory://", f"{self.url}{_STORE}".encode())

    def _store_answer(self, request: BaseHTTPRequestHandler, body: bytes) -> tuple[int, bytes]:
        headers = {name: value for name, value in request.headers.items() if name.startswith("x-amz-")}
        signed = Signed("memory://" + request.path.removeprefix(_STORE), headers)
        status, data = self.store.make(request.command, signed, body)
        if status == 200 and (wanted := request.headers.get("range")):
            first, last = map(int, wanted.removeprefix("bytes=").split("-"))
            status, data = 206, data[first : last + 1]
        self.downloaded += len(data)
        return status, data


@contextmanager
def serving(folder: Path, chain_id: int = 1337) -> Iterator[WorldServer]:
    server = WorldServer(folder, chain_id)
    with running(server.http):
        yield server
