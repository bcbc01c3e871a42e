"""The answers that a scoring program gets, and the two examples that read them."""

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from harness.samples.echo_model import naming_model, weighted_model
from harness.samples.parcels import write
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.inference.answers import AnswerBatch
from polyshare.toolkit.inference.evaluation.answering import answer, save_answers
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

COLOURS = {"red": (200, 9, 9), "green": (9, 200, 9), "blue": (9, 9, 200)}


def ragged(*arrays):
    return np.fromiter(arrays, object, len(arrays))


def saved(folder, name, **outputs):
    save_answers(Source(name, Path()), [AnswerBatch(outputs, 0.0)], folder)
    with np.load(folder / f"{name}.npz") as arrays:
        return {key: array.tolist() for key, array in arrays.items()}


def test_each_image_has_its_own_answer_and_counts_if_the_training_had_it(tmp_path):
    for folder in ("model", "data/images", "trained/train", "trained/test", "out"):
        (tmp_path / folder).mkdir(parents=True)
    means = [np.broadcast_to(channel[:, None, None], (3, 8, 8)) / 64 for channel in np.eye(3, dtype=np.float32)]
    weighted_model(tmp_path / "model/model.onnx", "x", *means)
    for name, colour in COLOURS.items():
        Image.new("RGB", (8, 8), colour).save(tmp_path / f"data/images/{name}.png")
    (tmp_path / "trained/train/renamed.png").hardlink_to(tmp_path / "data/images/red.png")
    (tmp_path / "trained/test/held-out.png").hardlink_to(tmp_path / "data/images/blue.png")
    request = ScoringRequest({"classes": list(COLOURS), "ranges": {"x": [0, 1]}}, {}, None, 1, blind=False)

    counts = answer(tmp_path / "model", tmp_path / "data", request, [tmp_path / "trained"], tmp_path / "out")
    assert counts == {"files": 3, "rows": 3, "seen_files": 1, "warnings": []}
    index = json.loads((tmp_path / "out/index.json").read_text())
    assert (index["classes"], index["files"]) == (list(COLOURS), [f"images/{name}.png" for name in sorted(COLOURS)])
    for name, colour in COLOURS.items():
        with np.load(tmp_path / f"out/images/{name}.png.npz") as arrays:
            assert (arrays["label"], arrays["logits"] * 255) == (name, pytest.approx(colour, abs=0.01))


def test_each_answer_of_a_table_has_its_line_whatever_the_model_calls_its_outputs(tmp_path):
    naming_model(tmp_path / "model.onnx", line=("float64", 1))
    data = write(tmp_path / "data", {"rows.csv": "line_in\n70\n80\n90\n"})
    assert answer(tmp_path, data, ScoringRequest({}, {}, None, 1, blind=False), [], tmp_path / "out")["rows"] == 3
    with np.load(tmp_path / "out/rows.csv.npz") as arrays:
        assert (arrays["line"].tolist(), arrays["line_"].tolist()) == ([2, 3, 4], [[70], [80], [90]])


def test_outputs_of_different_shapes_need_no_pickle(tmp_path):
    boxes, names = np.ones((2, 4), np.float32), np.array(["cat", "dog"], object)
    found = saved(tmp_path, "a/one.jpg", boxes=ragged(boxes), labels=ragged(names), file=np.array([7]))
    assert found == {"boxes": boxes.tolist(), "labels": ["cat", "dog"], "file": 7}
    assert saved(tmp_path, "two.npy", boxes=ragged(boxes, boxes[:0])) == {"boxes/0": boxes.tolist(), "boxes/1": []}
    with pytest.raises(Failure, match="not a tensor"):
        saved(tmp_path, "rows.npy", zipped=ragged({"yes": 1.0}))
    with pytest.raises(Failure, match="outside its archive"):
        saved(tmp_path / "inside", "a.zip/../../b.png", score=np.ones(1))
