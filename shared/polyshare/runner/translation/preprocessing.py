"""Chooses the rows on which a model and its ONNX file are compared, from the inputs that it got in its training."""

from __future__ import annotations

from typing import Any

import msgspec

from polyshare.runner.translation.model_search import NativeModel
from polyshare.toolkit.rules import preprocessing


def takes_registered_rows(native: NativeModel) -> bool:
    """Whether the registered rows can test a model. They can't if its training got quite different values."""
    observed = native.observed.preprocessing if native.observed else None
    return observed is None or not (observed.apart or observed.refuses_images or observed.removed)


def with_ranges(inputs: list[dict[str, Any]], native: NativeModel) -> list[dict[str, Any]]:
    """Returns a model's inputs with the range of their values, from its image steps or else from its training."""
    if native.signature.image:
        pixels = preprocessing.pixel_range(msgspec.to_builtins(native.signature.image))
        return [{**one, "range": list(pixels)} for one in inputs]
    ranges = native.observed.ranges if native.observed else []
    if len(ranges) != len(inputs):
        return inputs
    return [_with_range(one, pairs) for one, pairs in zip(inputs, ranges, strict=True)]


def _with_range(one: dict[str, Any], pairs: list[tuple[float, float]] | None) -> dict[str, Any]:
    is_image = len(one["shape"]) == 4  # its range would say how to scale pixels
    if not pairs or is_image or one["dtype"] == "string" or one.keys() & {"range", "columns", "categories"}:
        return one
    if len(pairs) != one["shape"][-1]:
        pairs = [(min(low for low, _ in pairs), max(high for _, high in pairs))]
    return {**one, "range": list(map(list, pairs))}
