"""Followers with their default options, on a real stack."""

import asyncio
import json
from contextlib import ExitStack, contextmanager
from urllib.parse import urlsplit

import pytest

from harness.clients.fleet import Line, devices, meter, watcher
from harness.machines.machine import Machine
from harness.servers.pooler import pooler
from harness.servers.served import FunctionHost
from harness.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.anyio]
REF = "local/rules@production"


@pytest.fixture
def anyio_backend():
    return "asyncio"


class Publisher:
    """Has three versions of a dataset, and the alias at the first."""

    def __init__(self, machine):
        self.machine, self.client, self.link = machine, machine.client(), machine.home / "link"
        self.port = urlsplit(self.client.profile.url).port
        for version in "123":
            (machine.home / "version").write_text(version)
            *_, status = self.client.follow(self.client.add_dataset(machine.home / "version", name="rules").id)
            assert status.anchored
        self.move(1)
        self.token = self.client.create_token("device", role="reader").token

    def move(self, version):
        self.client.set_alias(f"local/rules@{version}", "production")

    @contextmanager
    def follower(self, *options, port=None):
        trust = self.machine.home / "trust.json"
        trust.write_text(json.dumps(self.client.profile.ledger))
        url = self.client.profile.url.replace(f":{self.port}", f":{port or self.port}")
        device = {**self.machine.environ, "POLYSHARE_URL": url, "POLYSHARE_TOKEN": self.token}
        with watcher(device, REF, self.link, "--trust", str(trust), *options):
            yield

    async def sees(self, version):
        """The seconds are fewer than those of one wait, so a hint has ended it."""

        def linked():
            return (self.link / "version").read_text() if self.link.exists() else None

        await asyncio.to_thread(wait_until, lambda: linked() == version, 40, f"the link didn't get version {version}")


async def test_follower_waits_through_a_restart_and_obeys_without_a_token(tmp_path):
    with Machine(tmp_path).running() as machine:
        publisher = Publisher(machine)
        async with meter(publisher.port) as traffic:
            with publisher.follower("--fall-back", port=traffic.port):
                await publisher.sees("1")
                publisher.move(2)
                await publisher.sees("2")
                await asyncio.sleep(3)
                traffic.requests.clear()
                await asyncio.to_thread(machine.polyshare, "down")
                assert "timeout graceful shutdown" not in (machine.layout.log / "functions.log").read_text()
                await asyncio.to_thread(machine.up)
                await asyncio.to_thread(wait_until, lambda: len(traffic.requests) >= 2)
                await asyncio.sleep(1)
                assert {path.partition("?")[0] for path in traffic.requests} == {"/prove/changes"}
                publisher.client.revoke("local/rules@2", "wrong rules")
                await publisher.sees("1")
                assert "local/rules@2 is revoked: wrong rules" in (tmp_path / "link.log").read_text()
                publisher.client.revoke_token("device")
                publisher.client.revoke("local/rules@1", "also wrong")
                await publisher.sees(None)


@pytest.mark.exhaustive
async def test_two_instances_behind_a_pooler_stop_a_fleet_with_one_token(tmp_path, postgres):
    with ExitStack() as stack:
        database = stack.enter_context(pooler(postgres, sessions=8))(postgres.make_database(template="migrated"))
        limits = {"POLYSHARE_REQUEST_LIMIT": "100", "POLYSHARE_WAITING_LIMIT": "150"}
        machine = stack.enter_context(Machine(tmp_path, POLYSHARE_DATABASE=database, **limits).running())
        publisher = Publisher(machine)
        host = FunctionHost(tmp_path, {"settings": str(machine.layout.settings)}, "")
        second = urlsplit(stack.enter_context(host.serve("prove")).url).port
        contract = publisher.client.status(REF).address
        lines = [Line(publisher.port, publisher.token) for _ in range(160)]
        cursor = json.loads((await lines[0].get("/prove/changes", ref=REF))[1])["cursor"]
        held = [asyncio.create_task(line.get("/prove/changes", ref=REF, since=cursor, wait=60)) for line in lines]
        await asyncio.to_thread(wait_until, lambda: sum(task.done() for task in held) == 10)
        assert {task.result()[0] for task in held if task.done()} == {503}
        for task, line in zip(held, lines, strict=True):  # closed connections free their places
            task.cancel()
            line.close()
        await asyncio.sleep(1)
        async with devices([(publisher.port, "/prove"), (second, "")], [publisher.token] * 280, REF, contract) as stops:
            await asyncio.to_thread(publisher.client.revoke, "local/rules@1", "wrong rules")
            assert all(await stops())
