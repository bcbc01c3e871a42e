"""The fast path for small requests: converts a few rows to a model's inputs without building an Arrow table.

It takes only cells that have one meaning and cause no notice. It leaves all other rows to polyshare.data, and a
property test checks that both paths give the same answers.
"""

from __future__ import annotations

import datetime
import functools
import math
import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from polyshare.data import encoding
from polyshare.data.cells import times, words
from polyshare.data.inputs import EXACT_FLOATS, Reader
from polyshare.data.options import Options
from polyshare.data.report import ReadingReport, Refused
from polyshare.data.table import Table
from polyshare.inference.objects import TABLE
from polyshare.inference.tensors import Tensor, fitted

MAX_ROWS = 128  # a table is about as fast for more
_PLANS, _DAYS = 64, 4096  # that are cached
_ISO = re.compile(r"\d{4}-\d\d-\d\d(?:[T ](?:[01]\d|2[0-3]):\d\d(?::\d\d(?:\.\d{1,6})?)?Z?)?", re.ASCII)
_WORD = re.compile(r"[a-z0-9]+")
_EPOCH = datetime.date(1970, 1, 1).toordinal()

Rows = Sequence[dict[str, Any]]
Features = tuple[Sequence[int], Sequence[float]]  # positions in X and their values; the others are 0


class _NeedsReader(Exception):
    """A cell needs the reader of tables."""


@dataclass(frozen=True)
class _Plan:
    """How rows with certain columns become the inputs."""

    makers: dict[str, Callable[[Rows], np.ndarray]]  # by input
    unused: set[str]  # columns
    notices: list[str]


class FastPath:
    """Converts the rows of one model."""

    def __init__(self, reader: Reader, inputs: Sequence[Tensor]) -> None:
        self._reader, self._inputs = reader, inputs
        self._plan = functools.lru_cache(_PLANS)(self._make_plan)

    def convert(self, data: object) -> tuple[dict[str, np.ndarray], list[str]] | None:
        """The inputs and the notices for a row or a list of rows; None if they need the reader of tables."""
        rows = [data] if type(data) is dict else data
        if type(rows) is not list or not 0 < len(rows) <= MAX_ROWS or type(rows[0]) is not dict:
            return None
        names = tuple(rows[0])
        if any(type(row) is not dict or tuple(row) != names for row in rows) or (plan := self._plan(names)) is None:
            return None
        try:
            for name in plan.unused:
                for row in rows:
                    _check_unused(row[name])
            return {name: make(rows) for name, make in plan.makers.items()}, plan.notices
        except _NeedsReader:
            return None

    def _make_plan(self, names: tuple[Any, ...]) -> _Plan | None:
        """Let the reader match the names. None if they are unusual, or if the model needs the table."""
        if not all(type(name) is str and name.isprintable() and name and name == name.strip() for name in names):
            return None
        reader = replace(self._reader, report=ReadingReport())
        try:
            sources = reader.sources(Table(TABLE, dict.fromkeys(names), np.zeros(0)))
            if sources is None:
                return None
            makers = {one.name: self._maker(one, own) for one, own in zip(self._inputs, sources, strict=True)}
        except (Refused, _NeedsReader):
            return None
        return _Plan(makers, set(names).difference(*sources), reader.report.text())

    def _maker(self, wanted: Tensor, columns: list[str]) -> Callable[[Rows], np.ndarray]:
        """`columns` has the column of each value of the input."""
        features = self._reader.encoding
        options = {name: self._reader.options.for_column(name) for name in set(columns)}
        if wanted.width != len(columns) or not wanted.shape:
            raise _NeedsReader
        if features:
            if not wanted.dtype.startswith("float"):
                raise _NeedsReader
            encoders = []
            for positions in encoding.places_of(features).values():
                name, own = columns[positions[0]], [features[at] for at in positions]
                encoders.append((name, _encoder(own, positions, wanted.dtype, options[name])))
            return functools.partial(_encoded, wanted, len(features), encoders)
        if wanted.dtype == "string":
            rules = self._reader.texts.get(wanted.name) or [{}] * len(columns)
            ruled = zip(columns, rules, strict=True)
            readers = [_date_text if rule.get("dates") else _text(options[name]) for name, rule in ruled]
        else:
            readers = [_number(wanted.dtype, options[name]) for name in columns]
        return functools.partial(_direct, wanted, list(zip(columns, readers, strict=True)))


def _encoded(wanted: Tensor, width: int, encoders: list[tuple[str, Any]], rows: Rows) -> np.ndarray:
    x = np.zeros((len(rows), width), wanted.dtype)
    for at, row in enumerate(rows):
        positions: list[int] = []
        values: list[float] = []
        for name, encode in encoders:
            places, found = encode(row[name])
            positions += places
            values += found
        x[at].put(positions, values)
    return fitted(x, wanted) if len(wanted.shape) != 2 else x


def _direct(wanted: Tensor, readers: list[tuple[Any, Any]], rows: Rows) -> np.ndarray:
    values = [read(row[name]) for row in rows for name, read in readers]
    array = np.array(values, object if wanted.dtype == "string" else wanted.dtype).reshape(len(rows), -1)
    return fitted(array, wanted) if len(wanted.shape) != 2 else array


def _encoder(features: encoding.Encoding, places: list[int], dtype: str, options: Options) -> Callable[[Any], Features]:
    kind = encoding.kind_of(features[0])
    if kind == "categories":
        return _category(features, places)
    if kind == "texts":
        return _words(features, places)
    if kind == "dates":
        return _date(features, places, options)
    number = _number(dtype, options, most=1 if features[0].get("unit") == "%" else math.inf)
    return lambda cell: (places, [number(cell)] * len(places))


def _number(dtype: str, options: Options, most: float = math.inf) -> Callable[[Any], Any]:
    if dtype.startswith("float"):
        kinds: tuple[type, ...] = (int, float)
        low, high = float(np.finfo(dtype).min), float(np.finfo(dtype).max)
    elif dtype.startswith(("int", "uint")):
        kinds, low, high = (int,), np.iinfo(dtype).min, np.iinfo(dtype).max
    else:
        raise _NeedsReader
    most = min(most, EXACT_FLOATS - 1)
    low, high = max(low, -most), min(high, most)
    codes = set(words.missing_numbers(options))

    def read(cell: Any) -> Any:
        if type(cell) not in kinds or not low <= cell <= high or cell in codes:
            raise _NeedsReader
        return cell

    return read


def _category(features: encoding.Encoding, places: list[int]) -> Callable[[Any], Features]:
    texts = [one["equals"] for one in features]
    known = {text: ([at], [1.0]) for text, at in zip(texts, places, strict=True) if text == words.trimmed(text)}

    def encode(cell: Any) -> Features:
        if type(cell) is bool or (type(cell) is int and abs(cell) < EXACT_FLOATS):
            cell = str(cell)
        if type(cell) is not str or cell not in known:
            raise _NeedsReader
        return known[cell]

    return encode


def _words(features: encoding.Encoding, places: list[int]) -> Callable[[Any], Features]:
    known = {one["word"]: at for at, one in enumerate(features)}

    def encode(cell: Any) -> Features:
        if type(cell) is not str or not cell.isascii():
            raise _NeedsReader
        counts = Counter(known[word] for word in _WORD.findall(cell.lower()) if word in known)
        if not counts:
            raise _NeedsReader
        used = sorted(counts)
        weights = (1 + np.log([counts[at] for at in used])) * [features[at]["idf"] for at in used]
        length = np.sqrt(np.cumsum(weights**2)[-1])  # `sum` adds in another order than the reader does
        return [places[at] for at in used], (weights / length).tolist()

    return encode


def _date(features: encoding.Encoding, places: list[int], options: Options) -> Callable[[Any], Features]:
    if features[0].get("time") == "hour":  # a column of times without dates
        raise _NeedsReader
    missing = words.missing_values(options)
    timed = [at for at, one in enumerate(features) if one.get("time") in ("days", "hour")]
    daily = [at for at in range(len(features)) if at not in timed]
    positions = [places[at] for at in (*daily, *timed)]
    uses_hours = any(one.get("time") == "hour" for one in features)

    def values_of(which: list[int], days: float) -> list[float]:
        array = np.array([days])
        return [encoding.feature_of(array, features[at]).item() for at in which]

    of_day = functools.lru_cache(_DAYS)(functools.partial(values_of, daily))

    def encode(cell: Any) -> Features:
        moment = _moment(cell)
        hours = moment.hour + moment.minute / 60 + float(cell[17:].rstrip("Z") or 0) / 3600
        day = float(moment.toordinal() - _EPOCH)
        days = day + hours / times.HOURS
        if cell[:10] in missing or days >= day + 1 or (uses_hours and days == day):
            raise _NeedsReader
        return positions, of_day(day) + values_of(timed, days)

    return encode


def _moment(cell: Any) -> datetime.datetime:
    if type(cell) is not str or not _ISO.fullmatch(cell):
        raise _NeedsReader
    try:
        return datetime.datetime.fromisoformat(cell)
    except ValueError:
        raise _NeedsReader from None


def _date_text(cell: Any) -> str:
    return _moment(cell).replace(tzinfo=None).isoformat(" ").removesuffix(" 00:00:00")


def _text(options: Options) -> Callable[[Any], str]:
    missing = {"", *(options.missing or ())}

    def read(cell: Any) -> str:
        if type(cell) is not str or cell in missing or not _is_unicode(cell):
            raise _NeedsReader
        return cell

    return read


def _check_unused(cell: Any) -> None:
    kind = type(cell)
    if kind is str and _is_unicode(cell):
        return
    if cell is not None and kind not in (float, bool) and not (kind is int and abs(cell) < 2**64):
        raise _NeedsReader


def _is_unicode(text: str) -> bool:
    """Whether a text has no lone surrogate."""
    return text.isascii() or text.encode(errors="replace").decode() == text
