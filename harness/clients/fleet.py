"""Devices that follow an alias: real followers, and light ones that only send a follower's requests."""

import asyncio
import json
import random
import subprocess
import sys
import time
from contextlib import asynccontextmanager, contextmanager, suppress
from types import SimpleNamespace
from urllib.parse import urlencode


class Line:
    """One HTTP/1.1 connection. It costs far less than a client library's, so that a process can have thousands."""

    def __init__(self, port, token):
        self._port, self._streams = port, None
        self._headers = f"host: 127.0.0.1:{port}\r\n" + (f"authorization: Bearer {token}\r\n" if token else "")

    async def get(self, path, **query):
        """The status and the body."""
        self._streams = self._streams or await asyncio.open_connection("127.0.0.1", self._port)
        reader, writer = self._streams
        given = {name: value for name, value in query.items() if value is not None}
        writer.write(f"GET {path}?{urlencode(given)} HTTP/1.1\r\n{self._headers}\r\n".encode())
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        length = head.partition(b"content-length: ")[2].partition(b"\r\n")[0]
        return int(head.split()[1]), await reader.readexactly(int(length or 0))

    def close(self):
        if self._streams:
            self._streams[1].close()
        self._streams = None


class Device:
    """Waits for hints, and stops when it has the proof of a recall."""

    def __init__(self, instance, token, ref, contract):
        port, self._path = instance
        self._line, self._asked = Line(port, token), {"ref": ref, "contract": contract}
        self.is_ready, self.stopped = asyncio.Event(), None

    async def run(self):
        hint, wait = {"cursor": None}, random.uniform(1, 50)  # as in a fleet that has run for a while
        try:
            while not (hint.get("revoked") or hint.get("revoked_contracts")):
                status, body = await self._line.get(
                    f"{self._path}/changes", **self._asked, since=hint["cursor"], wait=wait
                )
                assert status in (200, 204), body
                hint = json.loads(body) if body else hint
                wait = random.randint(48, 55) if self.is_ready.is_set() else wait
                self.is_ready.set()
            status, body = await self._line.get(f"{self._path}/proof/{self._asked['contract']}", pinned=0, logged=0)
            assert status == 200, body
            self.stopped = time.monotonic()
            self._line.close()
            await asyncio.sleep(random.uniform(0, min(hint.get("spread", 0) / 5, 20)))
            await self._line.get(f"{self._path}/changes", ref=self._asked["ref"], wait=50)  # now without a copy
        finally:
            self.is_ready.set()
            self._line.close()


@asynccontextmanager
async def devices(instances, tokens, ref, contract):
    """A waiting device for each token, at the instances of `prove`, each a port and a path.

    Gives an async function, which returns the times at which they stopped.
    """
    fleet, tasks = [], []

    async def stops():
        await asyncio.wait_for(asyncio.gather(*tasks), 120)
        return [device.stopped for device in fleet]

    try:
        for number, token in enumerate(tokens):
            fleet.append(Device(instances[number % len(instances)], token, ref, contract))
            tasks.append(asyncio.create_task(fleet[-1].run()))
            if number % 100 == 99 or number == len(tokens) - 1:
                await fleet[-1].is_ready.wait()
        yield stops
    finally:
        for task in tasks:
            task.cancel()


@contextmanager
def watcher(environ, ref, link, *options):
    """`polyshare fetch --watch` as a process. Its log is beside the link."""
    command = [sys.executable, "-m", "polyshare.cli", "fetch", ref, "--watch", "-o", str(link), *options]
    own = {f"XDG_{kind}_HOME": f"{link}-{kind.lower()}" for kind in ("STATE", "CACHE")}  # as on a device of its own
    with (
        link.with_suffix(".log").open("ab") as log,
        subprocess.Popen(command, env={**environ, **own}, stdout=log, stderr=log) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


@asynccontextmanager
async def meter(port):
    """A TCP proxy on `port` of the result, which counts the `bytes` in both directions, and keeps the `requests`."""
    counted = SimpleNamespace(port=None, bytes=0, requests=[])

    async def copy(reader, writer):
        with suppress(OSError):
            while data := await reader.read(65_536):
                counted.bytes += len(data)
                if data.startswith((b"GET ", b"POST ")):
                    counted.requests.append(data.split()[1].decode())
                writer.write(data)
        writer.close()

    async def connect(reader, writer):
        with suppress(OSError, asyncio.CancelledError):
            other_reader, other_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(copy(reader, other_writer), copy(other_reader, writer))
        writer.close()

    server = await asyncio.start_server(connect, "127.0.0.1", 0)
    counted.port = server.sockets[0].getsockname()[1]
    try:
        yield counted
    finally:
        server.close()
