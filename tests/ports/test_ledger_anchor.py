"""Anchoring on the fake ledger and on a real one: in order and exactly once, despite crashes at any call."""

from __future__ import annotations

import random
import threading
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.fakes.ledger import FakeLedger
from harness.worlds.anchor_world import CrashCountdown, CrashingCatalogue, CrashingLedger, Family, ProcessKilled
from harness.worlds.ledger_world import CHAINS, Assets, SettableClock, ports_for, states
from polyshare.core.domain.assets import Kind
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import transactions, writes
from polyshare.registry.ledger.gas import size_of
from polyshare.registry.operations.registration.anchor import anchor
from polyshare.registry.ports import Ledger, Register
from polyshare.verify.ledger.read import read_registry
from polyshare.verify.ledger.rpc import Nodes


@pytest.fixture(params=["fake", *CHAINS])
def ledger(request: pytest.FixtureRequest) -> Ledger:
    return FakeLedger() if request.param == "fake" else request.getfixturevalue(f"on_{request.param}").ledger()


@pytest.fixture
def fake() -> FakeLedger:
    return FakeLedger()


@pytest.fixture
def catalogue() -> Iterator[SqlCatalogue]:
    made = SqlCatalogue("sqlite://")
    yield made
    made.close()


def count_of(ledger: Ledger) -> int:
    if isinstance(ledger, FakeLedger):
        return ledger.count
    return read_registry(ledger._rpc.url, ledger.trust_root().registry).count  # type: ignore[attr-defined]


def test_parents_are_anchored_before_children(ledger: Ledger, catalogue: SqlCatalogue) -> None:
    family = Family(ledger)
    family.fill(catalogue)
    before = count_of(ledger)
    assert anchor(ports_for(ledger, catalogue, SettableClock())) == family.size
    family.check(ledger, catalogue)
    assert count_of(ledger) == before + 4
    with catalogue.reading() as connection:
        blocks = dict(
            connection.execute(
                sa.select(writes.c.asset, transactions.c.nonce)
                .join(transactions, transactions.c.hash == writes.c.transaction)
                .where(writes.c.action == "register")
            ).all()
        )
    nonces = [blocks[str_id(entry)] for entry in (family.first, family.second, family.model, family.translation)]
    assert nonces == sorted(set(nonces))
    assert anchor(ports_for(ledger, catalogue, SettableClock())) == 0


def backlog(ledger, catalogue, count):
    assets = Assets(ledger.trust_root())
    for _ in range(count):
        assets.want(assets.record(Kind.MODEL, 2))
    assets.fill(catalogue)


@pytest.mark.parametrize(("most_entries", "state"), [(10**6, "done"), (30, "done"), (0, "rejected")])
def test_a_backlog_fits_any_node_and_is_split_after_a_refusal(catalogue, most_entries, state):
    fake = FakeLedger(gas_limit=700_000_000)
    fake.most_entries = most_entries
    count = 250 if most_entries else 5
    backlog(fake, catalogue, count)
    assert anchor(ports_for(fake, catalogue, SettableClock())) == count
    assert set(states(catalogue).values()) == {state}
    with catalogue.reading() as connection:
        nonces = connection.scalars(sa.select(transactions.c.nonce).order_by(transactions.c.nonce)).all()
        sizes = connection.scalars(sa.select(sa.func.count()).select_from(writes).group_by(writes.c.transaction))
        assert max(sizes) <= 112, "12M gas"
    assert nonces == list(range(fake.next_nonce()))


def test_sizes_of_entries_are_those_of_the_call(fake):
    from polyshare.registry.ledger.contract import call_data

    assets = Assets(fake.trust_root())
    model = assets.record(Kind.MODEL, 2)
    for entry in (assets.record(Kind.DATASET, 0), model, assets.result(model), assets.revocation(model)):
        assert size_of(entry) == len(call_data([entry] * 2)) - len(call_data([entry]))


def str_id(entry: Register) -> str:
    return str(uuid.UUID(bytes=entry.id))


def test_ledger_is_not_used_without_pending_writes(catalogue: SqlCatalogue) -> None:
    class Untouched(FakeLedger):
        def __getattribute__(self, name: str) -> Any:
            raise AssertionError(name)

    ledger = Untouched.__new__(Untouched)
    assert anchor(ports_for(ledger, catalogue, SettableClock())) == 0


def test_assets_with_missing_parents_wait_without_blocking_others(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    assets = Assets(fake.trust_root())
    absent = assets.record()
    waiting = [assets.record() for _ in range(1200)]
    for entry in waiting:
        assets.want(entry, [absent])
    late = assets.record()
    assets.want(late)
    assets.fill(catalogue)
    ports = ports_for(fake, catalogue, SettableClock())
    assert anchor(ports) == 1
    assets.want(absent)
    assets.fill(catalogue)
    assert anchor(ports) == 1201
    assert set(states(catalogue).values()) == {"done"}


def test_records_are_batched_into_few_transactions(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    assets = Assets(fake.trust_root())
    for _ in range(1000):
        assets.want(assets.record(Kind.MODEL, 1))
    big = [assets.record(Kind.MODEL, 64, supersedes=True) for _ in range(60)]
    for entry in big:
        assets.want(entry)
    assets.fill(catalogue)
    assert anchor(ports_for(fake, catalogue, SettableClock())) == 1060
    assert fake.count == 1060
    with catalogue.reading() as connection:
        used = connection.scalar(sa.select(sa.func.count()).select_from(transactions))
    assert used is not None
    assert 5 <= used <= 14


@pytest.mark.parametrize("culprits", [[0], [37], [99], [3, 4, 80]])
def test_only_invalid_records_of_a_reverted_batch_are_rejected(
    fake: FakeLedger, catalogue: SqlCatalogue, culprits: list[int]
) -> None:
    assets = Assets(fake.trust_root())
    entries = [assets.record() for _ in range(100)]
    for entry in entries:
        assets.want(entry)
    assets.fill(catalogue)
    fake.poisoned = {entries[i].id for i in culprits}
    assert anchor(ports_for(fake, catalogue, SettableClock())) == 100
    rejected = {asset for (asset, _), state in states(catalogue).items() if state == "rejected"}
    assert rejected == {str_id(entries[i]) for i in culprits}
    assert fake.count == 100 - len(culprits)
    assert anchor(ports_for(fake, catalogue, SettableClock())) == 0


def test_records_that_depend_on_a_rejected_one_are_rejected(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    family = Family(fake)
    family.fill(catalogue)
    fake.poisoned = {family.second.id}
    assert anchor(ports_for(fake, catalogue, SettableClock())) == family.size
    found = states(catalogue)
    assert set(found.values()) == {"done", "rejected"}
    assert {asset for (asset, _), state in found.items() if state == "done"} == {str_id(family.first)}


def test_unmined_transaction_is_reported_and_resent_unchanged(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    family = Family(fake)
    family.fill(catalogue)
    fake.mining = False
    ports = ports_for(fake, catalogue, SettableClock())
    for _ in range(3):
        with pytest.raises(Unavailable, match="has not mined transaction 0x"):
            anchor(ports)
    with catalogue.reading() as connection:
        assert len(connection.execute(sa.select(transactions)).all()) == 1
    fake.mining = True
    assert anchor(ports) == family.size
    family.check(fake, catalogue)


def test_rebuilt_catalogue_does_not_anchor_records_again(ledger: Ledger, catalogue: SqlCatalogue) -> None:
    family = Family(ledger, seed="lost")
    family.fill(catalogue)
    anchor(ports_for(ledger, catalogue, SettableClock()))
    before = count_of(ledger)
    rebuilt = SqlCatalogue("sqlite://")
    again = Family(ledger, seed="lost")  # the same entries, as rebuilt from the journal
    again.fill(rebuilt)
    assert anchor(ports_for(ledger, rebuilt, SettableClock())) == again.size
    again.check(ledger, rebuilt)
    assert count_of(ledger) == before
    rebuilt.close()


def test_stored_transactions_are_resent_to_an_empty_chain(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    family = Family(fake)
    family.fill(catalogue)
    anchor(ports_for(fake, catalogue, SettableClock()))
    empty = FakeLedger()
    another = family.assets.record()
    family.assets.want(another)
    family.assets.fill(catalogue)
    assert anchor(ports_for(empty, catalogue, SettableClock())) == 1
    assert (empty.count, fake.count) == (5, 4)
    for entry in (family.first, family.second, family.model, family.translation):
        again, before = (ledger.asset(family.assets.address(entry)) for ledger in (empty, fake))
        assert (again.code, again.result, again.revocation) == (before.code, before.result, before.revocation)


def test_records_are_signed_again_when_their_nonce_is_taken(ledger: Ledger, catalogue: SqlCatalogue) -> None:
    """This happens when the catalogue is lost while one of its stored transactions is pending."""
    family = Family(ledger)
    family.fill(catalogue)
    stranger = family.assets.record()

    class Overtaken:
        def __init__(self) -> None:
            self.overtaken = False

        def __getattr__(self, name: str) -> Any:
            return getattr(ledger, name)

        def send(self, raw: bytes) -> None:
            if not self.overtaken:
                self.overtaken = True
                other = ledger.sign([stranger], ledger.next_nonce())
                ledger.send(other.raw)
                assert ledger.receipt(other.hash, wait=30)
            ledger.send(raw)

    assert anchor(ports_for(Overtaken(), catalogue, SettableClock())) == family.size
    family.check(ledger, catalogue)
    with catalogue.reading() as connection:
        lost = connection.scalars(sa.select(transactions.c.state).where(transactions.c.state == "lost")).all()
    assert len(lost) == 1


# --- one at a time ----------------------------------------------------------------------------------------------------


def test_anchor_returns_immediately_while_another_call_runs(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    family = Family(fake)
    family.fill(catalogue)
    clock = SettableClock()
    seen: list[int] = []

    class Watched(FakeLedger):
        def send(self, raw: bytes) -> None:
            seen.append(anchor(ports_for(fake, catalogue, clock)))
            super().send(raw)

    watched = Watched()
    assert anchor(ports_for(watched, catalogue, clock)) == family.size
    assert seen
    assert set(seen) == {0}
    assert fake.count == 0
    family.check(watched, catalogue)


def test_anchor_with_expired_lease_writes_nothing(fake: FakeLedger, catalogue: SqlCatalogue) -> None:
    family = Family(fake)
    family.fill(catalogue)
    clock = SettableClock()
    other = ports_for(fake, catalogue, clock)

    class Asleep:
        asleep = False
        taken = 0

        def __getattr__(self, name: str) -> Any:
            return getattr(fake, name)

        def receipt(self, transaction: bytes, *, wait: float = 0) -> Any:
            found = fake.receipt(transaction, wait=wait)
            if not self.asleep:
                self.asleep = True
                clock.time += 60
                self.taken = anchor(other)
            return found

    sleeper = Asleep()
    assert anchor(ports_for(sleeper, catalogue, clock)) == 0
    assert sleeper.taken == family.size
    family.check(fake, catalogue)


def test_concurrent_anchor_calls_miss_no_records(fake: FakeLedger, tmp_path: Path) -> None:
    catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.db")
    clock = SettableClock()
    problems: list[BaseException] = []

    def work(seed: int) -> None:
        assets = Assets(fake.trust_root(), seed)
        ports = ports_for(fake, catalogue, clock)
        try:
            for _ in range(15):
                assets.want(assets.record())
                assets.fill(catalogue)
                anchor(ports)
        except BaseException as error:
            problems.append(error)

    threads = [threading.Thread(target=work, args=(i,)) for i in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert problems == []
    found = states(catalogue)
    assert len(found) == 90
    assert set(found.values()) == {"done"}
    assert fake.count == 90
    catalogue.close()


# --- crashes at every call --------------------------------------------------------------------------------------------


def anchor_with_crashes(ledger: Ledger, catalogue: SqlCatalogue, fuses: list[int]) -> bool:
    """Run anchor with a crash at each fuse, then once without; return whether any run crashed."""
    clock, died = SettableClock(), False
    for length in fuses:
        fuse = CrashCountdown(length)
        try:
            mortal = CrashingLedger(ledger, fuse)
            anchor(ports_for(mortal, CrashingCatalogue(catalogue, fuse), clock))  # type: ignore[arg-type]
        except ProcessKilled:
            died = True
        clock.time += 11  # the lease runs out
    anchor(ports_for(ledger, catalogue, clock))
    return died


@pytest.mark.in_ci("chain")
@pytest.mark.slow
def test_crash_at_any_call_loses_and_duplicates_nothing(ledger: Ledger) -> None:
    """Crashes at every call on the fake, and at a sample of calls on real nodes, where blocks take longer."""
    step = 1 if isinstance(ledger, FakeLedger) else 23 if isinstance(ledger._rpc, Nodes) else 5  # type: ignore[attr-defined]
    length = 0
    while True:
        length += step
        catalogue = SqlCatalogue("sqlite://")
        family = Family(ledger)
        family.fill(catalogue)
        before = count_of(ledger)
        died = anchor_with_crashes(ledger, catalogue, [length])
        family.check(ledger, catalogue)
        assert count_of(ledger) == before + 4
        catalogue.close()
        if not died:
            break
    assert length > 50


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_repeated_crashes_with_a_stalling_ledger_lose_nothing(seed: int) -> None:
    dice = random.Random(seed)
    ledger = FakeLedger()
    family = Family(ledger)
    catalogue = SqlCatalogue("sqlite://")
    family.fill(catalogue)
    clock = SettableClock()
    for _ in range(8):
        ledger.mining = dice.random() < 0.5
        fuse = CrashCountdown(dice.randint(1, 60))
        try:
            mortal = CrashingLedger(ledger, fuse)
            anchor(ports_for(mortal, CrashingCatalogue(catalogue, fuse), clock))  # type: ignore[arg-type]
        except (ProcessKilled, Unavailable):
            pass
        clock.time += 11
        if dice.random() < 0.2:  # the catalogue is lost, and rebuilt from the store's journal
            catalogue.close()
            catalogue = SqlCatalogue("sqlite://")
            rebuilt = Family(ledger, seed="x")
            rebuilt.__dict__.update({k: v for k, v in family.__dict__.items() if k != "assets"})
            rebuilt.fill(catalogue)
    ledger.mining = True
    ledger.mine()
    anchor(ports_for(ledger, catalogue, clock))
    family.check(ledger, catalogue)
    assert ledger.count == 4
    catalogue.close()
