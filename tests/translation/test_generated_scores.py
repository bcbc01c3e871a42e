"""A recorded score holds for fresh rows and machines, or has a warning. `make test-tables` runs more cases."""

from __future__ import annotations

import pytest

from tests.translation.tables import recorded_scores

pytestmark = pytest.mark.slow


@pytest.mark.in_ci("sklearn")
@pytest.mark.parametrize(
    ("trainer", "cases"), [("sklearn", 11), ("boosting", 7), ("torch", 9), ("tensorflow", 9), ("jax", 9)]
)
def test_recorded_score_agrees_with_the_score_on_fresh_rows(trainer, cases, residents) -> None:
    outcomes = recorded_scores.play(trainer, range(cases), residents)
    assert recorded_scores.problems(outcomes) == [], recorded_scores.summary(outcomes)
