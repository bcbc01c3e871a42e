"""Waiting requests cost nothing while they wait, end with their news, and reveal nothing."""

import asyncio
import threading
from dataclasses import replace

import httpx
import pytest
import sqlalchemy as sa

from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ADMIN, ALICE, CAROL
from polyshare.core.api import CreateToken
from polyshare.core.http.threads import together
from polyshare.registry.auth.request_counter import RequestCounter
from polyshare.registry.operations.governance import tokens
from polyshare.registry.web import waiting

REF = "acme/late@production"


class HttpWorldWithAlias(HttpWorld):
    """Two versions of a model, with the alias at the first. All requests of a test share its event loop."""

    def __init__(self, folder):
        super().__init__(folder)
        self.dataset = self.world.dataset(name="parcels")
        self.first, self.second = (self.version(number) for number in (1, 2))
        self.govern("alias", self.first.id, alias="production")
        self.statements = []
        sa.event.listen(self.world.catalogue._engine, "before_cursor_execute", self._count)

    def _count(self, connection, cursor, statement, *_):
        self.statements.append(statement)

    def version(self, number):
        options = {"name": "late", "trained_on": [self.dataset.id], "metadata": {"framework": "onnx"}}
        return self.world.imported({"model.onnx": b"%d" % number}, **options)

    def govern(self, action, ref, **body):
        self.world.settle()
        self.world.govern(action, ref, body)
        self.world.settle()

    def device_token(self, name="device"):
        return tokens.create(self.world.ports, ADMIN, CreateToken(name=name, role="reader")).token

    async def get(self, function, path, token, **query):
        transport = httpx.ASGITransport(self.app(function))
        async with httpx.AsyncClient(transport=transport, base_url="http://test") as client:
            return await client.get(path, params=query, headers={"authorization": f"Bearer {token}"} if token else {})

    async def hint(self, token, **query):
        return await self.get("prove", "/changes", token, ref=REF, contract=self.first.address, **query)

    async def waiting(self, token, wait=50):
        """A follower's request, once it waits."""
        cursor = (await self.hint(token)).json()["cursor"]
        others = count_waiting()
        task = asyncio.create_task(self.hint(token, since=cursor, wait=wait))
        await until_waiting(others + 1)
        await quiet()
        assert not task.done()
        return task


def count_waiting():
    room = waiting._rooms.get(asyncio.get_running_loop())
    return len(room._waiters) if room else 0


async def until_waiting(count):
    async with asyncio.timeout(40):
        while count_waiting() < count:
            await asyncio.sleep(0.01)


async def quiet():
    await asyncio.sleep(0.3)


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture
def registry(tmp_path, monkeypatch):
    monkeypatch.setattr(waiting, "_TICK_SECONDS", 0.02)
    return HttpWorldWithAlias(tmp_path)


pytestmark = pytest.mark.anyio


async def test_move_ends_the_wait(registry):
    token = registry.device_token()
    before, task = (await registry.hint(token)).json(), await registry.waiting(token)
    registry.govern("alias", registry.second.id, alias="production")
    hint = (await task).json()
    assert hint["target"] not in ("", before["target"])
    assert (hint["revoked"], hint["revoked_contracts"]) == (None, [])


async def test_new_translation_ends_the_wait(registry):
    task = await registry.waiting(registry.device_token())
    registry.world.post("translate", "/", {"model": registry.first.id})
    assert (await task).status_code == 200


@pytest.mark.parametrize("token", [None, "refused"])
@pytest.mark.parametrize("recalled", ["first", "dataset"])
async def test_recall_on_the_ledger_reaches_a_device_without_access(registry, token, recalled):
    task, asset = await registry.waiting(token), getattr(registry, recalled)
    registry.world.govern("revoke", asset.id, {"reason": "a secret"})
    await quiet()
    assert not task.done()  # the ledger doesn't have it yet
    registry.world.settle()
    hint = (await task).json()
    assert hint["revoked_contracts"] == [asset.address]
    assert (hint["revoked"], hint["sources_revoked"], hint["target"], hint["spread"]) == (None, False, "", 0)


async def test_reader_learns_of_a_recall_before_the_ledger_has_it(registry):
    task = await registry.waiting(registry.device_token())
    registry.world.govern("revoke", registry.first.id, {"reason": "backdoor"})
    assert (await task).json()["revoked"]["reason"] == "backdoor"


async def test_hidden_asset_is_like_a_missing_one(registry):
    stranger = registry.token(CAROL)
    hidden, missing = [
        await registry.get("prove", "/changes", stranger, ref=ref) for ref in (REF, "acme/none@production")
    ]
    assert hidden.json() == missing.json()
    task = await registry.waiting(stranger, wait=1)
    registry.govern("alias", registry.second.id, alias="production")
    assert (await task).status_code == 204


async def test_access_is_decided_again_for_the_answer(registry):
    token = registry.device_token()
    training = await asyncio.to_thread(registry.world.model, registry.dataset.id)
    status = asyncio.create_task(registry.get("query_status", f"/{training.id}", token, wait=5))
    await until_waiting(1)
    hint = await registry.waiting(token, wait=5)
    tokens.revoke(registry.world.ports, ADMIN, "device", None)
    registry.govern("alias", registry.second.id, alias="production")  # the training ends too
    assert ((await hint).status_code, (await status).status_code) == (204, 404)
    assert min(hint.result().elapsed, status.result().elapsed).total_seconds() >= 4.9


async def test_next_request_shows_a_loss_of_access(registry):
    token = registry.device_token()
    cursor = (await registry.hint(token)).json()["cursor"]
    tokens.revoke(registry.world.ports, ADMIN, "device", None)
    hint = (await registry.hint(token, since=cursor, wait=50)).json()
    assert not hint.get("target")
    assert (await registry.hint(token, since=hint["cursor"])).status_code == 204


async def test_status_wakes_for_its_asset_by_any_reference(registry):
    training = await asyncio.to_thread(registry.world.model, registry.dataset.id, name="forest")
    references = training.id.upper(), training.address, "acme/forest", "acme/forest@1"
    tasks = [
        asyncio.create_task(registry.get("query_status", f"/{ref}", registry.token(), wait=30)) for ref in references
    ]
    await quiet()
    registry.world.settle()
    answers = await asyncio.wait_for(asyncio.gather(*tasks), 15)
    assert [answer.json()["finished"] for answer in answers] == [True] * 4


async def test_other_assets_changes_cause_no_work_for_waiting_requests(registry):
    tasks = [await registry.waiting(registry.device_token(f"device-{number}")) for number in range(2)]
    registry.govern("revoke", registry.world.dataset({"b": b"2"}, name="other").id, reason="wrong")
    registry.version(3)
    registry.world.settle()
    registry.statements.clear()
    await quiet()
    assert registry.statements
    assert not [statement for statement in registry.statements if "FROM tokens" in statement]
    assert all(task.cancel() for task in tasks)


async def test_fleet_with_one_token_passes_the_rate_limit_and_shares_the_work(registry):
    registry.use(count_request=RequestCounter().count, settings=replace(registry.world.ports.settings, request_limit=3))
    token = registry.device_token()
    cursor = (await registry.hint(token)).json()["cursor"]
    tasks = [asyncio.create_task(registry.hint(token, since=cursor, wait=50)) for _ in range(50)]
    await until_waiting(50)
    await quiet()
    registry.govern("revoke", registry.first.id, reason="backdoor")
    registry.statements.clear()
    hints = [answer.json() for answer in await asyncio.gather(*tasks)]
    assert {hint["spread"] for hint in hints} == {5}
    assert len([statement for statement in registry.statements if "FROM tokens" in statement]) <= 3
    proofs = [registry.get("prove", f"/proof/{registry.first.address}", token, logged=size) for size in range(50)]
    assert {answer.status_code for answer in await asyncio.gather(*proofs)} == {200}
    different = [await registry.get("prove", "/changes", token, ref=f"acme/name-{number}") for number in (1, 2, 2)]
    assert [answer.status_code for answer in different] == [200, 429, 429]


async def test_devices_with_their_own_tokens_share_a_look(registry):
    own = [registry.device_token(f"device-{number}") for number in range(20)]
    registry.statements.clear()
    hints = await asyncio.gather(*map(registry.hint, own))
    assert len({hint.json()["target"] for hint in hints} - {""}) == 1
    assert len([statement for statement in registry.statements if "RECURSIVE" in statement]) < 10


async def test_demoted_token_gets_hints_about_its_private_asset(registry):
    publisher = tokens.create(registry.world.ports, ADMIN, CreateToken(name="device", role="publisher")).token
    own = registry.world.dataset(caller=tokens.caller_of(registry.world.ports, publisher), visibility="private")
    tokens.revoke(registry.world.ports, ADMIN, "device", None)
    for name, is_readable in (("device", True), ("other", False)):
        hint = await registry.get("prove", "/changes", registry.device_token(name), ref=own.id)
        assert bool(hint.json()["target"]) == is_readable


async def test_requests_beyond_the_limit_are_refused_at_once(registry):
    registry.use(settings=replace(registry.world.ports.settings, waiting_limit=1))
    token = registry.token(ALICE)
    task = await registry.waiting(token)
    refused = await registry.get("query_status", f"/{registry.first.id}", token, wait=30)
    assert (refused.status_code, refused.headers["retry-after"]) == (503, "5")
    assert "POLYSHARE_WAITING_LIMIT" in refused.text
    assert (await registry.hint(token)).status_code == 200
    task.cancel()
    await quiet()
    assert (await registry.get("query_status", f"/{registry.first.id}", token, wait=30)).status_code == 200


async def test_waits_end_with_the_process(registry):
    ending = threading.Event()
    registry.use(ending=ending.is_set)
    task = await registry.waiting(None)
    ending.set()
    assert (await asyncio.wait_for(task, 15)).status_code == 204


async def test_shared_result_is_never_older_than_its_request():
    state, has_begun, may_end = ["old"], threading.Event(), threading.Event()

    def read():
        seen = state[-1]
        has_begun.set()
        may_end.wait(15)
        return [seen]

    first = asyncio.create_task(together("key", read))
    await asyncio.to_thread(has_begun.wait)
    state.append("new")
    later = asyncio.gather(together("key", read), together("key", read))
    await asyncio.sleep(0.01)
    may_end.set()
    second, third = await later
    assert (await first, second) == (["old"], ["new"])
    assert second is third
