"""Finds the columns that tell apart the time series in a table, such as the sensor and the field of a long table.

A *key* is a tuple of such columns.

Two things show that a table has several series: rows that share their time, and a target that jumps from row to row
but hardly changes within the rows of one key.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import numpy as np

from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.previous import MAX_TIED, NONE, previous_rows, tied_rows, with_clock
from polyshare.toolkit.data.report import Unreadable, listed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import groups, inference, keys

_MIN_SAMPLED, _MAX_SAMPLED = 10_000, 500_000  # of the latest rows
_SAMPLED_TIMES = 8  # the sample grows until it has this many, so that each of many series has several rows
_MAX_COLUMNS, _MAX_CANDIDATES, _MAX_PAIRED = 200, 20, 6  # that are examined as keys
_MIN_LENGTH = 3  # the mean number of rows in a series
_GAIN = 2  # how many times better the previous target must predict within a key's rows
_FILE = ""  # in a key, this stands for the row's file; no column has this name

Key = tuple[str, ...]


class MixedSeries(Exception):
    """The rows belong to several series, and no columns tell them apart for certain."""


@dataclass(frozen=True)
class SeriesKeys:
    """The columns that identify the series: each combination of values in `group`, and with `by_file` each file.

    `clock` is a column that orders the rows of one time, such as the hour beside a date.
    """

    group: Sequence[str] = ()
    by_file: bool = False
    clock: str | None = None


def find(
    tables: Sequence[Table], names: Sequence[str], times: np.ndarray, y: np.ndarray, known: Key, options: Options
) -> SeriesKeys:
    """The keys among these `names`, with the columns that are `known` to be keys. Raises MixedSeries."""
    rows = _latest_rows(times)
    latest = _taken(tables, rows)
    sample = _Sample(times[rows], y[rows], _candidates(latest, names[:_MAX_COLUMNS], known, options))
    key = known
    clock = None
    if sample.is_tied(key) and (clock := _time_of_day(latest, names[:_MAX_COLUMNS], options)):
        sample = sample.ordered_by(clock, keys.times_of(latest, clock, options))
    key = _without_ties(sample, key)
    if not clock and (clock := _part_of_time(sample, latest, key, known, options)):
        sample = sample.ordered_by(clock, keys.times_of(latest, clock, options))
        key = _without(key, clock)
    named = groups.find_named(latest, list(filter(None, sample.candidates)), options)
    for name in (one.column for one in (*named.confirmed, *named.doubtful)):
        if name and sample.error((*key, name)) < sample.error(key):
            key += (name,)
    while further := _further_keys(sample, key):
        key += further
    columns = [name for name in tables[0].columns if name in key]
    return SeriesKeys(columns, _FILE in key, clock)


def beyond(
    tables: Sequence[Table], names: Sequence[str], times: np.ndarray, y: np.ndarray, known: Key, options: Options
) -> Key:
    """Those of the `names` that certainly have series of their own within the series of the `known` key."""
    rows = _latest_rows(times)
    candidates = _candidates(_taken(tables, rows), names, known, options)
    candidates.pop(_FILE, None)
    try:
        return _further_keys(_Sample(times[rows], y[rows], candidates), known)
    except MixedSeries:
        return ()


def may_be_key(table: Table, name: str, options: Options) -> bool:
    """Whether the first cells of a column are texts or whole numbers."""
    numbers = keys.first_numbers(table, name, options)
    return bool(np.all(numbers == np.floor(numbers)))


@dataclass(frozen=True)
class _Sample:
    """The latest rows. `candidates` numbers the values of each possible key, the most likely key first."""

    times: np.ndarray
    y: np.ndarray
    candidates: dict[str, np.ndarray]

    def ordered_by(self, clock: str, values: np.ndarray) -> _Sample:
        others = {name: numbered for name, numbered in self.candidates.items() if name != clock}
        return _Sample(with_clock(self.times, values), self.y, others)

    def series(self, key: Key) -> np.ndarray:
        return keys.combined([np.zeros(len(self.y)), *(self.candidates[name] for name in key)])

    def tied_share(self, key: Key) -> float:
        return float(tied_rows(self.times, self.series(key)).mean())

    def is_tied(self, key: Key) -> bool:
        return self.tied_share(key) > MAX_TIED

    def error(self, key: Key) -> float:
        """The mean error of repeating the previous target: its distance, or for classes whether it is wrong."""
        series = self.series(key)
        previous = previous_rows(self.times, series)
        rows = np.flatnonzero(previous != NONE)
        if not len(rows) or not _are_long(series):
            return np.inf
        true, repeated = self.y[rows], self.y[previous[rows]]
        return float(np.mean(np.abs(true - repeated) if self.y.dtype.kind == "f" else true != repeated))

    def is_regular(self, key: Key) -> bool:
        """Whether most series have a row at most of the times. The values of a mere measurement would not."""
        series_count = int(self.series(key).max()) + 1
        return 2 * len(self.y) > series_count * len(np.unique(self.times))

    def is_steady(self, key: Key) -> bool:
        """Whether the previous target predicts far better than any other of the same series."""
        shuffled = replace(self, times=np.random.default_rng(0).permutation(len(self.y)).astype(float))
        return _GAIN * self.error(key) < shuffled.error(key)

    def have_own_courses(self, key: Key, finer: Key) -> bool:
        """Whether the series of the `finer` key differ by more than their means, which a mere feature shifts too."""
        if self.y.dtype.kind != "f":
            return False
        series = self.series(finer)
        levels = np.bincount(series, self.y) / np.bincount(series)
        levelled = replace(self, y=self.y - levels[series])
        return _GAIN * self.error(finer) < levelled.error(key)


def _latest_rows(times: np.ndarray) -> np.ndarray:
    """The sorted positions of the sample. Raises MixedSeries if no row has a time."""
    timed = np.flatnonzero(~np.isnan(times))
    if not len(timed):
        raise MixedSeries("no row has a time")
    ordered = timed[np.argsort(times[timed], kind="stable")]
    starts = np.flatnonzero(np.diff(times[ordered], prepend=-np.inf))
    of_last_times = len(ordered) - starts[-_SAMPLED_TIMES:][0]
    return np.sort(ordered[-np.clip(of_last_times, _MIN_SAMPLED, _MAX_SAMPLED) :])


def _taken(tables: Sequence[Table], rows: np.ndarray) -> list[Table]:
    """These rows of all tables together, which must be sorted."""
    starts = np.cumsum([0, *map(len, tables)])
    by_table = np.split(rows, np.searchsorted(rows, starts[1:-1]))
    parts = zip(tables, by_table, starts[:-1], strict=True)
    return [table.take(own - start) for table, own, start in parts if len(own)]


def _candidates(tables: Sequence[Table], names: Sequence[str], known: Key, options: Options) -> dict[str, np.ndarray]:
    """The file, and the columns whose texts or whole numbers repeat. Plain numbers come last: most are measurements."""
    numbered = {}
    measurements = set()
    for name in names:
        if may_be_key(tables[0], name, options):
            numbered[name] = keys.groups_of(tables, name, options, missing_alike=True)
            if len(keys.first_numbers(tables[0], name, options)) and not groups.is_suspicious(name):
                measurements.add(name)
    numbered[_FILE] = keys.files_of(tables)
    repeating = [name for name, values in numbered.items() if values.any() and _are_long(values)]
    repeating.sort(key=lambda name: (name in measurements, name == _FILE, numbered[name].max()))
    found = {name: numbered[name] for name in repeating[:_MAX_CANDIDATES]}
    return found | {name: keys.groups_of(tables, name, options, missing_alike=True) for name in known}


def _time_of_day(tables: Sequence[Table], names: Sequence[str], options: Options) -> str | None:
    heads = [tables[0].head(keys.HEAD)]
    return next((name for name in names if inference.has_times(heads, name, options)), None)


def _without_ties(sample: _Sample, key: Key) -> Key:
    """The key with the columns that tell apart the rows of one time. Raises MixedSeries if there are none."""
    if not sample.is_tied(key):
        return key
    others = [name for name in sample.candidates if name not in key]
    together = key
    for name in others:
        if sample.is_tied(together):
            together += (name,)
    for name in reversed(together[len(key) :]):
        if sample.tied_share(_without(together, name)) <= sample.tied_share(together):
            together = _without(together, name)
    choices = [choice for choice in (together, *((*key, name) for name in others)) if not sample.is_tied(choice)]
    choices = [choice for choice in choices if sample.is_regular(choice) or sample.is_steady(choice)]
    best = min(choices, key=sample.error, default=None)
    if best is None or np.isinf(sample.error(best)):
        raise MixedSeries("several rows have the same time, and no columns tell their series apart")
    return best


def _part_of_time(sample: _Sample, tables: Sequence[Table], key: Key, known: Key, options: Options) -> str | None:
    """The column of the key that refines the time, such as the hour beside a day; None if there is none.

    With such a column, the row of the hour before predicts better than the same hour's row of the day before.
    """
    for name in key:
        if name not in (_FILE, *known) and not groups.is_suspicious(name):
            with suppress(Unreadable):  # it has texts
                ordered = sample.ordered_by(name, keys.times_of(tables, name, options))
                if ordered.error(_without(key, name)) < sample.error(key):
                    return name
    return None


def _further_keys(sample: _Sample, key: Key) -> Key:
    """The further columns that separate interleaved series. Raises MixedSeries if they can also be mere features."""
    others = [name for name in sample.candidates if name not in key]
    error = sample.error(key)
    likeliest = others[:_MAX_PAIRED]
    doubtful: Key = ()
    for size, names in (1, others), (2, likeliest), (3, likeliest):
        further = _best(sample, key, itertools.combinations(names, size), error / _GAIN)
        if further == (_FILE,) or (further and sample.have_own_courses(key, key + further)):
            return further
        doubtful = doubtful or further
    if doubtful:
        shown = listed(repr(name) if name else "file" for name in doubtful)
        raise MixedSeries(f"rows with different {shown} may belong to different series")
    return ()


def _best(sample: _Sample, key: Key, choices: Iterable[Key], limit: float) -> Key:
    """The choice of further columns that gives the key the least error; empty unless that error is below `limit`."""
    errors = {further: sample.error(key + further) for further in choices}
    return min((further for further in errors if errors[further] < limit), key=errors.__getitem__, default=())


def _without(key: Key, name: str) -> Key:
    return tuple(other for other in key if other != name)


def _are_long(numbered: np.ndarray) -> bool:
    return _MIN_LENGTH * (int(numbered.max()) + 1) <= len(numbered)
