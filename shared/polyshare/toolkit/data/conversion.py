"""Turns the rows of a table into the inputs of a model: finds the columns of each input, and converts their cells."""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np

from polyshare.toolkit.data import encoding, text_inputs
from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.converters import ConvertedRows
from polyshare.toolkit.data.encoding import Encoder
from polyshare.toolkit.data.frames import Frame
from polyshare.toolkit.data.names import is_placeholder
from polyshare.toolkit.data.object_rows import ObjectRows, Rows
from polyshare.toolkit.data.options import ALL, Options
from polyshare.toolkit.data.public_reading import UNUSED
from polyshare.toolkit.data.report import Line, ReadingReport, Topic, Unreadable, counted, listed
from polyshare.toolkit.data.table import Table, check_size, texts
from polyshare.toolkit.data.windows import WindowRule

Input = Mapping[
    str, Any
]  # name, dtype, shape and perhaps range, as in signature.json; and `known` categories or `bounds`
_EXACT_FLOATS = 2**53  # a float64 holds every whole number below this
_UNKNOWN_TARGET = "target"  # stands for a last column of labels
_ROWS_FOR_MANY_INPUTS = 1024
_PLANS = 16  # the size of the cache of plans
_SPARE_COLUMNS = 1000  # the plan for a header with more unused columns isn't kept


@dataclass(slots=True)
class Values:
    """The arrays for a model, by input, not yet cast or shaped.

    `table` has the rows from which they were made. `columns` has, by input, the column of each value.
    """

    arrays: dict[str, np.ndarray]
    table: Rows | None = None
    columns: Mapping[str, Sequence[str]] = field(default_factory=dict)
    frame: Frame | None = None  # where the image lies in the input, if the arrays are the pixels of one image file

    def gap(self, row: int, file: str) -> str | None:
        """The location of a row's first value that is missing or infinite; None if the row has no such value."""
        for name, array in self.arrays.items():
            if array.dtype.kind == "f":
                for at in np.flatnonzero(~np.isfinite(np.atleast_1d(array)[row : row + 1])):
                    if self.table is None:
                        return f"{file}, row {row + 1}, value {at + 1} of {name}"
                    return self.table.where(row, self.columns[name][int(at)])
        return None


class _Header(NamedTuple):
    """The properties of a table that decide which of its columns a model takes. It is the key of a cached plan."""

    file: str
    names: tuple[str, ...]
    has_names: bool
    margin: int = 0

    @classmethod
    def of(cls, rows: Rows) -> _Header:
        if isinstance(rows, ObjectRows):
            return cls(rows.file, rows.names, rows.has_header)
        return cls(rows.file, tuple(rows.columns), rows.has_header, rows.margin)

    def without_rows(self) -> Table:
        columns = dict.fromkeys(self.names)
        unnamed = frozenset(filter(is_placeholder, self.names))
        return Table(self.file, columns, np.zeros(0), "", self.has_names, unnamed, self.margin)


@dataclass(frozen=True)
class _Plan:
    """How rows with a certain header become the inputs."""

    names: Sequence[str] | None  # the column names that replace the header's, if columns are matched by position
    columns: dict[str, list[str]]  # by input, the column of each of its values
    encoders: dict[str, Encoder]  # of the inputs that take numbers
    notices: dict[Line, None]
    is_one_sample: bool = False  # whether all lines together make one row of the model, such as an image

    @functools.cached_property
    def width(self) -> int:
        return sum(map(len, self.columns.values()))

    @functools.cached_property
    def column_count(self) -> int:
        return len(set().union(*self.columns.values()))

    def batch_rows(self, cells: int) -> int:
        """The rows of a batch of about so many values. Each input has a fixed cost, so many inputs get more rows."""
        widest = max(map(len, self.columns.values()))
        enough = min(cells // widest, _ROWS_FOR_MANY_INPUTS)
        return max(1, cells // self.width, enough)


@dataclass(frozen=True)
class Conversion:
    """Converts rows into the inputs of one model. Several threads can share it. All methods raise Unreadable."""

    inputs: Sequence[Input]
    encoding: encoding.Encoding
    columns: Sequence[str]  # of the training data
    target: str | None
    targets: Sequence[str]  # instead of `target`, if the model has several
    texts: Mapping[str, Sequence[text_inputs.Rule]]  # for each column of an input
    options: Options
    labelled: bool  # whether a further last column is the target
    # If it is set, the results are single rows, from which the caller cuts the input windows.
    window: WindowRule | None = None

    def whole(self, rows: Rows, report: ReadingReport) -> Values:
        (values,) = self.batches(rows, report, None)
        return values

    def batches(self, rows: Rows, report: ReadingReport, cells: int | None) -> Iterator[Values]:
        """The inputs for these rows, in batches of about this many values."""
        if not rows.has_header and (x := self._as_x(rows, report)):
            yield x
            return
        plan = self.plan(rows)
        report.lines.update(plan.notices)
        if plan.names is not None:
            rows = (rows.padded(len(plan.names)) if isinstance(rows, Table) else rows).renamed(plan.names)
        if plan.is_one_sample:
            yield self._one_sample(rows, plan, report)
            return
        count = len(rows)
        size = plan.batch_rows(cells) if cells else count
        check_size(rows.file, min(size, count) * plan.width, 1)
        if self.encoding and count <= size:  # as in most requests
            ((name, columns),) = plan.columns.items()
            reading = ConvertedRows(rows, columns, report)
            whole = self._encoder.whole(reading)
            self._check_rows(reading, plan.column_count)
            yield Values({name: whole}, rows, plan.columns)
            return
        reading = ConvertedRows(rows, (), report)
        parts = [self._parts(wanted, reading, plan, size) for wanted in self.inputs]
        for number, arrays in enumerate(zip(*parts, strict=True)):
            if not number:  # the first batch reads all rows
                self._check_rows(reading, plan.column_count)
            origin = rows if count <= size else rows.rows(number * size, (number + 1) * size)
            yield Values(dict(zip(plan.columns, arrays, strict=True)), origin, plan.columns)

    def plan(self, rows: Rows) -> _Plan:
        header = _Header.of(rows)
        is_small = len(header.names) <= self._most_kept_columns
        return self._kept_plan(header) if is_small else self._new_plan(header)

    def input_columns(self, table: Table) -> list[str]:
        """The columns of a table that the model takes, in its order."""
        return [name for names in self.plan(table).columns.values() for name in names]

    def completed(self, x: np.ndarray, file: str, report: ReadingReport) -> np.ndarray:
        """A copy of the caller's own feature matrix, with its missing values filled and its bounds checked."""
        x = x.astype(np.float64)
        rows = Table(file, {}, np.arange(1, len(x) + 1))
        reading = ConvertedRows(rows, [feature["column"] for feature in self.encoding], report)
        self._encoder.complete(x, reading)
        self._check_rows(reading, len(set(reading.names)))
        return x

    def takes_as_x(self, width: int) -> bool:
        """Whether `width` unnamed numbers are a row of encoded features. Raises Unreadable if they can be raw cells."""
        if not self.encoding or width != len(self.encoding) * (self.window.rows if self.window else 1):
            return False
        others = [feature for feature in self.encoding if encoding.kind_of(feature) != "numbers"]
        has_codes = others and all(_is_number(feature.get("equals")) for feature in others)
        can_be_raw = any(len(names) == width for names in (self.trained_columns(), *self._orders()))
        if can_be_raw and (has_codes or self.window):
            name = self.inputs[0]["name"]
            raise Unreadable(
                f"{width} numbers without names can be the model's columns or its input {name}: name the columns "
                f"({listed(encoding.columns_of(self.encoding))}), or name the input, as in {{{name!r}: rows}}"
            )
        return True

    def named(self, table: Table, report: ReadingReport) -> Table:
        """The table with the encoding's column names.

        They match by position if the table or the training had no header.
        """
        dropped = self._dropped(table)
        if not dropped:
            return encoding.by_position(table, self._orders(), report)
        kept = replace(table, columns={name: cells for name, cells in table.columns.items() if name not in dropped})
        names = dict(zip(kept.columns, encoding.by_position(kept, self._orders(), report).columns, strict=True))
        return table.renamed([names.get(name, name) for name in table.columns])

    def trained_columns(self) -> list[str]:
        """The columns of the training data in their order, with the target."""
        if self.columns:
            return list(self.columns)
        names = [*encoding.columns_of(self.encoding), *(self.targets or [self.target or _UNKNOWN_TARGET])]
        if self._has_positions():  # the columns are not listed, but their names say where they were
            last = max(int(name) for name in names if name.isdecimal())
            names = [*map(str, range(last + 1)), *(name for name in names if not name.isdecimal())]
        return list(dict.fromkeys(names))

    def text_columns(self) -> list[str]:
        """The names of the columns of the only input, if it takes texts and the model knows their names."""
        rules = self.texts.get(self.inputs[0]["name"], []) if len(self.inputs) == 1 else []
        return [rule["column"] for rule in rules if "column" in rule]

    @functools.cached_property
    def _encoder(self) -> Encoder:
        return Encoder(self.encoding, self.options)

    @functools.cached_property
    def _most_kept_columns(self) -> int:
        return (len(self.encoding) or self._width() or 0) + _SPARE_COLUMNS

    @functools.cached_property
    def _kept_plan(self) -> Callable[[_Header], _Plan]:
        return functools.lru_cache(_PLANS)(self._new_plan)

    def _check_rows(self, reading: ConvertedRows, columns: int) -> None:
        """Refuse a row without any value. A model of windows treats such a row like any missing value instead."""
        if reading.gaps and not self.options.empty_rows and self.window is None:
            reading.check_rows(columns)

    def _check_order(self, file: str, names: Sequence[str]) -> None:
        """Refuse named columns for a model that knows no names, unless the user confirms their order."""
        if len(names) > 1 and not _are_positions(names) and not self.options.by_position:
            raise Unreadable(
                f"{file} has the columns {listed(names)}, but the model knows no names to match them with. If they "
                "are in the order of its training, use --param by_position=true"
            )

    def _check_no_target(self, header: _Header, names: Sequence[str]) -> None:
        """Refuse a named column that would be ignored as the target only because of its position.

        The column can really be an input that an extra column has shifted.
        """
        if self.labelled or self.target in encoding.columns_of(self.encoding) or _are_positions(header.names):
            return
        if target := dict(zip(names, header.names, strict=True)).get(self.target or ""):
            raise Unreadable(
                f"{header.file} has the columns {listed(header.names)}, but the model knows no names, and would ignore "
                f"{target[:80]!r} as its target. Name the column that is no input with --param drop=COLUMN"
            )

    def _dropped(self, table: Table) -> set[str]:
        """The columns of the parameter `drop` that would shift the others, because positions decide."""
        if not (self.options.drop and table.has_header and self._has_positions()):
            return set()
        return {own for name in self.options.drop if not name.isdecimal() and (own := table.find(name))}

    def _orders(self) -> list[list[str]]:
        """The possible lists of column names for a table without a header."""
        inputs = encoding.columns_of(self.encoding)
        whole = self.trained_columns()
        labels = {self.target or _UNKNOWN_TARGET, *self.targets}.difference(inputs)
        unlabelled = [name for name in whole if name not in labels]
        if self.columns or self.labelled or self._has_positions():
            return [whole, unlabelled, inputs]
        return [inputs]  # a further column can be anywhere

    def _has_positions(self) -> bool:
        """Whether the columns are named by their positions in a table without a header."""
        names = encoding.columns_of(self.encoding)
        if not names or not all(map(str.isdecimal, [*names, self.target or "0"])):
            return False
        # Larger numbers, such as years, are real names.
        return self.target is not None or max(map(int, names)) <= len(names)

    def _as_x(self, rows: Rows, report: ReadingReport) -> Values | None:
        """Take rows without names as encoded features, if they have a number for each feature; else return None."""
        names = _Header.of(rows).names
        if not len(encoding.columns_of(self.encoding)) < len(self.encoding) == len(names):
            return None
        plain = Encoder([{"column": name} for name in names], replace(self.options, valid=(ALL,)))
        try:
            x = plain.whole(ConvertedRows(rows, names, ReadingReport()))
        except Unreadable:
            return None
        if not self.takes_as_x(len(names)):
            return None
        name = only(self.inputs, rows.file)["name"]
        self._encoder.complete(x, ConvertedRows(rows, names, report))
        return Values({name: x}, rows, {name: names})

    def _new_plan(self, header: _Header) -> _Plan:
        report, table = ReadingReport(), header.without_rows()
        is_one_sample = False
        if self.encoding:
            table = self.named(table, report)
            if header.has_names and tuple(table.columns) != header.names:
                self._check_order(table.file, header.names)
                self._check_no_target(header, list(table.columns))
            keys = self.window.keys if self.window else []
            self._note_unused(table, [*encoding.columns_of(self.encoding), *self.columns, *keys], report)
            name = only(self.inputs, table.file)["name"]
            columns, encoders = {name: encoding.names_in(table, self.encoding)}, {name: self._encoder}
        else:
            groups = self._by_name(table, report)
            if groups is None:
                table = table.padded(self._width() or 0)
                groups = self._by_position(table, report)
                is_one_sample = self._width() not in (None, sum(map(len, groups)))
            columns = {wanted["name"]: names for wanted, names in zip(self.inputs, groups, strict=True)}
            encoders = {
                wanted["name"]: Encoder(_features(wanted, columns[wanted["name"]]), self.options)
                for wanted in self.inputs
                if wanted["dtype"] != "string"
            }
        names = None if tuple(table.columns) == header.names else list(table.columns)
        return _Plan(names, columns, encoders, report.lines, is_one_sample)

    def _by_name(self, table: Table, report: ReadingReport) -> list[list[str]] | None:
        """The columns of each input, if the table has names that the model knows."""
        if not table.has_header:
            return None
        if any(map(table.find, names := self.text_columns())):
            self._note_unused(table, names, report)
            return [encoding.match(table, names)]
        names = [wanted["name"] for wanted in self.inputs]
        are_columns = all(
            width(wanted) == 1 or (width(wanted) is None and wanted["name"] in table.columns) for wanted in self.inputs
        )
        if are_columns and any(map(table.find, names)):
            self._note_unused(table, names, report)
            return [[name] for name in encoding.match(table, names)]
        return None

    def _by_position(self, table: Table, report: ReadingReport) -> list[list[str]]:
        """Give the columns to the inputs in their order. The only input gets all, even if they are too few for it."""
        wanted = self._width()
        needs_names = wanted is None or (table.has_header and not self.labelled)
        if len(self.inputs) > 1 and needs_names:
            encoding.match(table, [each["name"] for each in self.inputs])  # raises for a missing column
        names = self._input_columns(table, wanted)
        if not names or wanted not in (None, len(names)):
            if not names or len(self.inputs) > 1 or table.has_header:
                raise self._wrong_width(table.file, len(names))
            return [names]
        if table.has_header:
            self._note_unused(table, names, report)
            self._check_order(table.file, names)
        ends = np.cumsum([0, *(width(each) or len(names) for each in self.inputs)])
        return [names[start:end] for start, end in itertools.pairwise(ends)]

    def _input_columns(self, table: Table, wanted: int | None) -> list[str]:
        """The columns without the target. Unnamed columns are left out unless they make up the `wanted` number."""
        target = None
        if self.target and (table.has_header or len(table.columns) != wanted):
            target = table.find(self.target)
        labels = {target, *map(table.find, self.targets)}
        names = [name for name in table.columns if name not in labels]
        if len(names) != wanted:
            names = [name for name in names if name not in table.unnamed]
        if self.labelled and target is None and len(names) - 1 == wanted:
            names.pop()
        return names

    def _width(self) -> int | None:
        """The number of values in a row of all inputs; None if it is free."""
        widths = list(map(width, self.inputs))
        return None if None in widths else sum(filter(None, widths))

    def _wrong_width(self, file: str, found: int) -> Unreadable:
        return Unreadable(f"{file} has {counted(found, 'column')}, but the model takes {self._width() or 'more'}")

    def _note_unused(self, table: Table, known: Sequence[str], report: ReadingReport) -> None:
        found = set(map(table.find, [*known, self.target or "", *self.targets]))
        others = [repr(name) for name in table.columns if name not in found]
        # The training's table also had unused columns, whose names are hidden.
        if len(others) > sum(name.startswith(UNUSED) for name in known):
            report.add(Topic.LEFT_OUT, f"column {listed(others)} of {table.file}, which the model doesn't use")

    def _one_sample(self, rows: Rows, plan: _Plan, report: ReadingReport) -> Values:
        """All lines as one row of the only input. Lines and columns remain two axes."""
        ((name, columns),) = plan.columns.items()
        if len(rows) * len(columns) != self._width():
            raise self._wrong_width(rows.file, len(columns))
        (array,) = self._parts(self.inputs[0], ConvertedRows(rows, (), report), plan, len(rows))
        return Values({name: array.squeeze()[np.newaxis]})

    def _parts(self, wanted: Input, shared: ConvertedRows, plan: _Plan, size: int) -> Iterator[np.ndarray]:
        """The values of an input, for `size` rows at a time. The inputs share the rows, the report and the gaps."""
        reading = ConvertedRows(shared.rows, plan.columns[wanted["name"]], shared.report, gaps=shared.gaps)
        encoder = plan.encoders.get(wanted["name"])
        if encoder and (self.encoding or wanted["dtype"] not in ("int64", "uint64")):
            return encoder.batches(reading, size)
        array = _whole_numbers(encoder, reading, wanted["dtype"]) if encoder else self._texts(wanted, reading)
        return (array[start : start + size] for start in range(0, len(array), size))

    def _texts(self, wanted: Input, reading: ConvertedRows) -> np.ndarray:
        rules = self.texts.get(wanted["name"]) or [{}] * len(reading.names)
        known = itertools.cycle(wanted.get("known") or [()])
        columns = zip(reading.names, rules, known, strict=False)
        return np.column_stack([text_inputs.read(reading, *column, self.options) for column in columns])


def width(wanted: Input) -> int | None:
    """The values per row; None if the model takes any number."""
    inner = wanted["shape"][1:]
    return math.prod(inner) if all(isinstance(size, int) for size in inner) else None


def only(inputs: Sequence[Input], file: str) -> Input:
    """The only input. Raises Unreadable if there are several."""
    if len(inputs) > 1:
        raise Unreadable(f"{file}: name its input (NAME=FILE): {listed(wanted['name'] for wanted in inputs)}")
    return inputs[0]


def _features(wanted: Input, columns: Sequence[str]) -> encoding.Encoding:
    """The features for the columns of an input that has no encoding.

    Their `unit` is empty: the column names are those of the new table, so a unit in a name says nothing about the
    training.
    """
    return [{"column": name, "unit": "", "bounds": wanted.get("bounds")} for name in columns]


def _whole_numbers(encoder: Encoder, reading: ConvertedRows, dtype: str) -> np.ndarray:
    """The values of an input of 64 bits. They are read as integers if floats would round them."""
    array = encoder.whole(reading)
    if np.count_nonzero(np.abs(array) >= _EXACT_FLOATS):
        with suppress(ValueError):  # other cells than whole numbers are refused later
            return np.column_stack([texts(reading.table(name).columns[name]).cast(dtype) for name in reading.names])
    return array


def _are_positions(names: Sequence[str]) -> bool:
    return list(names) == list(map(str, range(len(names))))


def _is_number(text: str | None) -> bool:
    return text is not None and numbers.looks_like(text)
