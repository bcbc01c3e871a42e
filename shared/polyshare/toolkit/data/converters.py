"""Converts each kind of column into its features, which polyshare.toolkit.data.encoding describes.

A converter is prepared once for a model. Its `read` parses any number of rows, from a file or from Python's objects,
into a form that is far smaller than the features. Its `write` then puts some of these rows into the feature matrix X. A
*gap* is a missing value.

Most requests have one row, where each call of numpy costs more than its work. So masks are searched as bytes.
"""

from __future__ import annotations

import datetime
import itertools
import math
import re
import struct
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from operator import itemgetter
from typing import Any, Protocol

import numpy as np

from polyshare.toolkit.data import bounds, number_columns
from polyshare.toolkit.data.cells import categories, doubts, moments, numbers, prose, time_units, times, words, zones
from polyshare.toolkit.data.object_rows import ObjectRows, Rows, texts_of
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import FarValues, ReadingReport, Unreadable, listed
from polyshare.toolkit.data.table import Table, as_text

Features = Sequence[Mapping[str, Any]]
_ISO = re.compile(r"\d{4}-\d\d-\d\d([T ]([01]\d|2[0-3]):\d\d(:\d\d(\.\d{1,6})?)?(Z|[-+]\d\d:\d\d)?)?", re.ASCII)
_EPOCH = datetime.date(1970, 1, 1).toordinal()
_DATES_AT_ONCE = 2**14  # their waves need several times the memory of their features
_MANY_DATES = 1000
_CURRENCY_SIGNS = {"usd": "$", "us$": "$", "eur": "€", "gbp": "£"}
_CODES = frozenset([*bounds.CODES, *(float(np.float32(code)) for code in bounds.CODES if code % 1)])
_MISSING = -2  # instead of the position of a category


@dataclass(slots=True)
class ConvertedRows:
    """The rows that are being converted, and the findings about them.

    `names` has, for each feature, the name that its column has in these rows.
    """

    rows: Rows
    names: Sequence[str]
    report: ReadingReport
    known: Mapping[str, numbers.Numbers] = field(default_factory=dict)  # columns that were read as numbers already
    gaps: dict[str, bytes] = field(default_factory=dict)  # of each column that has any: whether each row has one
    written: dict[str, np.ndarray] = field(default_factory=dict)  # the numbers of columns before a unit's conversion
    unknown_units: list[str] = field(default_factory=list)  # the problem of each column that `same_units` would accept

    def table(self, name: str) -> Table:
        """A table that contains this column, for the parsers of text cells."""
        return self.rows if isinstance(self.rows, Table) else self.rows.table(name)

    def table_of_numbers(self, name: str) -> Table:
        """Like `table`, with the decimal mark that all columns show."""
        if isinstance(self.rows, Table):
            return self.rows
        return replace(self.rows.table(name), decimal_marks=[self.rows.decimal_mark()])

    def count(self, marked: bytes, name: str, noun: str, detail: str) -> None:
        """Add a notice about the rows of a column that are `marked` with 1, if there are any."""
        if (first := marked.find(True)) >= 0:
            self.report.count(marked.count(True), noun, detail, self.rows.where(first, name), (self.rows.file, name))

    def count_gaps(self, marked: bytes, name: str, feature: Mapping[str, Any]) -> None:
        """Record the rows of a column that have a missing value. Report them, unless the model itself imputes them."""
        if True not in marked:
            return
        self.gaps[name] = marked
        if feature.get("imputed"):
            return
        self.count(marked, name, "missing value", ", filled with the training median" if "missing" in feature else "")

    def check_rows(self, columns: int) -> None:
        """Raises Unreadable if a row has a gap in each of the model's columns, which have all been read."""
        if len(self.gaps) < columns:
            return
        is_empty = np.all([np.frombuffer(marked, bool) for marked in self.gaps.values()], axis=0)
        if is_empty.any():
            raise Unreadable(
                f"{self.rows.where(int(is_empty.argmax()))} has no value in any column that the model takes "
                f"({listed(self.gaps, 4)}). Fill the row or remove it. To answer such rows, use --param empty_rows=true"
            )

    def check_units(self) -> None:
        """Raises one Unreadable for all unknown units, because the remedy `same_units` applies to every column."""
        if self.unknown_units:
            raise number_columns.unknown_units(self.unknown_units)

    def count_far(self, marked: bytes, name: str, feature: Mapping[str, Any]) -> None:
        """Report the rows of a column whose values are far outside the bounds of its feature."""
        unit = "line" if isinstance(self.rows, Table) and self.rows.separator else "row"
        stated = feature.get("bounds") or feature.get("clock") or feature["years"]
        found = FarValues(feature["column"], stated, self.rows.where(marked.index(True), name), unit)
        found = self.report.far_values.setdefault((self.rows.file, name), found)
        found.add(marked.count(True), itertools.compress(self.rows.lines, marked))


class ColumnConverter(Protocol):
    """`read` raises Unreadable. `write` fills the converter's features of all rows of `x`, from row `start` on."""

    def read(self, reading: ConvertedRows) -> Any: ...

    def write(self, values: Any, start: int, x: np.ndarray) -> None: ...


class NumberConverter:
    """Neighbouring columns of numbers. They are converted together, because each call of numpy has a fixed cost."""

    def __init__(self, features: Features, positions: Sequence[int], options: Options) -> None:
        self.span = slice(positions[0], positions[-1] + 1)
        self._features, self._options = features, options
        self._pack = struct.Struct(f"{len(features)}d").pack
        lowest, highest = zip(*map(bounds.usual_limits, features), strict=True)
        self._lowest, self._highest = np.array([lowest]), np.array([highest])
        self._has_bounds = any(map(math.isfinite, (*lowest, *highest)))
        self._fillings = np.array([[feature.get("missing", np.nan) for feature in features]])
        self._units = number_columns.units_of(features, options)
        self._percentages = [at for at, feature in enumerate(features) if feature.get("unit") == "%"]
        codes = (words.missing_numbers(options.for_column(feature["column"])) for feature in features)
        self._codes = [(at, own) for at, own in enumerate(codes) if own]
        columns = list(enumerate(feature["column"] for feature in features))
        self._durations = [at for at, column in columns if options.trained.duration_unit(column)]
        self._unix_times = [(at, unit) for at, column in columns if (unit := options.trained.unix_unit(column))]
        self._missing_days = [
            (at, span)
            for at, unit in self._unix_times
            for span in time_units.missing_spans(options.for_column(features[at]["column"]), unit)
        ]

    def read(self, reading: ConvertedRows, room: np.ndarray | None = None) -> np.ndarray:
        """The numbers of these columns, with gaps filled.

        They may be written to the array `room`, which saves a copy.
        """
        names = reading.names[self.span]
        if isinstance(reading.rows, ObjectRows):
            block = self._of_objects(reading, reading.rows, names)
        else:
            block = np.empty((len(reading.rows), len(names)), order="F") if room is None else room
            for at, name in enumerate(names):
                block[:, at] = self._of_table(reading, at, name)
        self.complete(block, reading)
        return block

    def complete(self, block: np.ndarray, reading: ConvertedRows) -> None:
        """Fill the gaps among these numbers. Report the gaps, and the values far outside the training's bounds."""
        for at, codes in self._codes:
            block[words.are_codes(self._as_written(block, reading, at), codes), at] = np.nan
        for at, span in self._missing_days:
            block[time_units.are_within(block[:, at], [span]), at] = np.nan
        if reading.written:
            self._refuse_converted_codes(block, reading)
        if self._has_bounds:
            for at, marked in _marked_columns((block < self._lowest) | (block > self._highest)):
                self._refuse_codes(self._as_written(block, reading, at), np.frombuffer(marked, bool), reading, at)
                self._refuse_unset_clock(block[:, at], reading, at)
                reading.count_far(marked, reading.names[self.span.start + at], self._features[at])
        if False not in np.isfinite(block).tobytes("A"):
            return
        self._refuse_infinities(block, reading)
        is_gap = np.isnan(block)
        np.copyto(block, self._fillings, where=is_gap)
        for at, marked in _marked_columns(is_gap):
            reading.count_gaps(marked, reading.names[self.span.start + at], self._features[at])

    def write(self, values: np.ndarray, start: int, x: np.ndarray) -> None:
        x[:, self.span] = values[start : start + len(x)]

    def _as_written(self, block: np.ndarray, reading: ConvertedRows, at: int) -> np.ndarray:
        return reading.written.get(reading.names[self.span.start + at], block[:, at])

    def _refuse_converted_codes(self, block: np.ndarray, reading: ConvertedRows) -> None:
        """Refuse the negative codes that the conversion of their unit has moved within the limits."""
        for at, name in enumerate(reading.names[self.span]):
            if name in reading.written:
                is_far = bounds.are_far_below(self._features[at], block[:, at], reading.written[name])
                self._refuse_codes(reading.written[name], is_far, reading, at)

    def _refuse_codes(self, values: np.ndarray, is_far: np.ndarray, reading: ConvertedRows, at: int) -> None:
        """Raises Unreadable if a far value of column `at` looks like an error code, and is not declared as `valid`."""
        feature, far = self._features[at], values[is_far]
        huge = filter(math.isfinite, far[np.abs(far) >= bounds.HUGE].tolist())
        codes = _CODES.intersection(far.tolist()).union(huge)
        for code in itertools.filterfalse(self._options.is_valid, sorted(codes)):
            low, high = feature.get("bounds") or feature["clock"]
            text = words.spelled_code(code)
            where = self._where(is_far & (values == code), reading, at)
            problem = f"looks like an error code: the training's range is {low:.15g} to {high:.15g}"
            advice = doubts.advice(feature["column"], [text], [code], self._options)
            raise Unreadable(f"{where} has {text}, which {problem}. {advice}")

    def _refuse_unset_clock(self, values: np.ndarray, reading: ConvertedRows, at: int) -> None:
        unit = dict(self._unix_times).get(at)
        if unit is None or self._options.is_valid(bounds.UNIX_YEAR):
            return
        is_unset = np.abs(values) < bounds.unset_unix_time(self._features[at], time_units.PER_SECOND[unit])
        if is_unset.any():
            days = time_units.days_of(values[is_unset], unit)
            advice = doubts.advice(self._features[at]["column"], days, [bounds.UNIX_YEAR], self._options)
            raise Unreadable(
                f"{self._where(is_unset, reading, at)} has {words.spelled_code(float(values[is_unset][0]))}, which is "
                f"a Unix time of 1970, as that of an unset clock is. {advice}"
            )

    def _refuse_infinities(self, block: np.ndarray, reading: ConvertedRows) -> None:
        """Refuse infinite values. The message doesn't suggest `valid`, because most models can't answer them."""
        for infinity in itertools.filterfalse(self._options.is_valid, (math.inf, -math.inf)):
            for at, _ in _marked_columns(block == infinity):
                where = self._where(block[:, at] == infinity, reading, at)
                advice = doubts.advice(self._features[at]["column"], [str(infinity)], (), self._options)
                raise Unreadable(f"{where} has {infinity}, which is no finite number. {advice}")

    def _where(self, is_marked: np.ndarray, reading: ConvertedRows, at: int) -> str:
        return reading.rows.where(int(is_marked.argmax()), reading.names[self.span.start + at])

    def _of_objects(self, reading: ConvertedRows, rows: ObjectRows, names: Sequence[str]) -> np.ndarray:
        cells_of = itemgetter(*names) if len(names) > 1 else lambda row: (row[names[0]],)
        with_texts = set(self._durations)  # positions of the columns that need the parser of text cells
        packed = bytearray()
        for row in rows.cells:
            try:
                cells = cells_of(row)
            except KeyError:
                cells = tuple(map(row.get, names))
            try:
                packed += self._pack(*cells)
            except struct.error:
                packed += self._packed_with_gaps(cells, with_texts)
        block: np.ndarray = np.ndarray((len(rows.cells), len(names)), np.float64, packed)
        for at in self._percentages:
            if not number_columns.are_shares(block[:, at], self._features[at]):
                with_texts.add(at)
        with_texts.update(at for at, unit in self._unix_times if time_units.in_other_unit(block[:, at], unit).any())
        for at in sorted(with_texts):
            block[:, at] = self._of_table(reading, at, names[at])
        return block

    def _packed_with_gaps(self, cells: Sequence[Any], with_texts: set[int]) -> bytes:
        """The bytes of a row, with NaN for each cell that is no number. The positions of texts join `with_texts`."""
        nan = math.nan
        try:
            return self._pack(*[nan if cell is None else cell for cell in cells])
        except struct.error:
            others = {at for at, cell in enumerate(cells) if not _is_float(cell)}
        with_texts.update(at for at in others if cells[at] not in (None, ""))
        return self._pack(*(nan if at in others else cell for at, cell in enumerate(cells)))

    def _of_table(self, reading: ConvertedRows, at: int, name: str) -> np.ndarray:
        feature, table = self._features[at], reading.table_of_numbers(name)
        found = number_columns.in_unit(table, name, feature, self._units[at], self._options, reading.known.get(name))
        if found.currency and _currency(found.currency) != _currency(feature.get("currency", found.currency)):
            where = table.where(int(np.argmax(~np.isnan(found.values))), name)
            raise Unreadable(f"{where} is in {found.currency}, but the training data were in {feature['currency']}")
        if found.currency and feature.get("exact_unit") and not feature.get("currency"):
            raise Unreadable(
                f"column {name!r} of {table.file} has amounts in {found.currency}, but the training data had "
                f"{feature['unit']}. Write the values in {feature['unit']}"
            )
        if problem := number_columns.unit_problem(table, name, found, self._units[at]):
            reading.unknown_units.append(problem)
            return np.full(len(table), np.nan)
        if found.written is not None:
            reading.written[name] = found.written
        return number_columns.checked(table, name, feature, self._options, reading.report, found)


class CategoryConverter:
    """Converts a column of categories to one-hot features.

    `read` returns the category of each different text, and for each row the position of its text.
    """

    def __init__(self, features: Features, positions: Sequence[int], options: Options) -> None:
        texts = [feature["equals"] for feature in features]
        self._positions, self._index, self._known = positions, _index(positions), categories.Categories(texts)
        self._absent = words.missing_texts(options.for_column(features[0]["column"]))
        self._of_gaps = next((code for code, feature in enumerate(features) if feature.get("missing")), _MISSING)
        self._gap_notice = ", in no category"
        if self._of_gaps != _MISSING:
            self._gap_notice = f", read as the category {texts[self._of_gaps]!r}, which pandas turns into NaN"
        elif lost := sorted(categories.LOST_BY_PANDAS.intersection(texts)):
            self._gap_notice += f" (pandas turns the category {lost[0]!r} into NaN, unless keep_default_na=False)"

    def read(self, reading: ConvertedRows) -> tuple[list[int], Sequence[int]]:
        name = reading.names[self._positions[0]]
        texts, rows = texts_of(reading.rows, name)
        codes = list(map(self._code, texts))
        if _MISSING in codes:
            reading.gaps[name] = _marked(codes, _MISSING, rows)
            reading.count(reading.gaps[name], name, "missing value", self._gap_notice)
            codes = [self._of_gaps if code == _MISSING else code for code in codes]
        if categories.UNKNOWN in codes:
            reading.count(_marked(codes, categories.UNKNOWN, rows), name, "rare or unknown text", ", in no category")
        return codes, rows

    def write(self, values: tuple[list[int], Sequence[int]], start: int, x: np.ndarray) -> None:
        codes, rows = values
        if len(codes) > 1:
            found = np.take(codes, rows[start : start + len(x)])
            x[:, self._index] = found[:, np.newaxis] == np.arange(len(self._positions))
            return
        x[:, self._index] = 0
        if codes[0] >= 0:
            x[:, self._positions[codes[0]]] = 1

    def _code(self, cell: str) -> int:
        text = words.trimmed(cell)
        if text in self._absent and text not in self._known:
            return _MISSING
        return self._known.position(text)


class Words:
    """Converts a column of free text to the TF-IDF weights of its words."""

    def __init__(self, features: Features, positions: Sequence[int], _options: Options) -> None:
        self._first, self._index, self._positions = positions[0], _index(positions), np.array(positions)
        known = [feature["word"] for feature in features]
        self._vocabulary = prose.Vocabulary(known, [feature["idf"] for feature in features])

    def read(self, reading: ConvertedRows) -> prose.SparseWeights:
        rows, name = reading.rows, reading.names[self._first]
        texts = prose.each_text(rows.columns[name]) if isinstance(rows, Table) else map(as_text, rows.column(name))
        found = self._vocabulary.weights(texts)
        if True in found.empty_rows:
            reading.count(found.empty_rows, name, "text", " without a known word")
            different, positions = texts_of(rows, name)
            reading.gaps[name] = np.take([not text for text in different], positions).tobytes()
        return found

    def write(self, values: prose.SparseWeights, start: int, x: np.ndarray) -> None:
        if len(x) < len(values.empty_rows):
            values = values.part(start, start + len(x))
        x[:, self._index] = 0
        x[values.rows, self._positions.take(values.columns)] = values.values


class DateConverter:
    """Converts a column of dates or times to its features. `read` returns days since 1970."""

    def __init__(self, features: Features, positions: Sequence[int], options: Options) -> None:
        self._first, self._positions = positions[0], _index(positions)
        self._features, self._options = features, options
        self._of_days = times.TimeFeatures(features)
        self._of_gaps = np.array([feature.get("missing", 0.0) for feature in features])
        self._absent = words.missing_values(options.for_column(features[0]["column"]))
        self._earliest, self._latest = bounds.limits_of_days(features[0])
        self._unset_clocks = bounds.unset_clocks(features[0])
        self._local = moments.with_stated_zone(features[0], options)
        self._needs_time = moments.needs_time(features, options)
        self._usual = bounds.usual_days(features[0])

    def read(self, reading: ConvertedRows) -> np.ndarray:
        name = reading.names[self._first]
        days = self._of_objects(reading, reading.rows, name) if isinstance(reading.rows, ObjectRows) else None
        if days is None:
            days = moments.times_of(reading.table(name), name, self._features, self._options, reading.report)
        reading.count_gaps(np.isnan(days).tobytes(), name, self._features[0])
        if True not in ((days < self._usual[0]) | (days > self._usual[1])).tobytes():
            return days
        moments.check_clocks(reading.table(name), name, days, self._unset_clocks, self._options)
        is_far = (days < self._earliest) | (days > self._latest)
        if True in (marked := is_far.tobytes()):
            reading.count_far(marked, name, self._features[0])
        return days

    def write(self, values: np.ndarray, start: int, x: np.ndarray) -> None:
        for first in range(0, len(x), _DATES_AT_ONCE):
            part = x[first : first + _DATES_AT_ONCE]
            days = values[start + first : start + first + len(part)]
            if len(days) < _MANY_DATES:
                part[:, self._positions] = self._features_of(days)
            else:  # most columns repeat their dates
                different, rows = np.unique(days, return_inverse=True)
                part[:, self._positions] = self._features_of(different).T.take(rows, axis=1).T

    def _features_of(self, days: np.ndarray) -> np.ndarray:
        found = self._of_days(days)
        found[np.isnan(days)] = self._of_gaps
        return found

    def _of_objects(self, reading: ConvertedRows, rows: ObjectRows, name: str) -> np.ndarray | None:
        """The days since 1970 of date objects and ISO texts; None if the column needs the general parser of dates."""
        if self._features[0].get("time") == "hour":  # times without dates
            return None
        days, without_zone = [], bytearray()
        for cell in rows.column(name):
            if cell is None:
                days.append(math.nan)
                without_zone.append(False)
                continue
            written = self._written(text := as_text(cell))
            moment = written and zones.local_time(written, self._local)
            if written is None or moment is None or (self._needs_time and ":" not in text):
                return None
            days.append(self._days(moment))
            without_zone.append(written.tzinfo is None and ":" in text)
        if detail := moments.without_zone(self._local):
            reading.count(bytes(without_zone), name, "time", detail)
        return np.array(days)

    def _written(self, text: str) -> datetime.datetime | None:
        if not _ISO.fullmatch(text) or text[:10] in self._absent:
            return None
        try:
            return datetime.datetime.fromisoformat(text)
        except ValueError:
            return None

    def _days(self, moment: datetime.datetime) -> float:
        day = float(moment.toordinal() - _EPOCH)
        if "part" in self._features[0]:  # these features take whole days
            return day
        seconds = (moment.second * 10**6 + moment.microsecond) / 10**6
        hours = moment.hour + moment.minute / 60 + seconds / 3600
        return day + hours / times.HOURS


BY_KIND: dict[str, Callable[[Features, Sequence[int], Options], ColumnConverter]] = {
    "numbers": NumberConverter,
    "categories": CategoryConverter,
    "texts": Words,
    "dates": DateConverter,
}


def _currency(text: str) -> str:
    return _CURRENCY_SIGNS.get(text, text)


def _marked(codes: list[int], code: int, rows: Sequence[int]) -> bytes:
    """For each row, whether its text has this code."""
    if len(codes) == 1:
        return bytes([codes[0] == code]) * len(rows)
    return np.equal(codes, code).take(rows).tobytes()


def _marked_columns(mask: np.ndarray) -> list[tuple[int, bytes]]:
    """The position and the bytes of each column of a mask that has a true value."""
    by_column, height = mask.tobytes("F"), len(mask)
    found = []
    end = 0
    while (first := by_column.find(True, end)) >= 0:
        at = first // height
        end = (at + 1) * height
        found.append((at, by_column[end - height : end]))
    return found


def _index(positions: Sequence[int]) -> slice | list[int]:
    """An index of numpy for these positions. A slice is far faster than a list."""
    are_neighbours = all(second == first + 1 for first, second in itertools.pairwise(positions))
    return slice(positions[0], positions[-1] + 1) if are_neighbours else list(positions)


def _is_float(cell: object) -> bool:
    """Whether a cell is a number that a float can hold."""
    return isinstance(cell, float) or (isinstance(cell, int) and abs(cell) < 2**1023)
