"""Warns of numbers such as -999 that may stand for a missing value, and of mistakes in the parameter `missing`."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, as_typed, counted, listed
from polyshare.toolkit.data.table import Table

_CODE = re.compile(r"-?(9+[89]|8{3,}|7{3,})(\.9+)?|-9|-[1-9]0{2,}|-?3276[78]|65535|-?214748364[78]|4294967295|-127")
_CODE_GAP = 1  # the least distance of a code from the other values, as a multiple of their range


def check(tables: Sequence[Table], columns: Mapping[str, np.ndarray], options: Options, report: ReadingReport) -> None:
    """`columns` has the values of the training tables' columns of numbers."""
    check_unstated(columns, options, report)
    _check_named_columns(tables, options, report)
    for code in words.missing_numbers(options):
        _check_ordinary_values(tables, columns, code, options, report)


def check_unstated(columns: Mapping[str, np.ndarray], options: Options, report: ReadingReport) -> None:
    """Warn of codes that the parameter `missing` lacks."""
    places: dict[float, list[str]] = {}
    for name, values in columns.items():
        for code in among(values):
            places.setdefault(code, []).append(name)
    items = list(options.missing or ())
    for code, names in places.items():
        is_ordinary_elsewhere = any(not _is_far(code, values) for name, values in columns.items() if name not in names)
        items += [f"{name}:{_text(code)}" for name in names] if is_ordinary_elsewhere else [_text(code)]
    advice = json.dumps(items, ensure_ascii=False) if any("," in item for item in items) else ",".join(items)
    for code, names in places.items():
        counts = (f"{name!r} ({counted(int(np.sum(columns[name] == code)), 'row')})" for name in names)
        report.warn(
            f"{_text(code)} is far from the other values of {listed(counts, 4)}. If it is a code for a missing value, "
            f"use --param missing={as_typed(advice)}"
        )


def _check_named_columns(tables: Sequence[Table], options: Options, report: ReadingReport) -> None:
    """Warn of an item COLUMN:VALUE without such a column, unless the whole item is a word in the tables."""
    first = tables[0]
    for column, value in options.missing_by_column():
        if first.find(column):
            continue
        item = f"{column}:{value}"
        if not any(item in words.count(tables, name, Options()) for name in first.columns):
            report.warn(f"missing={item} has no effect: {first.file} has no column {column!r}, and no such cell")


def _check_ordinary_values(
    tables: Sequence[Table], columns: Mapping[str, np.ndarray], code: float, options: Options, report: ReadingReport
) -> None:
    """Warn if a code for all columns also removes values that lie among the other values of a column."""
    as_written = replace(options, missing=None)
    removed = []
    for name, values in columns.items():
        if np.fmin.reduce(values) < code < np.fmax.reduce(values):
            written = (numbers.read(one, one.need(name), as_written).values for one in tables)
            rows = sum(int(words.are_codes(values, [code]).sum()) for values in written)
            if rows:
                removed.append(f"{name!r} ({counted(rows, 'row')})")
    if removed:
        report.warn(
            f"missing={_text(code)} also applies to {listed(removed, 4)}, where that number lies among the other "
            f"values. To name its column, use --param missing=COLUMN:{_text(code)}"
        )


def among(values: np.ndarray) -> list[float]:
    """The smallest and the largest value, if they look like codes and are far from the others."""
    extremes = sorted({float(np.fmin.reduce(values)), float(np.fmax.reduce(values))})
    suspects = [one for one in extremes if _CODE.fullmatch(_text(one))]
    if not suspects:
        return []
    others = values[np.isfinite(values) & ~np.isin(values, suspects)]
    return [one for one in suspects if len(others) and _is_far(one, others)]


def _is_far(code: float, values: np.ndarray) -> bool:
    low, high = np.fmin.reduce(values), np.fmax.reduce(values)
    margin = _CODE_GAP * (high - low)
    return bool(code < 0 <= low or not low - margin <= code <= high + margin)


def _text(code: float) -> str:
    """As the user wrote it: float32 turns 99.9 into 99.9000015."""
    if code % 1 and float(narrowed := np.float32(code)) == code:
        return str(narrowed)
    return f"{code:.12g}"
