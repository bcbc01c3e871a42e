"""From an upload to the inbox until its dataset is registered, with and without 100,000 other objects there."""

from __future__ import annotations

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from http.client import HTTPConnection
from urllib.parse import urlsplit

from benchmarks.measure import Row, median, row
from benchmarks.stack import Stack, s3_client, stack
from polyshare.registry.bootstrap import open_store
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings

OTHERS, ROUNDS, _THREADS = 100_000, 21, 8
_EMPTY = sha256().digest()


def run() -> list[Row]:
    with stack() as full:
        _fill(full)
        with stack() as empty:  # in turn, so that other work on the machine affects both
            times = [(_register(full, number), _register(empty, number)) for number in range(ROUNDS)]
    print(f"inbox: seconds, full and empty: {[(round(a, 2), round(b, 2)) for a, b in times]}", file=sys.stderr)
    ours, peer = (median(column) for column in zip(*times, strict=True))
    return [row(f"upload to registration with {OTHERS:,} other objects; peer: with none, s", ours, peer)]


def _fill(running: Stack) -> None:
    """Empty files in 100 folders of the same organisation. boto3 would take several times as long."""
    store = open_store(Settings.read({"POLYSHARE_SETTINGS": str(running.layout.settings)}))
    address = urlsplit(running.s3()["endpoint_url"]).netloc

    def put(first: int) -> None:
        connection = HTTPConnection(address, timeout=60)
        for number in range(first, OTHERS, _THREADS):
            signed = store.sign_put(
                Bucket.INBOX, f"local/other-{number % 100}/{number}", sha256=_EMPTY, size=0, seconds=600
            )
            connection.request("PUT", signed.url.partition(address)[2], b"", dict(signed.headers))
            answer = connection.getresponse()
            assert (answer.read(), answer.status) == (b"", 200)

    with ThreadPoolExecutor(_THREADS) as threads:
        list(threads.map(put, range(_THREADS)))


def _register(running: Stack, number: int) -> float:
    s3, name = s3_client(running.s3()), f"single-{number}"
    with running.client() as client:
        began = time.perf_counter()
        s3.put_object(Bucket="polyshare-inbox", Key=f"local/{name}.csv", Body=f"a,b\n1,{number}\n".encode())
        while not any(asset.state == "registered" for asset in client.list(name=name).assets):
            if time.perf_counter() - began > 600:
                raise RuntimeError(f"{name} was not registered")
            time.sleep(0.02)
        return time.perf_counter() - began
