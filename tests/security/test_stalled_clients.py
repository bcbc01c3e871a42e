"""A client that stops reading its answer is dropped, and one that reads slowly is not."""

import gc
import socket
import threading
import time
import tracemalloc
from contextlib import ExitStack, contextmanager

import pytest
import uvicorn

from harness.waiting import wait_until
from harness.worlds.http_world import HttpWorld
from polyshare.core.http.connection import LimitedProtocol
from polyshare.core.http.unsent import UnsentAnswers

MIB = 1024**2
LARGE = 8 * MIB  # more than a kernel takes
CLOSE = "connection: close\r\n"


async def app(scope, receive, send):
    """The path /3/100 gets three pieces of 100 bytes."""
    count, size = map(int, scope["path"].split("/")[1:])
    headers = [(b"content-length", b"%d" % (count * size))]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    for remaining in reversed(range(count)):
        await send({"type": "http.response.body", "body": bytes(size), "more_body": remaining > 0})


class Server:
    def __init__(self, app, loop, clients):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.uvicorn = uvicorn.Server(
            uvicorn.Config(app, http=LimitedProtocol, loop=loop, lifespan="off", log_config=None)
        )
        self._clients = clients

    def request(self, path, headers="", times=1):
        """A client that has got the start of its answer, and has read nothing."""
        client = self._clients.enter_context(socket.socket())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(30)
        client.connect(self.listener.getsockname())
        client.sendall(f"GET {path} HTTP/1.1\r\n{headers}\r\n".encode() * times)
        client.recv(1, socket.MSG_PEEK)
        return client

    def count_connections(self):
        return len(self.uvicorn.server_state.connections)


@contextmanager
def serving(app, loop):
    with ExitStack() as clients:
        server = Server(app, loop, clients)
        thread = threading.Thread(target=server.uvicorn.run, args=([server.listener],))
        thread.start()
        try:
            yield server
        finally:
            clients.close()
            server.uvicorn.should_exit = True
            thread.join()


@pytest.fixture(autouse=True)
def frequent_checks(monkeypatch):
    monkeypatch.setattr(UnsentAnswers, "check_seconds", 0.02)
    monkeypatch.setattr(UnsentAnswers, "stalled_seconds", 0.1)


@pytest.fixture(params=["uvloop", "asyncio"])
def server(request):
    with serving(app, request.param) as server:
        yield server


def read_all(client):
    size = 0
    while data := client.recv(MIB):
        size += len(data)
    return size


def test_stalled_clients_are_dropped_whatever_they_requested(server, monkeypatch):
    monkeypatch.setattr(UnsentAnswers, "patience", 0.2)
    server.request(f"/1/{LARGE}")
    server.request(f"/1/{LARGE}", CLOSE)
    server.request(f"/8/{MIB}")
    server.request(f"/1/{MIB}", times=8)
    wait_until(lambda: not server.count_connections() and not server.uvicorn.server_state.tasks)


def test_a_stalled_client_is_dropped_if_only_a_few_bytes_are_unsent(server, monkeypatch):
    """One of these sizes exceeds the kernel's buffer by less than the amount at which a transport pauses."""
    monkeypatch.setattr(UnsentAnswers, "patience", 0.2)
    monkeypatch.setattr(LimitedProtocol, "patience", 0.5)
    for size in range(32 * 1024, MIB // 2, 32 * 1024):
        server.request(f"/1/{size}", CLOSE)
    wait_until(lambda: not server.count_connections())


def test_the_longest_stalled_clients_are_dropped_if_they_hold_too_much_memory(server, monkeypatch):
    monkeypatch.setattr(UnsentAnswers, "most_stalled_bytes", 2 * LARGE)
    earlier = [server.request(f"/1/{LARGE}", CLOSE) for _ in range(3)]
    wait_until(lambda: server.count_connections() == 2)
    later = [server.request(f"/1/{LARGE}", CLOSE) for _ in range(2)]
    wait_until(lambda: server.count_connections() == 2)
    assert max(map(read_all, earlier)) < LARGE < min(map(read_all, later))


def test_a_slow_reader_outlasts_all_limits(server, monkeypatch):
    monkeypatch.setattr(UnsentAnswers, "patience", 1.5)
    monkeypatch.setattr(UnsentAnswers, "most_stalled_bytes", 0)
    monkeypatch.setattr(LimitedProtocol, "patience", 0.5)
    client = server.request(f"/1/{LARGE}", CLOSE)
    with client.makefile("rb") as answer:
        size = 0
        for _ in range(40):
            size += len(answer.read(64 * 1024))
            time.sleep(0.05)
        assert size + len(answer.read()) > LARGE


def test_stalled_downloads_hold_little_memory_and_none_after_their_end(tmp_path, monkeypatch):
    http = HttpWorld(tmp_path)
    dataset = http.world.dataset({"a.bin": bytes(2 * LARGE)}, visibility="public")
    path = f"/{dataset.id}/files/a.bin"
    with serving(http.app("fetch_asset"), "uvloop") as server, ExitStack() as restore:
        assert read_all(server.request(path, CLOSE)) > 2 * LARGE
        restore.callback(gc.enable)
        restore.callback(tracemalloc.stop)
        gc.disable()  # an idle process rarely collects
        tracemalloc.start()
        for _ in range(5):
            server.request(path)
        monkeypatch.setattr(UnsentAnswers, "patience", 0.2)
        wait_until(lambda: not server.uvicorn.server_state.tasks)
        _, peak = tracemalloc.get_traced_memory()
        assert peak < 5 * LARGE
        wait_until(lambda: tracemalloc.get_traced_memory()[0] < 3 * MIB)
