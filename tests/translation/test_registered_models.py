"""The model that a built-in trainer saves is the one that its scores describe."""

from __future__ import annotations

import json
import re
import shutil

import numpy as np
import pandas as pd
import pytest

from harness.samples.parcels import write
from harness.translation.evaluations import evaluated

pytestmark = pytest.mark.slow


def rows(count: int, seed: int = 0, worn_above: float = 0) -> str:
    frame = pd.DataFrame(np.random.default_rng(seed).normal(size=(count, 6)).round(3)).add_prefix("s")
    return frame.assign(y=np.where(frame.sum(axis=1) > worn_above, "worn", "good")).to_csv(index=False)


def train(residents, folder, image, files, base=None, **parameters):
    """Returns the metrics. The model is in `folder`/model."""
    write(folder / "input/data", files)
    write(
        folder, {"input/config/hyperparameters.json": json.dumps({name: str(one) for name, one in parameters.items()})}
    )
    if base:
        shutil.copytree(base / "model", folder / "input/data/base")
    (folder / "model").mkdir()
    (folder / "output").mkdir()
    environment = residents.prepare(image)
    log = folder / "log"
    assert residents.run(environment, [str(environment.programs / "train.py")], log, root=folder), log.read_text()
    return json.loads((folder / "output/metrics.json").read_bytes())


def test_evaluation_keeps_the_positive_class_of_the_training(residents, tmp_path):
    train(residents, tmp_path, "uv:sklearn", {"train/a.csv": rows(200, worn_above=2)})
    assert "the positive class is 'worn'" in (tmp_path / "output/data-report.txt").read_text("utf-8")
    made = residents.translate(tmp_path / "model", None, tmp_path / "work")
    mostly_worn = write(tmp_path / "later", {"a.csv": rows(200, worn_above=-2)})
    assert evaluated(made, mostly_worn, tmp_path / "out")["positive"] == "worn"


@pytest.mark.parametrize(
    ("estimator", "options"),
    [("xgboost", {"eval_metric": "map"}), ("lightgbm", {}), ("catboost", {"eval_metric": "PRAUC"})],
)
@pytest.mark.in_ci("xgboost")
def test_continued_model_gets_the_score_of_its_validation(estimator, options, residents, tmp_path):
    files = {"train/a.csv": rows(600), "validation/a.csv": rows(100, seed=1)}
    train(residents, tmp_path / "base", "uv:boosting", files, estimator=estimator, n_estimators=1)
    files = {"train/a.csv": rows(1500, seed=2), "test/a.csv": rows(1000, seed=3)}
    options = {"estimator": estimator, "n_estimators": 60, "split": "order", **options}
    found = train(residents, tmp_path / "more", "uv:boosting", files, tmp_path / "base", **options)
    assert found["accuracy"] == pytest.approx(found["validation_accuracy"], abs=0.05)
    assert found["accuracy"] > 0.8


def test_catboost_repeats_the_learning_rate_with_which_it_counted_its_rounds(residents, tmp_path):
    train(residents, tmp_path, "uv:boosting", {"train/a.csv": rows(300)}, estimator="catboost", depth=2, split="order")
    validated = re.search(r"Learning rate set to ([\d.]+)", (tmp_path / "log").read_text())[1]
    saved = re.search(rb'"learning_rate":([\d.]+)', (tmp_path / "model/model.cbm").read_bytes())[1]
    assert float(saved) == pytest.approx(float(validated), abs=1e-5)
