"""Polls, on a clock that only the pauses advance."""

import itertools
from types import SimpleNamespace

import pytest

from polyshare.core import waiting


@pytest.fixture
def pauses(monkeypatch):
    taken = []
    monkeypatch.setattr(waiting, "time", SimpleNamespace(monotonic=lambda: sum(taken), sleep=taken.append))
    return taken


def test_last_poll_is_at_the_deadline(pauses):
    assert [sum(pauses) for _ in waiting.polls(5, pause=2)] == [0, 2, 4, 5]


@pytest.mark.parametrize("seconds", [0, -1])
def test_there_is_one_poll_even_without_time(pauses, seconds):
    assert len(list(waiting.polls(seconds, pause=1))) == 1
    assert pauses == []


def test_pauses_grow_up_to_the_longest(pauses):
    list(itertools.islice(waiting.polls(waiting.FOREVER, pause=2, longest=5), 5))
    assert pauses == [2, 3, 4.5, 5]


def test_waiting_ends_with_the_condition_or_the_time(pauses):
    assert waiting.wait_until(lambda: len(pauses) == 2, 10, pause=1)
    assert pauses == [1, 1]
    assert not waiting.wait_until(lambda: False, 3, pause=1)
