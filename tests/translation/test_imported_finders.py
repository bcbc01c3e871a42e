"""An imported detector or segmenter answers in the frame's pixels, once its description says what its outputs are."""

import csv
import json
import shutil

import numpy as np
import onnxruntime
import pyarrow.parquet
import pytest
from PIL import Image, ImageDraw

from harness.paths import CACHE
from harness.samples import finders
from harness.seed import SEED
from polyshare.client.mlflow_model import OnnxModel
from polyshare.errors import Invalid
from polyshare.runner.hardware import unsandboxed
from polyshare.runner.hardware.conform import check_conformance
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.hardware.providers import Target, named
from polyshare.runner.hardware.run import InputPath
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.toolkit.inference import Predictor, Refused
from tests.translation.tables import device

pytestmark = pytest.mark.slow

CPU = Target(named("cpu"))
YOLO = {"image": finders.LETTERBOX, "boxes": {"layout": "yolov8", "min_score": 0.6, "max_overlap": 0.3}}
# With the letterbox, each square covers 3 × 3 cells of the model.
SQUARES = {
    "wide.png": ((640, 320), {"red": [80, 0, 320, 240], "blue": [400, 80, 640, 320]}),
    "tall.png": ((64, 128), {"blue": [16, 64, 64, 112]}),
    "empty.png": ((90, 70), {}),
}


@pytest.fixture(scope="module")
def photos(tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs") / "photos"
    folder.mkdir()
    for name, (size, squares) in SQUARES.items():
        picture = Image.new("RGB", size, "grey")
        for colour, (x1, y1, x2, y2) in squares.items():
            ImageDraw.Draw(picture).rectangle((x1, y1, x2 - 1, y2 - 1), colour)
        picture.save(folder / name)
    return folder


def translated(residents, folder, kind, description, data=None, **options):
    model = finders.save(folder / "model", kind, description)
    return residents.translate(model, data, folder / "work", options=ConversionOptions(rows=64, **options))


@pytest.fixture(scope="module")
def yolo(residents, photos, tmp_path_factory):
    return translated(residents, tmp_path_factory.mktemp("yolo"), "yolov8", YOLO, photos)


def predictor_of(made):
    return Predictor(made.model, read_certificate(made.certificate).rules())


def in_standalone_file(made, frame):
    session = onnxruntime.InferenceSession(made.model.with_name("standalone.onnx"))
    return dict(zip((one.name for one in session.get_outputs()), session.run(None, {"frame": frame}), strict=True))


def check_squares(made, photos):
    assert read_certificate(made.certificate).verdict in ("agrees", "agrees_except")
    device.check_in_oldest_runtime(made.model.parent)
    for name, (_, squares) in SQUARES.items():
        (record,) = predictor_of(made).predict(photos / name).records()
        for found in (record, in_standalone_file(made, np.asarray(Image.open(photos / name)))):
            assert dict(zip(found["labels"], np.round(found["boxes"]).tolist(), strict=True)) == squares
            assert list(found["scores"]) == pytest.approx([1] * len(squares), abs=0.05)


def test_yolo_gives_the_squares_in_the_frames_pixels(yolo, photos):
    check_squares(yolo, photos)


@pytest.mark.exhaustive
@pytest.mark.parametrize("boxes", [{"layout": "yolov5", "min_score": 0.6}, {"layout": "yolov10", "min_score": 0.9}])
def test_other_layouts(residents, photos, tmp_path, boxes):
    check_squares(translated(residents, tmp_path, boxes["layout"], YOLO | {"boxes": boxes}, photos), photos)


def test_run_saves_each_format_and_pictures(yolo, photos, tmp_path):
    for suffix in ("csv", "parquet", "jsonl", "npz"):
        ran = unsandboxed.run_unsandboxed(yolo.model, [InputPath("", photos)], CPU, output=tmp_path / f"out.{suffix}")
    assert ran.rows[:2] == [
        {"file": "photos/empty.png", "boxes": "0", "best": "none"},
        {"file": "photos/tall.png", "boxes": "1", "best": "blue 1.00 at [16, 64, 64, 112]"},
    ]
    empty, tall, *wide = csv.DictReader((tmp_path / "out.csv").read_text().splitlines())
    assert empty == {"file": "photos/empty.png"} | dict.fromkeys(("label", "score", "x1", "y1", "x2", "y2"), "")
    assert (tall["label"], float(tall["y2"]), len(wide)) == ("blue", 112, 2)
    assert pyarrow.parquet.read_table(tmp_path / "out.parquet")["x1"].to_pylist()[:2] == [None, 16]
    assert json.loads((tmp_path / "out.jsonl").read_text().splitlines()[0])["boxes"] == []
    assert np.load(tmp_path / "out.npz")["photos/tall.png/boxes"].tolist() == [[16, 64, 64, 112]]

    unsandboxed.run_unsandboxed(yolo.model, [InputPath("", photos)], CPU, pictures=tmp_path / "drawn")
    before, after = (np.asarray(Image.open(folder / "tall.png")) for folder in (photos, tmp_path / "drawn/photos"))
    assert (before != after).any(2)[[90, 90, 20], [16, 40, 16]].tolist() == [True, False, False]
    assert np.array_equal(Image.open(photos / "empty.png"), Image.open(tmp_path / "drawn/photos/empty.png"))


def test_python_and_mlflow_get_an_answer_for_each_image(yolo, photos):
    files = [photos / name for name in SQUARES]
    answers = predictor_of(yolo).predict(files)
    assert answers.to_pandas().index.tolist() == [0, 0, 1, 2]
    with pytest.raises(Refused, match="pass one at a time"):
        answers.tensors()
    assert list(map(len, OnnxModel(str(yolo.model)).predict(files)["boxes"])) == [2, 1, 0]


def test_without_objects_nothing_agrees(residents, photos, tmp_path):
    (tmp_path / "data").mkdir()
    shutil.copy(photos / "empty.png", tmp_path / "data")
    made = translated(residents, tmp_path, "yolov8", YOLO, tmp_path / "data")
    assert made.metadata["agreement"] == "untested"


@pytest.mark.exhaustive
def test_conform_and_an_imported_copy_compare_boxes_too(residents, yolo, photos, tmp_path):
    found = check_conformance(yolo.model.parent, CPU, data=photos, cache=CACHE)
    assert (found.outcome, found.as_certified) == ("MATCH", True)
    with pytest.raises(Invalid, match="finds no object"):
        check_conformance(yolo.model.parent, CPU, data=None, cache=CACHE)
    check_squares(residents.translate(yolo.model.parent, photos, tmp_path / "copy"), photos)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("change", "cause"),
    [
        ({"boxes": {"layout": "yolov5"}}, r'output0 \[1, 6, 64\] don\'t have the layout "yolov5" with 2 classes'),
        ({"image": finders.LETTERBOX[:1]}, "the steps leave the pixels from 0 to 255"),
        ({"classes": ["a", "b", "c"]}, "with 3 classes"),
        ({"boxes": {"min_score": 0.5}}, 'layout "torchvision"'),
        ({"boxes": {"layout": "yolo"}}, '"boxes" must be like'),
    ],
)
def test_a_description_that_does_not_fit_is_refused(residents, photos, tmp_path, change, cause):
    with pytest.raises(TranslationFailed, match=cause):
        translated(residents, tmp_path, "yolov8", YOLO | change, photos)


def random_steps(random, kind):
    sides = [finders.SIDE] * 2 if kind == "halved" else random.integers(50, 90, 2).tolist()
    ways = [[{"resize": sides}], [{"letterbox": sides}], [{"resize": [sides[0] + 9]}, {"crop": sides}]]
    steps = ways[random.integers(len(ways))]
    if kind != "halved" and random.random() < 0.5:
        steps.append({"pad": random.integers(0, 9, 4).tolist()})
    return [*steps, {"divide": 255}]


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 16))])
def test_generated_steps_leave_each_pixel_in_its_place(residents, tmp_path, seed):
    """The frames have patches of pure colours, and the models choose a pixel's brightest channel."""
    random = np.random.default_rng([SEED, seed])
    kind = ("halved", "first", "last", "values")[seed % 4]
    steps = random_steps(random, kind)
    mask = {"rule": "values" if kind == "values" else "argmax"}
    made = translated(residents, tmp_path, kind, {"image": steps, "mask": mask})
    device.check_in_oldest_runtime(made.model.parent)
    for height, width in random.integers(40, 300, (5, 2)).tolist():
        patches = random.permutation([0, 1, 2, 0]).reshape(2, 2).astype(np.uint8)
        expected = np.asarray(Image.fromarray(patches).resize((width, height), Image.NEAREST))
        frame = np.eye(3, dtype=np.uint8)[expected] * np.uint8(255)
        (found,) = predictor_of(made).predict([Image.fromarray(frame)]).outputs["mask"]
        is_seen = found >= 0
        assert is_seen.all() != any("crop" in step for step in steps), steps
        assert (found != expected)[is_seen].mean() < 0.05, steps
        assert (found != in_standalone_file(made, frame)["mask"]).mean() < 0.01, steps
