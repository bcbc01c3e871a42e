"""Transfer of one part over an unreliable connection."""

from __future__ import annotations

import base64
import hashlib
import socket
import struct
import threading
import time
from pathlib import Path
from typing import Any

import httpx
import pytest

from harness.servers.http_server import reply
from harness.servers.scripted_registry import hang_up, status
from polyshare.client.files.transfer import ATTEMPTS, expected_parts, get_part, put_part
from polyshare.core.domain.hashing import SMALLEST_PART, digest_bytes, part_range
from polyshare.core.transport.connections import Connections
from polyshare.core.transport.retry import Expired
from polyshare.errors import Invalid, Mismatch, Unavailable

DATA = bytes(range(256)) * 4096  # 1 MiB


@pytest.fixture
def connections() -> Connections:
    return Connections(pause=0.01)


def download(url, file, digest, parts=(), *, connections, on_bytes=lambda n: None):
    with file.open("wb", buffering=0) as target:
        for number, sha256 in enumerate(expected_parts(digest, parts), 1):
            get_part(connections, url, {}, target, digest.size, number, sha256, "file", on_bytes)


def checksum(data: bytes) -> dict[str, str]:
    return {"x-amz-checksum-sha256": base64.b64encode(hashlib.sha256(data).digest()).decode()}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "file"
    path.write_bytes(DATA)
    return path


def test_parts_are_uploaded_unchanged(store: Any, connections: Connections, tmp_path: Path) -> None:
    data = bytes(range(251)) * (SMALLEST_PART // 200)
    path = tmp_path / "large"
    path.write_bytes(data)
    moved: list[int] = []
    for part in (1, 2):
        start, length = part_range(len(data), part)
        piece = data[start : start + length]
        put_part(connections, f"{store.url}/x{part}", checksum(piece), path, len(data), part, moved.append)
    assert store.objects["/x1"] + store.objects["/x2"] == data
    assert sum(moved) == len(data)


def test_interrupted_upload_is_retried_and_counted_once(store: Any, connections: Connections, file: Path) -> None:
    store.faults += [hang_up, status(503), status(500)]
    moved: list[int] = []
    put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1, moved.append)
    assert store.objects["/x"] == DATA
    assert sum(moved) == len(DATA)


def test_an_upload_outlasts_a_store_that_is_down_for_25_seconds(store, file, monkeypatch):
    connections, pauses = Connections(), []
    monkeypatch.setattr(connections, "pause", pauses.append)

    def down(handler, body):
        if sum(pauses) + 8 < 25:
            store.faults.append(down)
        status(502)(handler, body)

    store.faults.append(down)
    put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1)
    assert store.objects["/x"] == DATA
    assert 25 <= sum(pauses) < 35


def test_closed_keep_alive_connection_is_reopened(store: Any, connections: Connections, file: Path) -> None:
    put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1)
    store.faults.append(hang_up)
    put_part(connections, store.url + "/y", checksum(DATA), file, len(DATA), 1)
    assert store.objects["/y"] == DATA


def test_file_changed_since_hashing_is_refused(store: Any, connections: Connections, file: Path) -> None:
    with pytest.raises(Mismatch, match="may have changed"):
        put_part(connections, store.url + "/x", checksum(b"before"), file, len(DATA), 1)
    file.write_bytes(DATA[:1000])
    with pytest.raises(Mismatch, match="became shorter"):
        put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1)


def test_expired_url_raises_expired(store: Any, connections: Connections, file: Path) -> None:
    token = b"<Error><Code>ExpiredToken</Code></Error>"  # of the role that signed the URL
    store.faults += [status(403), *[lambda handler, body: reply(handler, 400, token)] * 2]
    for _ in range(2):
        with pytest.raises(Expired):
            put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1)
    with pytest.raises(Expired):
        download(store.url + "/x", file, digest_bytes(DATA), connections=connections)


def test_upload_to_a_silent_store_times_out(store: Any, file: Path) -> None:
    connections = Connections(idle=0.2, pause=0.01)
    store.faults += [lambda handler, body: time.sleep(0.6)] * 20
    with pytest.raises(Unavailable, match="failed 7 times"):
        put_part(connections, store.url + "/x", checksum(DATA), file, len(DATA), 1)


def test_download_is_verified_and_survives_truncation(store: Any, connections: Connections, tmp_path: Path) -> None:
    data = DATA * 17
    digest = digest_bytes(data)
    parts = [hashlib.sha256(data[s : s + n]).digest() for s, n in (part_range(len(data), p) for p in (1, 2))]
    store.objects["/x"] = data

    def truncate(handler: Any, body: bytes) -> None:
        handler.send_response(206)
        handler.send_header("content-length", str(SMALLEST_PART))
        handler.end_headers()
        handler.wfile.write(data[:70_000])
        handler.close_connection = True

    store.faults.append(truncate)
    moved: list[int] = []
    target = tmp_path / "got"
    download(store.url + "/x", target, digest, parts, connections=connections, on_bytes=moved.append)
    assert target.read_bytes() == data
    assert sum(moved) == len(data)


@pytest.mark.parametrize("wrong", [DATA[:-1] + b"!", DATA + b"more", DATA[:-1], b""])
def test_downloads_with_wrong_content_are_refused(
    store: Any, connections: Connections, tmp_path: Path, wrong: bytes
) -> None:
    store.objects["/x"] = wrong
    with pytest.raises((Mismatch, Unavailable)):
        download(store.url + "/x", tmp_path / "got", digest_bytes(DATA), connections=connections)


@pytest.mark.parametrize("outages", [0, 1, ATTEMPTS - 1])
def test_wrong_bytes_are_fetched_again_while_attempts_remain(store, connections, file, outages):
    store.objects["/x"] = DATA
    store.faults += [status(503)] * outages + [lambda handler, _: reply(handler, 200, DATA[::-1])]
    if outages + 1 == ATTEMPTS:
        with pytest.raises(Mismatch, match="wrong bytes"):
            download(store.url + "/x", file, digest_bytes(DATA), connections=connections)
    else:
        download(store.url + "/x", file, digest_bytes(DATA), connections=connections)
        assert file.read_bytes() == DATA


def test_wrong_part_digests_are_refused_before_any_request(
    store: Any, connections: Connections, tmp_path: Path
) -> None:
    digest = digest_bytes(DATA * 17)
    with pytest.raises(Mismatch):
        download(store.url + "/x", tmp_path / "got", digest, [bytes(32)] * 2, connections=connections)
    assert store.requests == []


def test_response_that_ignores_the_range_is_refused(store: Any, connections: Connections, tmp_path: Path) -> None:
    data = DATA * 17
    parts = [hashlib.sha256(data[s : s + n]).digest() for s, n in (part_range(len(data), p) for p in (1, 2))]
    store.faults += [lambda handler, body: reply(handler, 200, data)] * 10
    with pytest.raises(Unavailable, match="range"):
        download(store.url + "/x", tmp_path / "got", digest_bytes(data), parts, connections=connections)


def test_server_that_resets_tls_connections_is_unavailable(connections: Connections, file: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:

        def reset() -> None:
            for _ in range(ATTEMPTS):
                connection, _ = server.accept()
                connection.recv(1)
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.close()

        threading.Thread(target=reset, daemon=True).start()
        with pytest.raises(Unavailable, match="reset"):
            put_part(connections, f"https://127.0.0.1:{server.getsockname()[1]}/x", {}, file, len(DATA), 1)


@pytest.mark.parametrize("url", ["http://host:abc/", "http://host:99999/", "http://[::1/", "ftp://host/", "http:///x"])
def test_malformed_urls_are_refused(connections: Connections, url: str) -> None:
    with pytest.raises(Invalid, match="is not an http or https URL"):
        connections.stream("GET", url, {}).__enter__()


def test_http_proxy_is_used_except_for_this_machine(store, connections, file, monkeypatch):
    monkeypatch.setenv("http_proxy", store.url)
    monkeypatch.setenv("no_proxy", "other.example")
    for url in ("http://store.invalid/far", store.url + "/near"):
        put_part(connections, url, checksum(DATA), file, len(DATA), 1)
    assert store.objects.keys() == {"http://store.invalid/far", "/near"}


@pytest.mark.parametrize("is_local", [True, False])
def test_only_a_local_proxy_gets_local_requests(store, connections, file, monkeypatch, is_local):
    monkeypatch.setenv("http_proxy", store.url if is_local else "http://proxy.invalid")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.setenv(name, "")
    put_part(connections, store.url + "/near", checksum(DATA), file, len(DATA), 1)
    assert store.objects.keys() == {store.url + "/near" if is_local else "/near"}


def test_password_of_a_proxy_is_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        monkeypatch.setenv("https_proxy", f"http://me:p%40ss@127.0.0.1:{proxy.getsockname()[1]}")
        monkeypatch.delenv("no_proxy", raising=False)
        asked: list[bytes] = []

        def answer() -> None:
            client = proxy.accept()[0]
            with client:
                asked.append(client.recv(65_536))
                client.sendall(b"HTTP/1.1 502 No\r\n\r\n")

        thread = threading.Thread(target=answer)
        thread.start()
        with pytest.raises(httpx.ProxyError, match="502"):
            Connections().stream("GET", "https://store.example/", {}).__enter__()
        thread.join()
    assert base64.b64encode(b"me:p@ss") in asked[0]
