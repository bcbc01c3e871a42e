"""Reads files as the inputs of a model, by the rules that are stored with it."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from polyshare.data import encoding, layout, text_inputs
from polyshare.data.files import charsets, formats, parts, records
from polyshare.data.files.header import Expected
from polyshare.data.files.sources import Source, naming
from polyshare.data.options import LAYOUT, Options
from polyshare.data.report import ReadingReport, Topic, Unreadable, counted, listed
from polyshare.data.rules import Rules
from polyshare.data.table import Table, texts

Input = Mapping[str, Any]  # name, dtype, shape and perhaps range, as in signature.json
EXACT_FLOATS = 2**53  # a float64 holds every whole number below this
_FREE_SIZE = 224  # pixels, if the model takes images of any size
_CHANNELS = (1, 3)  # grey and RGB
_UNIT_RANGE, _BYTE_RANGE = (0, 1), (0, 255)  # the usual ranges of pixels


class RulesWithInputs(Rules):
    """A model's rules with its inputs, as in signature.json."""

    inputs: Sequence[Input]


@dataclass(frozen=True)
class Values:
    """Arrays by input, not yet cast or shaped. `table` is their origin, and `columns` that of each input's values."""

    arrays: dict[str, np.ndarray]
    table: Table | None = None
    columns: dict[str, list[str]] = field(default_factory=dict)

    def gap(self, row: int, file: str) -> str | None:
        """The place of a row's first value that is missing or infinite."""
        for name, array in self.arrays.items():
            if array.dtype.kind == "f":
                for at in np.flatnonzero(~np.isfinite(np.atleast_1d(array)[row : row + 1])):
                    if self.table is None:
                        return f"{file}, row {row + 1}, value {at + 1} of {name}"
                    return self.table.where(row, self.columns[name][at])
        return None


@dataclass(frozen=True)
class Reader:
    """Reads for one model. All methods raise Unreadable."""

    inputs: Sequence[Input]
    encoding: encoding.Encoding
    columns: Sequence[str]  # of the training data
    had_header: bool
    target: str | None
    options: Options
    report: ReadingReport
    labelled: bool = False  # whether a further last column is the target
    texts: Mapping[str, Sequence[text_inputs.Rule]] = field(default_factory=dict)  # for each column of an input
    targets: Sequence[str] = ()  # instead of `target`, if the model has several

    @classmethod
    def of(
        cls, signature: RulesWithInputs, report: ReadingReport, parameters: Mapping[str, str] = {}, *, own: bool = False
    ) -> Reader:
        """From a signature's inputs, encoding, texts, target and reading. `own` data are the training data."""
        reading = signature.get("reading") or {}
        stored = reading.get("parameters", {})
        kept = {name: value for name, value in stored.items() if own or name not in (*LAYOUT, "decimal")}
        options = replace(Options.of({**kept, **parameters}), trained_decimal=reading.get("decimal"))
        target = None if signature.get("target") is None else str(signature["target"])
        features = signature.get("encoding") or []
        is_numbered = all(map(str.isdecimal, [*encoding.columns_of(features), target or "0"]))
        had_header = reading.get("header", not is_numbered)
        columns, texts = reading.get("columns", []), signature.get("texts") or {}
        reader = cls(signature["inputs"], features, columns, had_header, target, options, report, texts=texts)
        return replace(reader, targets=signature.get("targets") or ())

    def read(self, source: Source, most: int | None = None) -> Values:
        """The values in a file; of a table at most `most` rows."""
        return self.arrays(source) or self.of_table(self.table(source, most))

    def arrays(self, source: Source) -> Values | None:
        """The values in a file of arrays, or of an image; None if the file is a table."""
        if source.suffix in layout.IMAGES:
            return Values(self._image(source))
        if source.suffix in layout.ARRAYS:
            return Values(self._named(source, formats.arrays(source)))
        if source.suffix == ".json" and (arrays := self._json(source)) is not None:
            return Values(self._named(source, arrays))
        return None

    def table(self, source: Source, most: int | None = None, *, partial: bool = False) -> Table:
        return formats.read(source, self.options, self.report, self.expected(), most=most, partial=partial)

    def tables(self, source: Source) -> Iterable[Table]:
        """The table in a file. A long one comes in parts, if its format allows that."""
        return parts.read(source, self.options, self.report, self.expected())

    def expected(self) -> Expected:
        """The hints for finding the header of a table."""
        names = encoding.columns_of(self.encoding) or self.text_columns() or [one["name"] for one in self.inputs]
        takes_one_text = [one["dtype"] for one in self.inputs] == ["string"] and _width(self.inputs[0]) == 1
        if self.encoding:
            return Expected(
                names=names if self.had_header else (),
                categories={one["equals"] for one in self.encoding if "equals" in one},
                bare=not self.had_header,
                texts=takes_one_text,
                every_row=not self.labelled,
            )
        takes_numbers = all(one["dtype"] != "string" for one in self.inputs)
        return Expected(
            names=names,
            bare=not self.labelled,
            numbers=takes_numbers,
            texts=takes_one_text,
            every_row=not self.labelled,
        )

    def named(self, table: Table) -> Table:
        """The table with the encoding's column names. If it or the training had no header, positions decide."""
        used = encoding.columns_of(self.encoding)
        unlabelled = [name for name in self.columns if name != self.target]
        return encoding.by_position(table, [self.trained_columns(), unlabelled, used], self.report)

    def trained_columns(self) -> list[str]:
        """The columns of the training data in their order, with the target."""
        whole = list(self.columns) or [
            *encoding.columns_of(self.encoding),
            *(self.targets or [self.target or "target"]),
        ]
        if not self.columns and all(map(str.isdecimal, whole)):  # format 2 doesn't list the columns
            return [str(at) for at in range(max(map(int, whole)) + 1)]
        return whole

    def of_table(self, table: Table) -> Values:
        if self.encoding:
            if self._can_be_x(table):
                with suppress(Unreadable):
                    return self._by_position(table)
            table = self._to_encode(table)
            return self._encoded(encoding.apply(self.encoding, table, self.options, self.report), table)
        columns = self._by_name(table)
        return self._by_position(table) if columns is None else self._values(table, columns)

    def sources(self, table: Table) -> list[list[str]] | None:
        """For each input, the table's column for each of its values; None if positions decide. No cell is read."""
        if not self.encoding:
            return self._by_name(table)
        if self._to_encode(table).columns.keys() != table.columns.keys() or len(self.inputs) > 1:
            return None
        used = encoding.columns_of(self.encoding)
        own = dict(zip(used, encoding.match(table, used), strict=True))
        return [[own[one["column"]] for one in self.encoding]]

    def batches(self, table: Table, cells: int) -> Iterator[Values]:
        """Like `of_table`, in batches of about this many values."""
        if self.encoding and not self._can_be_x(table):
            size, table = max(1, cells // len(self.encoding)), self._to_encode(table)
            for number, x in enumerate(encoding.batches(self.encoding, table, self.options, self.report, size)):
                yield self._encoded(x, table.rows(number * size, (number + 1) * size))
            return
        whole = self.of_table(table)
        if whole.table is None:
            yield whole
            return
        size = max(1, cells // sum(map(len, whole.columns.values())))
        for start in range(0, len(table), size):
            arrays = {name: array[start : start + size] for name, array in whole.arrays.items()}
            yield Values(arrays, whole.table.rows(start, start + size), whole.columns)

    def _by_name(self, table: Table) -> list[list[str]] | None:
        """The columns of each input, if the table has names that the model knows."""
        if table.has_header and any(map(table.find, names := self.text_columns())):
            self._ignore(table, names)
            return [encoding.match(table, names)]
        names = [one["name"] for one in self.inputs]
        are_columns = all(
            _width(one) == 1 or (_width(one) is None and one["name"] in table.columns) for one in self.inputs
        )
        if table.has_header and are_columns and any(map(table.find, names)):
            self._ignore(table, names)
            return [[name] for name in encoding.match(table, names)]
        return None

    def _can_be_x(self, table: Table) -> bool:
        """Whether a table may hold the rows of X itself."""
        used = encoding.columns_of(self.encoding)
        return not table.has_header and len(used) < len(self.encoding) == len(table.columns)

    def _to_encode(self, table: Table) -> Table:
        table = self.named(table)
        self._ignore(table, [*encoding.columns_of(self.encoding), *self.columns])
        return table

    def _encoded(self, x: np.ndarray, table: Table) -> Values:
        name = self._only(table.file)["name"]
        return Values({name: x}, table, {name: [one["column"] for one in self.encoding]})

    def text_columns(self) -> list[str]:
        """The names of the columns of the only input, if it takes texts and the model knows their names."""
        rules = self.texts.get(self.inputs[0]["name"], []) if len(self.inputs) == 1 else []
        return [rule["column"] for rule in rules if "column" in rule]

    def _by_position(self, table: Table) -> Values:
        """Give the columns to the inputs in their order."""
        widths = [_width(one) for one in self.inputs]
        wanted = None if None in widths else sum(filter(None, widths))
        table = table.padded(wanted or 0)
        needs_names = wanted is None or (table.has_header and not self.labelled)
        if len(widths) > 1 and needs_names:
            encoding.match(table, [one["name"] for one in self.inputs])  # raises for a missing column
        names = self._input_columns(table, wanted)
        if wanted is not None and wanted != len(names):
            return self._one_sample(table, names, wanted)
        if table.has_header:
            self._ignore(table, names)
            self.report.notice(f"the model has no names for the columns of {table.file}: they are taken in their order")
        ends = np.cumsum([0, *(width or len(names) for width in widths)])
        return self._values(table, [names[ends[at] : ends[at + 1]] for at in range(len(widths))])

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

    def _one_sample(self, table: Table, names: list[str], wanted: int) -> Values:
        """Read all lines as one sample, such as an image. Raises Unreadable if they don't have the `wanted` values."""
        if len(self.inputs) > 1 or table.has_header or len(table) * len(names) != wanted:
            raise Unreadable(f"{table.file} has {counted(len(names), 'column')}, but the model takes {wanted}")
        arrays = self._values(table, [names]).arrays
        return Values({name: array.reshape(1, -1) for name, array in arrays.items()})

    def _values(self, table: Table, columns: list[list[str]]) -> Values:
        arrays, origins = {}, {}
        for one, names in zip(self.inputs, columns, strict=True):
            if one["dtype"] == "string":
                rules = zip(names, self.texts.get(one["name"]) or [{}] * len(names), strict=True)
                cells = [text_inputs.read(table, name, rule, self.options, self.report) for name, rule in rules]
                array = np.column_stack(cells)
            else:
                array = encoding.apply([{"column": name} for name in names], table, self.options, self.report)
                if one["dtype"] in ("int64", "uint64") and np.any(np.abs(array) >= EXACT_FLOATS):
                    with suppress(ValueError):  # other cells than whole numbers are refused later
                        array = np.column_stack([texts(table.columns[name]).cast(one["dtype"]) for name in names])
            arrays[one["name"]], origins[one["name"]] = array, names
        return Values(arrays, table, origins)

    def _ignore(self, table: Table, known: Sequence[str]) -> None:
        found = set(map(table.find, [*known, self.target or "", *self.targets]))
        if others := [repr(name) for name in table.columns if name not in found]:
            self.report.add(Topic.LEFT_OUT, f"column {listed(others)} of {table.file}, which the model doesn't use")

    def _json(self, source: Source) -> dict[str, np.ndarray] | None:
        """The arrays in a JSON document; None if it is a table."""
        text = charsets.utf8(source.name, source.read(), self.options.charset, self.report, partial=False)
        with naming(source.name):
            if records.has_lines(text):
                return None
            value = records.parse(source.name, bytes(text))
            if isinstance(value, dict):
                return self._json_inputs(value)
            if isinstance(value, list) and value and isinstance(value[0], dict):
                if not all(isinstance(row, dict) and row.keys() == value[0].keys() for row in value):
                    return None
                return self._json_inputs({name: [row[name] for row in value] for name in value[0]})
            array = np.array(value)
            if array.dtype == object:
                array = array.astype(str).astype(np.float64)
            return {"X": array}

    def _json_inputs(self, fields: dict[str, Any]) -> dict[str, np.ndarray] | None:
        """The fields of a JSON object as arrays; None if they are the columns of a table, and not inputs."""
        are_inputs = fields.keys() <= {one["name"] for one in self.inputs}
        if not (are_inputs or len(fields) == len(self.inputs) == 1):
            return None
        arrays = {name: np.array(values) for name, values in fields.items()}
        is_only_column = len(encoding.columns_of(self.encoding)) == 1 and self.inputs[0]["name"] not in fields
        has_text_rules = any(self.texts.values()) and all(array.ndim == 1 for array in arrays.values())
        if (
            is_only_column
            or (has_text_rules and self._are_columns(fields))
            or any(array.dtype == object for array in arrays.values())
        ):
            return None
        return arrays

    def _are_columns(self, fields: Iterable[str]) -> bool:
        """Whether each field has one value of each row, and not the values of one row."""
        return set(fields) <= {*self.text_columns(), *(one["name"] for one in self.inputs if _width(one) == 1)}

    def _named(self, source: Source, arrays: dict[str, np.ndarray]) -> dict[str, np.ndarray]:
        names = [one["name"] for one in self.inputs]
        if arrays.keys() <= set(names) or arrays.keys() >= set(names):
            return {name: arrays[name] for name in names if name in arrays}
        if len(arrays) > 1 and "X" not in arrays:
            raise Unreadable(f"{source.name} has {listed(arrays)}, where the inputs are {listed(names)}")
        x = arrays.get("X", next(iter(arrays.values())))
        if self.labelled and len(names) > 1 and x.shape[1:] == (len(names),):
            return {name: x[:, [at]] for at, name in enumerate(names)}
        return {self._only(source.name)["name"]: x}

    def _image(self, source: Source) -> dict[str, np.ndarray]:
        from polyshare.data.files import images  # late: only the models of images need Pillow

        one = self._only(source.name)
        if not takes_images(self.inputs):
            raise Unreadable(f"{source.name} is an image, but the model takes rows of {one['shape'][1:]}")
        shape = [size if isinstance(size, int) else _FREE_SIZE for size in one["shape"][1:]]
        channels_first = shape[0] in _CHANNELS
        if channels_first:
            channels, height, width = shape
        else:
            height, width, channels = shape
        pixels = images.read(source, (height, width), channels)
        default = _BYTE_RANGE if "int" in one["dtype"] else _UNIT_RANGE
        stated = np.array(one.get("range") or default, np.float32)
        low, high = stated.min(), stated.max()
        if not one.get("range") or (low, high) not in (_UNIT_RANGE, _BYTE_RANGE):
            self.report.warn(
                f"pixels are scaled to {low:g} to {high:g}, and not normalised by channel: state the input's range in "
                "the model's signature.json, or pass arrays"
            )
        scaled = low + pixels / (np.float32(255) / (high - low))
        if not channels_first:
            scaled = scaled.transpose(1, 2, 0)
        return {one["name"]: scaled[np.newaxis]}

    def _only(self, file: str) -> Input:
        if len(self.inputs) > 1:
            raise Unreadable(f"{file}: name its input (NAME=FILE): {listed(one['name'] for one in self.inputs)}")
        return self.inputs[0]


def takes_images(inputs: Sequence[Input]) -> bool:
    """Whether a model has one input of images, with one or three channels first or last."""
    shape = inputs[0]["shape"] if len(inputs) == 1 else []
    return len(shape) == 4 and (shape[1] in _CHANNELS or shape[3] in _CHANNELS)


def first_nan(arrays: Iterable[np.ndarray]) -> int | None:
    """The first row in which an array has NaN."""
    first = None
    for array in arrays:
        if array.dtype.kind == "f" and np.count_nonzero(gaps := np.isnan(array)):
            row = int(np.nonzero(np.atleast_1d(gaps))[0][0])
            first = row if first is None else min(first, row)
    return first


def _width(one: Input) -> int | None:
    """The values per row; None if the model takes any number."""
    inner = one["shape"][1:]
    return math.prod(inner) if all(isinstance(size, int) for size in inner) else None
