"""Protection of all ports of the embedded stack against requests from web pages."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from pathlib import Path

import httpx
import psutil
import pytest

from harness.machines.machine import Machine
from polyshare.stack.embedded.app import create
from polyshare.stack.folder.layout import read_json, write_json

pytestmark = pytest.mark.slow

CHANGE = b'{"jsonrpc":"2.0","id":1,"method":"anvil_mine","params":[]}'
ELSEWHERE = "host: {own}\r\norigin: https://evil.example\r\n"
SOCKET = f"connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: {'A' * 22}=="
ATTACKS = {
    "a page whose name was made to lead here": ("GET", "host: evil.example", b""),
    "a WebSocket of another site": ("GET", ELSEWHERE + SOCKET, b""),
    "a form of another site": ("POST", ELSEWHERE + "content-type: text/plain", CHANGE),
}
# SeaweedFS's master shows its volumes to every client, and handles every method as a GET of that page.
HARMLESS = {"weed_master": b"<title>SeaweedFS"}


def test_ports_reject_cross_site_requests(stack: Machine) -> None:
    supervisor = stack.supervisor()
    assert supervisor is not None
    sockets = []
    for process in supervisor.children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):  # a job of an earlier test has just ended
            sockets += process.net_connections("tcp")
    open_ports = {found.laddr.port for found in sockets if found.status == psutil.CONN_LISTEN}
    names = {port: name for name, port in stack.state["ports"].items()}
    assert open_ports == set(names), "a port that the stack does not know of"
    for port in open_ports:
        for path in ("/", "/ledger", "/status/"):
            for attack, (method, headers, body) in ATTACKS.items():
                answer = _exchange(port, method, path, headers.format(own=f"127.0.0.1:{port}"), body)
                status = int(answer.split(b" ", 2)[1]) if answer.startswith(b"HTTP/1.1 ") else 0
                harmless = HARMLESS.get(names[port])
                assert status == 0 or status >= 300 or (harmless and harmless in answer), (names[port], attack, answer)


def test_stack_accepts_configured_host_names(stack: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    settings = tmp_path / "settings.json"
    write_json(settings, {**read_json(stack.layout.settings), "hosts": "models.example.org, *.example.net"})
    monkeypatch.setenv("POLYSHARE_SETTINGS", str(settings))

    async def ask(*hosts: str) -> set[int]:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(create()), base_url="http://any") as client:
            return {(await client.get("/issuer/jwks.json", headers={"host": host})).status_code for host in hosts}

    own = ("models.example.org", "models.example.org:8443", "a.example.net", "localhost:8080", "127.0.0.1")
    assert asyncio.run(ask(*own)) == {200}
    assert asyncio.run(ask("example.org", "models.example.org.evil.example", "")) == {400}


def _exchange(port: int, method: str, path: str, headers: str, body: bytes) -> bytes:
    """Send a request; return the start of the response, or b"" if the connection is closed without one."""
    with socket.create_connection(("127.0.0.1", port), timeout=5) as connection:
        head = f"{method} {path} HTTP/1.1\r\n{headers}\r\ncontent-length: {len(body)}\r\n\r\n"
        connection.sendall(head.encode() + body)
        answer = b""
        try:
            while len(answer) < 1000 and (more := connection.recv(1000)):
                answer += more
                if b"\r\n\r\n" in answer and b"200 OK" not in answer:
                    break
        except ConnectionResetError:
            pass
        return answer
