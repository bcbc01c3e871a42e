"""Writes the checking and filling of numeric columns as nodes of standalone.onnx. All columns form one block.

The nodes repeat what polyshare.toolkit.data.converters does in Python. A *gap* is a missing value.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells import time_units, words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.programs.gate.standalone.graph import ML, Value

Features = Sequence[Mapping[str, Any]]
_CODE_ROUNDING = 1e-9  # the relative error of a code for a gap that has passed through float32 and JSON
_TIE_ROUNDING = 1e-6  # the relative error of float32, by which a column may differ from its value in `tied`
_HUNDREDTHS, _LARGEST_KEY = 100, 1e15  # error codes have up to two decimals, and are looked up as integers
_SHARE_MARGIN = 2  # a share of 1 or more is real up to this multiple of the training's largest


def features_of(block: Value, features: Features, options: Options, tied: Mapping[str, float | None]) -> Value:
    """The numbers [rows, columns] with their gaps filled. `tied` has the values of columns that may not change."""
    names = [feature["column"] for feature in features]
    block = without_codes(block, names, options)
    units = list(map(options.trained.unix_unit, names))
    block = _without_missing_days(block, names, units, options)
    size = abs(block)
    is_refused = size.equals(np.inf) | _is_error_code(block, features, options)

    if any(feature.get("unit") == "%" for feature in features):  # 12 can't mean 12%
        is_refused |= size >= list(map(_least_percentage, features))
    for other in time_units.PER_SECOND if any(units) else ():
        spans = [time_units.span(other) if unit not in (None, other) else (np.nan, np.nan) for unit in units]
        earliest, latest = zip(*spans, strict=True)
        is_refused |= (block >= earliest) & (block <= latest)
    if any(units) and not options.is_valid(bounds.UNIX_YEAR):
        pairs = zip(features, units, strict=True)
        is_refused |= size < [
            bounds.unset_unix_time(one, time_units.PER_SECOND[unit]) if unit else 0 for one, unit in pairs
        ]
    if tied:  # such columns may be mixed up
        constants = np.array([tied.get(name) for name in names], float)
        is_refused |= abs(block - constants) > _TIE_ROUNDING * np.abs(constants)

    block.graph.flag(is_refused.any())
    return block.is_nan().choose([feature.get("missing", np.nan) for feature in features], block)


def without_codes(block: Value, names: Sequence[str], options: Options) -> Value:
    """NaN instead of each column's codes for a gap, such as -999."""
    codes = [words.missing_numbers(options.for_column(name)) for name in names]
    for code in sorted({code for own in codes for code in own}):
        with np.errstate(over="ignore"):
            forms = {code, float(np.float32(code))}
        for form in sorted(forms):
            by_column = [form if code in own else np.nan for own in codes]
            is_code = (
                block.equals(by_column) if np.isinf(form) else abs(block - by_column) <= _CODE_ROUNDING * abs(form)
            )
            block = is_code.choose(np.nan, block)
    return block


def _without_missing_days(block: Value, names: Sequence[str], units: Sequence[str | None], options: Options) -> Value:
    """NaN instead of the Unix times on the days that stand for a gap."""
    for name, unit in zip(names, units, strict=True):
        if not unit:
            continue
        for start, end in time_units.missing_spans(options.for_column(name), unit):
            starts = [start if other == name else np.nan for other in names]
            block = ((block >= starts) & (block < end)).choose(np.nan, block)
    return block


def _is_error_code(block: Value, features: Features, options: Options) -> Value:
    lowest, highest = zip(*map(bounds.usual_limits, features), strict=True)
    is_far = (block < lowest) | (block > highest)
    is_code = abs(block) >= (np.inf if options.is_valid(bounds.HUGE) else bounds.HUGE)
    codes = [code for code in bounds.CODES if not options.is_valid(code)]
    if keys := sorted({round(code * _HUNDREDTHS) for code in codes if abs(code) < _LARGEST_KEY}):
        hundredths = ((abs(block) < _LARGEST_KEY).choose(block, 0) * _HUNDREDTHS).apply("Round").cast("int64")
        table = {"keys_int64s": keys, "values_int64s": [1] * len(keys), "default_int64": 0}
        is_code |= hundredths.apply("LabelEncoder", domain=ML, **table).cast("bool")
    for code in (code for code in codes if abs(code) >= _LARGEST_KEY):
        is_code |= block.equals(code)
    return is_far & is_code


def _least_percentage(feature: Mapping[str, Any]) -> float:
    """The size from which a number is no share, but a percentage without its sign."""
    if feature.get("unit") != "%":
        return np.inf
    return float(max(1, _SHARE_MARGIN * max(map(abs, feature.get("bounds") or [1]))))
