"""Turns an image file into a network's input, by the steps in the field `image` of its description.

The pixels start as bytes. As in torchvision and Keras, transparency and the camera's orientation are ignored.
polyshare.translation.certificate.ImageStep explains the steps.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.report import Unreadable

Step = Mapping[str, Any]
USUAL_FILTERS = ("bilinear", "bicubic", "nearest", "linear")
_MAX_PIXELS = 50_000_000  # after a step; a thin image grows when its short side is resized
_LUMA = np.array([0.2989, 0.587, 0.114], np.float32)


def read(source: Source, steps: Sequence[Step], shape: Sequence[int | None]) -> np.ndarray:
    """An image as one row of this shape, in which None is any size. Raises Unreadable."""
    from polyshare.toolkit.data.files import images  # late: only the models of images need Pillow

    wanted = channels_first(shape)
    is_grey = wanted[0] == 1 and not any("grey" in step for step in steps)
    pixels = images.read(source, None, 1 if is_grey else 3, as_stored=True)
    with naming(source.name):
        for step in steps:
            pixels = _applied(step, pixels)
    if any(size not in (None, own) for size, own in zip(wanted, pixels.shape, strict=True)):
        raise Unreadable(
            f"{source.name} has {pixels.shape[2]} × {pixels.shape[1]} pixels after the steps of the training, but the "
            f"model takes {wanted[2]} × {wanted[1]}: pass images like those of the training"
        )
    return pixels if shape[0] in (1, 3) else pixels.transpose(1, 2, 0)


def channels_first(shape: Sequence[Any]) -> list[Any]:
    """The channels, the height and the width."""
    return list(shape) if shape[0] in (1, 3) else [shape[2], shape[0], shape[1]]


def _applied(step: Step, pixels: np.ndarray) -> np.ndarray:
    """Pixels are (channels, height, width), in uint8 or float32."""
    if "resize" in step:
        return _resized(pixels, step["resize"], step.get("filter", "bilinear"))
    if "crop" in step:
        return _cropped(pixels, step["crop"])
    if "pad" in step:
        left, top, right, bottom = step["pad"]
        return np.pad(pixels, [(0, 0), (top, bottom), (left, right)])
    if "grey" in step:
        return np.stack([_grey(pixels)] * step["grey"])
    if "divide" in step:
        return pixels / np.float32(step["divide"])
    mean, std = (np.array(step[name], np.float32).reshape(-1, 1, 1) for name in ("mean", "std"))
    return np.asarray((pixels - mean) / std)


def _resized(pixels: np.ndarray, size: Sequence[int], method: str) -> np.ndarray:
    from PIL import Image

    if len(size) == 1:
        size = [int(size[0] * side / min(pixels.shape[1:])) for side in pixels.shape[1:]]
    height, width = size
    if height * width > _MAX_PIXELS:
        raise ValueError(f"it would have {width} × {height} pixels after resizing")
    if method == "linear":
        return _interpolated(_interpolated(pixels, 1, height), 2, width)
    resampling = Image.Resampling[method.upper()]
    return np.stack([np.asarray(Image.fromarray(band).resize((width, height), resampling)) for band in pixels])


def _interpolated(pixels: np.ndarray, axis: int, size: int) -> np.ndarray:
    """Resize one axis without antialiasing, as TensorFlow and OpenCV do."""
    length = pixels.shape[axis]
    centres = np.clip((np.arange(size) + 0.5) * length / size - 0.5, 0, length - 1)
    before = centres.astype(int)
    share = (centres - before).astype(np.float32)
    moved = np.moveaxis(pixels, axis, -1)
    mixed = moved[..., before] * (1 - share) + moved[..., np.minimum(before + 1, length - 1)] * share
    return np.moveaxis(mixed, -1, axis)


def _cropped(pixels: np.ndarray, size: Sequence[int]) -> np.ndarray:
    """The centre. A smaller image gets a black border."""
    lacking = np.maximum(np.subtract(size, pixels.shape[1:]), 0)
    padded = np.pad(pixels, [(0, 0), *((count // 2, (count + 1) // 2) for count in lacking)])
    top, left = (round((own - wanted) / 2) for own, wanted in zip(padded.shape[1:], size, strict=True))
    return padded[:, top : top + size[0], left : left + size[1]]


def _grey(pixels: np.ndarray) -> np.ndarray:
    from PIL import Image

    colours = pixels.transpose(1, 2, 0)
    return np.asarray(Image.fromarray(colours).convert("L") if pixels.dtype == np.uint8 else colours @ _LUMA)
