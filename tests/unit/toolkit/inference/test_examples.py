"""Answers agree with their examples only if no step lies between them."""

import numpy as np
import pytest

from polyshare.toolkit.inference import Refused
from polyshare.toolkit.inference.answers import Answers
from polyshare.toolkit.inference.examples import against

SCORES = np.array([[0.9, 0.1], [0.7, 0.3], [0.2, 0.8]], np.float32)
CLASSIFIER = {"label": np.array([0, 0, 1]), "probabilities": SCORES}
TREE = {"label": np.array([1, 1, 2]), "probabilities": SCORES.round()}
PRESSURES = {"prediction": np.array([[101_300.5], [101_310.25], [101_290.0]], np.float32)}
COSTS_AND_SHARES = np.array([[1e6, 0.45], [1.1e6, 0.5], [1.2e6, 0.4]])


def differing(outputs, expected):
    return len(against(Answers(outputs), np.reshape(expected, (3, -1)), "abc").differences)


@pytest.mark.parametrize(
    ("outputs", "expected", "count"),
    [
        (CLASSIFIER, [0.0, 0.0, 1.0], 0),
        (CLASSIFIER, ["False", "FALSE", "true"], 0),
        (CLASSIFIER, [0.1, 0.3, 0.8], 0),
        (CLASSIFIER, SCORES, 0),
        (CLASSIFIER, [1, 1, 2], 3),
        (CLASSIFIER, [0, 1, 1], 1),
        (CLASSIFIER, SCORES[:, ::-1], 3),
        (CLASSIFIER, [0, np.nan, 1], 1),
        (TREE, [0, 0, 1], 3),
        ({"label": np.array([2**60, 1, 2])}, [2**60 + 1, 1, 2], 1),
        ({"output": np.log(SCORES)}, [0, 0, 1], 0),
        ({"output": np.log(SCORES)}, SCORES, 3),
        (PRESSURES, [101_300.501, 101_310.25, 101_290], 0),
        (PRESSURES, PRESSURES["prediction"] + 3, 3),
        ({"prediction": COSTS_AND_SHARES}, COSTS_AND_SHARES * (1 + 1e-6), 0),
        ({"prediction": COSTS_AND_SHARES}, COSTS_AND_SHARES + np.array([0, 0.01]), 3),
        (PRESSURES, [np.inf, np.nan, 101_290], 2),
    ],
)
def test_differences_are_counted(outputs, expected, count):
    assert differing(outputs, expected) == count


def test_names_are_not_compared_with_scores():
    with pytest.raises(Refused, match="classes"):
        differing({"output": SCORES}, ["cup", "cup", "jug"])
