"""Turns tables into the model's input X, in the same way for training, comparison and use.

An encoding describes the columns of X, in order:

| feature | value |
| --- | --- |
| {"column": "mass", "unit": "g"} | the number; `unit` if the training cells had one |
| {"column": "mass", "missing": 4050.0} | the number, or 4050.0 if the cell is empty, NA or the like |
| {"column": "island", "equals": "Biscoe"} | 1 if the cell has this text, else 0 |
| {"column": "at", "time": "days", "missing": 19754.0} | days since 1970, with the time of day as a fraction |
| {"column": "at", "time": "hour", "missing": 12.0} | hours since midnight, of a column that has times without dates |
| {"column": "at", "time": "month", "wave": "sin", "cycles": 2} | sin(2π × 2 × month / 12), or 0 if missing |
| {"column": "note", "word": "smoke", "idf": 3.2} | the word's TF-IDF weight (polyshare.data.cells.prose) |
| {"column": "day", "part": "days", "missing": 19754.0} | whole days, `month` (1 to 12) or `weekday` (from 0) |

A wave is `sin` or `cos` of the `hour`, `weekday` or `month`, each counted from 0. Only formats 2 and 3 wrote `part`.
A new kind of feature gets a new key, so that stored models keep their features, and older readers refuse its cells.

The `order` of a date's feature, such as "dmy", is that of the training data. It decides where a file's cells don't.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.data.cells import dates, moments, numbers, prose, times, words
from polyshare.data.options import Options
from polyshare.data.report import ReadingReport, Unreadable, as_typed, counted
from polyshare.data.table import Table, check_size

Feature = dict[str, Any]
Encoding = list[Feature]
_KINDS = {"equals": "categories", "time": "dates", "part": "dates", "word": "texts"}  # by key; else numbers


def apply(
    encoding: Encoding,
    table: Table,
    options: Options,
    report: ReadingReport,
    known: Mapping[str, numbers.Numbers] = {},
    room: np.ndarray | None = None,
) -> np.ndarray:
    """The rows of X in float64. Raises Unreadable naming a missing column or a cell that doesn't fit.

    `known` has the columns that were read as numbers already; `room` is an array to use as X.
    """
    check_size(table.file, len(table) * len(encoding), 1)
    x = np.empty((len(table), len(encoding)), order="F") if room is None else room
    for column in _read(encoding, table, options, report, known):
        column.write(x, 0)
    return x


def batches(
    encoding: Encoding, table: Table, options: Options, report: ReadingReport, size: int
) -> Iterator[np.ndarray]:
    """Like `apply`, with at most `size` rows of X at a time. The cells are read as those of one table."""
    columns = list(_read(encoding, table, options, report, {}))
    for start in range(0, len(table), size):
        x = np.empty((min(size, len(table) - start), len(encoding)), order="F")
        for column in columns:
            column.write(x, start)
        yield x


@dataclass(frozen=True)
class _Column:
    """A column that has been read. It is far smaller than its `features`, which are at these `positions` of X."""

    features: Encoding
    positions: list[int]
    values: np.ndarray | prose.Weights  # numbers, days, codes of categories, or weights of words

    def write(self, x: np.ndarray, start: int) -> None:
        """Write the features of the rows from `start` on."""
        if isinstance(self.values, prose.Weights):
            rows, columns = self.values.rows, self.values.columns
            inside = slice(*np.searchsorted(rows, [start, start + len(x)]))
            x[:, self.positions] = 0
            x[rows[inside] - start, np.array(self.positions)[columns[inside]]] = self.values.values[inside]
            return
        values, kind = self.values[start : start + len(x)], kind_of(self.features[0])
        if kind == "categories":
            for code, at in enumerate(self.positions):
                x[:, at] = values == code
            return
        gaps = np.flatnonzero(np.isnan(values))
        codes: Any = slice(None)
        if kind == "dates":  # they repeat, and their features take time
            values, codes = np.unique(values, return_inverse=True)
        for one, at in zip(self.features, self.positions, strict=True):
            x[:, at] = feature_of(values, one)[codes]
            x[gaps, at] = one.get("missing", 0.0 if kind == "dates" else np.nan)


def _read(
    encoding: Encoding, table: Table, options: Options, report: ReadingReport, known: Mapping[str, numbers.Numbers]
) -> Iterator[_Column]:
    places = places_of(encoding)
    for name, positions in zip(match(table, list(places)), places.values(), strict=True):
        features = [encoding[at] for at in positions]
        kind = kind_of(features[0])
        if kind == "categories":
            codes = categories_of(table, name, [one["equals"] for one in features], options, report)
            yield _Column(features, positions, codes)
            continue
        if kind == "texts":
            yield _Column(features, positions, words_of(table, name, features, report))
            continue
        if kind == "dates":
            values = moments.times_of(table, name, features, options, report)
        else:
            values = numbers_of(table, name, features[0].get("unit", ""), options, report, known.get(name))
        if len(gaps := np.flatnonzero(np.isnan(values))):
            filled = ", filled with the training median" if "missing" in features[0] else ""
            report.count(len(gaps), "missing value", filled, table.where(gaps[0], name), (table.file, name))
        yield _Column(features, positions, values)


def places_of(encoding: Encoding) -> dict[str, list[int]]:
    """The positions in X of each column's features."""
    places: dict[str, list[int]] = {}
    for at, one in enumerate(encoding):
        places.setdefault(one["column"], []).append(at)
    return places


def kind_of(feature: Feature) -> str:
    """`numbers`, `dates`, `categories` or `texts`"""
    return next((kind for key, kind in _KINDS.items() if key in feature), "numbers")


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


def by_position(table: Table, candidates: Sequence[Sequence[str]], report: ReadingReport) -> Table:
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
    table: Table, name: str, unit: str, options: Options, report: ReadingReport, found: numbers.Numbers | None = None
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
            f"read such cells as missing with --param numbers={as_typed(name)}. For a training, there are also "
            f"categories={as_typed(name)} and drop={as_typed(name)}"
        )
    return values


def words_of(table: Table, name: str, features: Encoding, report: ReadingReport) -> prose.Weights:
    """The weights of a column's words, which are the `features`."""
    found = prose.weights(table.columns[name], [one["word"] for one in features], [one["idf"] for one in features])
    empty = np.flatnonzero(np.bincount(found.rows, minlength=len(table)) == 0)
    if len(empty):
        report.count(len(empty), "text", " without a known word", table.where(empty[0], name), (table.file, name))
    return found


def categories_of(table: Table, name: str, known: Sequence[str], options: Options, report: ReadingReport) -> np.ndarray:
    """The position of each cell's text in `known`, or -1."""
    texts, codes = words.read(table.columns[name])
    positions = words.positions(texts, known)
    absent = words.missing_texts(options.for_column(name))
    missing = np.array([text in absent and text not in known for text in texts], bool)
    positions[missing] = -1
    for what, which in (("missing value", missing), ("rare or unknown text", (positions < 0) & ~missing)):
        if which.any():
            rows = np.flatnonzero(which[codes])
            report.count(len(rows), what, ", in no category", table.where(rows[0], name), (table.file, name))
    return np.asarray(positions[codes])


def feature_of(values: np.ndarray, described: Feature) -> np.ndarray:
    """The values of a feature of numbers or dates."""
    if "time" in described:
        return times.feature(values, described)
    if "part" in described:
        return dates.part(values, described["part"])
    return values
