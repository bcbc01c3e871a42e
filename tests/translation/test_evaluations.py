"""Evaluations of real translations, in the gate's environment."""

import json

import pytest

from harness.paths import TRANSLATION
from harness.samples.parcels import write
from harness.translation import workshop
from harness.translation.evaluations import evaluated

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
        positive = model.predict_proba(scored[features])[:, 1]
        found = {
            "accuracy": metrics.accuracy_score(*pair),
            "balanced_accuracy": metrics.balanced_accuracy_score(*pair),
            "f1": metrics.f1_score(*pair, average="macro"),
            "roc_auc": metrics.roc_auc_score(scored.target == 1, positive),
            "average_precision": metrics.average_precision_score(scored.target == 1, positive),
            "recall": metrics.recall_score(*pair, labels=[1], average="macro"),
            "precision": metrics.precision_score(*pair, labels=[1], average="macro"),
        }
    else:
        found = {
            "r2": metrics.r2_score(*pair),
            "mae": metrics.mean_absolute_error(*pair),
            "rmse": metrics.root_mean_squared_error(*pair),
        }
    (folder / "scores.json").write_text(json.dumps(found))
"""


def test_scores_equal_those_of_scikit_learn_on_its_published_datasets(residents, tmp_path):
    residents.run_code("uv:translator-sklearn", TRAIN, tmp_path)
    for folder in (tmp_path / "wine", tmp_path / "diabetes"):
        made = residents.workshop(folder / "work").translate(folder)
        scores = evaluated(made, folder / "data", folder / "out")["scores"]
        expected = json.loads((folder / "scores.json").read_bytes())
        assert {name: one["value"] for name, one in scores.items()} == pytest.approx(expected, rel=1e-9)


OWN = """
import json, pathlib, sys, joblib
import numpy as np, pandas as pd
from sklearn import covariance, ensemble, linear_model, metrics, multioutput, neighbors, svm
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
folder, chance = pathlib.Path(sys.argv[1]), np.random.default_rng(0)
for part in ("model", "data"):
    (folder / part).mkdir()
trained, scored = (pd.DataFrame(chance.normal(size=(200, 2)), columns=["a", "b"]) for _ in range(2))
model = make_pipeline(StandardScaler(), eval(sys.argv[2]))
if hasattr(model[-1], "estimator") and model[-1].estimator:
    noisy = lambda rows: (rows + chance.normal(size=rows.shape) > 1).astype(int).set_axis(["leak", "wear"], axis=1)
    model.fit(trained, noisy(trained))
    labels, answers = noisy(scored), model.predict(scored)
    scores = np.column_stack([one[:, 1] for one in model.predict_proba(scored)])
    average = "macro"
else:
    model.fit(trained)
    scored[:20] += 2
    labels = pd.DataFrame({"fault": [1] * 20 + [0] * 180})
    answers, scores, average = model.predict(scored) == -1, -model.decision_function(scored), "binary"
joblib.dump(model, folder / "model" / "model.joblib")
(folder / "model" / "signature.json").write_text(json.dumps({"target": list(labels)}))
labels.join(scored).to_csv(folder / "data" / "rows.csv", index=False)
found = {
    "accuracy": np.mean(labels.to_numpy() == answers.reshape(labels.shape)),
    "recall": metrics.recall_score(labels, answers, average=average),
    "roc_auc": metrics.roc_auc_score(labels, scores),
    "average_precision": metrics.average_precision_score(labels, scores),
}
(folder / "scores.json").write_text(json.dumps(found))
"""
COSTLY = [  # the examples' test has an isolation forest, and a regressor with two targets
    "ensemble.IsolationForest(n_estimators=10, random_state=0)",
    "covariance.EllipticEnvelope(random_state=0)",
    "neighbors.LocalOutlierFactor(novelty=True)",
    "linear_model.SGDOneClassSVM(random_state=0)",
    "multioutput.MultiOutputClassifier(linear_model.LogisticRegression())",
]


@pytest.mark.parametrize(
    "estimator", ["svm.OneClassSVM(nu=0.1)", *(pytest.param(one, marks=pytest.mark.exhaustive) for one in COSTLY)]
)
def test_outlier_detectors_and_several_targets_get_the_scores_of_scikit_learn(residents, tmp_path, estimator):
    residents.run_code("uv:translator-sklearn", OWN, tmp_path, estimator)
    made = residents.workshop(tmp_path / "work").translate(tmp_path)
    scores = evaluated(made, tmp_path / "data", tmp_path / "out")["scores"]
    expected = json.loads((tmp_path / "scores.json").read_bytes())
    assert {name: scores[name]["value"] for name in expected} == pytest.approx(expected, abs=1e-3)


@pytest.mark.exhaustive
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
        assert "roc_auc" in found["scores"]
