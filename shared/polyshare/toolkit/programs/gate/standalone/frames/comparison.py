"""Builds standalone.onnx for a model of images, and compares it with polyshare's predictor.

The file takes one *frame*: a decoded image of any size. ONNX Runtime's resizing differs from Pillow's by one level in a
few pixels, and a network can amplify that. So the comparison has two parts. The file must prepare nearly the same
pixels as the predictor. And its answers must equal the model's answers to the pixels that the file prepared.
"""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from PIL import Image

from polyshare.toolkit.data import image_plan, layout, preprocessing
from polyshare.toolkit.data.files import images, sources
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.frames import Frame, Size
from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.report import ReadingReport, Refused, Unreadable
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.network import Network
from polyshare.toolkit.inference.pretrained import media
from polyshare.toolkit.inference.pretrained.preprocessing import NoPreprocessor, Preprocessor
from polyshare.toolkit.inference.session import RuntimeSession
from polyshare.toolkit.inference.tensors import fitted
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs import box_sets
from polyshare.toolkit.programs.gate import gate
from polyshare.toolkit.programs.gate.standalone.assembly import INNER, Impossible, Made, description_of, tensor
from polyshare.toolkit.programs.gate.standalone.frames import model, pretrained
from polyshare.toolkit.programs.gate.standalone.frames.model import FRAME, Frames

_REAL_FRAMES, _REAL_FRAMES_WITH_OBJECTS = 32, 6  # a detector can take seconds for each
_SIZES = ((48, 64), (97, 61), (120, 120), (23, 150), (360, 640))  # of made-up frames
_MOST_LEVELS = 3  # by which the pixels may differ, of 255
_TOLERANCE, _INT8_TOLERANCE = 1e-3, 0.05  # of the test; processors differ in their sums of bytes
_MOST_PIXELS = 1e-3  # the share of a mask that can differ, where two classes have nearly the same score
_JITTER = 1e-5  # of the pixels, relative: it moves the answers further than another processor does
_PATTERN = 9_973  # values of the test's frame, which repeat until it is full. A prime gives no stripes

Arrays = dict[str, np.ndarray]


def make(session: RuntimeSession, rules: Rules, data: Path | None) -> Made:
    """Build and check the file. Raises Impossible if the model can have none, or if the answers differ."""
    if any(output.shape[:1] not in ((None,), (1,)) or not output.is_array for output in session.outputs):
        raise Impossible("the model doesn't answer one image on its own")
    predictor = _Predictor(session, rules)
    files = _registered(data, _REAL_FRAMES_WITH_OBJECTS if predictor.objects else _REAL_FRAMES)
    has_deep_files = bool(files) and images.read(files[0]).mode == images.DEEP and not rules.get("processing")
    frames = Frames(predictor.plan, is_deep=has_deep_files or image_plan.is_deep(predictor.plan.steps))
    built = model.build(session, rules, frames)
    content = built.SerializeToString(deterministic=True)
    pair = _Pair(built, predictor, frames)

    real = [pair.compare(file, "registered") for file in files if pair.can_take(file)]
    made_up = list(_made_up(frames))
    answers = [pair.compare(_as_file(frame), "made-up") for frame in made_up]
    if not any(answers):
        raise Impossible("it answers no made-up frame")
    frame, outputs = max(zip(made_up, answers, strict=True), key=lambda one: pair.fitness(*one))
    if predictor.objects and not pair.is_stable(frame, outputs):
        outputs = {pair.flag: outputs[pair.flag]}
    test = {
        "inputs": {FRAME: frame.ravel()[:_PATTERN].tolist()},
        "shape": list(frame.shape),
        "outputs": {name: array.ravel().tolist() for name, array in outputs.items() if 0 < array.size <= _PATTERN},
        "tolerance": _INT8_TOLERANCE if rules.get("reduced") == "int8" else _TOLERANCE,
    }
    figures = {"real_rows": sum(map(bool, real)), "flagged_real_rows": real.count({})}
    figures |= {"made_up_rows": sum(map(bool, answers)), "other_labels": pair.other_labels}
    return Made(content, description_of(built) | {"test": test}, figures)


def _registered(data: Path | None, most: int) -> list[Source]:
    """Some intact images from all over the data."""
    files = [file for file in sources.find_sources(data) if file.suffix in layout.IMAGES] if data else []
    intact = []
    for file in files[:: len(files) // most + 1]:
        with suppress(Unreadable):
            images.check(file)
            intact.append(file)
    return intact


def _made_up(frames: Frames) -> Iterator[np.ndarray]:
    """Frames of several sizes and proportions, also of those that the steps or the model require."""
    described = frames.description()
    required = [described[kind] for kind in ("size", "proportions") if kind in described]
    if "proportions" in described:
        required = [np.multiply(required[-1], 100 // max(required[-1]) + 1)]
    _, *own = image_plan.channels_first(frames.plan.shape)
    random = np.random.default_rng(0)
    for size in (*required, *_SIZES, *([] if None in own else [own])):
        pattern = random.integers(0, np.iinfo(frames.dtype).max, _PATTERN, frames.dtype, endpoint=True)
        yield np.resize(pattern, (*size, frames.channels))


def _as_file(frame: np.ndarray) -> Source:
    content = io.BytesIO()
    Image.fromarray(frame[..., 0] if frame.shape[2] == 1 else frame).save(content, "PNG", compress_level=0)
    return Source.in_memory("frame.png", content.getvalue())


class _Predictor:
    """polyshare's predictor in two steps: `pixels` prepares an image, and `outputs` runs the model."""

    def __init__(self, session: RuntimeSession, rules: Rules) -> None:
        if len(session.inputs) > 1:
            raise Impossible("the model takes more than an image")
        self.session = session
        self.scores = model.scores_of(session, rules)
        network = Network(session, rules)
        self.objects = network.objects
        self._reader = network.reader(ReadingReport(), {})
        processing = rules.get("processing")
        self._preprocessor = Preprocessor(session.path.parent, processing) if processing else None
        self.plan = self._plan()

    def pixels(self, file: Source) -> np.ndarray | None:
        """The model's input; None if the file is refused."""
        (wanted,) = self.session.inputs
        with suppress(Refused):
            if self._preprocessor is None:
                return fitted(self._reader.read(file).arrays[wanted.name], wanted)
            (sample,) = media.stream([file], self._preprocessor, ReadingReport(), {})
            return media.row_of(sample, self._preprocessor, [wanted._asdict()])[wanted.name][np.newaxis]
        return None

    def outputs(self, pixels: np.ndarray, size: Size) -> Arrays:
        """The outputs for the prepared pixels of a frame of this size. Empty if the run fails."""
        names = [output.name for output in self.session.outputs]
        with suppress(Refused):
            found = dict(zip(names, self.session.run(names, {self.session.inputs[0].name: pixels}), strict=True))
            if self.objects:
                return self.objects.of_image(found, pixels.shape[1:], Frame.after(self.plan, size))
            return found
        return {}

    def _plan(self) -> ImagePlan:
        if self._preprocessor is not None:
            try:
                channels_first = (self.session.inputs[0].shape[1] or 3, *self.session.inputs[0].shape[2:])
                return ImagePlan(pretrained.steps_of(self._preprocessor), channels_first, is_upright=True)
            except (NoPreprocessor, LookupError, TypeError, ValueError) as error:
                raise Impossible("the steps of the model's preprocessor are unknown") from error
        if self._reader.image_plan is None:
            raise Impossible("the range of the model's pixels is unknown")
        return self._reader.image_plan


class _Pair:
    """The file, with the model's input as a further output, and the predictor."""

    def __init__(self, built: onnx.ModelProto, predictor: _Predictor, frames: Frames) -> None:
        (wanted,) = predictor.session.inputs
        self._predictor, self._frames = predictor, frames
        self._pixels = INNER + wanted.name
        self.flag = description_of(built)["refused"]
        self.other_labels = 0
        built.graph.output.append(tensor(self._pixels, wanted.dtype, [None] * len(wanted.shape)))
        try:
            self._session = gate.open_session(built.SerializeToString())
        except OperatorRefused as error:
            raise Impossible(str(error)) from error

    def can_take(self, file: Source) -> bool:
        return (images.read(file).mode == images.DEEP) == self._frames.is_deep

    def compare(self, file: Source, origin: str) -> Arrays:
        """The file's outputs; none for a frame that both refuse. Raises Impossible if they differ."""
        frame = images.read(file, as_stored=not self._frames.plan.is_upright)
        found = self._run(np.atleast_3d(np.asarray(frame)))
        pixels = self._predictor.pixels(file)
        size = frame.height, frame.width
        expected = {} if pixels is None else self._predictor.outputs(pixels, size)
        if bool(found) != bool(expected):
            raise Impossible(f"it and the predictor don't refuse the same {origin} frames")
        if pixels is None or not found:
            return {}
        own_pixels = found.pop(self._pixels)
        if not self._are_close(own_pixels, pixels):
            raise Impossible(f"it makes other pixels of {origin} frames than the predictor")
        exact = expected if np.array_equal(own_pixels, pixels) else self._predictor.outputs(own_pixels, size)
        if not self._are_same_answers(found, exact):
            raise Impossible(f"it answers {origin} frames differently from the predictor")
        if scores := self._predictor.scores:
            self.other_labels += int(found[scores.name].argmax() != expected[scores.name].argmax())
        return found

    def fitness(self, frame: np.ndarray, outputs: Arrays) -> tuple[bool, bool, float]:
        """A sort key for choosing the frame with which users test the file on their devices.

        The best frame is answered and small, and its answer is far from a tie. For boxes and masks, its answer is
        stable and contains an object.
        """
        if self._predictor.objects:
            has_object = any(outputs[name].any() for name in outputs.keys() & {"scores", "mask"})
            return bool(outputs), self.is_stable(frame, outputs), has_object
        scores = self._predictor.scores
        best = np.sort(outputs[scores.name].ravel().astype(float))[-2:] if outputs and scores else np.zeros(1)
        return bool(outputs), frame.size <= _PATTERN, float(np.ptp(best))

    def is_stable(self, frame: np.ndarray, outputs: Arrays) -> bool:
        """Whether the frame is small, and its answer stays the same when the pixels change slightly.

        A device's test needs that, because it compares boxes in their order, and masks pixel by pixel.
        """
        if not outputs or frame.size > _PATTERN:
            return False
        pixels = self._run(frame)[self._pixels]
        if pixels.dtype.kind != "f":  # whole numbers can't be moved a little
            return False
        jitter = 1 + _JITTER * np.random.default_rng(0).standard_normal(pixels.shape)
        moved = self._predictor.outputs((pixels * jitter).astype(pixels.dtype), frame.shape[:2])
        return all(_are_same(outputs[name], array) for name, array in moved.items())

    def _are_same_answers(self, found: Arrays, expected: Arrays) -> bool:
        if not self._predictor.objects:
            return all(_are_same(found[name], array) for name, array in expected.items())
        if "boxes" in expected:
            return not box_sets.match(found, expected).differs
        return bool(np.mean(found["mask"] != expected["mask"]) <= _MOST_PIXELS)

    def _run(self, frame: np.ndarray) -> Arrays:
        try:
            arrays: list[Any] = self._session.run(None, {FRAME: frame})
        except Exception:  # ONNX Runtime's own errors have no common class
            return {}
        found = {output.name: array for output, array in zip(self._session.get_outputs(), arrays, strict=True)}
        return {} if found[self.flag].item() else found

    def _are_close(self, own: np.ndarray, expected: np.ndarray) -> bool:
        if own.shape != expected.shape:
            return False
        low, high = preprocessing.pixel_range(self._frames.plan.steps)
        levels = np.abs(own.astype(np.float64) - expected) * image_plan.BYTE / (high - low)
        return bool(levels.max() <= _MOST_LEVELS)


def _are_same(found: np.ndarray, expected: np.ndarray) -> bool:
    if found.shape != expected.shape or expected.dtype.kind != "f":
        return found.tolist() == expected.tolist()
    return bool(np.allclose(found, expected, 0, _TOLERANCE * np.abs(expected).max(initial=0) + 1e-7))
