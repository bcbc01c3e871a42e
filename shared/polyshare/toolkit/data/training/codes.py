"""Refuses numbers such as -999 that may stand for a missing value, and mistakes in the parameter `missing`."""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.cells.words import spelled_code
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_list, as_typed, counted, listed
from polyshare.toolkit.data.table import Table

_CODE = re.compile(r"-?(9+[89]|8{3,}|7{3,})(\.9+)?|-9")  # besides bounds.CODES
_ROUND = re.compile(r"-[1-9]0{2,}")
_SIMILAR_SIZE = 0.1  # a negative value of at least this share of a round number shows that the number is ordinary
_CODE_GAP = 1  # the least distance of a code from the other values, as a multiple of their range
_LEAST_SINGLE, _MIN_REPEATS = 100, 3  # a smaller number, such as 99, is a code only if it repeats


def check(
    tables: Sequence[Table],
    columns: Mapping[str, np.ndarray],
    with_units: Sequence[str],
    options: Options,
    report: ReadingReport,
) -> None:
    """Check the training tables for undeclared codes, and for mistakes in `missing`. Raises Unreadable.

    `columns` has the values of the columns of numbers. The values of the columns `with_units` may have been converted.
    """
    _check_named_columns(tables, options)
    written = {name: _as_written(tables, name, options) for name in with_units}
    check_unstated(columns, options, written)
    for code in words.missing_numbers(options):
        _check_ordinary_values(tables, columns, code, options, report)


def check_unstated(
    converted: Mapping[str, np.ndarray], options: Options, written: Mapping[str, np.ndarray] = {}
) -> None:
    """Raises Unreadable for codes that are neither in the parameter `missing` nor in `valid`.

    `written` has the numbers of some columns before the conversion of their units.
    """
    columns = {**converted, **written}
    places: dict[float, list[str]] = {}
    for name, values in columns.items():
        for code in itertools.filterfalse(options.is_valid, among(converted[name], written.get(name))):
            if not 0 < code < _LEAST_SINGLE or np.count_nonzero(values == code) >= _MIN_REPEATS:
                places.setdefault(code, []).append(name)
    missing, problems = list(options.missing or ()), []
    for code, names in places.items():
        is_ordinary_elsewhere = any(not _is_far(code, columns[name]) for name in columns.keys() - names)
        text = spelled_code(code)
        missing += [f"{name}:{text}" for name in names] if is_ordinary_elsewhere else [text]
        counts = (f"{name!r} ({counted(int(np.sum(columns[name] == code)), 'row')})" for name in names)
        problems.append(f"{text} is far from the other values of {listed(counts, 4)}")
    if problems:
        raise Unreadable(
            f"{'; '.join(problems[:5])}. For codes of a missing value, use --param missing={as_typed(as_list(missing))}"
            f". For real values, use valid={','.join([*options.valid, *map(spelled_code, places)])}"
        )


def _as_written(tables: Sequence[Table], name: str, options: Options) -> np.ndarray:
    return np.concatenate([numbers.read(table, table.need(name), options).as_written for table in tables])


def _check_named_columns(tables: Sequence[Table], options: Options) -> None:
    """Refuse an item COLUMN:VALUE without such a column, unless the whole item is a word in the tables."""
    first = tables[0]
    for column, value in options.missing_by_column():
        if first.find(column):
            continue
        item = f"{column}:{value}"
        if not any(item in words.count(tables, name, Options()) for name in first.columns):
            raise Unreadable(f"missing={item} has no effect: {first.file} has no column {column!r}, and no such cell")


def _check_ordinary_values(
    tables: Sequence[Table], columns: Mapping[str, np.ndarray], code: float, options: Options, report: ReadingReport
) -> None:
    """Warn if a code for all columns also removes values that lie among the other values of a column."""
    as_written = replace(options, missing=None)
    removed = []
    for name, values in columns.items():
        if np.fmin.reduce(values) < code < np.fmax.reduce(values):
            rows = int(words.are_codes(_as_written(tables, name, as_written), [code]).sum())
            if rows:
                removed.append(f"{name!r} ({counted(rows, 'row')})")
    if removed:
        report.warn(
            f"missing={spelled_code(code)} also applies to {listed(removed, 4)}, where that number lies among the "
            f"other values. To name its column, use --param missing=COLUMN:{spelled_code(code)}"
        )


def among(values: np.ndarray, written: np.ndarray | None = None) -> list[float]:
    """The likely codes in a column: its smallest and largest value, if they look like codes and are far from the rest.

    `written` has the numbers before the conversion of their units. The codes are returned in that form.
    """
    extremes = {one: one for one in (float(np.fmin.reduce(values)), float(np.fmax.reduce(values)))}
    if written is None:
        written = values
    else:
        extremes = {one: float(written[np.argmax(values == one)]) for one in extremes}
    suspects = {one: code for one, code in extremes.items() if _looks_like_code(code) or _is_round_code(code, written)}
    if not suspects:
        return []
    others = values[np.isfinite(values) & ~np.isin(written, list(suspects.values()))]
    return sorted({code for one, code in suspects.items() if len(others) and _is_far(one, others)})


def _looks_like_code(number: float) -> bool:
    text = spelled_code(number)
    return bool(_CODE.fullmatch(text)) or float(text) in bounds.CODES or bounds.HUGE <= abs(number) < np.inf


def _is_round_code(number: float, values: np.ndarray) -> bool:
    """Whether a round negative number, such as -200, is a code.

    It is an ordinary refund or loss, unless it repeats and no other value has its size.
    """
    if not _ROUND.fullmatch(spelled_code(number)):
        return False
    of_its_size = values[values < _SIMILAR_SIZE * number]
    return len(of_its_size) >= _MIN_REPEATS and bool(np.all(of_its_size == number))


def _is_far(code: float, values: np.ndarray) -> bool:
    low, high = np.fmin.reduce(values), np.fmax.reduce(values)
    margin = _CODE_GAP * (high - low)
    return bool(code < 0 <= low or not low - margin <= code <= high + margin)
