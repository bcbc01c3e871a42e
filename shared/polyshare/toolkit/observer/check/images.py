"""Finds the steps by which a training program turned the registered images into its model's inputs.

It applies candidate steps, such as resizing and scaling, to some images, and searches the sampled inputs for the
results.
"""

from __future__ import annotations

import io
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data import image_plan, preprocessing
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.report import Unreadable, counted
from polyshare.toolkit.observer.check.outcome import CheckOutcome, pooled
from polyshare.toolkit.observer.check.registered import RegisteredData
from polyshare.toolkit.observer.notes import ImageSteps, InputSamples, Notes
from polyshare.toolkit.observer.sample import Sample, positions

_MIN_TRIED, _MAX_TRIED = 32, 3000  # images that are read for one sample
_MAX_FRAMES = 500  # images that are read for a detector
_MIN_FOUND = 3  # images
_MIN_EXPECTED = 12  # images that a sample must be expected to have, before their absence counts
_LEVELS, _JPEG_LEVELS = 0.3, 1.5  # the tolerated mean difference, in levels of 0 to 255; JPEG decoders differ
_MIN_CONTRAST = 4  # times the tolerance; a blank image would fit any steps
_DEEP_LEVEL = 4  # units of a 16-bit image, whose contrast can be less than one level of a byte
_USUAL_FILTERS = ("bilinear", "bicubic", "nearest", "lanczos", "linear")
_ONLY_SCALED: list[list[dict[str, Any]]] = [[{"divide": 255}], [{"order": "bgr"}, {"divide": 255}], [{"divide": 1}]]

_Size = tuple[int, int]  # the height and the width


def check(received: InputSamples, notes: Notes, data: RegisteredData) -> CheckOutcome:
    samples = [*received.evaluation, *received.training]  # without augmentation first
    samples = [sample for sample in samples if len(sample) > 1] or samples  # a single image can be made up
    total = sum(dataset.size for dataset in notes.image_datasets) or len(data.images)
    are_absent = False
    for sample in samples:
        rows = np.unique(np.column_stack(sample.columns).astype(np.float32), axis=0)
        share = min(1, len(rows) / total)  # the chance that the sample has a certain image
        candidates = list(_candidates(notes, sample, data))
        wanted = max(_MIN_TRIED, math.ceil(2 * _MIN_EXPECTED / share))
        files = _tried_files(notes, data, min(wanted, _MAX_TRIED // len(candidates)))
        are_stated = any(one.steps for one in notes.image_steps)
        for steps in candidates:
            plan = ImagePlan(steps, sample.shape)
            sizes, absent = _search({sample.shape: rows}, plan, files, needs_sizes=not are_stated)
            if len(sizes) >= min(_MIN_FOUND, len(files)):
                claimed = steps if are_stated else [*_limit_to(sizes, sample), *steps]
                return _with_steps(_found(sizes), claimed, sample)
            are_absent |= absent * share >= min(_MIN_EXPECTED, total / 2)
    return _without_match(samples[0], notes, are_absent=are_absent)


def check_frames(received: InputSamples, notes: Notes, data: RegisteredData) -> CheckOutcome:
    """As `check`, for a detector. It resizes its images itself, so its program usually only scales their pixels."""
    by_shape: dict[tuple[int, ...], list[Sample]] = defaultdict(list)
    for frame in received.frames:
        by_shape[frame.shape].append(frame)
    rows = {shape: np.vstack([np.column_stack(one.columns) for one in frames]) for shape, frames in by_shape.items()}
    first = received.frames[0]
    stated = [one.steps for one in sorted(notes.image_steps, key=lambda one: one.is_random) if one.steps]
    share = min(1, len(received.frames) / len(data.images))
    files = _tried_files(notes, data, min(max(_MIN_TRIED, math.ceil(2 * _MIN_EXPECTED / share)), _MAX_FRAMES))
    for steps in (*stated, *_ONLY_SCALED):
        sizes, _ = _search(rows, ImagePlan(steps, [first.shape[0], None, None]), files, needs_sizes=False)
        if len(sizes) >= min(_MIN_FOUND, len(files)):
            return _with_steps(_found(sizes), steps, first)
    return check(received, notes, data) if len(by_shape) == 1 else _without_match(first, notes, are_absent=False)


def _found(sizes: list[_Size]) -> CheckOutcome:
    sample = f"a sample of {counted(len(sizes), 'registered image')}"
    return CheckOutcome.of("raw", f"{sample} became inputs that the model received")


def _without_match(sample: Sample, notes: Notes, *, are_absent: bool) -> CheckOutcome:
    """The outcome if no registered image was found among the inputs.

    `are_absent` says that the samples lack so many images that chance can't explain it.
    """
    unsupported = sorted({name for one in notes.image_steps for name in one.unsupported})
    is_augmented = bool(notes.image_steps) and all(one.is_random for one in notes.image_steps)
    if not unsupported and (is_augmented or not are_absent):
        for one in sorted(notes.image_steps, key=lambda one: one.is_random):
            if _has_bounds_of(one, sample):
                reason = "the program's deterministic transforms are applied, but no unchanged image was seen"
                return _with_steps(CheckOutcome.of("unknown", reason), one.steps, sample)
        if not are_absent:
            return CheckOutcome.of("unknown", "too few of the model's images could be compared", columns=pooled(sample))
    reason = "the model received other pixels than polyshare makes of the registered images"
    if unsupported:
        reason += f", probably because of {', '.join(unsupported)}"
    return CheckOutcome.of("prepared", reason, columns=pooled(sample), refuses_images=True)


def check_flattened(received: InputSamples, notes: Notes, data: RegisteredData) -> CheckOutcome | None:
    """The outcome for a network whose rows are the pixels of images; None if they aren't."""
    first = (received.training or received.evaluation)[0]
    for shape in _image_shapes(first.shape):
        training, evaluation = (
            [one.reshaped(shape) for one in samples if one.shape == first.shape]
            for samples in (received.training, received.evaluation)
        )
        outcome = check(InputSamples(training, evaluation), notes, data)
        if outcome.preprocessing["takes"] == "raw":
            outcome.signature["image_shape"] = list(shape)
            outcome.without_steps = CheckOutcome.of("prepared", "the network takes flattened pixels").preprocessing
            return outcome
    return None


def _image_shapes(row: tuple[int, ...]) -> list[tuple[int, int, int]]:
    """The shapes of a grey image with these rows of pixels, or of square images with as many values."""
    if len(row) == 2:
        return [(1, *row)]
    grey, colour = (math.isqrt(math.prod(row) // channels) for channels in (1, 3))
    shapes = [(1, grey, grey), (3, colour, colour), (colour, colour, 3)]
    return [shape for shape in shapes if math.prod(shape) == math.prod(row)]


def _with_steps(outcome: CheckOutcome, steps: list[dict[str, Any]], sample: Sample) -> CheckOutcome:
    outcome.signature["image"] = steps
    outcome.without_steps = CheckOutcome.of(
        "unknown", "the description has other steps than the training"
    ).preprocessing
    outcome.without_steps["columns"] = pooled(sample)
    return outcome


def _tried_files(notes: Notes, data: RegisteredData, count: int) -> list[Source]:
    """The first images of the program's datasets, and about `count` from all over them."""
    registered = {str(file.path): file for file in data.images}
    first = [registered.get(str(Path(path).resolve())) for path in notes.images]
    pixels = [image for dataset in notes.image_datasets for image in dataset.images]
    spread = list(map(_as_file, _evenly(pixels, count))) or _evenly(data.images, count)
    return list(dict.fromkeys([*filter(None, first), *spread]))


def _evenly(items: list[Any], count: int) -> list[Any]:
    return items[:: max(1, len(items) // count)]


def _as_file(pixels: np.ndarray) -> Source:
    from PIL import Image

    content = io.BytesIO()
    Image.fromarray(pixels).save(content, "PNG")
    return Source.in_memory(f"{id(pixels)}.png", content.getvalue())


def _candidates(notes: Notes, sample: Sample, data: RegisteredData) -> Iterator[list[dict[str, Any]]]:
    """The program's own steps. If it has none, the usual ways to resize and to scale an image."""
    from polyshare.toolkit.data.files import images  # late: not all environments have Pillow

    tried = []
    for one in sorted(notes.image_steps, key=lambda one: one.is_random):
        if one.steps and one.steps not in tried:
            tried.append(one.steps)
            yield one.steps
    if tried:
        return
    channels, *size = image_plan.channels_first(sample.shape)
    resizes: list[dict[str, Any]] = [{"resize": size, "filter": method} for method in _USUAL_FILTERS]
    with suppress(Unreadable):
        if data.images and images.read(data.images[0]).mode == images.DEEP:
            yield from ([{"bits": 16}, one, {"divide": divisor}] for one in resizes for divisor in (image_plan.DEEP, 1))
    yield from ([resize, {"divide": divisor}] for resize in resizes for divisor in (image_plan.BYTE, 1))
    if channels == 3:  # as OpenCV reads and resizes
        yield from ([resizes[-1], {"order": "bgr"}, {"divide": divisor}] for divisor in (image_plan.BYTE, 1))


def _limit_to(sizes: list[_Size], sample: Sample) -> list[dict[str, Any]]:
    """A step that refuses images of other sizes or proportions than the found ones; no step if these vary.

    For other images, no resize was seen. The program may halve or crop them instead.
    """
    if len(set(sizes)) == 1:
        return [{"size": list(sizes[0])}]
    _, height, width = image_plan.channels_first(sample.shape)
    if all(own_height * width == own_width * height for own_height, own_width in sizes):
        divisor = math.gcd(height, width)
        return [{"proportions": [height // divisor, width // divisor]}]
    return []


def _search(
    by_shape: Mapping[tuple[int, ...], np.ndarray], plan: ImagePlan, files: list[Source], *, needs_sizes: bool
) -> tuple[list[_Size], int]:
    """The sizes of the images that are among the sampled rows, and the number of images that are not.

    The search ends when enough images are found. With `needs_sizes`, they must also have different proportions.
    """
    from polyshare.toolkit.data import image_steps  # late: not all environments have Pillow
    from polyshare.toolkit.data.files import images

    low, high = preprocessing.pixel_range(plan.steps)
    level = (high - low) / (image_plan.DEEP / _DEEP_LEVEL if image_plan.is_deep(plan.steps) else image_plan.BYTE)
    sizes: list[_Size] = []
    absent = 0
    for file in files:
        try:
            image = images.read(file, as_stored=True)
            pixels = image_steps.prepared(image, file.name, plan)
            rows = by_shape[pixels.shape]
        except (Unreadable, KeyError):  # the steps give another size
            absent += 1
            continue
        pixels = pixels.ravel()[positions(pixels.size)]
        has_other_decoder = file.suffix != ".png" and plan.steps[0].get("filter") == "linear"
        tolerance = (_JPEG_LEVELS if has_other_decoder else _LEVELS) * level
        if np.abs(rows - pixels).mean(1).min() > tolerance:
            absent += 1
        elif pixels.std() > _MIN_CONTRAST * tolerance:
            sizes.append((image.height, image.width))
        has_proportions = len({height / width for height, width in sizes}) > 1
        if len(sizes) >= _MIN_FOUND and (has_proportions or not needs_sizes):
            break
    return sizes, absent


def _has_bounds_of(candidate: ImageSteps, sample: Sample) -> bool:
    """Whether the model's values fill much of the range that some steps give, and don't leave it."""
    low, high = preprocessing.pixel_range(candidate.steps)
    own_low, own_high = np.quantile(sample.columns, [0.01, 0.99])
    margin = (high - low) / 100
    return bool(low - margin <= own_low and own_high <= high + margin and own_high - own_low > (high - low) / 4)
