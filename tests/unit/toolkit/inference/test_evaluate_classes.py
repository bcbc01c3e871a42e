"""An evaluation scores rare classes, and outlier detectors."""

import numpy as np
import pytest

from harness.predictions.evaluator import NUMBER, SCORES, accuracy, answered, evaluator, refusal
from harness.samples.parcels import text

DETECTOR = {"label": ("int64", 1), "scores": ("float64", 1)}
# The detector flags the first three rows. The first, the second and the fourth are outliers.
NORMALITY = [-0.3, -0.2, -0.1, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7]
IS_OUTLIER = [True, True, False, True, *[False] * 6]


@pytest.fixture
def run(tmp_path):
    return evaluator(tmp_path)


def values(scores):
    return {name: score["value"] for name, score in scores.items()}


def detected(labels):
    rows = [[1 if score >= 0 else -1, score, label] for score, label in zip(NORMALITY, labels, strict=True)]
    return text(rows, ["label_in", "scores_in", "y"])


def labelled(normal, outlier):
    return detected([outlier if is_outlier else normal for is_outlier in IS_OUTLIER])


def test_two_classes_get_the_metrics_of_the_positive_one_with_baselines_and_intervals(run):
    table = "a,b,y\n0.9,0.1,ok\n0.8,0.2,ok\n0.6,0.4,fault\n0.3,0.7,ok\n0.2,0.8,fault\n"
    found = run(table, SCORES, {"classes": ["ok", "fault"]}, target="y")
    shown = {name: found["scores"][name] for name in ("roc_auc", "average_precision", "recall", "precision")}
    assert values(shown) == pytest.approx(
        {"roc_auc": 5 / 6, "average_precision": 5 / 6, "recall": 0.5, "precision": 0.5}
    )
    assert [one["baseline"] for one in shown.values()] == [0.5, 0.4, 0, 0]
    assert all(0 < one["low"] < one["value"] < one["high"] <= 1 for one in shown.values())
    assert found["positive"] == "fault"
    assert [(one["name"], one["rows"], values(one["scores"])) for one in found["classes"]] == [
        ("ok", 3, {"recall": 2 / 3, "precision": 2 / 3}),
        ("fault", 2, {"recall": 0.5, "precision": 0.5}),
    ]


@pytest.mark.parametrize(
    ("labels", "positive"),
    [
        (["0", "1", "1"], "1"),
        (["TRUE", "FALSE", "TRUE"], "TRUE"),
        (["normal", "worn", "worn"], "worn"),
        (["PASS", "FAIL", "FAIL"], "FAIL"),
        (["passed", "failed", "failed"], "failed"),
        (["none", "anomalies", "anomalies"], "anomalies"),
        (["faultless", "broken", "faultless"], "broken"),
        (["benign", "malignant", "benign"], "malignant"),
        (["b", "a", "b", "a"], "a"),
    ],
)
def test_positive_class_depends_on_the_labels_and_not_on_the_model(run, labels, positive):
    for classes in (labels[:2], labels[1::-1]):
        assert run(answered(labels), SCORES, {"classes": classes}, target="y")["positive"] == positive


def test_positive_class_of_the_training_stays_although_it_is_more_frequent_now(run):
    table, rules = answered(["good", "worn", "worn"]), {"classes": ["good", "worn"], "positive_class": "worn"}

    def chosen(table, **options):
        found = run(table, SCORES, rules, target="y", **options)
        return found["positive"], found["inherited"]

    assert chosen(table) == ("worn", {"positive": "worn"})
    assert chosen(answered(["0", "1", "1"])) == ("1", {})
    assert chosen(answered(["good", "worn", "good"])) == ("worn", {})
    assert chosen(answered(["good", "lost", "good"])) == ("lost", {})
    assert chosen(table, positive="good") == chosen(table, blind=True) == ("good", {})


def test_parameter_chooses_the_positive_class(run):
    table, rules = answered(["0", "1", "1"]), {"classes": [0, 1]}
    assert values(run(table, SCORES, rules, positive="0")["scores"])["precision"] == 0.5
    assert "has no label '2'" in refusal(run, table, SCORES, rules, positive="2")
    assert "names one of two classes" in refusal(run, answered("012"), SCORES, rules, positive="1")
    assert "predicts a quantity" in refusal(run, "x,y\n1,2.5\n", NUMBER, positive="1")


def test_two_logits_are_ranked_by_their_difference_even_if_they_are_huge(run):
    found = run("a,b,y\n900,1000,0\n0,200,1\n-5,0,0\n", SCORES, target="y")
    assert found["scores"]["roc_auc"]["value"] == 1


def test_rows_of_one_class_get_no_metric_that_needs_two(run):
    found = run("site,a,b,y\nA,1,0,0\nA,0,1,0\nB,1,0,0\nB,0,1,1\n", SCORES, by="site", target="y")
    assert [len(one["scores"]) for one in (found, *found["groups"])] == [7, 3, 7]
    alone = run(answered(["0", "0"]), SCORES, {"classes": [0, 1]}, target="y")
    assert (len(alone["scores"]), alone["positive"], len(alone["classes"])) == (3, None, 1)


def test_model_without_scores_says_why_it_has_no_roc_auc(run):
    found = run("word,y\ncat,cat\ndog,cat\ndog,dog\n", {"word": ("string", 1)}, target="y")
    assert list(found["scores"]) == ["accuracy", "balanced_accuracy", "f1", "recall", "precision"]
    assert any(line.startswith("there is no ROC AUC") for line in found["notices"])


def test_only_the_most_frequent_of_many_classes_get_their_own_scores(run):
    labels = [*range(120), 119]
    table = text([[*np.eye(120)[label], label] for label in labels], None)
    found = run(table, {"X": ("float32", 120)})
    assert (len(found["classes"]), found["classes"][-1]["name"], found["scores"]["roc_auc"]["value"]) == (100, "119", 1)


@pytest.mark.parametrize(
    ("normal", "outlier"),
    [(0, 1), (1, -1), ("0.0", "1.0"), ("False", "True"), ("no", "yes"), ("normal", "anomaly"), ("ok", "leak"), (0, -1)],
)
def test_outlier_detector_is_scored_with_labels_in_any_convention(run, normal, outlier):
    found = run(labelled(normal, outlier), outputs=DETECTOR, target="y")
    shown = {name: found["scores"][name]["value"] for name in ("accuracy", "recall", "precision", "roc_auc")}
    assert shown == pytest.approx({"accuracy": 0.8, "recall": 2 / 3, "precision": 2 / 3, "roc_auc": 20 / 21})
    assert found["positive"] == str(outlier)
    assert found["counts"] == {"classes": [str(normal), str(outlier)], "confusion": [[6, 1], [1, 2]]}


@pytest.mark.parametrize(("normal", "outlier"), [(1, 0), (-1, 1), ("true", "false")])
def test_labels_whose_convention_contradicts_their_frequency_need_the_parameter(run, normal, outlier):
    problem = refusal(run, labelled(normal, outlier), outputs=DETECTOR, target="y")
    assert problem.endswith(f"as in --param positive={outlier} or --param positive={normal}")
    assert accuracy(run(labelled(normal, outlier), outputs=DETECTOR, target="y", positive=outlier)) == 0.8


def test_words_decide_if_they_name_outliers_but_not_if_they_are_about_equally_frequent(run):
    assert accuracy(run(labelled("anomaly", "normal"), outputs=DETECTOR, target="y")) == 0.2
    assert run(labelled("fault", "ok"), outputs=DETECTOR, target="y")["positive"] == "fault"
    assert "doesn't show which" in refusal(run, detected("aaaabbbbbb"), outputs=DETECTOR, target="y")


def test_several_kinds_of_outliers_are_named_as_a_list(run):
    table = detected(["leak", "wear", "ok", "leak", *["ok"] * 6])
    assert refusal(run, table, outputs=DETECTOR, target="y").endswith("--param positive=leak,wear")
    found = run(table, outputs=DETECTOR, target="y", positive="leak,wear")
    assert (accuracy(found), found["positive"]) == (0.8, "leak, wear")
    assert "has no label 'lek'" in refusal(run, table, outputs=DETECTOR, target="y", positive="lek,wear")


def test_rows_without_outliers_show_the_false_alarms(run):
    found = run(detected([0] * 10), outputs=DETECTOR, target="y")
    assert (accuracy(found), "roc_auc" in found["scores"]) == (0.7, False)
    assert "doesn't show which" in refusal(run, detected([1] * 10), outputs=DETECTOR, target="y")
    assert accuracy(run(detected([1] * 10), outputs=DETECTOR, target="y", positive=-1)) == 0.7
