"""The tests of toolkit/inference/test_answering.py that need the runner."""

import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from harness.paths import CACHE, ROOT
from polyshare.runner.sandbox import environment
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.inference.answers import AnswerBatch
from polyshare.toolkit.inference.evaluation.answering import save_answers


def ragged(*arrays):
    return np.fromiter(arrays, object, len(arrays))


def saved(folder, name, **outputs):
    save_answers(Source(name, Path()), [AnswerBatch(outputs, 0.0)], folder)
    with np.load(folder / f"{name}.npz") as arrays:
        return {key: array.tolist() for key, array in arrays.items()}


def run_example(name, folder, packages=""):
    """The scores for the folders `test` and `answers`, in the examples' environment."""
    prepared = environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    folders = {"SM_CHANNEL_TEST": folder / "test", "SM_CHANNEL_ANSWERS": folder / "answers", "SM_OUTPUT_DIR": folder}
    command = [prepared.programs.parent / "venv/bin/python", ROOT / "examples/scoring" / name / "score.py"]
    subprocess.run(command, env={**os.environ, **folders, "PYTHONPATH": str(packages)}, check=True)
    return json.loads((folder / "metrics.json").read_text())


@pytest.mark.slow
def test_the_example_of_masks_counts_the_pixels_of_all_images(tmp_path):
    true = {"a": [[0, 0, 1, 1], [0, 255, 1, 1]], "more/b": [[2, 2], [0, 0], [0, 0]]}
    predicted = {"a": [[0, 1, 1, 1], [0, 1, 1, 0]], "more/b": [[2, -1], [0, 0], [0, 0]]}
    (tmp_path / "test/masks/more").mkdir(parents=True)
    for name, mask in true.items():
        Image.fromarray(np.uint8(mask)).save(tmp_path / f"test/masks/{name}.png")
        saved(tmp_path / "answers", f"images/{name}.jpg", mask=ragged(np.array(predicted[name])))
    (tmp_path / "answers/index.json").write_text(json.dumps({"files": [f"images/{name}.jpg" for name in true]}))
    ious = {"iou_0": 6 / 8, "iou_1": 3 / 5, "iou_2": 1 / 2}
    assert run_example("mask_iou", tmp_path) == pytest.approx({"mean_iou": sum(ious.values()) / 3, **ious})


@pytest.mark.slow
def test_the_example_of_boxes_gives_the_map_of_coco(tmp_path):
    requirements = ROOT / "examples/scoring/coco_map/requirements.txt"
    install = ["pip", "install", "--quiet", "--no-deps", "--target", tmp_path / "packages", "-r", requirements]
    subprocess.run([sys.executable, "-m", "uv", *install, "--python", sys.executable], check=True)
    objects = [{"id": id_, "image_id": 1, "category_id": id_, "bbox": [10, 10, 100, 100]} for id_ in (3, 8)]
    document = {
        "images": [{"id": 1, "file_name": "a.jpg"}, {"id": 2, "file_name": "empty.jpg"}],
        "categories": [{"id": 3, "name": "cat"}, {"id": 8, "name": "dog"}],
        "annotations": [{**one, "area": 10_000, "iscrowd": 0} for one in objects],
    }
    (tmp_path / "test").mkdir()
    (tmp_path / "test/annotations.json").write_text(json.dumps(document))

    def detect(file, boxes, labels):
        outputs = {
            "boxes": np.float32(boxes).reshape(-1, 4),
            "labels": np.array(labels),
            "scores": np.ones(len(labels)),
        }
        saved(tmp_path / "answers", f"images/{file}", **{name: ragged(array) for name, array in outputs.items()})

    detect("empty.jpg", [], [])
    detect("a.jpg", [], [])
    assert run_example("coco_map", tmp_path, tmp_path / "packages") == {"map": 0, "map_50": 0, "map_75": 0}
    for labels in (["cat", "dog", "bird"], [3, 8, 9]):
        # The dog's box has an IoU of 0.62, which passes three of COCO's ten thresholds.
        detect("a.jpg", [[10, 10, 110, 110], [10, 10, 110, 72], [0, 0, 5, 5]], labels)
        found = run_example("coco_map", tmp_path, tmp_path / "packages")
        assert found == pytest.approx({"map": (1 + 0.3) / 2, "map_50": 1, "map_75": 0.5})
