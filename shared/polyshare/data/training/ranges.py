"""Records the bounds of the training rows on the features of numbers."""

from __future__ import annotations

import numpy as np

from polyshare.data import bounds, encoding
from polyshare.data.encoding import Encoding, Feature
from polyshare.data.training import codes, time_column

_MAX_ROWS = 100_000  # evenly spaced rows that show the bounds
_MAX_CODE_SHARE = 0.1  # a code such as 999 in more of the rows is an ordinary value for the model


def with_bounds(features: Encoding, x: np.ndarray) -> Encoding:
    """The features with the bounds of their columns in `x`. The bounds of a base model are only widened."""
    sample = x[:: len(x) // _MAX_ROWS + 1]
    return [_bounded(feature, sample[:, at]) for at, feature in enumerate(features)]


def _bounded(feature: Feature, column: np.ndarray) -> Feature:
    if encoding.kind_of(feature) != "numbers":
        return feature
    values = column[np.isfinite(column)]
    if not len(values) or time_column.keeps_growing(values, feature["column"]):
        return feature
    found = bounds.of(_without_rare_codes(values))
    if found is None:
        return feature
    both = [*found, *feature.get("bounds", ())]
    return {**feature, "bounds": [min(both), max(both)]}


def _without_rare_codes(values: np.ndarray) -> np.ndarray:
    """A sensor that already failed during the training must still be noticed."""
    for code in codes.among(values):
        is_code = values == code
        if is_code.mean() <= _MAX_CODE_SHARE:
            values = values[~is_code]
    return values
