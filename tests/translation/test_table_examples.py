"""Small examples of the faults that generated tables revealed. Each goes from a CSV file to predictions."""

from __future__ import annotations

import json

import numpy as np
import pytest

from polyshare.runner.translation import certificate
from tests.translation.tables.cases import Case
from tests.translation.tables.generator import TARGET, Table, as_csv
from tests.translation.tables.journey import Outcome, travel

pytestmark = pytest.mark.slow

ROWS = 120
AGREES = Outcome("agrees")
exhaustive = pytest.mark.exhaustive  # CI installs no other trainer than uv:sklearn, and is short of time


def noise(seed, rows=ROWS):
    return np.random.default_rng(seed).normal(size=rows)


CELSIUS = np.round(20 + 5 * noise(0), 1)
STATE = np.where(CELSIUS + 2 * noise(1) > 22, "hot", "ok")
UNIX_TIMES = 1.7e9 + np.round(100 * noise(2))
PARTS = np.resize(["valve", "belt", "motor"], ROWS)
NOTES = [f"The {PARTS[at]} of pump {at} is {STATE[at]} again" for at in range(ROWS)]


@pytest.fixture
def outcome(residents, tmp_path):
    """Train on the columns. The fresh rows are the same ones, unless `fresh` has other columns."""

    def of(columns, target, *, trainer="sklearn", fresh=None, **parameters):
        header = [*(f"c{at}" for at in range(len(columns))), TARGET]
        train, later = (as_csv(header, list(zip(*one, target, strict=True))) for one in (columns, fresh or columns))
        return travel(Case(trainer, Table(train, "", later), parameters), residents, tmp_path)

    return of


@pytest.mark.parametrize("estimator", ["logistic_regression", "mlp"])
def test_classifier_of_one_column(estimator, outcome) -> None:
    assert outcome([CELSIUS], STATE, estimator=estimator, max_iter=20) == AGREES


def test_regressor_of_one_column(outcome) -> None:
    assert outcome([CELSIUS], 3 * CELSIUS + noise(1)) == AGREES


@pytest.mark.parametrize("weights", ["uniform", "distance"])
def test_neighbours_of_rounded_readings(weights, outcome) -> None:
    columns = [np.round(CELSIUS / 3), *(noise(seed) > 0 for seed in range(20))]
    assert outcome(columns, STATE, estimator="k_neighbors", weights=weights) == AGREES


def test_neighbours_are_still_the_nearest_rows(outcome, tmp_path) -> None:
    levels = np.arange(ROWS) % 4
    assert outcome([levels], np.array(list("abcd"))[levels], estimator="k_neighbors") == AGREES
    assert json.loads((tmp_path / "output/metrics.json").read_text())["validation_accuracy"] == 1


def test_neighbours_of_a_row_far_outside_the_data(outcome) -> None:
    columns = [np.round(CELSIUS), np.full(ROWS, 1e12), noise(3) * 1e-19]
    assert outcome(columns, STATE, estimator="k_neighbors") == AGREES


@pytest.mark.parametrize(
    ("trainer", "estimator"),
    [("sklearn", "hist_gradient_boosting"), pytest.param("boosting", "lightgbm", marks=exhaustive)],
)
@pytest.mark.parametrize("counts", [(7, 22), (22, 7), (7, 9, 13)])
def test_table_too_small_for_a_split_has_tied_classes(trainer, estimator, counts, outcome) -> None:
    labels = np.random.default_rng(0).permutation(np.repeat(list("abc")[: len(counts)], counts))
    assert outcome([noise(0, len(labels))], labels, trainer=trainer, estimator=estimator) == AGREES


@exhaustive
def test_catboost_with_classes_that_it_cannot_tell_apart(outcome) -> None:
    labels = np.random.default_rng(0).permutation(np.repeat(list("abcde"), [7, 9, 11, 13, 3]))
    assert outcome([labels == "e"], labels, trainer="boosting", estimator="catboost", n_estimators=15) == AGREES


def test_tied_votes_of_a_forest(outcome) -> None:
    columns, fresh = [noise(1, 600), noise(2, 600)], [noise(3, 600), noise(4, 600)]
    assert outcome(columns, noise(5, 600) > 0, fresh=fresh, estimator="random_forest", n_estimators=10) == AGREES


@pytest.mark.parametrize("kernel", ["linear", "rbf"])
def test_svc_with_classes_that_it_cannot_tell_apart(kernel, outcome) -> None:
    labels = np.array(list("aaabbbbbccccccc") * 8)
    alarms = (labels == "c") & (noise(0) > 1)
    assert outcome([alarms], labels, estimator="svc", kernel=kernel) == AGREES


def test_svr_without_support_vectors(outcome) -> None:
    assert outcome([NOTES], CELSIUS * 1e-9, estimator="svr") == AGREES


def test_linear_model_of_words_and_unix_times(outcome) -> None:
    assert outcome([NOTES, UNIX_TIMES], noise(2) > 0, estimator="linear_svc", split="random") == AGREES


def test_naive_bayes_ignores_a_column_that_was_constant(outcome, tmp_path) -> None:
    columns, fresh = [CELSIUS, np.zeros(ROWS)], [CELSIUS, np.full(ROWS, 1e6)]
    assert outcome(columns, STATE, fresh=fresh, estimator="gaussian_nb") == AGREES
    assert np.mean(np.load(tmp_path / "native.npz")["label"] == STATE) > 0.8


@pytest.mark.parametrize(
    ("trainer", "estimator"), [("sklearn", "gaussian_nb"), pytest.param("boosting", "catboost", marks=exhaustive)]
)
def test_constant_table_is_refused_before_the_training(trainer, estimator, outcome) -> None:
    refused = Outcome("refused", "only constant columns")
    assert outcome([np.ones(ROWS)], STATE, trainer=trainer, estimator=estimator) == refused


@pytest.mark.parametrize(("estimator", "size"), [("random_forest", 1e39), ("gaussian_nb", 1e300)])
def test_number_beyond_the_arithmetic_is_refused_before_the_training(estimator, size, outcome, tmp_path) -> None:
    columns = [CELSIUS, np.where(CELSIUS > 28, size, CELSIUS)]
    assert outcome(columns, STATE, estimator=estimator, valid="all") == Outcome("refused", "a number too large")
    assert (tmp_path / "output/failure").read_text().startswith("column 'c1' has a number")


@exhaustive
def test_network_ignores_a_column_that_was_constant(outcome, tmp_path) -> None:
    columns, fresh = [CELSIUS, np.zeros(ROWS)], [CELSIUS, np.full(ROWS, 1e6)]
    assert outcome(columns, STATE, fresh=fresh, trainer="torch", max_iter=30, split="none") == AGREES
    assert np.mean(np.load(tmp_path / "native.npz")["label"] == STATE) > 0.8


@exhaustive
def test_network_of_a_tiny_target(outcome) -> None:
    assert outcome([CELSIUS], CELSIUS * 1e-10, trainer="torch", max_iter=3) == AGREES


@exhaustive
def test_network_in_float64_that_scales_by_one_number(residents, tmp_path) -> None:
    model = tmp_path / "model"
    model.mkdir()
    (model / "model.py").write_text("def apply(parameters, x):\n    return (x / 0.3) @ parameters['w'] * 0.7\n")
    np.savez(model / "parameters.npz", w=noise(0, 6).reshape(3, 2))
    inputs = [{"name": "x", "dtype": "float64", "shape": [None, 3], "range": [-1, 1]}]
    (model / "signature.json").write_text(json.dumps({"framework": "jax", "model": "model.py", "inputs": inputs}))
    made = residents.translate(model, None, tmp_path / "translation")
    (output,) = certificate.decode_certificate(made.certificate.read_bytes()).outputs
    assert output.precision == "float64"
    assert output.by_origin["random"].max_absolute < 1e-12
