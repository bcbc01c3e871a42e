"""The scores of an evaluation equal scikit-learn's for its own model, on the published datasets that it bundles."""

import json

import pytest

from tests.support.translation import workshop
from tests.support.translation.evaluations import evaluated

pytestmark = pytest.mark.slow

TRAIN = """
import json, pathlib, sys, joblib
from sklearn import datasets, metrics
from sklearn.linear_model import Ridge
from sklearn.naive_bayes import GaussianNB
for name in ("wine", "diabetes"):
    folder = pathlib.Path(sys.argv[1], name)
    for part in ("model", "data"):
        (folder / part).mkdir(parents=True)
    frame = getattr(datasets, f"load_{name}")(as_frame=True).frame
    trained, scored = frame[::2], frame[1::2]
    features = list(frame)[:2] if name == "wine" else list(frame)[:-1]
    model = (GaussianNB() if name == "wine" else Ridge()).fit(trained[features], trained.target)
    joblib.dump(model, folder / "model" / "model.joblib")
    if name == "wine":
        scored = scored[scored.target != 2]
    scored[[*features, "target"]].to_csv(folder / "data" / "rows.csv", index=False)
    pair = scored.target, model.predict(scored[features])
    if name == "wine":
        assert 2 in pair[1], "the model must answer a class that the rows lack"
        found = {
            "accuracy": metrics.accuracy_score(*pair),
            "balanced_accuracy": metrics.balanced_accuracy_score(*pair),
            "f1": metrics.f1_score(*pair, average="macro"),
        }
    else:
        found = {
            "r2": metrics.r2_score(*pair),
            "mae": metrics.mean_absolute_error(*pair),
            "rmse": metrics.root_mean_squared_error(*pair),
        }
    (folder / "scores.json").write_text(json.dumps(found))
"""


def test_scores_equal_those_of_scikit_learn(tmp_path):
    workshop.run("uv:translator-sklearn", "-c", TRAIN, str(tmp_path))
    for folder in (tmp_path / "wine", tmp_path / "diabetes"):
        made = workshop.Workshop(folder / "work").translate(folder)
        scores = evaluated(made, folder / "data", folder / "out")["scores"]
        expected = json.loads((folder / "scores.json").read_bytes())
        assert {name: one["value"] for name, one in scores.items()} == pytest.approx(expected, rel=1e-9)
