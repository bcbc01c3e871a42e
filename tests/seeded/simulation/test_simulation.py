"""A small simulation run: histories keep all invariants, planted bugs are found, and seeds are reproducible."""

from __future__ import annotations

import re

import pytest

from tests.seeded.simulation.bugs import BUGS, Bug
from tests.seeded.simulation.history import play

HISTORIES = 10  # `make test-simulation` plays 10,000
SEARCHED = 200  # only one history in forty shows the rarest bug


@pytest.mark.slow
def test_random_histories_keep_all_invariants() -> None:
    outcomes = [play(seed) for seed in range(HISTORIES)]
    failed = {outcome.seed: outcome.problems[:3] for outcome in outcomes if outcome.problems}
    assert not failed, f"replay with python -m tests.seeded.simulation --seed S: {failed}"


@pytest.mark.in_ci("acknowledged_before_the_journal", "shared_blobs_erased", "known_hash_grants")
@pytest.mark.slow
@pytest.mark.parametrize(("bug", "start"), BUGS.items(), ids=[bug.__name__ for bug in BUGS])
def test_a_planted_bug_is_found(bug: Bug, start: int) -> None:
    outcomes = (play(seed, bug=bug) for seed in range(start, start + SEARCHED))
    finder = next((outcome for outcome in outcomes if outcome.problems), None)
    assert finder, f"not found in {SEARCHED} histories"
    print("found with the seed", finder.seed)
    found = finder.problems
    assert not re.search("AttributeError|TypeError", found[0]), "the planted bug crashes, which any test would find"


def test_same_seed_gives_the_same_history() -> None:
    assert play(11).trace == play(11).trace != play(12).trace
