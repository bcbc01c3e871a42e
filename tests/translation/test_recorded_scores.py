"""The score that a built-in trainer records is that of rows which the model will meet."""

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, drift, meter, notes, ordinary, patients, two_sites
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment

FOREST = {"estimator": "random_forest", "n_estimators": 10}
TRAINERS = [
    ("uv:sklearn", FOREST),
    *(
        pytest.param(image, parameters, marks=pytest.mark.exhaustive)
        for image, parameters in [
            ("uv:boosting", {"estimator": "xgboost"}),
            ("uv:boosting", {"estimator": "lightgbm"}),
            ("uv:boosting", {"estimator": "catboost"}),
            ("uv:torch", {}),
            ("uv:jax", {}),
            ("uv:tensorflow", {"max_iter": 30}),
        ]
    ),
]


@pytest.fixture
def train(platform, client, place):
    """Returns the model's metadata, or the reason of a failure."""

    def run(frame, image="uv:sklearn", **parameters):
        inputs = {"train": {"a.csv": csv(frame).encode()}}
        job = platform.add(
            "train", inputs, environment=environment.resolve_environment(image), parameters=parameters, wall=300
        )
        perform(job, client, place)
        completion = platform.completions[job.id]
        return completion["metadata"] if completion["outcome"] == "trained" else platform.whole_reason(job)

    return run


@pytest.mark.parametrize(("image", "parameters"), TRAINERS, ids=str)
@pytest.mark.parametrize("frame", [drift(), patients()], ids=["log", "patients"])
def test_target_that_cannot_be_predicted_gets_a_low_score_and_a_warning(frame, image, parameters, train):
    found = train(frame, image, **parameters)
    assert found["metric_validation_r2"] < 0.2
    assert "warning: " in found["data_report"]


@pytest.mark.parametrize(("image", "parameters"), [("uv:sklearn", {}), *TRAINERS[1:]], ids=str)
def test_daily_cycle_is_learnt(image, parameters, train):
    found = train(meter(), image, **parameters)
    assert found["metric_validation_r2"] > 0.85
    assert found["metric_validation_r2_baseline"] == pytest.approx(0, abs=0.01)
    assert (found["metric_train_rows"], found["metric_validation_rows"]) == (720, 144)
    assert "validation: the latest 144 rows by 'at'" in found["data_report"]
    assert "warning" not in found["data_report"]


@pytest.mark.parametrize(("image", "parameters"), [("uv:sklearn", {}), *TRAINERS[1:]], ids=str)
def test_free_text_is_learnt(image, parameters, train):
    found = train(notes(400), image, **parameters)
    assert found["metric_validation_accuracy"] > 0.99
    assert found["metric_validation_accuracy_baseline"] == 0.875
    assert "(baseline 0.875)" in found["data_report"]
    assert found["metric_validation_roc_auc"] > 0.99
    assert found["metric_validation_average_precision_baseline"] == 0.125
    assert "recall / precision on the validation rows" in found["data_report"]


def daily(level, years=1):
    """Daily readings whose target is their column x, plus a level that depends on the day."""
    days, random = np.arange(365 * years), np.random.default_rng(0)
    x = random.normal(0, 4, len(days))
    return pd.DataFrame(
        {"at": pd.date_range("2025", periods=len(days)), "x": x, "y": x + level(days) + random.normal(size=len(days))}
    )


@pytest.mark.parametrize(
    "level",
    [lambda days: 3 * np.clip(np.minimum(days - 150, 290 - days) / 20, 0, 1), lambda days: days / 10],
    ids=["a summer is no trend", "a real trend continues"],
)
def test_default_model_of_one_year_predicts_later_rows(level, train):
    assert train(daily(level))["metric_validation_r2"] > 0.8


@pytest.mark.parametrize(
    ("level", "most"),
    [(lambda days: 6 * (days > 200), 1.6), (lambda days: days / 700, 1.1)],
    ids=["an old step is no trend", "a slow trend continues"],
)
def test_default_model_of_several_years_predicts_later_rows(level, most, train):
    assert train(daily(level, years=4))["metric_validation_rmse"] < most


def test_score_that_may_be_too_high_has_no_plain_name(train):
    frame = drift().drop(columns="at")
    assert [name for name in train(frame) if name.endswith("_r2")] == ["metric_optimistic_validation_r2"]


def test_forecast_that_is_worse_than_the_previous_value_of_its_site_gets_a_warning(train):
    frame = two_sites()
    found = train(frame)
    steps = frame.groupby("site")["level"].diff()[-int(found["metric_validation_rows"]) :]
    assert found["metric_validation_mae_previous"] == pytest.approx(steps.abs().mean())
    assert 0.9 < found["metric_validation_r2"] < found["metric_validation_r2_previous"]
    assert "no better than repeating the previous value of the same 'site'" in found["data_report"]


def test_model_without_its_signal_is_no_better_than_its_baseline(train):
    found = train(notes().assign(size=ordinary(200).a), target="urgent", drop="note")
    assert "no better than always answering the most frequent class" in found["data_report"]


def test_classifier_for_a_quantity_is_an_error(train):
    assert "svc is a classifier, but the target is a quantity" in train(ordinary(), estimator="svc")
