"""Writes the steps of polyshare.toolkit.data.image_steps as a graph. Its pixels are [1, rows, columns, channels]."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from polyshare.toolkit.data import image_plan
from polyshare.toolkit.data.image_plan import ImagePlan, Step
from polyshare.toolkit.data.image_steps import LETTERBOX_GREY, LUMA, MAX_PIXELS, PER_BYTE
from polyshare.toolkit.programs.gate.standalone.frames import resizing
from polyshare.toolkit.programs.gate.standalone.graph import Value

_PILLOWS_LUMA = np.array([19595, 38470, 7471], np.float32) / 65536  # float32 sums their products with bytes exactly
_SIDES = np.array([1, 2])


class Placed(NamedTuple):
    """Where the original image (the frame) lies in the model's input, as in polyshare.toolkit.data.frames.Frame.

    `frame` and `input` are the two sizes. A point of the frame is at point × scale + offset in the input. Crops have
    cut off everything outside `seen_from` to `seen_to`. Each field has a number for the height, and one for the width.
    """

    frame: Value
    scale: Value
    offset: Value
    seen_from: Value
    seen_to: Value
    input: Value


def prepared(frame: Value, plan: ImagePlan, dtype: str, *, is_deep: bool) -> tuple[Value, Placed]:
    """The model's input in its `dtype`, and where the frame lies in it.

    The graph flags a frame that must be refused.
    """
    pixels = _Pixels(frame, plan, is_deep=is_deep)
    for step in plan.steps:
        pixels.apply(step)
    _, *size = image_plan.channels_first(plan.shape)
    if None not in size:
        pixels.require(size)
        pixels.crop(size)  # so that the model can run, although the frame is refused
    value = pixels.value.apply("Round") if "int" in dtype and pixels.dtype != "uint8" else pixels.value
    value = value.cast(dtype)
    return value.apply("Transpose", perm=[0, 3, 1, 2]) if plan.has_channels_first else value, pixels.placed


class _Pixels:
    def __init__(self, frame: Value, plan: ImagePlan, *, is_deep: bool) -> None:
        self._graph = frame.graph
        self.value = frame.apply("Unsqueeze", self._graph.exact([0]))
        self.dtype = "uint8"
        self._frame_size = self._size
        self._scale, self._offset = self._graph.value([1, 1]), self._graph.value([0, 0])
        self._seen_from, self._seen_to = self._offset, self._size
        self._channels = 1 if is_deep else 3
        if is_deep:
            self._compute("Div", 1 if image_plan.is_deep(plan.steps) else PER_BYTE)
        if plan.needs_grey:
            self._to_grey()
        else:
            self._repeat(3)

    def apply(self, step: Step) -> None:
        if "resize" in step:
            self._resize(step["resize"], step.get("filter", "bilinear"))
        elif "letterbox" in step:
            self._letterbox(step["letterbox"])
        elif "size" in step:
            self.require(step["size"])
        elif "proportions" in step:
            crosswise = self._size * step["proportions"][::-1]
            self._graph.flag(~crosswise.take([0], axis=0).equals(crosswise.take([1], axis=0)))
        elif "crop" in step:
            self.crop(step["crop"], rounding="Floor" if step.get("rounds_down") else "Round")
        elif "pad" in step:
            left, top, right, bottom = step["pad"]
            self._pad(self._graph.value([top, left, bottom, right]))
        elif "grey" in step:
            self._to_grey()
            self._repeat(step["grey"])
        elif "order" in step:
            self.value = self.value.take(np.arange(self._channels)[::-1], axis=3)
        elif "divide" in step:
            self._compute("Div", step["divide"])
        elif "mean" in step:
            self._compute("Sub", step["mean"])
            self._compute("Div", step["std"])

    def require(self, size: Sequence[int]) -> None:
        self._graph.flag((~self._size.equals(size)).shaped(1, 2).any())

    def crop(self, size: Sequence[int], rounding: str = "Round") -> None:
        """Crop the centre of the image to this size. A smaller image gets a black border."""
        lacking = (self._graph.value(size) - self._size).apply("Max", 0)
        self._pad((lacking // 2).apply("Concat", (lacking + 1) // 2, axis=0))
        starts = ((self._size - size) / 2).apply(rounding)
        self._offset -= starts
        self._seen_from = self._seen_from.apply("Max", self._offset * -1 / self._scale)
        self._seen_to = self._seen_to.apply("Min", (self._graph.value(size) - self._offset) / self._scale)
        bounds = starts.cast("int64"), (starts + size).cast("int64")
        self.value = self.value.apply("Slice", *bounds, self._graph.exact(_SIDES))

    @property
    def placed(self) -> Placed:
        return Placed(self._frame_size, self._scale, self._offset, self._seen_from, self._seen_to, self._size)

    @property
    def _size(self) -> Value:
        """The height and the width."""
        return self.value.apply("Shape", start=1, end=3).cast()

    def _resize(self, sides: Sequence[int], method: str) -> None:
        size = self._graph.value(sides)
        if len(sides) == 1:
            size = size * self._size // self._size.apply("ReduceMin")
            is_huge = size.take([0], axis=0) * size.take([1], axis=0) > MAX_PIXELS
            self._graph.flag(is_huge)
            size = is_huge.choose(sides, size)
        self._resize_to(size, method)

    def _resize_to(self, size: Value, method: str) -> None:
        self._scale *= size / self._size
        self._offset *= size / self._size
        self.value, self.dtype = resizing.resized(self.value, self.dtype, size.cast("int64"), method)

    def _letterbox(self, sides: Sequence[int]) -> None:
        box = self._graph.value(sides)
        inner = (self._size * (box / self._size).apply("ReduceMin")).apply("Round").apply("Max", 1)
        self._resize_to(inner, "linear")
        self.value = self.value.apply("Round")
        self._pad(((box - inner) // 2).apply("Concat", (box - inner + 1) // 2, axis=0), LETTERBOX_GREY)

    def _pad(self, borders: Value, level: int = 0) -> None:
        """Add borders of this grey `level`.

        `borders` has their widths at the top, the left, the bottom and the right.
        """
        self._offset += borders.take([0, 1], axis=0)
        colour = self._graph.exact(np.array(level, self.dtype))
        self.value = self.value.apply("Pad", borders.cast("int64"), colour, self._graph.exact(_SIDES))

    def _to_grey(self) -> None:
        if self._channels == 1:
            return
        has_bytes = self.dtype == "uint8"
        self._compute("MatMul", (_PILLOWS_LUMA if has_bytes else LUMA)[:, np.newaxis])
        self._channels = 1
        if has_bytes:
            self._compute("Add", 0.5)
            self.value, self.dtype = self.value.cast("uint8"), "uint8"

    def _repeat(self, channels: int) -> None:
        if channels > self._channels:
            self.value = self.value.apply("Concat", *[self.value] * (channels - 1), axis=3)
            self._channels = channels

    def _compute(self, operator: str, numbers: object) -> None:
        self.value = self.value.cast("float32").apply(operator, self._graph.exact(np.array(numbers, np.float32)))
        self.dtype = "float32"
