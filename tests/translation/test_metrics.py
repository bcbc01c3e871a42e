"""Our metrics equal scikit-learn's, on generated answers with ties, rare and absent classes, and many classes."""

import json

import numpy as np
import pytest

from harness.translation import workshop
from polyshare.toolkit.data.scores import ClassScores, Finds, LabelledAnswers, baseline

pytestmark = pytest.mark.slow

CASES = 120
ORACLE = """
import json, pathlib, sys, warnings
import numpy as np
from sklearn import metrics
warnings.simplefilter("ignore")
path, found = pathlib.Path(sys.argv[1]), []
for case in json.loads(path.read_text()):
    true, predicted, scores = (np.array(case[name]) for name in ("true", "predicted", "scores"))
    occurring = np.unique(true)
    precision, recall, _, _ = metrics.precision_recall_fscore_support(true, predicted, labels=occurring)
    one = {
        "accuracy": metrics.accuracy_score(true, predicted),
        "balanced_accuracy": metrics.balanced_accuracy_score(true, predicted),
        "f1": metrics.f1_score(true, predicted, average="macro"),
    }
    for label, pair in zip(occurring, zip(recall, precision)):
        one[f"recall:{label}"], one[f"precision:{label}"] = pair
    scored = occurring if case["positive"] is None else [case["positive"]]
    if len(occurring) > 1:
        members = np.column_stack([true == label for label in scored]).squeeze()
        columns = scores[:, scored].squeeze()
        one["roc_auc"] = metrics.roc_auc_score(members, columns)
        one["average_precision"] = metrics.average_precision_score(members, columns)
        one["average_precision_baseline"] = metrics.average_precision_score(members, np.zeros_like(columns))
        one["roc_auc_baseline"] = metrics.roc_auc_score(members, np.zeros_like(columns))
    if case["positive"] is not None:
        one["recall"], one["precision"] = (one[f"{name}:{case['positive']}"] for name in ("recall", "precision"))
    found.append(one)
path.write_text(json.dumps(found))
"""


def generated(seed):
    chance = np.random.default_rng(seed)
    count, rows = chance.choice([2, 2, 2, 3, 5, 40]), chance.choice([3, 20, 300])
    true = chance.choice(count, rows, p=chance.dirichlet(np.full(count, chance.choice([0.2, 5]))))
    levels = chance.choice([1, 3, 1000])  # few levels give ties
    weights = 1 + chance.integers(levels, size=(rows, count)) + levels // 2 * np.eye(count)[true]
    scores = weights / weights.sum(axis=1, keepdims=True)
    occurring = np.unique(true)
    positive = int(chance.choice(occurring)) if len(occurring) == 2 else None
    return {"true": true, "predicted": scores.argmax(1), "scores": scores, "positive": positive}


def ours(true, predicted, scores, positive):
    ranked = ClassScores.of(np.arange(scores.shape[1]), scores)
    found = LabelledAnswers(
        true, predicted, baseline(true, len(true), classifies=True), True, ranked, positive
    ).metrics()
    for label in np.unique(true):
        found |= {f"{name}:{label}": value for name, value in Finds.of(predicted, true, label).metrics().items()}
    return found


def test_metrics_of_classes_equal_those_of_scikit_learn(tmp_path):
    cases, path = [generated(seed) for seed in range(CASES)], tmp_path / "cases.json"
    path.write_text(json.dumps(cases, default=np.ndarray.tolist))
    workshop.run("uv:translator-sklearn", "-c", ORACLE, str(path))
    results = json.loads(path.read_text())
    for seed, (case, expected) in enumerate(zip(cases, results, strict=True)):
        found = {name: value for name, value in ours(**case).items() if name in expected or "baseline" not in name}
        assert found == pytest.approx(expected, abs=1e-12), seed
    assert CASES / 2 < sum("roc_auc" in one for one in results) < CASES
