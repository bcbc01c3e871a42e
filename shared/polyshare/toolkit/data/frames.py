"""Computes where an original image (the *frame*) lies in a network's input after resizing, cropping and padding.

With that, predicted boxes and masks can be mapped back to the pixels of the original image.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import ImagePlan

Size = tuple[int, int]  # the height and the width


@dataclass(frozen=True)
class Frame:
    """The point (y, x) of the frame is at (y, x) × scale + offset in the input."""

    size: Size
    scale: Sequence[float] = (1, 1)
    offset: Sequence[float] = (0, 0)
    seen_from: Sequence[float] = (0, 0)  # the corners of the part of the frame that crops have left
    seen_to: Sequence[float] = (math.inf, math.inf)
    source: Source | None = None  # the image's file; None for an array
    is_upright: bool = False  # as in the plan

    @classmethod
    def after(cls, plan: ImagePlan, size: Size, source: Source | None = None) -> Frame:
        """The frame of an image of this size, after polyshare.toolkit.data.image_steps has applied the plan's steps."""
        scale, offset = np.ones(2), np.zeros(2)
        seen_from, seen_to = np.zeros(2), np.array(size, float)
        now = np.array(size)
        for step in plan.steps:
            if "resize" in step or "letterbox" in step:
                resized = resized_size(now, step["resize"]) if "resize" in step else inner_size(now, step["letterbox"])
                scale *= resized / now
                offset *= resized / now
                now = resized
            if "letterbox" in step:
                offset += (step["letterbox"] - now) // 2
                now = np.array(step["letterbox"])
            elif "crop" in step:
                offset -= crop_start(now, step["crop"])
                now = np.array(step["crop"])
                seen_from = np.maximum(seen_from, -offset / scale)
                seen_to = np.minimum(seen_to, (now - offset) / scale)
            elif "pad" in step:
                left, top, right, bottom = step["pad"]
                offset += (top, left)
                now = np.add(now, (top + bottom, left + right))
        return cls(size, scale.tolist(), offset.tolist(), seen_from.tolist(), seen_to.tolist(), source, plan.is_upright)


def resized_size(size: Size | np.ndarray, sides: Sequence[int]) -> np.ndarray:
    """The size after resizing. `sides` are the new height and width, or only the new length of the shorter side."""
    return np.array(sides if len(sides) == 2 else [int(sides[0] * side / min(size)) for side in size])


def inner_size(size: Size | np.ndarray, box: Sequence[int]) -> np.ndarray:
    """The largest size with the same proportions that fits in a letterbox."""
    ratio = np.divide(box, size).min()
    return np.asarray(np.rint(np.multiply(size, ratio)).clip(min=1), int)


def crop_start(size: Size | np.ndarray, crop: Sequence[int]) -> np.ndarray:
    """The first pixel of a central crop. It is negative if the image is smaller, and so gets a border."""
    spare = np.subtract(size, crop)
    return np.where(spare < 0, -(-spare // 2), np.rint(spare / 2)).astype(int)
