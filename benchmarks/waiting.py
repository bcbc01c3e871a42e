"""Devices that follow a translated model's alias, and clients that wait for a training, on the embedded stack.

Each has a token of its own, unless the row says otherwise. Two devices of each fleet are real followers, and the others
send the same requests. A dataset is registered every second meanwhile. The CPU time is that of the whole stack, less
its time without waiting requests. The peer is a bare ASGI application that holds as many connections. A recall is timed
from the request that revokes the version, so it includes the ledger's write. The bytes of a day are calculated from
those of a real follower's waits, and of its hourly proofs.

polyshare needs more time than the peer, because it checks each device's token for each answer, and routes and logs
each request.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import os
import resource
import subprocess
import sys
import time
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import uvloop

from benchmarks.measure import Row, row
from benchmarks.stack import stack, train_digits
from harness.clients.fleet import Line, devices, meter, watcher
from harness.paths import CACHE
from harness.servers.http_server import free_port
from polyshare.stack.embedded.data_folder import locking_process

SIZES, CLIENTS, _REAL, _WINDOW_SECONDS = (100, 1_000, 5_000), 200, 2, 25
_STATUS_SECONDS = 25  # as the client waits; a stage wakes all clients, so they are in step
_REF = "local/reader@production"
_DAY, _WAIT_SECONDS, _PROOF_SECONDS = 86_400, 51.5, 3240  # the means of a follower's random pauses
_PEER = "(peer: a bare ASGI application)"


def run() -> list[Row]:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    with stack(CACHE) as running, running.client() as client:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 65_536), most_files))
        return uvloop.run(_Bench(running, client).rows())


class _Bench:
    def __init__(self, running, client):
        self._client, self._profile, self._home = client, running.profile, running.layout.data.parent
        self._port = urlsplit(running.profile.url).port
        self._supervisor = psutil.Process(locking_process(running.layout))
        self._dataset, self._model, self._translation = train_digits(client)
        self._tokens = [client.create_token(f"device-{number}", role="reader").token for number in range(max(SIZES))]
        self._links = (self._home / f"link-{number}" for number in itertools.count())

    async def rows(self):
        self._client.set_alias(self._model, "production")
        rows = [await self._bytes()]
        registering = asyncio.create_task(self._register())
        rows.append(await self._waiting_clients())
        for size in SIZES:
            rows += await self._fleet(self._tokens[:size], f"{size:,} devices")
        rows += await self._fleet(self._tokens[:1] * max(SIZES), f"{max(SIZES):,} devices with one token")
        assert not registering.done(), registering.exception()
        registering.cancel()
        return rows

    async def _register(self):
        file = self._home / "other.bin"
        for number in itertools.count():
            file.write_text(str(number))
            await asyncio.gather(asyncio.to_thread(self._client.add_dataset, file, name="other"), asyncio.sleep(1))

    async def _bytes(self):
        async with meter(self._port) as waiting, meter(self._port) as polling:
            with ExitStack() as followers:
                await self._follow(followers, waiting.port)
                await self._follow(followers, polling.port, "--interval", "5s")
                await asyncio.sleep(3)
                for one in (waiting, polling):
                    one.bytes, one.requests = 0, []
                await asyncio.sleep(2 * _WAIT_SECONDS + 10)
        rounds = sum(path.startswith("/query_status") for path in polling.requests)
        one_wait, one_round = waiting.bytes / len(waiting.requests), polling.bytes / rounds
        print(f"waiting: {one_wait:.0f} bytes for a wait, {one_round:.0f} for a round of proofs", file=sys.stderr)
        ours = one_wait * _DAY / _WAIT_SECONDS + one_round * _DAY / _PROOF_SECONDS
        what = "HTTP bytes of an idle follower, MB a day (peer: the same with --interval 5s)"
        return row(what, ours / 1e6, one_round * _DAY / 5 / 1e6)

    async def _waiting_clients(self):
        source = self._home / "sleeper"
        source.mkdir()
        (source / "train.py").write_text("import time\ntime.sleep(600)\n")
        model = self._client.add_model(dataset=self._dataset, image="uv:sklearn", source=source, translate=False).id
        await asyncio.sleep(10)
        idle, cursor = await self._stack_cores(), self._client.status(model).cursor

        async def wait(token):
            line = Line(self._port, token)
            while True:
                status, body = await line.get(f"/query_status/{model}", wait=_STATUS_SECONDS, since=cursor)
                assert status == 200, body

        tasks = [asyncio.create_task(wait(token)) for token in self._tokens[:CLIENTS]]
        await asyncio.sleep(2)
        cores = await self._stack_cores() - idle
        assert all(task.cancel() for task in tasks)
        self._client.cancel(model)
        return row(f"{CLIENTS} clients that wait for a training, cores", cores)

    async def _fleet(self, tokens, name):
        await asyncio.to_thread(self._deploy)
        contract = self._client.status(self._translation).address
        idle = await self._stack_cores()
        async with AsyncExitStack() as fleet:
            links = [await self._follow(fleet, self._port) for _ in range(_REAL)]
            stops = await fleet.enter_async_context(devices([(self._port, "/prove")], tokens[_REAL:], _REF, contract))
            await asyncio.sleep(2)
            cores = await self._stack_cores() - idle
            began = time.monotonic()
            await asyncio.to_thread(self._client.revoke, self._model, "a benchmark")
            *real, light = await asyncio.gather(*map(_gone, links), stops())
        proof = (await Line(self._port, "").get(f"/prove/proof/{contract}"))[1]
        bare_cores, bare_seconds = await _bare(len(tokens), len(proof))
        rows = [row(f"{name}, idle, cores {_PEER}", cores, bare_cores, is_noisy=True)]
        if len(tokens) == max(SIZES):
            rows.append(row(f"{name}, idle, devices for one core", len(tokens) / cores))
        seconds = max(*real, *light) - began
        what = f"{name}, from a recall until all have stopped, s {_PEER}"
        rows.append(row(what, seconds, bare_seconds, is_noisy=True))
        print(json.dumps(rows), file=sys.stderr)
        return rows

    def _deploy(self):
        if self._client.status(self._model).revoked:
            self._model = self._client.add_model(like=self._model, name="reader", translate=False).id
            *_, trained = self._client.follow(self._model)
            self._translation = self._client.translate(trained.id).id
            *_, translated = self._client.follow(self._translation)
            assert translated.state == "translated", translated.reason
            self._client.set_alias(self._model, "production")

    async def _follow(self, stack, port, *options):
        link, url = next(self._links), self._profile.url.replace(f":{self._port}", f":{port}")
        environ = {**os.environ, "POLYSHARE_URL": url, "POLYSHARE_TOKEN": self._tokens[0]}
        trust = link.with_suffix(".json")
        trust.write_text(json.dumps(self._profile.ledger))
        process = stack.enter_context(watcher(environ, _REF, link, "--onnx", "--trust", str(trust), *options))
        while not link.exists():
            assert process.poll() is None, link.with_suffix(".log").read_text()
            await asyncio.sleep(0.1)
        return link

    async def _stack_cores(self):
        return await _cores([self._supervisor, *self._supervisor.children()])


async def _gone(link):
    while link.is_symlink():
        await asyncio.sleep(0.02)
    return time.monotonic()


async def _cores(processes):
    def seconds():
        return sum(sum(process.cpu_times()[:2]) for process in processes)

    before = seconds()
    await asyncio.sleep(_WINDOW_SECONDS)
    return (seconds() - before) / _WINDOW_SECONDS


async def _bare(size, proof_bytes):
    """The cores for idle devices, and the seconds of a recall."""
    port = free_port()
    command = [sys.executable, Path(__file__).with_name("bare_waiter.py"), str(port), str(proof_bytes)]
    with subprocess.Popen(command) as process:
        try:
            await asyncio.sleep(2)
            async with devices([(port, "/prove")], ["token"] * size, _REF, "0x" + "0" * 40) as stops:
                cores = await _cores([psutil.Process(process.pid)])
                began = time.monotonic()
                await Line(port, "").get("/recall")
                return max(cores, 0.01 / _WINDOW_SECONDS), max(await stops()) - began  # Linux counts in steps of 10 ms
        finally:
            process.kill()
