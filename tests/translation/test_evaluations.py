"""Evaluations of real translations, in the gate's environment."""

import json

import pytest

from tests.support.parcels import write
from tests.support.paths import TRANSLATION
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


def test_scores_equal_those_of_scikit_learn_on_its_published_datasets(tmp_path):
    workshop.run("uv:translator-sklearn", "-c", TRAIN, str(tmp_path))
    for folder in (tmp_path / "wine", tmp_path / "diabetes"):
        made = workshop.Workshop(folder / "work").translate(folder)
        scores = evaluated(made, folder / "data", folder / "out")["scores"]
        expected = json.loads((folder / "scores.json").read_bytes())
        assert {name: one["value"] for name, one in scores.items()} == pytest.approx(expected, rel=1e-9)


def test_pretrained_classifier_of_texts_in_a_table_or_in_folders(tmp_path):
    workshop.run("uv:gate", str(TRANSLATION / "repositories.py"), "sentiment", str(tmp_path))
    made = workshop.Workshop(tmp_path / "work").translate(tmp_path)
    forms = {
        "table": {"a.csv": 'review,label\n"Good, good film",1\nbad,0\nunlabelled,\nbad bad,1\n'},
        "folders": {"pos/1.txt": "Good,\ngood film", "neg/1.txt": "bad", "pos/2.txt": "bad bad"},
    }
    for name, files in forms.items():
        found = evaluated(made, write(tmp_path / name, files), tmp_path / f"{name}-out")
        assert found["counts"] == {"classes": ["NEGATIVE", "POSITIVE"], "confusion": [[1, 0], [1, 1]]}
