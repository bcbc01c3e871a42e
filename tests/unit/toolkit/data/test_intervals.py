"""The 95% intervals contain the true metric about that often, and are not much wider than that needs."""

import numpy as np
import pytest

from polyshare.toolkit.data.intervals import intervals
from polyshare.toolkit.data.scores import ClassScores, LabelledAnswers, metrics

SAMPLES = 300


def classes(shares, accuracy):
    def draw(chance, rows):
        true = chance.choice(len(shares), rows, p=shares)
        other = (true + chance.integers(1, len(shares), rows)) % len(shares)
        return LabelledAnswers(true, np.where(chance.random(rows) < accuracy, true, other), true, classifies=True)

    return draw


def quantities(noise):
    def draw(chance, rows):
        predicted = chance.normal(size=rows)
        return LabelledAnswers(predicted + noise(chance, rows), predicted, predicted, classifies=False)

    return draw


def measured(answers):
    return metrics(answers.predicted, answers.true, classifies=answers.classifies)


POPULATIONS = {
    "two classes": classes([0.5, 0.5], 0.8),
    "a rare class": classes([0.85, 0.15], 0.95),
    "five classes": classes([0.2] * 5, 0.7),
    "normal errors": quantities(lambda chance, rows: chance.normal(0, 0.5, rows)),
    "long tails": quantities(lambda chance, rows: chance.laplace(0.2, 0.5, rows)),
}


@pytest.mark.parametrize(("rows", "least", "most"), [(10, 0.85, 1), (400, 0.91, 0.99)])
@pytest.mark.parametrize("population", POPULATIONS)
def test_intervals_cover_the_true_metrics(population, rows, least, most):
    chance, draw = np.random.default_rng(0), POPULATIONS[population]
    truth = measured(draw(chance, 200_000))
    found = [intervals(one, measured(one)) for one in (draw(chance, rows) for _ in range(SAMPLES))]
    for name, value in truth.items():
        assert least <= np.mean([one[name][0] <= value <= one[name][1] for one in found]) <= most, name


def test_accuracy_has_wilsons_interval():
    true = np.zeros(263, int)
    answers = LabelledAnswers(true, 1 * (np.arange(263) >= 81), true, classifies=True)
    assert intervals(answers, measured(answers))["accuracy"] == pytest.approx((0.2553, 0.3662), abs=1e-4)  # Newcombe


def test_perfect_classifier_on_few_rows_is_still_uncertain():
    true = np.arange(10) % 2
    answers = LabelledAnswers(true, true, true, classifies=True)
    for low, high in intervals(answers, measured(answers)).values():
        assert (0.55 < low < 0.75, high) == (True, 1)


@pytest.mark.parametrize(
    ("true", "predicted"), [([1], [2]), ([1, 2], [1, 2]), ([3, 3], [1, 2]), ([0, 1e90], [1e-90, 0])]
)
def test_degenerate_quantities_have_finite_intervals_around_their_values(true, predicted):
    answers = LabelledAnswers(np.array(true, float), np.array(predicted, float), np.array(true), classifies=False)
    values = measured(answers)
    for name, (low, high) in intervals(answers, values).items():
        assert -np.inf < low <= values[name] <= high < np.inf


def ranked(shares, separation, hidden=0.0):
    """Each row's own class has a higher score, unless the row is among the `hidden` share."""

    def draw(chance, rows):
        true = chance.choice(len(shares), rows, p=shares)
        true[: len(shares)] = np.arange(len(shares))
        shown = np.where(chance.random(rows) < hidden, 0, true)
        logits = chance.normal(size=(rows, len(shares))) + separation * np.eye(len(shares))[shown]
        scores = ClassScores.of(np.arange(len(shares)), logits)
        return LabelledAnswers(true, logits.argmax(1), true, True, scores, positive=1 if len(shares) == 2 else None)

    return draw


RANKED = {
    "two classes": ranked([0.5, 0.5], 1),
    "a rare class": ranked([0.95, 0.05], 1.5),
    "faults that don't show": ranked([0.9, 0.1], 3, hidden=0.2),
    "four classes": ranked([0.6, 0.2, 0.1, 0.1], 1.5),
}


@pytest.mark.slow
@pytest.mark.parametrize("population", RANKED)
def test_intervals_of_rankings_and_of_the_positive_class_cover_the_true_metrics(population):
    chance, draw = np.random.default_rng(0), RANKED[population]
    truth = draw(chance, 200_000).metrics()
    found = [intervals(one, one.metrics()) for one in (draw(chance, 400) for _ in range(SAMPLES))]
    for name in found[0].keys() - {"accuracy", "balanced_accuracy", "f1"}:
        covered = np.mean([one[name][0] <= truth[name] <= one[name][1] for one in found])
        spread = np.std([np.mean(one[name]) for one in found])
        width = np.mean([np.ptp(one[name]) for one in found])
        assert (covered >= 0.91, width < 2 * 3.92 * spread) == (True, True), (name, covered, width / spread / 3.92)
