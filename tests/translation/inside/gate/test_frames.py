"""standalone.onnx makes the predictor's pixels of any frame, by any steps. The model answers with its own input."""

import numpy as np
import onnx
import onnxruntime
import pytest
from onnx import TensorProto, helper
from PIL import Image

from harness.samples import pictures
from harness.seed import SEED
from polyshare.toolkit.data.preprocessing import pixel_range
from polyshare.toolkit.inference import Predictor, Refused
from polyshare.toolkit.programs.gate.standalone import assembly, writing
from tests.translation.tables import device

FILTERS = ("bilinear", "bicubic", "nearest", "lanczos", "box", "hamming", "linear")


def echo(folder, shape, dtype=TensorProto.FLOAT):
    tensors = [[helper.make_tensor_value_info(name, dtype, [None, *shape])] for name in ("x", "pixels")]
    graph = helper.make_graph([helper.make_node("Identity", ["x"], ["pixels"])], "echo", *tensors)
    onnx.save(helper.make_model(graph, opset_imports=[helper.make_opsetid("", 20)], ir_version=9), folder / "m.onnx")
    return folder / "m.onnx"


def pair(folder, shape, rules, data=None, **more):
    model = echo(folder, shape, **more)
    writing.write(model, rules, data, {}, folder / "standalone")
    return Predictor(model, rules), onnxruntime.InferenceSession(folder / "standalone.onnx")


def random_steps(random, method):
    """Steps in any order, and the shape of their result."""
    size = random.integers(8, 40, 2).tolist()
    channels = int(random.choice([1, 3]))
    resize = {"resize": size if random.random() < 0.5 else [int(random.integers(8, 60))], "filter": method}
    optional = [{"pad": random.integers(0, 5, 4).tolist()}, {"grey": channels}, {"order": "bgr"}, {"divide": 255}]
    steps = [resize, *(step for step in optional if random.random() < 0.4)]
    random.shuffle(steps)
    steps += [{"crop": size}, {"mean": random.random(channels).tolist(), "std": [0.5]}]
    return steps, [channels, *size] if random.random() < 0.5 else [*size, channels]


@pytest.mark.parametrize("method", FILTERS)
def test_random_steps_sizes_and_kinds_of_file(tmp_path, method):
    random = np.random.default_rng([SEED, FILTERS.index(method)])
    for number in range(3):
        steps, shape = random_steps(random, method)
        predictor, session = pair(tmp_path, shape, {"image": steps})
        level = np.ptp(pixel_range(steps)) / 255
        for kind in pictures.KINDS:
            file = pictures.save(pictures.picture(random, *random.integers(5, 300, 2)), tmp_path / "picture", kind)
            found = device.answer_picture(session, file)
            differences = np.abs(found["pixels"] - predictor.predict(file).outputs["pixels"][0]) / level
            assert not found["refused"]
            assert differences.max() < 2.01, (steps, shape, Image.open(file).size)
            assert differences.mean() < 0.25, (steps, shape, Image.open(file).size)
        if not number:
            device.check_in_oldest_runtime(tmp_path)


@pytest.mark.parametrize(
    ("limit", "taken"), [({"size": [20, 30]}, [(20, 30)]), ({"proportions": [2, 3]}, [(20, 30), (40, 60)])]
)
def test_a_frame_that_the_steps_do_not_cover_has_no_answer(tmp_path, limit, taken):
    predictor, session = pair(tmp_path, [3, 10, 15], {"image": [limit, {"resize": [10, 15]}]})
    for size in ((20, 30), (40, 60), (30, 20)):
        file = pictures.save(pictures.picture(np.random.default_rng(0), *size), tmp_path / "picture", "png")
        found = device.answer_picture(session, file)
        assert found["refused"] == np.isnan(found["pixels"]).all() == (size not in taken)
        if size not in taken:
            with pytest.raises(Refused, match="known only for images of"):
                predictor.predict(file)


@pytest.mark.parametrize(
    ("rules", "divisor"),
    [({"ranges": {"x": [0, 1]}}, 65535), ({"ranges": {"x": [0, 65535]}}, 1), ({"image": [{"bits": 16}]}, 1)],
)
def test_a_16_bit_image_keeps_its_low_byte(tmp_path, rules, divisor):
    numbers = np.random.default_rng(SEED).integers(30_800, 31_100, (8, 8), np.uint16)
    file = tmp_path / "data/warm.png"
    file.parent.mkdir()
    Image.fromarray(numbers).save(file)
    predictor, session = pair(tmp_path, [1, 8, 8], rules, file.parent)
    for pixels in (predictor.predict(file).outputs["pixels"][0], device.answer_picture(session, file)["pixels"]):
        np.testing.assert_allclose(pixels[0] * divisor, numbers, rtol=0, atol=0.02)
    device.check_in_oldest_runtime(tmp_path)
    if divisor == 1:
        with pytest.raises(Refused, match="only grey images of 16 bits"):
            predictor.predict([Image.new("L", (8, 8))])


def test_the_range_of_a_12_bit_sensor_does_not_scale_its_numbers(tmp_path):
    Image.fromarray(np.full((4, 4), 1000, np.uint16)).save(tmp_path / "warm.png")
    model, rules = echo(tmp_path, [1, 4, 4]), {"ranges": {"x": [0, 4095]}}
    with pytest.raises(Refused, match="it has 16 bits"):
        Predictor(model, rules).predict(tmp_path / "warm.png")
    described = Predictor(model, rules | {"image": [{"bits": 16}]})
    assert described.predict(tmp_path / "warm.png").outputs["pixels"].max() == 1000


def test_the_range_and_the_order_of_an_input_decide_its_pixels(tmp_path):
    red = pictures.save(Image.new("RGB", (20, 20), (204, 51, 0)), tmp_path / "red", "png")
    rules = {"ranges": {"x": [-128, 127]}, "channel_order": "bgr"}
    predictor, session = pair(tmp_path, [4, 4, 3], rules, dtype=TensorProto.INT8)
    for pixels in (predictor.predict(red).outputs["pixels"][0], device.answer_picture(session, red)["pixels"]):
        assert pixels[0, 0].tolist() == [-128, 51 - 128, 204 - 128]


@pytest.mark.parametrize("dtype", [TensorProto.FLOAT, TensorProto.INT8])
def test_no_range_is_guessed(tmp_path, dtype):
    model = echo(tmp_path, [3, 4, 4], dtype)
    with pytest.raises(Refused, match="the range of the model's pixels is unknown"):
        Predictor(model, {}).predict([Image.new("RGB", (4, 4), "white")])
    with pytest.raises(assembly.Impossible, match="range"):
        writing.write(model, {}, None, {}, tmp_path / "standalone")
