"""Time zones: how cells state them, and how a time with a zone becomes the local time of a model's training.

The first feature of a column of dates records the local time under one of two keys, if the training data had zones:

| key | example | a time with a zone |
| --- | --- | --- |
| `zone` | "Europe/Vienna" | is converted to this zone |
| `offsets` | ["+01:00"] | is converted to this offset |
| `offsets` | ["+01:00", "+02:00"] | counts as written if it has one of these offsets, and is refused otherwise |

Among the `offsets`, an abbreviation with several meanings, such as IST, stands for itself.
"""

from __future__ import annotations

import bisect
import datetime
import re
import zoneinfo
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import Unreadable

# What can follow a time of day, in any letter case. These patterns work in both Python and Arrow.
NAME = r" [a-z]+/[\w/]+"  # Europe/Vienna
_WORD = rf"{NAME}| ?[a-z]{{1,4}}"  # or CET
_OFFSET = r"[-+][\d:]{1,5}"
_AFTER_OFFSET = r"(?: [a-z]{1,5}| [-+]\d+)?"  # Go writes +0100 CET
_IN_BRACKETS = r" ?\[[\w/+:-]+\]| \([a-z ]+\)"  # of Java and JavaScript
SUFFIX = rf"({_WORD})?(?: ?({_OFFSET}){_AFTER_OFFSET})?({_IN_BRACKETS})?"

_SUFFIX = re.compile(SUFFIX, re.IGNORECASE | re.ASCII)
_HOURS_AND_MINUTES = re.compile(r"([-+])(0?\d|1[0-4])(?::?([0-5]\d))?")
_NO_ZONES = ("H", "HR", "HRS", "HS", "UHR", "UUR")  # words for "o'clock"
# The hours east of UTC. Abbreviations with several usual meanings, such as BST, CST and IST, are left out.
_ABBREVIATIONS = {
    "Z": 0, "UT": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "MEZ": 1, "MESZ": 2, "EET": 2,
    "EEST": 3, "MSK": 3, "HKT": 8, "SGT": 8, "AWST": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12,
    "NZDT": 13, "EDT": -4, "EST": -5, "CDT": -5, "MDT": -6, "MST": -7, "PDT": -7, "PST": -8,
}  # fmt: skip
_UTC_NAMES = ("UTC", "Etc/UTC", "GMT", "Etc/GMT", "Z")
_EPOCH = datetime.datetime(1970, 1, 1)
_MINUTE = datetime.timedelta(minutes=1)
_CACHED = 1024
_EXAMPLE = "Europe/Vienna"
DAY = 24 * 60  # minutes
_WEEK = 7 * DAY


@dataclass(frozen=True)
class Stated:
    """The zone of a cell."""

    text: str  # as the cell has it
    offset: float = np.nan  # minutes east of UTC
    name: str = ""  # in the database of zones

    @property
    def is_resolved(self) -> bool:
        return bool(self.name) or not np.isnan(self.offset)

    def offsets(self, clocks: np.ndarray) -> np.ndarray:
        """The offset at each of these wall clocks, which are minutes since 1970. NaN if it is unknown or ambiguous."""
        zone = named(self.name)
        if zone is None or not np.isnan(self.offset):
            return np.full(len(clocks), self.offset)
        return _by_day(clocks, partial(_offset_at_clock, zone))

    def labels(self, clocks: np.ndarray) -> tuple[list[str], np.ndarray]:
        """The different offsets at these clocks as a feature records them, and the position of each clock's offset."""
        offsets, codes = np.unique(self.offsets(clocks), return_inverse=True)
        return [self.text if np.isnan(offset) else _label(offset) for offset in offsets], codes


def local_time(moment: datetime.datetime, feature: Mapping[str, Any]) -> datetime.datetime | None:
    """A moment as the local time of the model's training; None if the moment needs a notice or a refusal.

    `feature` is the first one of the moment's column.
    """
    offset = moment.utcoffset()
    if offset is None:
        return moment
    target = target_of(feature)
    if target is None:
        is_recorded = _label(offset / _MINUTE) in feature.get("offsets", ())
        return moment.replace(tzinfo=None) if is_recorded else None
    try:
        return moment.astimezone(target).replace(tzinfo=None)
    except OverflowError:
        return None


def stated(suffix: str) -> Stated | None:
    """The zone at the start of the text that follows a time of day, if there is one."""
    match = _SUFFIX.match(suffix)
    if match is None:
        return None
    word, digits, bracketed = (part.strip(" []()") for part in match.groups(""))
    if word.upper() in _NO_ZONES:
        word = ""
    if not (word or digits or bracketed):
        return None
    name = word if "/" in word else bracketed
    if name in _UTC_NAMES or "(" in match[0] or named(name) is None:
        name = ""
    if digits:
        offset = minutes_of(digits)
        is_contradicted = _ABBREVIATIONS.get(word.upper(), 0) not in (0, offset / 60)  # CET-1, as POSIX writes it
        return Stated(match[0].strip(), np.nan if is_contradicted else offset, name)
    if name and word in (name, ""):
        return Stated(name, name=name)
    abbreviation = word or bracketed
    if abbreviation in _UTC_NAMES:
        return Stated("UTC", 0, name)
    if abbreviation.upper() in _ABBREVIATIONS:
        return Stated(abbreviation, 60 * _ABBREVIATIONS[abbreviation.upper()], name)
    return Stated(abbreviation, minutes_of(abbreviation), name)


def shifts(zone: Stated, clocks: np.ndarray, feature: Mapping[str, Any]) -> np.ndarray:
    """The minutes to add to these wall clocks of a `zone` for the feature's local time. NaN where that is unknown."""
    if zone.text == feature.get("zone"):
        return np.zeros(len(clocks))
    target = target_of(feature)
    if target is None:
        labels, codes = zone.labels(clocks)
        return np.where(np.isin(labels, feature.get("offsets", []))[codes], 0, np.nan)
    offsets = zone.offsets(clocks)
    found = _by_day(clocks - offsets, partial(_offset_at_instant, target)) - offsets
    if "zone" in feature and zone.text.isalpha():  # the training's zone shows what IST means
        is_local = _by_day(clocks, partial(_has_abbreviation, target, zone.text.upper())) == 1
        found[is_local] = 0
    return np.asarray(found)


def target_of(feature: Mapping[str, Any]) -> datetime.tzinfo | None:
    """The zone to which a feature's times are converted. None if there is none, or if this machine lacks it."""
    if "zone" in feature:
        return named(feature["zone"])
    offsets = feature.get("offsets", ())
    return _fixed(offsets[0]) if len(offsets) == 1 else None


def changes(zone: datetime.tzinfo, start: int, end: int) -> list[tuple[int, float]]:
    """Each offset that a zone has from `start` to `end`, as (its first minute, the offset in minutes).

    All times are minutes since 1970 in UTC.
    """

    def offset_at(minute: int) -> float:
        return _offset_at_instant(zone, _EPOCH + minute * _MINUTE)

    def has_changed(minute: int) -> bool:
        return offset_at(minute) != found[-1][1]

    found = [(start, offset_at(start))]
    for week in range(start, end, _WEEK):
        if has_changed(week + _WEEK):
            minute = week + bisect.bisect(range(week, week + _WEEK), False, key=has_changed)
            found.append((minute, offset_at(minute)))
    return found


def of_text(text: str) -> datetime.tzinfo | None:
    """The zone of a name or of an offset. None if this machine doesn't know it."""
    return _fixed(text) or named(text)


def recorded(text: str) -> dict[str, Any]:
    """The key with which a feature records a zone's name or an offset. Raises Unreadable for an unknown name."""
    if is_region(text):
        return {"zone": text}
    minutes = 0 if text in _UTC_NAMES else minutes_of(text)
    if np.isnan(minutes):
        advice = f"use a name such as {_EXAMPLE}, or an offset such as +02:00"
        if "/" in text and named(_EXAMPLE) is None:
            advice = "install the package tzdata"
        raise Unreadable(f"this machine knows no zone {text!r}: {advice}")
    return {"offsets": [_label(minutes)]}


def is_region(name: str) -> bool:
    """Whether a zone of Arrow is worth recording by its name: UTC and +01:00 need no database."""
    return name not in _UTC_NAMES and named(name) is not None


@lru_cache(_CACHED)
def named(name: str) -> zoneinfo.ZoneInfo | None:
    """A zone from this machine's database, or else from the package tzdata."""
    if not re.fullmatch(r"[A-Z][\w+-]*(/[A-Z][\w+-]*)*", name, re.ASCII):  # `localtime` differs between machines
        return None
    try:
        return zoneinfo.ZoneInfo(name)
    except (zoneinfo.ZoneInfoNotFoundError, ValueError, OSError):
        return None


@lru_cache(_CACHED)
def _fixed(label: str) -> datetime.timezone | None:
    minutes = minutes_of(label)
    return None if np.isnan(minutes) else datetime.timezone(minutes * _MINUTE)


def minutes_of(offset: str) -> float:
    """The minutes of +01, +0100 or +01:00; NaN for other texts."""
    match = _HOURS_AND_MINUTES.fullmatch(offset)
    if match is None:
        return np.nan
    sign, hours, minutes = match.groups("0")
    size = 60 * int(hours) + int(minutes)
    return -size if sign == "-" else size


@lru_cache(_CACHED)
def _label(offset: float) -> str:
    """`+01:00` for 60 minutes."""
    hours, minutes = divmod(int(abs(offset)), 60)
    return f"{'-' if offset < 0 else '+'}{hours:02}:{minutes:02}"


def _by_day(minutes: np.ndarray, rule: Callable[[datetime.datetime], float]) -> np.ndarray:
    """The value of `rule` at each of these minutes since 1970.

    For speed, `rule` is called for each day's first and last minute, and for other minutes only if these two differ.
    """

    def at(minute: float) -> float:
        try:
            return rule(_EPOCH + minute * _MINUTE)
        except (OverflowError, ValueError):  # beyond the years 1 to 9999, or NaN
            return np.nan

    days, codes = np.unique(minutes // DAY * DAY, return_inverse=True)
    at_start = np.array([at(day) for day in days.tolist()], float)
    at_end = np.array([at(day + DAY - 1) for day in days.tolist()], float)
    found: np.ndarray = at_start[codes]
    changing = np.flatnonzero((at_start != at_end)[codes] & ~np.isnan(minutes))
    found[changing] = [at(minute) for minute in minutes[changing].tolist()]
    return found


def _offset_at_instant(zone: datetime.tzinfo, utc: datetime.datetime) -> float:
    local = utc.replace(tzinfo=datetime.UTC).astimezone(zone)
    return int((local.replace(tzinfo=None) - utc) / _MINUTE)


def _offset_at_clock(zone: datetime.tzinfo, clock: datetime.datetime) -> float:
    """NaN for a clock that a change of the offset skips or repeats."""
    offset = zone.utcoffset(clock)
    if offset is None or offset != zone.utcoffset(clock.replace(fold=1)):
        return np.nan
    return int(offset / _MINUTE)


def _has_abbreviation(zone: datetime.tzinfo, abbreviation: str, clock: datetime.datetime) -> bool:
    return abbreviation in (zone.tzname(clock), zone.tzname(clock.replace(fold=1)))
