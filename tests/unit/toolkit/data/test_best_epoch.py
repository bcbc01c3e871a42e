"""A network's refit uses the epoch whose weights were scored."""

import math

import numpy as np

from polyshare.toolkit.programs.trainers.common import network


def test_epoch_whose_loss_is_not_a_number_is_never_the_best():
    plan = network.NetworkPlan(False, 0, True, (1,), "relu", 3, 1, 0.1, 5, None)
    losses, weights = iter([0.5, 0.2, math.nan]), iter(range(4))
    kept = network.epochs(plan, lambda: 1.0, lambda: next(losses), lambda: next(weights))
    assert (kept, np.argmin(plan.losses) + 1) == (2, 2)
