"""The trainer of uv:boosting: its models are reproducible, and are translated with their labels."""

from __future__ import annotations

import json
from pathlib import Path

import httpx
import numpy as np
import pytest

from harness.paths import CACHE
from harness.samples.parcels import write
from harness.servers.job_platform import Platform
from harness.translation.evaluations import evaluated
from harness.translation.workshop import Workshop
from polyshare.core.earlier import reports
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment
from polyshare.runner.translation import certificate
from polyshare.toolkit.reports import StoredReport

pytestmark = pytest.mark.exhaustive

REGRESSORS = ("xgboost_regressor", "lightgbm_regressor", "catboost_regressor")


def rows(*, words: bool) -> bytes:
    """Two numbers, and a label or number that depends on both."""
    random = np.random.default_rng(0)
    x = random.normal(size=(200, 2))
    kinds = (x[:, 0] > 0).astype(int) + (x[:, 1] > 0.5)
    last = [("low", "middle", "high")[k] for k in kinds] if words else (3 * x[:, 0] - x[:, 1]).tolist()
    return ("a,b,kind\n" + "".join(f"{p},{q},{y}\n" for (p, q), y in zip(x, last, strict=True))).encode()


def trained(platform: Platform, client: httpx.Client, place: Path, estimator: str, **parameters: object):
    """The test rows are the training rows, so their scores have the prefix optimistic_."""
    data = rows(words=estimator not in REGRESSORS)
    parameters = {"estimator": estimator, **parameters}
    inputs = {"train": {"d.csv": data}, "test": {"t.csv": data}, "base": parameters.pop("base", {})}
    pinned = environment.resolve_environment("uv:boosting")
    job = platform.add("train", inputs, environment=pinned, parameters=parameters, wall=200)
    place.mkdir()
    perform(job, client, Workspace(place, CACHE))
    completion = platform.completions[job.id]
    return completion, platform.result(job) if completion["outcome"] == "trained" else {}


@pytest.mark.parametrize("estimator", ["xgboost", "lightgbm", "catboost", *REGRESSORS, "random_forest"])
def test_training_is_reproducible_and_the_model_translates(estimator, platform, client, tmp_path) -> None:
    first, files = trained(platform, client, tmp_path / "1", estimator, n_estimators=10)
    assert first["outcome"] == "trained", first["reason"]
    assert trained(platform, client, tmp_path / "2", estimator, n_estimators=10)[1] == files
    framework = "sklearn" if estimator == "random_forest" else estimator.split("_")[0]
    assert first["metadata"]["framework"] == framework
    assert first["metadata"]["metric_train_score"] > 0.7
    model = tmp_path / "trained" / "model"
    model.mkdir(parents=True)
    for name, data in files.items():
        (model / name).write_bytes(data)
    made = Workshop(tmp_path / "w").translate(model.parent)
    assert certificate.decode_certificate(made.certificate.read_bytes()).verdict == "agrees"
    folder = write(tmp_path / "data", {"t.csv": rows(words=estimator not in REGRESSORS)})
    for metric, found in evaluated(made, folder, tmp_path / "out")["scores"].items():
        assert found["value"] == pytest.approx(first["metadata"][f"metric_optimistic_{metric}"], rel=1e-4)
    labelled = b"middle" in made.model.read_bytes()
    assert labelled == (estimator not in REGRESSORS), "the labels are those of the data"


@pytest.mark.parametrize("estimator", ["xgboost", "lightgbm", "catboost"])
def test_a_base_model_gets_more_trees(estimator, platform, client, tmp_path) -> None:
    few = {"n_estimators": 2, "learning_rate": 0.1}
    first, files = trained(platform, client, tmp_path / "1", estimator, **few)
    more, larger = trained(platform, client, tmp_path / "2", estimator, **few | {"n_estimators": 50}, base=files)
    assert more["metadata"]["metric_optimistic_accuracy"] >= first["metadata"]["metric_optimistic_accuracy"]
    assert sum(map(len, larger.values())) > 2 * sum(map(len, files.values()))
    other = "lightgbm" if estimator == "xgboost" else "xgboost"
    completion, _ = trained(platform, client, tmp_path / "3", other, base=files)
    assert f"is of {estimator}: choose its estimator, not {other}" in completion["reason"]


def test_score_of_a_continued_training_gets_a_warning(platform, client, tmp_path) -> None:
    _, files = trained(platform, client, tmp_path / "1", "xgboost")
    inputs = {"train": {"d.csv": rows(words=True)}, "base": files}
    job = platform.add("train", inputs, environment=environment.resolve_environment("uv:boosting"), wall=200)
    (tmp_path / "2").mkdir()
    perform(job, client, Workspace(tmp_path / "2", CACHE))
    metadata = platform.completions[job.id]["metadata"]
    assert "if the base model has learnt" in metadata["data_report"]
    assert metadata["scored_on"] == reports.scored_on(StoredReport(metadata["data_report"])) != ""


def test_training_stops_when_it_no_longer_improves(platform, client, tmp_path) -> None:
    completion, files = trained(platform, client, tmp_path / "1", "xgboost")
    trees = json.loads(files["model.json"])["learner"]["gradient_booster"]["model"]["gbtree_model_param"]["num_trees"]
    assert 3 < int(trees) < 3 * 1000
    assert completion["metadata"]["metric_validation_accuracy"] > 0.7


@pytest.mark.parametrize(
    ("estimator", "parameters", "reason"),
    [
        ("xgboost", {"depth": 3}, "xgboost has no parameter 'depth'; it has"),
        ("catboost", {"iterations": -1}, "catboost can't be trained on these data with these parameters"),
        ("lightgbm", {"n_jobs": 8}, "lightgbm has no parameter 'n_jobs'"),
        ("boosted", {}, "estimator 'boosted' is not one of xgboost, "),
    ],
)
def test_invalid_parameter_is_named_in_the_error(estimator, parameters, reason, platform, client, tmp_path) -> None:
    completion, _ = trained(platform, client, tmp_path / "1", estimator, **parameters)
    assert completion["outcome"] == "failed"
    assert reason in completion["reason"]
