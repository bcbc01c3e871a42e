"""A few histories keep the guarantees of docs/security.md, and planted faults are found."""

import pytest

from polyshare.client.endpoint import Endpoint
from polyshare.serving.recalls import Recalls
from tests.guarantees.history import play
from tests.support.seed import SEED

HISTORIES = 8  # `make test-guarantees` plays 10,000


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + HISTORIES))
def test_random_history_keeps_the_guarantees(seed):
    assert play(seed).problems == [], f"replay with python -m tests.guarantees --seed {seed}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("owner", "name", "fault"),
    [(Recalls, "add", lambda *_: None), (Endpoint, "anonymous", lambda endpoint: endpoint)],
    ids=["recalls are forgotten", "proofs need a token"],
)
def test_a_planted_fault_is_found(owner, name, fault, monkeypatch):
    monkeypatch.setattr(owner, name, fault)
    problems = (problem for seed in range(40) for problem in play(seed).problems)
    assert next(problems, "").startswith("2: ")
