"""The names, idempotency keys and metadata of a registration."""

from __future__ import annotations

import pytest
import sqlalchemy as sa

from harness.worlds.world import BOB, World
from polyshare.errors import (
    Conflict,
    Invalid,
)
from polyshare.registry.catalogue.tables import assets
from polyshare.verify.ledger.record import Record


def test_reused_name_creates_a_version_that_supersedes_the_last(world: World) -> None:
    first, second = world.dataset(name="digits"), world.dataset({"a": b"1"}, name="acme/digits")
    assert (first.version, second.version) == (1, 2)
    supersedes = Record.decode(1, world.row(assets, second.id).record).supersedes
    assert supersedes == bytes.fromhex(first.address[2:])
    assert world.get("fetch_asset", "/acme%2Fdigits").id == second.id
    assert world.get("fetch_asset", "/acme%2Fdigits@1").id == first.id


def test_idempotency_key_always_returns_the_same_asset(world: World) -> None:
    first = world.dataset(key="k")
    assert world.dataset(key="k").id == first.id
    with pytest.raises(Conflict, match="Idempotency-Key"):
        world.dataset({"a": b"other"}, key="k")
    assert world.dataset(caller=BOB, key="k").id != first.id


def test_name_in_another_organisation_is_refused(world: World) -> None:
    with pytest.raises(Invalid, match="other"):
        world.dataset(name="other/digits")


def test_too_many_metadata_fields_are_refused_before_the_upload(world: World) -> None:
    world.dataset(metadata={f"f{n}": n for n in range(240)})
    with pytest.raises(Invalid, match="at most 240 fields"):
        world.dataset(metadata={f"f{n}": n for n in range(241)})
    assert len(world.rows(sa.select(assets))) == 1


def test_reserved_metadata_fields_are_refused(world: World) -> None:
    with pytest.raises(Invalid, match="registrant"):
        world.dataset(metadata={"registrant": "somebody else"})
