"""The relay sends the first commit immediately, batches commits during its pause, and leaves none unsent."""

from __future__ import annotations

import threading
from typing import Any

import pytest

from polyshare.registry.catalogue import relay as module
from polyshare.registry.catalogue.relay import Pacer, Relay, pace

PATIENCE = 20.0


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> FakeOutbox:
    return FakeOutbox(monkeypatch)


class FakeOutbox:
    """Replaces the outbox; counts pending events and the size of each batch."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.due, self.looks, self.rounds = 0, 0, list[int]()
        self.changed = threading.Condition()
        self.fails = 0
        monkeypatch.setattr(module, "deliver", self._deliver)

    def commit(self, relay: Relay) -> None:
        with self.changed:
            self.due += 1
        relay.wake()

    def until(self, count: int) -> None:
        """Wait until `count` events are sent and the relay has found no more."""
        with self.changed:
            done = self.changed.wait_for(lambda: sum(self.rounds) >= count and self.looks > len(self.rounds), PATIENCE)
            assert done, self.rounds

    def _deliver(self, ports: object) -> int:
        with self.changed:
            if self.fails:
                self.fails -= 1
                self.changed.notify_all()
                raise RuntimeError("the database went away")
            taken, self.due = self.due, 0
            self.looks += 1
            if taken:
                self.rounds.append(taken)
            self.changed.notify_all()
            return taken


def relay() -> Relay:
    made = Relay()
    made.ports = object()  # type: ignore[assignment]
    return made


def test_commits_during_the_pause_are_sent_together(sent: FakeOutbox, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[int] = []

    def slowly(came: int) -> float:
        pauses.append(came)
        return PATIENCE

    monkeypatch.setattr(module, "pace", slowly)
    ours = relay()
    sent.commit(ours)
    sent.until(1)
    for _ in range(50):
        sent.commit(ours)
    ours.close()  # does not wait for the pause to end
    assert sent.rounds == [1, 50]
    assert 1 in pauses, "the pause depends on the number of commits"


def test_failed_deliveries_do_not_end_relay_threads(sent: FakeOutbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "pace", lambda came: 0.0)
    ours = relay()
    for _ in range(Relay._THREADS + 1):  # more failures than threads
        sent.fails = 1
        sent.commit(ours)
        with sent.changed:
            assert sent.changed.wait_for(lambda: not sent.fails, PATIENCE)
    sent.commit(ours)
    sent.until(Relay._THREADS + 2)
    ours.close()


def test_only_the_first_batches_after_an_idle_time_need_no_pause() -> None:
    pacer = Pacer()
    for _ in range(3):
        pacer.record(1)
        assert pacer.pause() == 0
    for _ in range(1000):
        pacer.record(1)
    assert pacer.pause() <= pace(1)
    pacer.record(1000)
    assert 0 < pacer.pause() <= pace(1000)


def test_pause_grows_with_load_up_to_a_limit() -> None:
    paces: list[Any] = [pace(came) for came in (0, 1, 20, 1000, 10**6)]
    assert paces == sorted(paces)
    assert paces[0] > 0
    assert paces[-1] <= 1, "assets must be anchored within 3 seconds"
