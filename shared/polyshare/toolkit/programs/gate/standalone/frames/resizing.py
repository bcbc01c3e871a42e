"""Writes ONNX nodes that resize an image [1, rows, columns, channels] as polyshare.toolkit.data.image_steps does."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np

from polyshare.toolkit.programs.gate.standalone.graph import Value

_AXES = (1, 2)
_MODES = {"bilinear": "linear", "bicubic": "cubic"}
_PRODUCTS = {1: "nowc,oh->nhwc", 2: "nhoc,ow->nhwc"}  # with the weights of each axis


def resized(pixels: Value, dtype: str, size: Value, method: str) -> tuple[Value, str]:
    """The pixels with this height and width, and their type. Bytes stay bytes, which is what Pillow rounds to."""
    if method == "linear":
        return _by_operator(pixels.cast("float32"), size, mode="linear"), "float32"
    if method == "nearest":
        for axis in _AXES:
            pixels = pixels.apply("Gather", _nearest(*_lengths(pixels, size, axis)), axis=axis)
        return pixels, dtype
    first = _first_size(pixels, size)
    if method in _MODES:
        like_pillow = {"mode": _MODES[method], "antialias": 1, "exclude_outside": 1, "cubic_coeff_a": -0.5}
        return _by_operator(_by_operator(pixels, first, **like_pillow), size, **like_pillow), dtype
    for target, axis in ((first, 1), (size, 2), (size, 1)):
        pixels = _weighted(pixels, dtype, axis, _weights(*_lengths(pixels, target, axis), method))
    return pixels, dtype


def _first_size(pixels: Value, size: Value) -> Value:
    """The size after the first of two resizing passes. The order matters, because Pillow rounds after each axis.

    Pillow begins with the height if that shrinks more than twice as much as the width. Otherwise the first pass changes
    nothing.
    """
    old = pixels.apply("Shape", start=1, end=3).cast()
    height, width = ((old - size.cast()).take([side], axis=0) for side in (0, 1))
    is_first = (height > 0) & (height > width * 2)
    return (old - is_first.choose(height, 0) * [1, 0]).cast("int64")


def _lengths(pixels: Value, size: Value, axis: int) -> tuple[Value, Value]:
    """The old and the new length of an axis."""
    return pixels.apply("Shape").take(axis, axis=0).cast(), size.take(axis - 1, axis=0).cast()


def _by_operator(pixels: Value, size: Value, **attributes: Any) -> Value:
    return Value(pixels.graph, pixels.graph.node("Resize", pixels.name, "", "", size.name, axes=_AXES, **attributes))


def _nearest(old: Value, new: Value) -> Value:
    """The position of the nearest old pixel for each new pixel.

    It is a cumulative sum, as in Pillow: a product would round differently.
    """
    graph, step = old.graph, old / new
    steps = step.apply("Expand", (new - 1).cast("int64").shaped(1))
    centres = (step / 2).shaped(1).apply("Concat", steps, axis=0).apply("CumSum", graph.exact(0))
    return centres.apply("Min", old - 1).cast("int64")


def _weights(old: Value, new: Value, method: str) -> Value:
    """The weights [old, new] of a filter that ONNX's Resize lacks.

    The order of the operations matters: it decides which pixels lie within the edges of the box filter.
    """
    kernel, reach = _KERNELS[method]
    step = old / new
    stretch = step.apply("Max", 1)
    places = old.graph.value(0).apply("Range", old, 1).column()
    centres = old.graph.value(0.5).apply("Range", new, 1) * step
    start, end = ((centres + stretch * side + 0.5).apply("Floor") for side in (-reach, reach))
    weights = kernel((places - centres + 0.5) * stretch.apply("Reciprocal"))
    weights = (~(places < start) & (places < end)).choose(weights, 0)
    return (weights / weights.apply("ReduceSum", old.graph.exact([0]))).cast("float32")


def _weighted(pixels: Value, dtype: str, axis: int, weights: Value) -> Value:
    mixed = pixels.cast("float32").apply("Einsum", weights, equation=_PRODUCTS[axis])
    if dtype != "uint8":
        return mixed
    low, high, half = (pixels.graph.exact(np.float32(number)) for number in (0, 255, 0.5))
    return (mixed + half).apply("Clip", low, high).cast("uint8")


def _sine(x: Value) -> Value:
    """sin(πx), computed in float32, because old runtimes lack Sin for float64."""
    return (x * math.pi).cast("float32").apply("Sin").cast()


def _sinc(x: Value) -> Value:
    return (abs(x) < 1e-9).choose(1, _sine(x) / (x * math.pi))


_KERNELS: dict[str, tuple[Callable[[Value], Value], float]] = {  # each with its reach
    "box": (lambda x: ((x > -0.5) & (x <= 0.5)).cast(), 0.5),
    "hamming": (lambda x: _sinc(x) * (_sine(x + 0.5) * 0.46 + 0.54), 1),
    "lanczos": (lambda x: _sinc(x) * _sinc(x / 3), 3),
}
