"""Fine-tuning: the example's ResNet learns some digits, and a second one that starts from it learns the others."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT

pytestmark = pytest.mark.exhaustive


def images(folder: Path, digits: range, each: int) -> Path:
    """Folders <digit>/<number>.pgm, from the sample dataset."""
    rows = np.loadtxt(ROOT / "examples/digits/train/digits.csv", delimiter=",", skiprows=1)
    for digit in digits:
        (folder / str(digit)).mkdir(parents=True)
        for number, row in enumerate(rows[rows[:, -1] == digit][:each]):
            pixels = (row[:-1] * 255 / 16).astype(np.uint8)
            (folder / str(digit) / f"{number}.pgm").write_bytes(b"P5 8 8 255\n" + pixels.tobytes())
    return folder


def test_resnet_is_fine_tuned_translated_and_verified(stack: Machine, tmp_path: Path) -> None:
    first, others = images(tmp_path / "first", range(5), 100), images(tmp_path / "others", range(5, 10), 30)
    training = ("--image", "uv:torch", "--source", str(ROOT / "examples/fine_tuning"), "--param", "size=32")
    training += ("--memory", "6G", "--time", "20m", "--disk", "6G")
    scores = {}
    for name, folder, more in (
        ("resnet", first, ("--param", "epochs=6")),
        ("tuned", others, ("--input", "base=local/resnet", "--param", "epochs=3")),
        ("fresh", others, ("--param", "epochs=3")),
    ):
        dataset = stack.json("dataset", "add", str(folder))["id"]
        stack.json(
            "model", "add", "--input", f"train={dataset}", *more, *training, "--name", name, "--follow", timeout=1500
        )
        (found,) = stack.json("list", "--name", name, "--kind", "model", "--show", "accuracy")["assets"]
        assert found["state"] == "trained"
        scores[name] = float(found["fields"]["accuracy"])
    assert scores["tuned"] > scores["fresh"] + 0.1, scores
    translation = stack.json("translate", "local/tuned")["id"]
    assert stack.json("status", translation, "--follow", timeout=1500)["state"] == "translated"
    stack.polyshare("fetch", translation, "-o", str(tmp_path / "onnx"))
    claims = {claim["name"]: claim for claim in stack.json("verify", str(tmp_path / "onnx"))["claims"]}
    assert claims["made from"]["outcome"] == "proven"
    assert "model local/tuned@" in claims["made from"]["detail"]
    assert "model local/resnet@" in claims["made from"]["detail"]
