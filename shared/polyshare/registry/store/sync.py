"""`python -m polyshare.registry.store.sync FOLDER PORT [INBOX KEYS]` runs beside SeaweedFS on a cluster.

It syncs the store's files to disk on request, and reports the disk's free space. INBOX is the name of the inbox bucket,
and KEYS is the folder with the store's access key. With these two, it also keeps back space for a full disk (see
`guard`) and frees the space of deleted objects (see `vacuum`), as the embedded stack does.
"""

from __future__ import annotations

import re
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import lru_cache, partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx

from polyshare.core.disk.private_files import read_secret
from polyshare.errors import Unavailable
from polyshare.registry.store.disk import FREE_PATH, Disk, free_bytes
from polyshare.registry.store.guard import LOOK_SECONDS, Guard
from polyshare.registry.store.inbox_gate import InboxGate
from polyshare.registry.store.keys import AccessKey
from polyshare.registry.store.reserve import Reserve
from polyshare.registry.store.sign import UrlSigner
from polyshare.registry.store.vacuum import Vacuum
from polyshare.registry.store.volumes import Volume

_S3, _MASTER = "http://127.0.0.1:8333", "http://127.0.0.1:9333"  # in the same pod
_REGION = "us-east-1"  # SeaweedFS accepts any
_VACUUM_EVERY, _VACUUM_SECONDS = 30.0, 1800.0


def server(folder: str, host: str, port: int) -> ThreadingHTTPServer:
    """Return the HTTP server. It answers POST /BUCKET once the bucket's files are on disk.

    If the sync fails, it closes the connection instead. GET /free_bytes returns the free space for uploads.
    """
    disk = lru_cache(16)(partial(Disk, folder))

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            if bucket := re.fullmatch("/([a-z0-9.-]{3,63})", self.path):
                disk(bucket[1]).flush()
            self.send_response_only(204 if bucket else 404)
            self.end_headers()

        def do_GET(self) -> None:
            body = str(free_bytes(folder)) if self.path == FREE_PATH else ""
            self.send_response_only(200 if body else 404)
            self.end_headers()
            self.wfile.write(body.encode())

    class Server(ThreadingHTTPServer):
        address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        request_queue_size = 1024

    return Server((host, port), Handler)


def compact_by_master(master: str, volume: Volume) -> None:
    """Ask SeaweedFS's master to vacuum a volume.

    The master's HTTP interface can't name a volume, so it vacuums all volumes with a similar or larger share of deleted
    bytes.
    """
    share = 0.9 * volume.deleted_bytes() / volume.size  # the master counts the bytes a little differently
    try:
        answer = httpx.post(
            f"{master}/vol/vacuum", params={"garbageThreshold": share}, timeout=_VACUUM_SECONDS, trust_env=False
        )
        answer.raise_for_status()
    except httpx.HTTPError as error:
        raise Unavailable(f"the store did not vacuum its volumes: {error}") from error


def _look_after(folder: Path, inbox: str, keys: Path) -> None:
    def key() -> AccessKey:
        access = read_secret(str(keys / "access_key"), "s3_access_key_file")
        return AccessKey(access, read_secret(str(keys / "secret_key"), "s3_secret_key_file"))

    reserve = Reserve(folder)
    guard = Guard(reserve, InboxGate(UrlSigner(_S3, _REGION, key), inbox), partial(print, flush=True))
    _repeat(LOOK_SECONDS, guard.look)
    _repeat(_VACUUM_EVERY, Vacuum(reserve, partial(compact_by_master, _MASTER)).run)


def _repeat(seconds: float, act: Callable[[], None]) -> None:
    def run() -> None:
        while True:
            time.sleep(seconds)
            try:
                act()
            except Exception:  # the next call may succeed, and syncs must go on
                traceback.print_exc()

    threading.Thread(target=run, daemon=True).start()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # process 1 would ignore it
    if len(sys.argv) > 3:
        _look_after(Path(sys.argv[1]), sys.argv[3], Path(sys.argv[4]))
    server(sys.argv[1], "::" if socket.has_dualstack_ipv6() else "", int(sys.argv[2])).serve_forever()
