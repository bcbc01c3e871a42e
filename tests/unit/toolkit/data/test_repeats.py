"""Training rows among the scored rows are counted, and rows that are equal by chance are not."""

import numpy as np
import pytest

from polyshare.toolkit.data import repeats


def readings(chance, count, spread):
    return chance.normal(0, spread, count).round().astype(int)


@pytest.mark.parametrize("spread", [3, 50, 1000, 1e5, 1e12])
@pytest.mark.parametrize(("trained", "scored"), [(30, 10), (300, 300), (5000, 500), (200, 2000)])
def test_new_rows_hardly_ever_count(trained, scored, spread):
    chance = np.random.default_rng(0)
    found = [repeats.among(readings(chance, scored, spread), readings(chance, trained, spread)) for _ in range(100)]
    assert np.count_nonzero(found) <= 1


def test_training_rows_count_even_if_a_new_state_is_frequent():
    trained = np.concatenate([np.arange(1, 1000), [0]])
    assert repeats.among(np.arange(950, 1050), trained) == 50
    assert repeats.among(np.zeros(500, int), trained) == 0
