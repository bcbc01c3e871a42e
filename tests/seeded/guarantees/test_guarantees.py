"""A few histories keep the guarantees of docs/security.md, and a planted fault is found."""

import pytest

from harness.seed import SEED
from polyshare.client.serving.follower import Follower
from tests.seeded.guarantees.history import play

HISTORIES = 5  # `make test-guarantees` plays 10,000


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + HISTORIES))
def test_random_history_keeps_the_guarantees(seed):
    assert play(seed).problems == [], f"replay with python -m tests.seeded.guarantees --seed {seed}"


@pytest.mark.slow
def test_a_planted_fault_is_found(monkeypatch):
    monkeypatch.setattr(Follower, "check_recall", lambda *_: True)
    problems = (problem for seed in range(40) for problem in play(seed, steps=30).problems)
    assert next(problems, "").startswith("2: ")
