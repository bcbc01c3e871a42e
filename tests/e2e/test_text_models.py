"""The three commands of docs/pretrained.md, and smaller models, on a running stack."""

import pytest

from harness.paths import TRANSLATION
from harness.translation import workshop

pytestmark = pytest.mark.exhaustive


def labels(stack, model, file):
    return [row["label"] for row in stack.json("run", model, "--input", str(file))["ran"]["rows"]]


def test_from_the_hub_to_labels(stack, tmp_path):
    (reviews := tmp_path / "reviews.csv").write_text('text\n"Warm, funny and wise."\nTwo hours of my life wasted\n')
    stack.json("model", "import", "hf://distilbert/distilbert-base-uncased-finetuned-sst-2-english", "--name", "mood")
    assert "verdict: agrees\n" in stack.polyshare("translate", "local/mood", "--example", str(reviews), "--wait").stdout
    assert labels(stack, "local/mood", reviews) == ["POSITIVE", "NEGATIVE"]


def test_a_smaller_model_does_not_replace_the_exact_one(stack, tmp_path):
    workshop.run("uv:gate", str(TRANSLATION / "repositories.py"), "sentiment", str(tmp_path))
    model, reviews = stack.json("model", "import", str(tmp_path / "model"))["id"], tmp_path / "test/reviews.csv"
    translate = "translate", model, "--example", str(reviews), "--wait"
    exact = stack.json(*translate)["id"]
    assert "approximates; the loss is 0 (0 of 20 labels" in stack.polyshare(*translate, "--dtype", "int8").stdout
    assert stack.json("status", model)["translation"] == exact
    assert labels(stack, model, reviews) == ["POSITIVE", "NEGATIVE"] * 10
