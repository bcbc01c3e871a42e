"""Decides by which steps an image becomes a network's input. The predictor and standalone.onnx both follow them.

polyshare.runner.translation.certificate.ImageStep explains the steps. The registry's services import this module, so it
must not need numpy.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

Step = Mapping[str, Any]
BYTE, DEEP = 255, 65_535  # the brightest pixel with 8 bits, and with 16
_CHANNELS = (1, 3)  # grey and RGB
_RANGES_OF_TYPES = {"uint8": (0, BYTE), "uint16": (0, DEEP)}


@dataclass(frozen=True)
class ImagePlan:
    steps: Sequence[Step]
    shape: Sequence[int | None]  # of one row of the input; None is any size
    is_upright: bool = False  # whether an image is turned as its file says, and put on white. torchvision does neither
    takes_only_bytes: bool = False  # a range such as 0 to 4095 doesn't say which number of a 16-bit image is white

    @classmethod
    def of(cls, wanted: Mapping[str, Any], steps: Sequence[Step]) -> ImagePlan | None:
        """The plan for the input `wanted`, which is described as in signature.json.

        Without `steps`, the input's range of values decides. If that range is unknown too, the result is None.
        """
        shape = [size if isinstance(size, int) else None for size in wanted["shape"][1:]]
        order = [{"order": "bgr"}] if wanted.get("order") == "bgr" and not any("order" in one for one in steps) else []
        if steps:
            is_upright = any("letterbox" in step for step in steps)  # YOLO reads with OpenCV, which turns images
            return cls([*order, *steps], shape, is_upright)
        if (bounds := _range_of(wanted)) is None:
            return None
        low, high = bounds
        _, *size = channels_first(shape)
        resize = [] if None in size else [{"resize": size}]
        if bounds == (0, DEEP):
            return cls([{"bits": 16}, *resize], shape, is_upright=True)
        shift = [{"mean": [-low], "std": [1]}] if low else []
        scale = {"divide": BYTE / (high - low)}
        return cls([*resize, *order, scale, *shift], shape, is_upright=True, takes_only_bytes=high > BYTE)

    @property
    def has_channels_first(self) -> bool:
        return self.shape[0] in _CHANNELS

    @property
    def needs_grey(self) -> bool:
        """Whether a colour image must become grey before the first step."""
        return channels_first(self.shape)[0] == 1 and not any("grey" in step for step in self.steps)


def takes_images(inputs: Sequence[Mapping[str, Any]]) -> bool:
    """Whether a model has one input of images, with one or three channels first or last."""
    shape = inputs[0]["shape"] if len(inputs) == 1 else []
    return len(shape) == 4 and (shape[1] in _CHANNELS or shape[3] in _CHANNELS)


def channels_first(shape: Sequence[Any]) -> list[Any]:
    """The channels, the height and the width."""
    return list(shape) if shape[0] in _CHANNELS else [shape[2], shape[0], shape[1]]


def is_deep(steps: Sequence[Step]) -> bool:
    """Whether the steps take the numbers of a 16-bit image as they are. Other steps get them from 0 to 255."""
    return any("bits" in step for step in steps)


def _range_of(wanted: Mapping[str, Any]) -> tuple[float, float] | None:
    stated = wanted.get("range")
    if not stated:
        return _RANGES_OF_TYPES.get(wanted["dtype"])
    numbers = [number for pair in stated for number in pair] if isinstance(stated[0], list) else stated
    return (min(numbers), max(numbers)) if min(numbers) < max(numbers) else None
