"""Commits made while the sweep delivers events are visible on every pooled connection."""

from __future__ import annotations

import dataclasses
from pathlib import Path

import sqlalchemy as sa

from harness.worlds.world import World
from polyshare.core import events
from polyshare.registry.catalogue import outbox, tables
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.operations.recovery.sweep import sweep


class _CommittingBus:
    """A bus that commits a row on a separate connection for each event and then looks for it."""

    def __init__(self, catalogue: SqlCatalogue, other: SqlCatalogue) -> None:
        self._catalogue, self._other = catalogue, other
        self.seen: list[bool] = []

    def publish(self, sent: list[events.Event]) -> list[bool]:
        for event in sent:
            with self._other.transaction() as connection:
                connection.execute(
                    tables.inbox_drops.insert().values(prefix=event.id, etag="", listing="", asset=event.id)
                )
            for _ in range(4):  # the pool returns its connections in turn
                with self._catalogue.reading() as connection:
                    mine = sa.select(tables.inbox_drops.c.prefix).where(tables.inbox_drops.c.prefix == event.id)
                    self.seen.append(connection.scalar(mine) == event.id)
        return [True] * len(sent)


def test_commits_during_a_sweep_are_visible_on_every_connection(tmp_path: Path) -> None:
    catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.sqlite")
    other = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.sqlite")
    bus = _CommittingBus(catalogue, other)
    ports = dataclasses.replace(World().ports, catalogue=catalogue, bus=bus)
    due = ports.clock.now() + 0.75  # due only when the sweep wakes anchor
    with catalogue.transaction() as connection:
        outbox.append(connection, events.ASSET_REGISTERED, subject="a", ports=ports)
        connection.execute(tables.outbox.update().values(due=due))

    class AdvancingClock:
        """A clock that advances with each reading."""

        time = ports.clock.now()

        def now(self) -> float:
            self.time += 0.5
            return self.time

    sweep(dataclasses.replace(ports, clock=AdvancingClock()))
    catalogue.close()
    other.close()
    assert bus.seen
    assert all(bus.seen)
