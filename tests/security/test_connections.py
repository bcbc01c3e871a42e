"""Idle connections are closed, while slow clients and slow responses are allowed."""

from __future__ import annotations

import asyncio
import re
import socket
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest
import uvicorn

from harness.machines.machine import Machine
from polyshare.core.http.connection import LimitedProtocol

GET = b"GET / HTTP/1.1\r\nhost: here\r\n"
POST = b"POST / HTTP/1.1\r\nhost: here\r\ncontent-length: 12\r\n\r\n"
OFFER = (
    b"POST / HTTP/1.1\r\nhost: here\r\nconnection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AA\r\n"
)
LAST = GET + b"connection: close\r\n\r\n"


class Impatient(LimitedProtocol):
    patience, idle_seconds = 0.4, 2


async def app(scope: Any, receive: Any, send: Any) -> None:
    """Reads the whole body, and responds after a delay with that body and "ok"."""
    body = b""
    while (message := await receive())["type"] == "http.request" and message["more_body"]:
        body += message["body"]
    body += message.get("body", b"") + b"ok"
    await asyncio.sleep(2 * Impatient.patience if scope["path"] == "/slow" else 0)
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"%d" % len(body))]})
    await send({"type": "http.response.body", "body": body})


@pytest.fixture(scope="module")
def port() -> Iterator[int]:
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(app, http=Impatient, lifespan="off", log_config=None, access_log=False))
    server.config.timeout_keep_alive = 0.1
    thread = threading.Thread(target=server.run, args=([listener],))
    thread.start()
    try:
        yield listener.getsockname()[1]
    finally:
        server.should_exit = True
        thread.join()


def exchange(port: int, *pieces: bytes, pause: float = 0.0) -> bytes:
    """Send chunks with pauses; return all data received until the server closes the connection."""
    with socket.create_connection(("127.0.0.1", port), timeout=20) as connection:
        answer = b""
        try:
            for piece in pieces:
                connection.sendall(piece)
                time.sleep(pause)
            while more := connection.recv(1000):
                answer += more
        except ConnectionError:
            pass
        return answer


@pytest.mark.parametrize(
    "pieces",
    [(b"",), (GET,), (GET, *[b"a: b\r\n"] * 20), (POST,), (POST, b"half a"), (b"\r\n",)],
    ids=["nothing", "headers without an end", "headers that go on", "no body", "half a body", "an empty line"],
)
def test_incomplete_request_times_out(port: int, pieces: tuple[bytes, ...]) -> None:
    assert exchange(port, *pieces, pause=0.05) == b""


def test_empty_lines_do_not_keep_a_connection_open(port: int) -> None:
    assert exchange(port, GET + b"\r\n", b"\r\n", pause=0.1).endswith(b"ok")


def test_idle_connection_outlasts_the_other_limits_unless_the_server_is_crowded(port, monkeypatch):
    request, last = GET + b"\r\n", GET + b"connection: close\r\n\r\n"
    assert exchange(port, request, last, pause=2 * Impatient.patience).count(b"ok") == 2

    monkeypatch.setattr(Impatient, "most_idle", 0)
    assert exchange(port, request, last, pause=2 * Impatient.patience).count(b"ok") == 1


def test_slow_upload_and_slow_response_succeed(port: int) -> None:
    assert exchange(port, POST, *[b"x"] * 12, pause=0.05).endswith(b"ok")
    assert exchange(port, GET.replace(b"/ ", b"/slow ") + b"\r\n").endswith(b"ok")


@pytest.mark.parametrize(
    "rest",
    [
        b"content-length: 4\r\n\r\nrows",
        b"transfer-encoding: chunked\r\n\r\n1\r\nr\r\n3\r\nows\r\n0\r\n\r\n",
        b"expect: 100-continue\r\ncontent-length: 4\r\n\r\nrows",
    ],
    ids=["with a length", "chunked", "with expect"],
)
@pytest.mark.parametrize("packet", [7, 1000])
def test_offer_to_upgrade_is_ignored_and_further_requests_follow(port: int, rest: bytes, packet: int) -> None:
    sent = OFFER + rest + OFFER + b"\r\n" + OFFER + rest + LAST
    answer = exchange(port, *(sent[at : at + packet] for at in range(0, len(sent), packet)), pause=0.001)
    assert re.findall(rb"\r\n\r\n(\w*)ok", answer) == [b"rows", b"", b"rows", b""]


def test_offer_to_upgrade_gets_100_continue_and_can_close_the_connection(port: int) -> None:
    head = OFFER + b"connection: close\r\nexpect: 100-continue\r\ncontent-length: 4\r\n\r\n"
    answer = exchange(port, head, b"rows\r\n", pause=0.1)
    assert answer.startswith(b"HTTP/1.1 100 ")
    assert answer.endswith(b"rowsok")


@pytest.mark.slow
def test_functions_reject_endless_headers(stack: Machine) -> None:
    answer = exchange(stack.state["ports"]["functions"], GET, *[b"a: " + b"b" * 10_000 + b"\r\n"] * 8)
    assert answer.startswith(b"HTTP/1.1 400 ")
