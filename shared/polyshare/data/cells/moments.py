"""Reads a column that must have dates or times, and reports or refuses the cells that don't fit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.data.cells import dates, times, words
from polyshare.data.options import Options
from polyshare.data.report import ReadingReport, Unreadable, as_typed, counted
from polyshare.data.table import Table


def times_of(
    table: Table, name: str, features: Sequence[Mapping[str, Any]], options: Options, report: ReadingReport
) -> np.ndarray:
    """A column of dates or times, in days."""
    first = features[0]
    if "part" in first:
        return days_of(table, name, first.get("order"), options, report)
    if first["time"] == "hour":
        return _hours_of(table, name, options) / times.HOURS
    days = moments_of(table, name, first.get("order"), options, report)
    uses_hours = any(one["time"] == "hour" for one in features)
    if uses_hours and not np.any(days % 1 > 0):
        report.notice(f"the model uses the time of day, and all dates in column {name!r} of {table.file} mean midnight")
    return days


def _hours_of(table: Table, name: str, options: Options) -> np.ndarray:
    """A column that must have times of day."""
    hours = times.alone(table.columns[name])
    texts, codes = words.read(table.columns[name])
    absent = words.missing_values(options.for_column(name))
    is_missing = np.array([text.lower() in absent for text in texts], bool)[codes]
    wrong = np.flatnonzero(np.isnan(hours) & ~is_missing)
    if len(wrong):
        raise Unreadable(f"{table.where(wrong[0], name)} is not a time of day like the others. Write it as 17:30")
    return hours


def days_of(
    table: Table, name: str, trained: str | None, options: Options, report: ReadingReport | None = None
) -> np.ndarray:
    """A column that must have dates, as days since 1970. `trained` is the order in the training data."""
    found = dates.read(table, name, options)
    fitting = _fitting_orders(table, name, found)
    order = next((one for one in (options.dates, trained) if one in fitting), None)
    days = found.days[order or fitting[0]]
    wrong = np.flatnonzero((np.isnan(days) & ~found.missing)[found.codes])
    if len(wrong):
        raise Unreadable(
            f"{table.where(wrong[0], name)} is not a date like the others ({counted(len(wrong), 'such cell')}). Write "
            "it as 2024-01-31, or name words for a missing value with --param missing=WORD. For a training, there "
            f"are also categories={as_typed(name)} and drop={as_typed(name)}"
        )
    differs = np.any([(found.days[other] != days) & ~found.missing for other in fitting], axis=0)
    if differs.any():
        place = table.where(int(np.argmax(differs[found.codes])), name)
        if order is None:
            raise Unreadable(f"{place}: the order of day and month is ambiguous. Choose with {_dates_advice(fitting)}")
        if table.conventions:
            table.conventions.use(name, order, place)
    if table.conventions and report and (order is None or order != (options.dates or trained)):
        _note_order(table, name, found, order or fitting[0], report)
    return np.asarray(days[found.codes])


def _fitting_orders(table: Table, name: str, found: dates.Dates) -> list[str]:
    """The orders of day and month that fit these dates, and those in earlier parts of the file."""
    fitting = dates.orders([found])
    if not table.conventions:
        return fitting
    earlier = table.conventions.orders.get(name, fitting)
    fitting = table.conventions.orders[name] = [one for one in fitting if one in earlier] or earlier
    table.conventions.check(name, fitting, table.where(0), _dates_advice(fitting))
    return fitting


def _note_order(table: Table, name: str, found: dates.Dates, order: str, report: ReadingReport) -> None:
    """Report dates that could have another meaning without the other rows."""
    differs = np.any([~np.isnan(other) & (other != found.days[order]) for other in found.days.values()], axis=0)
    if len(rows := np.flatnonzero(differs[found.codes])):
        detail = f", read in the order {order} that other rows show (--param dates={order})"
        report.count(len(rows), "ambiguous date", detail, table.where(rows[0], name), (table.file, name))


def _dates_advice(orders: Sequence[str]) -> str:
    return f"--param {' or '.join(f'dates={one}' for one in orders)}"


def moments_of(
    table: Table, name: str, trained: str | None, options: Options, report: ReadingReport | None = None
) -> np.ndarray:
    """Like `days_of`, with the time of day as a fraction. A date without a time means midnight."""
    hours = np.nan_to_num(times.after_date(table.columns[name]))
    return np.asarray(days_of(table, name, trained, options, report) + hours / times.HOURS)
