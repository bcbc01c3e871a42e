"""An evaluation as an Argo workflow, on the ledger of four validators."""

from harness.paths import ROOT


def test_a_model_is_evaluated_and_its_scores_are_proven(user):
    user.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "graded")
    user.polyshare("model", "add", "--dataset", "acme/graded", "--image", "uv:sklearn", "--name", "graded-model")
    user.finished("acme/graded-model", "trained")
    user.finished(user.json("translate", "acme/graded-model")["id"], "translated")
    evaluation = user.json("evaluate", "acme/graded-model", "--dataset", "acme/graded")["id"]
    user.finished(evaluation, "evaluated")
    (ranking,) = user.json("leaderboard", "acme/graded")["rankings"]
    assert ranking["places"][0]["evaluation"]["scores"]["accuracy"]["value"] > 0.9
