"""In random histories, withdrawn bytes leave through no door, other assets stay, and no right use is refused."""

from collections import Counter

import pytest

from harness.seed import SEED
from polyshare.registry.operations.governance import recall
from tests.seeded.withdrawals.history import FIRST_ACTIONS, History, play

HISTORIES = 3  # in each test
MORE = [pytest.param(SEED + HISTORIES * batch, marks=pytest.mark.exhaustive) for batch in range(1, 10)]


@pytest.mark.slow
@pytest.mark.parametrize("first", [SEED, *MORE])
def test_withdrawals_follow_the_files_and_refuse_no_right_use(first):
    counts = Counter()
    for seed in range(first, first + HISTORIES):
        outcome = play(seed)
        assert outcome.problems == [], f"replay with python -m tests.seeded.withdrawals --seed {seed}"
        counts += outcome.counts
    assert counts["right uses refused"] == 0
    assert counts["right uses"] > 100, counts


def edited_and_withdrawn(action):
    history = History(0)
    for step in (*FIRST_ACTIONS, "repeat_upload", "edit", "edit", "edit", action):
        history.step(step)
    return history.outcome.problems


@pytest.mark.parametrize("action", ["revoke", "erase"])
def test_a_planted_fault_is_found(monkeypatch, action):
    assert edited_and_withdrawn(action) == []
    monkeypatch.setattr(recall, "twins_of", lambda *_: [])
    assert any(problem.startswith("1: ") for problem in edited_and_withdrawn(action))
