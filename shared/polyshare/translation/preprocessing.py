"""Decides whether a translation takes raw data, and prepares the gate for that."""

from __future__ import annotations

from typing import Any

import msgspec

from polyshare.data import preprocessing
from polyshare.translation.certificate import Preprocessing
from polyshare.translation.options import ConversionOptions
from polyshare.translation.translators import NativeModel

_NOT_CHECKED = "preprocessing was not checked, because "
_UNOBSERVED = {
    None: Preprocessing("unknown", _NOT_CHECKED + "the model was imported"),
    "program": Preprocessing("unknown", _NOT_CHECKED + "the training was not observed"),
    "observed program": Preprocessing("unknown", _NOT_CHECKED + "this model was not seen in the training"),
    "trainer": Preprocessing("raw", "the built-in trainer got its inputs from the reader that predictions use"),
}


def decide(native: NativeModel, unused: list[str], options: ConversionOptions) -> Preprocessing:
    """The certificate's statement. `unused` are the transformers that the converter found and left out."""
    trained_by = options.trained_by
    found = _UNOBSERVED["program" if trained_by == "trainer" and options.signature else trained_by]
    if native.observed:
        observed = native.observed.preprocessing
        if trained_by == "observed program" or observed.takes == "prepared":  # anybody can import such a claim
            found = observed
        unused = [name for name in unused if name.partition("[")[0] not in native.observed.used]
        unused += native.observed.unused
    if names := sorted({*native.unused, *unused}):
        warning = (
            f"the translation leaves out the fitted preprocessing in {', '.join(names)[:300]}. If the model needs it, "
            'state it in "steps" or "labels", and translate with --signature'
        )
        found = msgspec.structs.replace(found, warnings=[*found.warnings, warning])
    return found


def takes_registered_rows(native: NativeModel) -> bool:
    """Raw rows are no test of a model that has only seen quite different values."""
    observed = native.observed.preprocessing if native.observed else None
    return observed is None or not (observed.apart or observed.refuses_images or observed.removed)


def with_ranges(inputs: list[dict[str, Any]], native: NativeModel) -> list[dict[str, Any]]:
    """A model's inputs, with the ranges of their values where they have none."""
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
