"""Turns an image file into a network's input, by the steps of a plan (polyshare.toolkit.data.image_plan)."""

from __future__ import annotations

import json
from collections.abc import Sequence

import numpy as np
from PIL import Image

from polyshare.toolkit.data import frames, image_plan
from polyshare.toolkit.data.files import images
from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.frames import Frame
from polyshare.toolkit.data.image_plan import ImagePlan, Step
from polyshare.toolkit.data.report import Unreadable

MAX_PIXELS = 50_000_000  # after a step; a thin image grows when its short side is resized
# The weights of red, green and blue for floats; Pillow has its own for bytes.
LUMA = np.array([0.2989, 0.587, 0.114], np.float32)
PER_BYTE = np.float32(image_plan.DEEP / image_plan.BYTE)
LETTERBOX_GREY = 114

# Copying a large image into an array takes as long as resizing it, so it stays in Pillow until a step needs numpy.
Pixels = Image.Image | np.ndarray  # an array is (height, width, channels), in uint8 or float32


def read(source: Source, plan: ImagePlan) -> tuple[np.ndarray, Frame]:
    """An image as one row of the input, and the frame that says where it lies in that row. Raises Unreadable."""
    image = images.read(source, as_stored=not plan.is_upright)
    return prepared(image, source.name, plan), Frame.after(plan, _size(image), source)


def prepared(image: Image.Image, name: str, plan: ImagePlan) -> np.ndarray:
    """Apply the plan's steps to an image that `images.read` has decoded. Raises Unreadable."""
    with naming(name):
        pixels = _first_pixels(image, plan)
        for step in plan.steps:
            pixels = _applied(step, pixels, plan)
    array = _array(pixels)
    _, height, width = image_plan.channels_first(plan.shape)
    if height not in (None, array.shape[0]) or width not in (None, array.shape[1]):
        raise Unreadable(
            f"{name} has {array.shape[1]} × {array.shape[0]} pixels after the steps of the training, but the "
            f"model takes {width} × {height}: pass images like those of the training"
        )
    return array.transpose(2, 0, 1) if plan.has_channels_first else array


def _first_pixels(image: Image.Image, plan: ImagePlan) -> Pixels:
    takes_deep = image_plan.is_deep(plan.steps)
    if image.mode != images.DEEP:
        if takes_deep:
            raise ValueError("the model takes only grey images of 16 bits")
        return image.convert("L") if plan.needs_grey else image
    if plan.takes_only_bytes:
        steps = '{"image": [{"bits": 16}]}'
        raise ValueError(f"it has 16 bits. If the model takes its numbers as they are, describe that as {steps}")
    numbers = np.asarray(image, np.float32)
    grey = numbers if takes_deep else numbers / PER_BYTE
    return np.dstack([grey] * (1 if plan.needs_grey else 3))


def _applied(step: Step, pixels: Pixels, plan: ImagePlan) -> Pixels:
    if "resize" in step:
        return _resized(pixels, step["resize"], step.get("filter", "bilinear"))
    if "letterbox" in step:
        return _letterboxed(pixels, step["letterbox"])
    if "size" in step or "proportions" in step:
        _check_size(step, *_size(pixels), plan)
        return pixels
    if "bits" in step:
        return pixels
    if "grey" in step:
        return np.dstack([_grey(pixels)] * step["grey"])
    array = _array(pixels)
    if "crop" in step:
        return _cropped(array, step["crop"])
    if "pad" in step:
        left, top, right, bottom = step["pad"]
        return np.pad(array, [(top, bottom), (left, right), (0, 0)])
    if "order" in step:
        return array[..., ::-1]
    if "divide" in step:
        return array / np.float32(step["divide"])
    return np.asarray((array - np.array(step["mean"], np.float32)) / np.array(step["std"], np.float32))


def _array(pixels: Pixels) -> np.ndarray:
    return np.atleast_3d(np.asarray(pixels))


def _size(pixels: Pixels) -> tuple[int, int]:
    """The height and the width."""
    return (pixels.height, pixels.width) if isinstance(pixels, Image.Image) else (pixels.shape[0], pixels.shape[1])


def _check_size(step: Step, height: int, width: int, plan: ImagePlan) -> None:
    own_height, own_width = step.get("size") or step["proportions"]
    is_alike = [height, width] == list(step["size"]) if "size" in step else height * own_width == width * own_height
    if not is_alike:
        seen = f"{own_width} × {own_height} pixels" if "size" in step else f"the proportions {own_width}:{own_height}"
        unlimited = json.dumps({"image": [other for other in plan.steps if other is not step]})
        raise ValueError(
            f"it has {width} × {height} pixels, but the model's steps are known only for images of {seen}. If your "
            f"program treats all sizes alike, describe it as {unlimited}"
        )


def _resized(pixels: Pixels, size: Sequence[int], method: str) -> Pixels:
    height, width = frames.resized_size(_size(pixels), size).tolist()
    if height * width > MAX_PIXELS:
        raise ValueError(f"it would have {width} × {height} pixels after resizing")
    if method == "linear":
        return _interpolated(_interpolated(_array(pixels), 0, height), 1, width)
    resampling = Image.Resampling[method.upper()]
    if isinstance(pixels, Image.Image):
        return pixels.resize((width, height), resampling)
    bands = pixels.transpose(2, 0, 1)
    return np.dstack([_array(Image.fromarray(band).resize((width, height), resampling)) for band in bands])


def _letterboxed(pixels: Pixels, box: Sequence[int]) -> np.ndarray:
    """The image in the middle of a grey one, as YOLO takes it."""
    inner = frames.inner_size(_size(pixels), box)
    resized = np.rint(_array(_resized(pixels, inner.tolist(), "linear")))  # OpenCV keeps bytes
    borders = [(spare // 2, (spare + 1) // 2) for spare in box - inner]
    return np.pad(resized, [*borders, (0, 0)], constant_values=LETTERBOX_GREY)


def _interpolated(pixels: np.ndarray, axis: int, size: int) -> np.ndarray:
    """Resize one axis without antialiasing, as TensorFlow and OpenCV do."""
    length = pixels.shape[axis]
    centres = np.clip((np.arange(size) + 0.5) * length / size - 0.5, 0, length - 1)
    before = centres.astype(int)
    share = (centres - before).astype(np.float32).reshape(-1, *[1] * (2 - axis))
    return np.asarray(pixels.take(before, axis) * (1 - share) + pixels.take(before + 1, axis, mode="clip") * share)


def _cropped(pixels: np.ndarray, size: Sequence[int]) -> np.ndarray:
    """The centre. A smaller image gets a black border."""
    lacking = np.maximum(np.subtract(size, pixels.shape[:2]), 0)
    if lacking.any():
        pixels = np.pad(pixels, [*((count // 2, (count + 1) // 2) for count in lacking), (0, 0)])
    top, left = frames.crop_start(_size(pixels), size)
    return pixels[top : top + size[0], left : left + size[1]]


def _grey(pixels: Pixels) -> np.ndarray:
    array = _array(pixels)
    if array.shape[2] == 1:
        return array
    return np.asarray(Image.fromarray(array).convert("L") if array.dtype == np.uint8 else array @ LUMA)
