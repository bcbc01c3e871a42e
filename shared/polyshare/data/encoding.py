"""Turns tables into the model's input X, in the same way for training, comparison and use.

An encoding describes the columns of X, in order:

| feature | value |
| --- | --- |
| {"column": "mass", "unit": "g"} | the number; `unit` if the training cells had one |
| {"column": "mass", "missing": 4050.0} | the number, or 4050.0 if the cell is empty, NA or the like |
| {"column": "island", "equals": "Biscoe"} | 1 if the cell has this text, else 0 |
| {"column": "day", "part": "days", "missing": 19754.0} | days since 1970, `month` (1 to 12) or `weekday` (from 0) |

The `order` of a date's feature, such as "dmy", is that of the training data. It decides where a file's cells don't.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.data.cells import dates, numbers, words
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, counted
from polyshare.data.table import Table, check_size

Feature = dict[str, Any]
Encoding = list[Feature]


def apply(
    encoding: Encoding,
    table: Table,
    options: Options,
    report: Report,
    known: Mapping[str, numbers.Numbers] = {},
    room: np.ndarray | None = None,
) -> np.ndarray:
    """The rows of X in float64. Raises Unreadable naming a missing column or a cell that doesn't fit.

    `known` has the columns that were read as numbers already; `room` is an array to use as X.
    """
    check_size(table.file, len(table) * len(encoding), 1)
    places: dict[str, list[int]] = {}
    for at, one in enumerate(encoding):
        places.setdefault(one["column"], []).append(at)
    names = match(table, list(places))
    x = np.empty((len(table), len(encoding)), order="F") if room is None else room
    for name, positions in zip(names, places.values(), strict=True):
        features = [encoding[at] for at in positions]
        if "equals" in features[0]:
            codes = categories_of(table, name, [one["equals"] for one in features], options, report)
            for code, at in enumerate(positions):
                x[:, at] = codes == code
            continue
        if "part" in features[0]:
            values = days_of(table, name, features[0].get("order"), options)
        else:
            values = numbers_of(table, name, features[0].get("unit", ""), options, report, known.get(name))
        gaps = np.flatnonzero(np.isnan(values))
        for one, at in zip(features, positions, strict=True):
            if "part" in one:
                x[:, at] = dates.part(values, one["part"])
                x[gaps, at] = one.get("missing", 0.0)  # format 2 trained with 0 for no date
            else:
                x[:, at] = values
                x[gaps, at] = one.get("missing", np.nan)
        if len(gaps):
            filled = ", filled with the training median" if "missing" in features[0] else ""
            report.notice(f"{counted(len(gaps), 'missing value')}{filled}; first in {table.where(gaps[0], name)}")
    return x


def columns_of(encoding: Encoding) -> list[str]:
    return list(dict.fromkeys(one["column"] for one in encoding))


def match(table: Table, wanted: Sequence[str]) -> list[str]:
    """The table's own name for each wanted column."""
    found: dict[str, str] = {}
    for name in wanted:
        own = table.need(name)
        if found.setdefault(own, name) != name:
            raise Unreadable(f"{table.file} has one column {own!r} for both {found[own]!r} and {name!r}")
    return list(found)


def by_position(table: Table, candidates: Sequence[Sequence[str]], report: Report) -> Table:
    """Name the columns by the first candidate of the table's width, if the table or the candidate has no names."""
    for names in candidates:
        has_names = not all(name.isdecimal() and int(name) < len(candidates[0]) for name in names)
        is_named = table.has_header and (has_names or all(map(table.find, names)))
        if len(names) == len(table.padded(len(names)).columns) and not is_named:
            if has_names or table.has_header:
                report.notice(f"the columns of {table.file} are taken in the order of the training data")
            return table.padded(len(names)).renamed(names)
    if not table.has_header:
        widths = " or ".join(map(str, sorted({len(names) for names in candidates if names})))
        raise Unreadable(f"{table.file} has no header and {counted(len(table.columns), 'column')}, not {widths}")
    return table


def numbers_of(
    table: Table, name: str, unit: str, options: Options, report: Report, found: numbers.Numbers | None = None
) -> np.ndarray:
    """A column that must have numbers, in `unit` or without one. True is 1 and false 0."""
    found = found or numbers.read(table, name, options)
    if found.ambiguous:
        raise found.ambiguous
    if found.assumed:
        report.notice(found.assumed)
    values, others = found.values, found.others
    if found.unit not in ("", unit) or (unit == "%" and not found.unit and np.any(np.abs(values) > 1)):
        where = table.where(int(np.argmax(~np.isnan(values))), name)
        raise Unreadable(f"{where} has the unit {found.unit or 'none'}, but the training data had {unit or 'none'}")
    if len(others):
        texts, codes = words.read(table.columns[name].take(others))
        truths = words.positions(texts, ("false", "true"))[codes]
        values = values.copy()
        values[others[truths >= 0]] = truths[truths >= 0]
        others = others[truths < 0]
    if len(others) and name not in map(table.find, options.numbers):
        what = "number with the unit of the others" if found.unit else "number"
        raise Unreadable(
            f"{table.where(others[0], name)} is not a {what} ({counted(len(others), 'such cell')}). Correct it, or "
            f"read such cells as missing with --param numbers={name}. For a training, there are also "
            f"categories={name} and drop={name}"
        )
    return values


def days_of(table: Table, name: str, trained: str | None, options: Options) -> np.ndarray:
    """A column that must have dates, as days since 1970. `trained` is the order in the training data."""
    found = dates.read(table.columns[name], options)
    fitting = dates.orders([found])
    order = next((one for one in (options.dates, trained) if one in fitting), None)
    days = found.days[order or fitting[0]]
    wrong = np.flatnonzero((np.isnan(days) & ~found.missing)[found.codes])
    if len(wrong):
        raise Unreadable(
            f"{table.where(wrong[0], name)} is not a date like the others ({counted(len(wrong), 'such cell')}). Write "
            "it as 2024-01-31, or name words for a missing value with --param missing=WORD. For a training, there "
            f"are also categories={name} and drop={name}"
        )
    differs = np.any([(found.days[other] != days) & ~found.missing for other in fitting], axis=0)
    if order is None and differs.any():
        raise Unreadable(
            f"{table.where(int(np.argmax(differs[found.codes])), name)}: the order of day and month is ambiguous. "
            f"Choose with --param {' or '.join(f'dates={one}' for one in fitting)}"
        )
    return np.asarray(days[found.codes])


def categories_of(table: Table, name: str, known: Sequence[str], options: Options, report: Report) -> np.ndarray:
    """The position of each cell's text in `known`, or -1."""
    texts, codes = words.read(table.columns[name])
    positions = words.positions(texts, known)
    absent = words.missing_texts(options)
    missing = np.array([text in absent and text not in known for text in texts], bool)
    positions[missing] = -1
    for what, which in (("missing value", missing), ("rare or unknown text", (positions < 0) & ~missing)):
        if which.any():
            rows = np.flatnonzero(which[codes])
            report.notice(f"{counted(len(rows), what)}, in no category; first in {table.where(rows[0], name)}")
    return np.asarray(positions[codes])
