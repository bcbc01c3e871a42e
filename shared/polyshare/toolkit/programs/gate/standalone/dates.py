"""Writes the parsing of columns of dates and times in ISO 8601 as nodes of standalone.onnx.

The nodes repeat what polyshare.toolkit.data.converters does in Python. To *flag* a row is to mark it as refused.
"""

from __future__ import annotations

import datetime
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells import moments, times, words, zones
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.programs.gate.standalone.categories import is_among
from polyshare.toolkit.programs.gate.standalone.graph import ML, Value, one_of

_DATE = r"[1-9]\d{3}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])"
_DAY = r"\d{4}-\d\d-\d\d"
_CLOCK = r"(?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:\.\d{1,9})?)?"
_ZONE = r"(?:Z|[-+](?:0\d|1[0-4])(?::?(?:00|15|30|45))?)"
_OFFSETS = {  # as in +01:00, +0100 and +01
    f"{minutes // 60:02}{mark}{minutes % 60:02}": minutes for minutes in range(0, 15 * 60, 15) for mark in (":", "")
} | {f"{hours:02}": 60 * hours for hours in range(15)}
_EPOCH = datetime.datetime(1970, 1, 1)
_EPOCH_FROM_MARCH = 719_468  # days from 1 March of the year 0. A year that starts in March ends with its leap day
_ERA = 146_097  # days in 400 years
_ZONE_SPAN = 20 * 365 * zones.DAY, 110 * 365 * zones.DAY  # minutes since 1970, in which the file knows a zone's changes


@dataclass(frozen=True)
class Moments:
    """The parsed cells of a column, before any conversion of time zones. `is_gap` marks the missing values."""

    is_gap: Value
    has_time: Value
    minutes: Value  # whole ones, since 1970
    seconds: Value
    offset: Value  # minutes east of UTC, or NaN

    def instants(self) -> Value:
        """Seconds since 1970. A time without a zone counts as UTC."""
        found = (self.minutes - self.offset.is_nan().choose(0, self.offset)) * 60 + self.seconds
        return self.is_gap.choose(np.nan, found)

    def local_minutes(self, feature: Mapping[str, Any]) -> Value:
        """The minutes since 1970 in the local time of the training (polyshare.toolkit.data.cells.zones)."""
        if not moments.has_local_time(feature):
            return self.minutes
        graph, has_zone = self.minutes.graph, ~self.offset.is_nan()
        target = zones.target_of(feature)
        if target is None:
            recorded = [np.nan, *map(zones.minutes_of, feature.get("offsets", ()))]
            graph.flag(has_zone & ~self.offset.column().equals(recorded).any())
            return self.minutes
        utc = self.minutes - self.offset
        (_, first), *later = changes = zones.changes(target, *_ZONE_SPAN)
        local = utc + first
        if later:
            graph.flag((utc < _ZONE_SPAN[0]) | (utc > _ZONE_SPAN[1]))
            starts, offsets = np.array(changes).T
            local += (utc.column() >= starts[1:]).choose(np.diff(offsets), 0).by_row("ReduceSum")
        return has_zone.choose(local, self.minutes)


def read(cells: Value, column: RawColumn, options: Options) -> Moments:
    """Parse cells in ISO 8601. A row is flagged if its cell has any other form, or names a day that doesn't exist."""
    is_gap = gaps_of(cells, column, options)
    if column.kind == "time":
        is_valid = cells.matches(_CLOCK)
        cells = cells.graph.value("1970-01-01T").apply("StringConcat", cells)
    else:
        is_valid = cells.matches(f"{_DATE}(?:[T ]{_CLOCK}{_ZONE}?)?")
    cells.graph.flag(~(is_valid | is_gap))

    text = is_valid.choose(cells, "1970-01-01")
    year, month, rest, west = _parts(text, "-", 4)
    rest, east = _parts(rest, "+", 2)
    rest, _ = _parts(rest, "Z", 2)
    rest, minute, second = _parts(rest, ":", 3)
    rest, hour_after_t = _parts(rest, "T", 2)
    day, hour_after_space = _parts(rest, " ", 2)
    hour = hour_after_t.apply("StringConcat", hour_after_space)

    days = _days_since_1970(_number(year), _number(month), _number(day))
    cells.graph.flag(~_month_of(days).equals(_number(month) - 1) & ~is_gap)
    signed = _minutes(east).is_nan().choose(_minutes(west) * -1, _minutes(east))
    offset = text.matches(".*Z").choose(0, signed)
    minutes = days * zones.DAY + _number(hour) * 60 + _number(minute)
    return Moments(is_gap, text.matches(".*:.*"), minutes, _number(second), offset)


def gaps_of(cells: Value, column: RawColumn, options: Options) -> Value:
    """Whether each cell is a missing value.

    If a date is listed as meaning "missing", so does every time on that day.
    """
    absent = {*words.missing_texts(Options()), *(options.for_column(column.name).missing or ())}
    is_gap = is_among(cells, sorted(absent))
    if days := sorted(filter(re.compile(_DAY).fullmatch, absent)):
        is_gap |= cells.matches(f"{one_of(days)}[T ]{_CLOCK}{_ZONE}?")
    return is_gap


def features_of(cells: Value, column: RawColumn, options: Options) -> Value:
    """The column's features [rows, features]: parts of the date, and sines and cosines of hour, weekday and month."""
    features = column.features
    written = read(cells, column, options)
    minutes = written.local_minutes(moments.with_stated_zone(features[0], options))
    day = minutes // zones.DAY
    hours = minutes % zones.DAY // 60 + minutes % 60 / 60 + written.seconds / 3600
    days = day + hours / times.HOURS
    _flag_doubtful(written, days, column, options)
    weekday, month = (day + _EPOCH.weekday()) % 7, _month_of(day)
    sources = {
        ("time", "days"): days,
        ("time", "hour"): (days % 1 * times.HOURS * 3600).apply("Round") / 3600,
        ("time", "weekday"): weekday,
        ("time", "month"): month,
        ("part", "days"): day,
        ("part", "weekday"): weekday,
        ("part", "month"): month + 1,
    }
    found = cells.graph.joined([sources[times.source_of(feature)].column() for feature in features])

    turns = [2 * math.pi * feature.get("cycles", 0) for feature in features]
    periods = [times.PERIODS.get(feature.get("time", ""), 1) for feature in features]
    phases = [math.pi / 2 if feature.get("wave") == "cos" else 0 for feature in features]  # Cos lacks float64
    waves = ((found * turns / periods + phases).apply("Sin") * 10**times.WAVE_DIGITS).apply("Round")
    is_wave = cells.graph.exact(["wave" in feature for feature in features])
    found = is_wave.choose(waves / 10**times.WAVE_DIGITS, found)
    return written.is_gap.column().choose([feature.get("missing", 0.0) for feature in features], found)


def texts_of(cells: Value, column: RawColumn, options: Options) -> Value:
    """The texts for a model whose categories are dates in UTC. Any other date becomes one unknown category."""
    feature = column.features[0]
    written = read(cells, column, options)
    known = {-(2**62): ""}  # a table needs an entry
    for text in filter(None, column.categories):
        local = zones.local_time(datetime.datetime.fromisoformat(text).replace(tzinfo=datetime.UTC), feature)
        if local is not None:
            known[(local - _EPOCH) // datetime.timedelta(microseconds=1)] = text
    microseconds = (written.local_minutes(feature) * 60e6 + (written.seconds * 1e6).apply("Round")).cast("int64")
    table = {"keys_int64s": list(known), "values_strings": list(known.values()), "default_string": "another date"}
    return written.is_gap.choose("", microseconds.apply("LabelEncoder", domain=ML, **table))


def _flag_doubtful(written: Moments, days: Value, column: RawColumn, options: Options) -> None:
    """Flag the dates that polyshare.toolkit.data.cells.moments refuses."""
    first, doubts = moments.with_stated_zone(column.features[0], options), []
    if moments.needs_time(column.features, options):
        doubts.append(~written.has_time)
    if options.trained.are_binding and not moments.has_local_time(first):
        has_zone = ~written.offset.is_nan()
        doubts.append(has_zone & (days % 1 > 0) if moments.takes_days(column.features) else has_zone)
    if unset := [clock for clock in bounds.unset_clocks(first) if not options.is_valid(clock.year)]:
        _, starts, ends = zip(*unset, strict=True)
        doubts.append(((days.column() >= starts) & (days.column() < ends)).any())
    for doubt in doubts:
        days.graph.flag(doubt & ~written.is_gap)


def _parts(text: Value, separator: str, count: int) -> list[Value]:
    """The first parts of each text. Those that it lacks are empty."""
    padded = text.apply("StringConcat", separator * (count - 1))
    parts = padded.apply("StringSplit", delimiter=separator, outputs=2)
    return [parts.take(at) for at in range(count)]


def _number(digits: Value) -> Value:
    """The number that each text of digits spells; 0 for an empty text."""
    return digits.graph.value("0").apply("StringConcat", digits).cast()


def _minutes(offset: Value) -> Value:
    """The minutes of each zone offset, such as 01:00; NaN for an empty text."""
    table = {"keys_strings": list(_OFFSETS), "values_floats": list(map(float, _OFFSETS.values()))}
    return offset.apply("LabelEncoder", domain=ML, default_float=np.nan, **table).cast()


def _days_since_1970(year: Value, month: Value, day: Value) -> Value:
    is_early = (month < 3).cast()
    years, months = year - is_early, month - 3 + is_early * 12  # from March
    return _start_of(years) + (months * 153 + 2) // 5 + day - (1 + _EPOCH_FROM_MARCH)


def _month_of(days: Value) -> Value:
    """The month of each day since 1970. January is 0."""
    day = (days + _EPOCH_FROM_MARCH) % _ERA
    without_leap_days = day - day // 1460 + day // 36_524 - day // (_ERA - 1)
    day_of_year = day - _start_of(without_leap_days // 365)
    return ((day_of_year * 5 + 2) // 153 + 2) % 12


def _start_of(years: Value) -> Value:
    """The days in so many years."""
    return years * 365 + years // 4 - years // 100 + years // 400
