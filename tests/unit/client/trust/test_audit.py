"""The audit finds records that a registry hides or invents, and a ledger that was written anew."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from harness.worlds.world import World
from polyshare.client.calls.paging import entries
from polyshare.client.trust.audit import Audit, audit_registry
from polyshare.core import api
from polyshare.errors import Mismatch


class Reader:
    """A client of a registry that can lie about its records and its catalogue."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.hidden: set[int] = set()
        self.invented: list[api.Recorded] = []

    def records(self, limit: int = 0) -> Iterator[api.Recorded]:
        page = self.world.get("prove", "/records")
        yield from (one for one in page.records if one.number not in self.hidden)
        yield from self.invented

    def list(self, cursor: str | None = None, limit: int = 100) -> api.Listing:
        found: api.Listing = self.world.get("catalogue", f"/?limit={limit}" + (f"&cursor={cursor}" if cursor else ""))
        return found


@pytest.fixture
def reader(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Reader:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    world = World()
    for name in ("digits", "flowers", "birds"):
        world.dataset(name=name)
    world.settle()
    return Reader(world)


def run(reader: Any) -> Audit:
    ledger = reader.world.ledger
    return audit_registry(reader, replace(ledger.trust_root(), finality=ledger.finality()), ledger.prove)


def test_complete_list_is_accepted_and_grows(reader: Reader) -> None:
    first = run(reader)
    assert (first.count, first.problems) == (3, [])
    assert first.head == reader.world.ledger.head.hex()
    reader.world.dataset(name="digits")
    reader.world.settle()
    assert run(reader).count == 4
    assert run(reader).problems == []


def test_hidden_record_is_found(reader: Reader) -> None:
    reader.hidden = {2}
    (problem, *_) = run(reader).problems
    assert problem == "the registry hides 1 of the ledger's 3 records; the first is number 2"


def test_invented_and_swapped_records_are_found(reader: Reader) -> None:
    one, two, three = sorted(reader.records(), key=lambda record: record.number)
    reader.invented = [msgspec.structs.replace(two, address="0x" + "11" * 20)]
    assert "records that the ledger doesn't have" in str(run(reader).problems)
    reader.invented = [msgspec.structs.replace(two, number=3), msgspec.structs.replace(three, number=2)]
    assert "records that the ledger doesn't have" in str(run(reader).problems)
    assert one.number == 1


def test_asset_that_is_only_in_the_catalogue_is_found(reader: Reader) -> None:
    late = reader.world.dataset(name="late")
    assert run(reader).problems == [f"{late.id} is in the catalogue, but not on the ledger"]


def test_rewritten_ledger_is_found(reader: Reader) -> None:
    assert run(reader).problems == []
    other = World(seed="another history")
    for count, words in ((1, "only 1: somebody REWROTE it"), (2, "only 2"), (3, "REWROTE the ledger")):
        other.dataset(name=f"other{count}")
        other.settle()
        assert words in str(run(Reader(other)).problems)
    assert run(reader).problems == [], "the honest history is still remembered"


def test_record_beyond_the_proof_excuses_no_asset(reader: Reader) -> None:
    late = reader.world.dataset(name="late")
    reader.invented = [api.Recorded(99, str(late.address))]
    assert run(reader).problems == [f"{late.id} is in the catalogue, but not on the ledger"]


def test_endless_catalogue_is_refused(reader: Reader) -> None:
    class Endless(Reader):
        def list(self, cursor: str | None = None, limit: int = 100) -> api.Listing:
            assert int(cursor or 0) < 2000
            return api.Listing([], str(int(cursor or 0) + 1))

    with pytest.raises(Mismatch, match="list of assets does not end"):
        run(Endless(reader.world))


def test_pages_are_read_until_the_last_or_a_repeated_one() -> None:
    pages: dict[str | None, tuple[list[int], str | None]] = {None: ([1], "a"), "a": ([], "b"), "b": ([2], None)}
    assert list(entries(pages.__getitem__, "records", 200)) == [1, 2]
    pages["b"] = [], "b"
    with pytest.raises(Mismatch, match="does not end"):
        list(entries(pages.__getitem__, "records", 10**12))
