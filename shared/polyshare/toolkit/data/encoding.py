"""Turns tables into the model's input X, in the same way for training, comparison and use.

An encoding describes the columns of X, in order:

| feature | value |
| --- | --- |
| {"column": "mass", "unit": "g"} | the number; `unit` or `currency` if the training cells had one |
| {"column": "power", "unit": "mW", "exact_unit": true} | likewise; without `exact_unit`, a unit is in lower case |
| {"column": "mass", "missing": 4050.0} | the number, or 4050.0 if the cell is empty, NA or the like |
| {"column": "island", "equals": "Biscoe"} | 1 if the cell has this text, else 0 |
| {"column": "drug", "equals": "None", "missing": 1.0} | also 1 if the cell is empty, as pandas makes it |
| {"column": "at", "time": "days", "missing": 19754.0} | days since 1970, with the time of day as a fraction |
| {"column": "at", "time": "hour", "missing": 12.0} | hours since midnight, of a column that has times without dates |
| {"column": "at", "time": "month", "wave": "sin", "cycles": 2} | sin(2π × 2 × month / 12), or 0 if missing |
| {"column": "note", "word": "smoke", "idf": 3.2} | the word's TF-IDF weight (polyshare.toolkit.data.cells.prose) |
| {"column": "day", "part": "days", "missing": 19754.0} | whole days, `month` (1 to 12) or `weekday` (from 0) |

A wave is `sin` or `cos` of the `hour`, `weekday` or `month`, each counted from 0. No trainer writes `part`, but stored
models have it. A new kind of feature gets a new key, so that stored models keep their features, and a reader that
doesn't know the key refuses its cells.

The `order` of a date's feature, such as "dmy", is that of the training data. It decides where a file's cells don't.
Its `zone` or `offsets` are the local time of the training (polyshare.toolkit.data.cells.zones). A feature of numbers
can have the `bounds` of the training's values, or `clock` if they keep growing, and one of dates their `years`
(polyshare.toolkit.data.bounds).
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data import converters
from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.converters import ConvertedRows
from polyshare.toolkit.data.files import unit_rows
from polyshare.toolkit.data.options import ALL, Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, counted
from polyshare.toolkit.data.table import Table, check_size

Feature = dict[str, Any]
Encoding = list[Feature]
_KINDS = {"equals": "categories", "time": "dates", "part": "dates", "word": "texts"}  # by key; else numbers
_BOUNDS = ("bounds", "clock", "years")


class Encoder:
    """An encoding with a converter for each of its columns. X has float64. All methods raise Unreadable."""

    def __init__(self, encoding: Encoding, options: Options) -> None:
        self._width = len(encoding)
        self._converters = [
            converters.BY_KIND[kind]([encoding[at] for at in positions], positions, options)
            for kind, positions in _groups(encoding)
        ]

    def batches(self, reading: ConvertedRows, size: int) -> Iterator[np.ndarray]:
        """X, with at most `size` rows at a time. The cells are read as those of one table."""
        values = [converter.read(reading) for converter in self._converters]
        reading.check_units()
        count = len(reading.rows)
        for start in range(0, count, size):
            x = np.empty((min(size, count - start), self._width), order="F")
            for converter, own in zip(self._converters, values, strict=True):
                converter.write(own, start, x)
            yield x

    def whole(self, reading: ConvertedRows, room: np.ndarray | None = None) -> np.ndarray:
        """X of all rows. Only one further column is in memory at a time. `room` is an array to use as X."""
        if len(self._converters) == 1 and isinstance(only := self._converters[0], converters.NumberConverter):
            x = only.read(reading, room)
            reading.check_units()
            return x
        x = np.empty((len(reading.rows), self._width), order="F") if room is None else room
        for converter in self._converters:
            if isinstance(converter, converters.NumberConverter):
                converter.write(converter.read(reading, x[:, converter.span]), 0, x)
            else:
                converter.write(converter.read(reading), 0, x)
        reading.check_units()
        return x

    def complete(self, x: np.ndarray, reading: ConvertedRows) -> None:
        """Fill the missing numbers and check the bounds in an X that the caller has made, as for a table."""
        for converter in self._converters:
            if isinstance(converter, converters.NumberConverter):
                converter.complete(x[:, converter.span], reading)


def apply(
    encoding: Encoding,
    table: Table,
    options: Options,
    report: ReadingReport,
    known: Mapping[str, numbers.Numbers] = {},
    room: np.ndarray | None = None,
) -> np.ndarray:
    """X of a training's table. Extreme numbers and empty rows are accepted. Raises Unreadable.

    `known` has the columns that were read as numbers already; `room` is an array to use as X.
    """
    check_size(table.file, len(table) * len(encoding), 1)
    unbounded = [{key: value for key, value in feature.items() if key not in _BOUNDS} for feature in encoding]
    encoder = Encoder(unbounded, replace(options, valid=(ALL,)))
    return encoder.whole(ConvertedRows(table, names_in(table, encoding), report, known), room)


def names_in(table: Table, encoding: Encoding) -> list[str]:
    """The table's own name for the column of each feature."""
    used = columns_of(encoding)
    own = dict(zip(used, match(table, used), strict=True))
    return [own[feature["column"]] for feature in encoding]


def _groups(encoding: Encoding) -> list[tuple[str, list[int]]]:
    """The kind and the positions of the features of each converter: those of a column, or neighbouring numbers."""
    groups: dict[tuple[str, object], list[int]] = {}
    for kind, run in itertools.groupby(range(len(encoding)), lambda at: kind_of(encoding[at])):
        positions = list(run)
        for at in positions:
            owner = positions[0] if kind == "numbers" else encoding[at]["column"]
            groups.setdefault((kind, owner), []).append(at)
    return [(kind, positions) for (kind, _), positions in groups.items()]


def kind_of(feature: Feature) -> str:
    """`numbers`, `dates`, `categories` or `texts`"""
    return next((kind for key, kind in _KINDS.items() if key in feature), "numbers")


def columns_of(encoding: Encoding) -> list[str]:
    return list(dict.fromkeys(one["column"] for one in encoding))


def units_of(encoding: Encoding, options: Options) -> dict[str, str]:
    """The unit of each column of numbers, as far as the training shows it."""
    return unit_rows.of_model((one for one in encoding if kind_of(one) == "numbers"), options.trained.below_header)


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
