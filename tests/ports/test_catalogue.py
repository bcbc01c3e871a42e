"""The catalogue under concurrent requests, on SQLite and PostgreSQL."""

from __future__ import annotations

import hashlib
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, ALICE, CAROL, EVERYBODY, Files, World, rebuilt_on
from polyshare.core import api, events
from polyshare.core.domain.manifest import Manifest
from polyshare.errors import Conflict, Forbidden, PolyshareError, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.engine import make_engine
from polyshare.registry.catalogue.lease import Superseded, acquire
from polyshare.registry.catalogue.tables import assets, inbox_drops, jobs, leases, stages, uploads, writes
from polyshare.registry.catalogue.tables import outbox as outbox_rows
from polyshare.registry.operations import journal
from polyshare.registry.operations.governance.govern import audit_log
from polyshare.registry.operations.inbox import drops
from polyshare.registry.operations.jobs.attempts import start
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery import rebuild
from polyshare.registry.operations.registration.anchor import anchor
from polyshare.registry.operations.registration.register import freeze
from polyshare.registry.operations.rule import READABLE, caller_values
from polyshare.registry.operations.uploads.checks import check_contents
from polyshare.registry.operations.uploads.lifecycle import collect
from polyshare.registry.operations.uploads.parts import WantedPart, sign_parts
from polyshare.registry.ports import Bucket

MANY = 4


class SlowCommitCatalogue(SqlCatalogue):
    """Delays each commit, so that concurrent transactions read the old state."""

    @contextmanager
    def transaction(self, *, flushed: bool = True) -> Iterator[sa.Connection]:
        with super().transaction(flushed=flushed) as connection:
            yield connection
            time.sleep(0.03)


@pytest.fixture
def world(database: str) -> Iterator[World]:
    made = World()
    made.catalogue = SlowCommitCatalogue(database, pool=MANY)
    made.ports = rebuilt_on(made.ports, made.catalogue)
    yield made
    made.catalogue.close()


def run_concurrently(*calls: Callable[[], Any]) -> list[Any]:
    """Run all calls in parallel; return each call's value or the polyshare error that it raised."""
    gate = threading.Barrier(len(calls))

    def run(call: Callable[[], Any]) -> Any:
        gate.wait(timeout=30)
        try:
            return call()
        except PolyshareError as error:
            return error

    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))


def uploaded(world: World, contents: bytes, **more: Any) -> str:
    """Upload a dataset without confirming it; return its id."""
    held = Files({"a.csv": contents})
    answer = world.post("register_dataset", "/", {"files": held.listed(), **more})
    world.upload("register_dataset", answer, held)
    return str(answer.id)


def confirm(world: World, asset: str) -> Callable[[], Any]:
    return lambda: world.post("register_dataset", f"/{asset}/confirm", {})


def count(world: World, table: sa.Table, *where: Any) -> int:
    with world.catalogue.reading() as connection:
        return connection.scalar(sa.select(sa.func.count()).select_from(table).where(*where)) or 0


def changes(world: World, asset: str) -> list[str]:
    """The numbers of an asset's changes in the journal, in order."""
    listed = world.store.list(Bucket.JOURNAL, f"{asset}/change-")
    return [item.key.split("change-")[1][:6] for item in listed]


def test_concurrent_registrations_of_a_name_get_distinct_versions(world: World) -> None:
    ids = [uploaded(world, b"%d" % n, name="digits") for n in range(MANY)]
    answers = run_concurrently(*(confirm(world, asset) for asset in ids))
    assert sorted(answer.version for answer in answers) == [1, 2, 3, 4]
    by_version = {row.version: row for row in world.rows(sa.select(assets))}
    assert [by_version[n].supersedes for n in (2, 3, 4)] == [by_version[n].id for n in (1, 2, 3)]


def test_concurrent_confirmations_create_one_record(world: World) -> None:
    asset = uploaded(world, b"1")
    answers = run_concurrently(*[confirm(world, asset)] * MANY)
    assert {answer.address for answer in answers} == {world.row(assets, asset).address}
    assert count(world, writes) == 1
    (document, _), *others = journal.replay(world.ports)
    assert (document["address"], others) == (answers[0].address, [])


def test_upload_is_either_registered_or_cancelled(world: World) -> None:
    for n in range(MANY):
        asset = uploaded(world, b"%d" % n)
        cancel = partial(world.govern, "cancel", asset, {})
        answers = run_concurrently(confirm(world, asset), cancel)
        assert [isinstance(answer, PolyshareError) for answer in answers].count(True) == 1, answers


def test_concurrent_requests_with_one_idempotency_key_register_once(world: World) -> None:
    held = Files({"a.csv": b"1"})
    body = {"files": held.listed()}
    answers = run_concurrently(*[lambda: world.post("register_dataset", "/", body, key="k")] * MANY)
    assert len({answer.id for answer in answers}) == 1
    assert count(world, assets) == 1


def test_concurrent_starts_of_a_job_create_one_attempt(world: World) -> None:
    model = waiting_model(world)
    job = world.rows(sa.select(jobs).where(jobs.c.asset == model))[0]
    begun = run_concurrently(*[lambda: start(world.ports, job.id)] * MANY)
    assert sorted(begun) == [False, False, False, True]
    assert list(world.runner.queue) == [(job.id, 1)]
    begun = run_concurrently(*[lambda: start(world.ports, job.id, lost=1)] * MANY)
    assert sorted(begun) == [False, False, False, True]
    assert world.row(jobs, job.id).attempt == 2


def waiting_model(world: World) -> str:
    """Create a model whose job is ready but not started, because its event arrived before its dataset was anchored."""
    dataset = world.dataset()
    model = world.model(dataset.id)
    while outbox.deliver(world.ports):
        pass
    queued, world.bus.queue = world.bus.queue, []
    assert "run_job" in [name for name, _ in queued]
    anchor(world.ports)
    return model.id


def test_only_one_of_concurrent_completions_is_accepted(world: World) -> None:
    model = waiting_model(world)
    job = world.rows(sa.select(jobs).where(jobs.c.asset == model))[0]
    start(world.ports, job.id)
    token = world.runner.queue[(job.id, 1)].token

    def complete(reason: str) -> Callable[[], Any]:
        body = {"attempt": 1, "outcome": "failed", "reason": reason}
        return lambda: world.post("complete_job", f"/{job.id}/complete", body, token=token)

    answers = run_concurrently(complete("a"), complete("b"), complete("a"), complete("b"))
    accepted = world.row(assets, model).reason
    assert accepted in ("a", "b")
    for reason, answer in zip("abab", answers, strict=True):
        assert answer is None if reason == accepted else isinstance(answer, Forbidden)
    assert complete(accepted)() is None
    assert count(world, writes, writes.c.action == "result") == 1
    assert len(changes(world, model)) == 1


def test_concurrent_deliveries_send_each_event_once(world: World) -> None:
    with world.catalogue.transaction() as connection:
        subjects = [f"{n}" for n in range(250)]
        for subject in subjects:
            outbox.append(connection, events.ASSET_REGISTERED, subject=subject, ports=world.ports)
    sent = run_concurrently(*[lambda: outbox.deliver(world.ports)] * MANY)
    while more := outbox.deliver(world.ports):
        sent.append(more)
    assert sum(sent) == 250
    assert sorted(int(event.subject) for _, event in world.bus.queue) == list(range(250))


def test_delivery_skips_locked_outbox_rows(world: World, database: str) -> None:
    if database.startswith("sqlite"):
        pytest.skip("on SQLite a transaction that writes has the database for itself")
    with world.catalogue.transaction() as connection:
        for subject in ("1", "2"):
            outbox.append(connection, events.ASSET_REGISTERED, subject=subject, ports=world.ports)
    with world.catalogue.transaction() as connection:
        connection.execute(sa.select(outbox_rows).where(outbox_rows.c.subject == "1").with_for_update())
        assert outbox.deliver(world.ports) == 1
    assert [event.subject for _, event in world.bus.queue] == ["2"]


def test_lease_has_one_holder_and_superseded_holder_cannot_write(world: World) -> None:
    taken = [lease for lease in run_concurrently(*[lambda: acquire(world.ports, "anchor", 10.0)] * MANY) if lease]
    assert len(taken) == 1
    assert acquire(world.ports, "anchor", 10.0) is None
    world.clock.time += 11
    second = [lease for lease in run_concurrently(*[lambda: acquire(world.ports, "anchor", 10.0)] * MANY) if lease]
    assert [lease.fence for lease in second] == [2]
    with pytest.raises(Superseded), taken[0].transaction() as connection:
        connection.execute(stages.insert().values(asset="a", stage="b", at=1.0))
    assert count(world, stages) == 0
    assert count(world, leases) == 1


def test_concurrent_shares_are_journalled_in_order_and_rebuilt(world: World) -> None:
    asset = world.dataset().id
    shared = [
        (lambda name: lambda: world.govern("share", asset, {"organisation": name}))(f"org{n}") for n in range(MANY)
    ]
    assert not [answer for answer in run_concurrently(*shared) if isinstance(answer, Exception)]
    run_concurrently(
        lambda: world.govern("unshare", asset, {"organisation": "org0"}),
        lambda: world.govern("share", asset, {"organisation": "org0"}),
        lambda: world.govern("visibility", asset, {"visibility": "private"}),
    )
    assert changes(world, asset) == [f"{n:06}" for n in range(MANY + 3)]
    before = world.get("govern", f"/{asset}/grants", ADMIN)
    again = World()
    again.ports = rebuilt_on(world.ports, again.catalogue)
    rebuild.rebuild(again.ports)
    after = again.get("govern", f"/{asset}/grants", ADMIN)
    assert (after.visibility, after.grants) == (before.visibility, before.grants)


def test_only_one_of_concurrent_revocations_is_accepted(world: World) -> None:
    asset = world.dataset().id
    answers = run_concurrently(
        *((lambda why: lambda: world.govern("revoke", asset, {"reason": why}))(f"reason {n}") for n in range(MANY))
    )
    assert len([answer for answer in answers if isinstance(answer, Conflict)]) == MANY - 1
    assert count(world, writes, writes.c.action == "revoke") == 1
    assert len(changes(world, asset)) == 1


def test_files_reused_during_erasure_are_kept(world: World) -> None:
    first = world.dataset({"a.csv": b"1"}).id
    second = world.post("register_dataset", "/", {"files": Files({"a.csv": b"1", "b.csv": b"2"}).listed()})
    assert second.missing == ["b.csv"]
    world.upload("register_dataset", second, Files({"b.csv": b"2"}))
    upload = world.row(uploads, second.id)
    stored = collect(world.ports, "acme", second.id, Manifest.from_json(upload.files), upload.reused)
    erasing = threading.Thread(target=lambda: world.govern("erase", first, {"confirm": first}))

    def meanwhile(_connection: sa.Connection) -> None:
        erasing.start()
        erasing.join(timeout=1.0)

    contents = check_contents(world.ports, second.id, stored)
    assert contents is not None
    freeze(world.ports, second.id, stored, contents, upload.reused, meanwhile)
    erasing.join(timeout=60)
    assert world.row(assets, first).erased
    assert all(world.store.head(Bucket.BLOBS, item.key) for item in stored)


def test_concurrent_inbox_scans_create_one_dataset(world: World) -> None:
    world.drop("acme/digits/", {"a.csv": b"1"})
    begun = run_concurrently(*[lambda: drops.look(world.ports)] * MANY)
    assert sum(begun) == 1
    assert count(world, inbox_drops) == count(world, assets) == 1


def test_concurrent_requests_for_a_part_sign_one_digest(world: World) -> None:
    size = 40 * 1024 * 1024

    def ask(content: bytes) -> Callable[[], Any]:
        wanted = WantedPart("acme/u/x", size, 1, hashlib.sha256(content).digest())
        return lambda: sign_parts(world.ports, "u", [wanted])

    answers = run_concurrently(ask(b"a"), ask(b"b"), ask(b"a"), ask(b"b"))
    refused = [isinstance(answer, Conflict) for answer in answers]
    assert refused in ([True, False, True, False], [False, True, False, True])


def test_complete_workflow_works_with_one_database_connection(database: str) -> None:
    world = World()
    world.catalogue = SqlCatalogue(database, pool=1)
    world.ports = rebuilt_on(world.ports, world.catalogue)
    dataset = world.dataset(name="digits", metadata={"rows": 2, "licence": "CC0"}, visibility="public")
    model = world.model(dataset.id, name="classifier", key="once")
    world.settle(sweeps=2)
    found = status(world.ports, ALICE, model.id)
    assert (found.state, found.finished) == ("trained", True)
    assert len(world.get("catalogue", f"/{model.id}/lineage").assets) == 2
    world.drop("acme/dropped/", {"a.csv": b"1", "b.csv": b"2"})
    world.settle(sweeps=2)
    listed = world.get("catalogue", "/?limit=2")
    rest = world.get("catalogue", f"/?limit=2&cursor={listed.cursor}")
    assert [item.name for item in [*listed.assets, *rest.assets]] == ["dropped", "classifier", "digits"]
    assert [item.id for item in world.get("catalogue", "/", CAROL).assets] == [dataset.id]
    world.govern("share", model.id, {"organisation": "other"})
    assert {item.id for item in world.get("catalogue", "/", CAROL).assets} == {dataset.id, model.id}
    world.govern("revoke", model.id, {"reason": "wrong labels"})
    world.govern("erase", dataset.id, {"confirm": dataset.id})
    world.settle(sweeps=1)
    assert audit_log(world.ports, ADMIN, organisation=None, asset=model.id, cursor=None).entries
    assert count(world, outbox_rows) == 0
    world.catalogue.close()


def test_database_answers_while_the_store_is_slow(database: str, monkeypatch: pytest.MonkeyPatch) -> None:
    world = World()
    world.catalogue = SqlCatalogue(database, pool=1)
    world.ports = rebuilt_on(world.ports, world.catalogue)
    files = {"files": Files({"a.csv": b"1"}).listed()}
    begun = world.post("register_dataset", "/", files, key="once")
    kept = world.store.list

    def slow(*arguments: Any, **options: Any) -> Iterator[Any]:
        assert status(world.ports, ALICE, begun.id).id == begun.id
        return kept(*arguments, **options)

    monkeypatch.setattr(world.store, "list", slow)
    assert world.post("register_dataset", "/", files, key="once").missing == ["a.csv"]
    world.govern("cancel", begun.id, {})
    world.catalogue.close()


def test_deadlock_raises_a_retryable_error(world: World, database: str) -> None:
    if database.startswith("sqlite"):
        pytest.skip("SQLite has one lock")
    one, two = world.dataset({"a": b"1"}).id, world.dataset({"a": b"2"}).id
    gate = threading.Barrier(2)

    def touch(first: str, second: str) -> Callable[[], Any]:
        def call() -> None:
            with world.catalogue.transaction() as connection:
                connection.execute(assets.update().where(assets.c.id == first).values(reason="x"))
                gate.wait(timeout=30)
                connection.execute(assets.update().where(assets.c.id == second).values(reason="x"))

        return call

    answers = run_concurrently(touch(one, two), touch(two, one))
    assert sorted(type(answer).__name__ for answer in answers) == ["NoneType", "Unavailable"]


def test_lost_connection_raises_unavailable_and_next_one_works(world: World, database: str) -> None:
    if database.startswith("sqlite"):
        pytest.skip("SQLite has no connections to lose")

    def write() -> None:
        with world.catalogue.transaction() as connection:
            connection.execute(stages.insert().values(asset="a", stage="b", at=1.0))
            mine = connection.scalar(sa.text("SELECT pg_backend_pid()"))
            with world.catalogue.transaction() as other:
                other.execute(sa.text("SELECT pg_terminate_backend(:pid, 5000)"), {"pid": mine})
            connection.execute(stages.insert().values(asset="a", stage="c", at=2.0))

    with pytest.raises(Unavailable):
        write()
    assert count(world, stages) == 0


def test_write_to_a_standby_server_raises_unavailable(world: World, database: str) -> None:
    if database.startswith("sqlite"):
        pytest.skip("SQLite has no standby")

    def write() -> None:
        with world.catalogue.transaction() as connection:
            connection.execute(sa.text("SET TRANSACTION READ ONLY"))
            connection.execute(stages.insert().values(asset="a", stage="b", at=1.0))

    with pytest.raises(Unavailable):
        write()


def test_read_transaction_sees_a_consistent_snapshot(world: World) -> None:
    asset = world.dataset().id
    with world.catalogue.reading() as connection:
        before = connection.scalar(sa.select(assets.c.visibility).where(assets.c.id == asset))
        world.govern("visibility", asset, {"visibility": "public"})
        assert connection.scalar(sa.select(assets.c.visibility).where(assets.c.id == asset)) == before
    assert world.row(assets, asset).visibility == "public"


def names(found: api.Listing) -> Sequence[str | None]:
    return [item.name for item in found.assets]


def test_listing_is_sorted_by_time_for_every_caller(world: World) -> None:
    for n, visibility in enumerate(["public", "organisation", "private"] * 3):
        world.clock.time += 1
        world.dataset({"a": b"%d" % n}, name=f"n{n}", visibility=visibility)
    assert names(listing(world.ports, ALICE)) == [f"n{n}" for n in reversed(range(9))]
    assert names(listing(world.ports, CAROL)) == ["n6", "n3", "n0"]
    world.govern("share", "acme%2Fn5", {"organisation": "other"})
    assert names(listing(world.ports, CAROL)) == ["n6", "n5", "n3", "n0"]
    world.post("register_dataset", "/", {"files": Files({"a": b"x"}).listed(), "name": "begun"})
    for caller in EVERYBODY:
        may = sa.select(assets.c.name).where(READABLE, assets.c.name != "begun")
        may = may.params(caller_values(caller, world.clock.now()))
        expected = [row.name for row in world.rows(may.order_by(assets.c.created.desc()))]
        assert names(listing(world.ports, caller)) == expected
    assert names(listing(world.ports, CAROL, q="N5")) == ["n5"]
    seen, cursor = [], ""
    while True:
        page = listing(world.ports, CAROL, limit=1, cursor=cursor)
        seen += names(page)
        if page.cursor is None:
            break
        cursor = page.cursor
    assert seen == ["n6", "n5", "n3", "n0"]


def test_database_errors_contain_no_values(database: str) -> None:
    """Error texts are logged, and the values include salts and metadata."""
    catalogue = SqlCatalogue(database)
    row = {"id": "a", "kind": 1, "organisation": "acme", "owner": "alice", "visibility": "private", "created": 1.0}
    row |= {"state": "registered", "fields": {"note": "hush"}}
    with pytest.raises(sa.exc.IntegrityError) as caught, catalogue.transaction() as connection:
        connection.execute(assets.insert(), [row, row])
    assert "hush" not in str(caught.value)
    catalogue.close()


def test_new_sqlite_database_is_planned_as_a_large_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "polyshare.registry.catalogue.database.make_engine", make_engine
    )  # not from the tests' copy of the tables
    catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.db")
    query = "SELECT id FROM assets WHERE erased IS NOT NULL AND id > '' ORDER BY id LIMIT 10"
    with catalogue.reading() as connection:  # the one that made the tables
        plan = connection.exec_driver_sql(f"EXPLAIN QUERY PLAN {query}").all()
    assert "assets_erased" in plan[0].detail
    catalogue.close()


def test_sqlite_plans_a_statement_with_a_limit_only_once(tmp_path):
    query, planned = sa.select(assets.c.id).limit(5).offset(2), []

    def authorise(action, *_):  # SQLite calls this while it plans
        planned.append(action)
        return sqlite3.SQLITE_OK

    with closing(SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.db")) as catalogue, catalogue.reading() as connection:
        connection.connection.driver_connection.set_authorizer(authorise)
        for _ in range(3):
            connection.execute(query).all()
    assert planned.count(sqlite3.SQLITE_SELECT) == 1


def test_locked_database_raises_unavailable(tmp_path: Path) -> None:
    catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.db")
    with catalogue.reading() as connection:
        connection.exec_driver_sql("PRAGMA busy_timeout=0")  # of the pooled connection
    with closing(sqlite3.connect(tmp_path / "catalogue.db", isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        with pytest.raises(Unavailable, match="not available"), catalogue.transaction():
            pass
    catalogue.close()
