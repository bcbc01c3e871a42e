"""Reads a column that must have dates or times, and reports or refuses the cells that don't fit.

A column gives the model several inputs, its `features`: the date itself, and cycles such as the weekday. Each is a dict
(see polyshare.toolkit.data.encoding). The first one records the training's `order` of day and month, its `zone` or
`offsets`, and under `missing` its median, which fills empty cells.

The training's conventions are *binding* (`options.trained.are_binding`) if the model's certificate records them.
Some cells that contradict binding conventions are refused. Without that record, they are only reported.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells import dates, doubts, times, words, zones
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.table import Table

_UNIX_TIME = re.compile(r"\d{10}(\d{3}){0,3}(\.\d+)?")
_WESTERN_EUROPE = {"zone": "Europe/London"}  # Ireland and Portugal have the same clocks


def times_of(
    table: Table, name: str, features: Sequence[Mapping[str, Any]], options: Options, report: ReadingReport
) -> np.ndarray:
    """A column of dates or times of day as days since 1970, in the training's local time. Raises Unreadable."""
    first = with_stated_zone(features[0], options)
    if first.get("time") == "hour":
        return _hours_of(table, name, options) / times.HOURS
    days = days_of(table, name, first.get("order"), options, report)
    clocks = times.after_date(table.columns[name])
    if needs_time(features, options):
        _check_times(table, name, days, clocks)
    if has_local_time(first):
        _note_local_times(table, name, clocks, first, report)
    elif options.trained.are_binding:
        _check_zones(table, name, days, clocks, takes_days=takes_days(features))
    else:
        _note_zones(table, name, clocks, report)
    return _with_times(table, name, days, clocks, first)


def with_stated_zone(feature: Mapping[str, Any], options: Options) -> Mapping[str, Any]:
    """The `feature` with the zone of the parameter `zone`, unless the feature already has a zone to convert to."""
    if options.zone is None or "zone" in feature or zones.target_of(feature) is not None:
        return feature
    return {**feature, **zones.recorded(options.zone)}


def has_local_time(feature: Mapping[str, Any]) -> bool:
    return "zone" in feature or "offsets" in feature


def needs_time(features: Sequence[Mapping[str, Any]], options: Options) -> bool:
    """Whether a date without a time is refused, because the model uses the time of day."""
    return not options.midnight and any(feature.get("time") == "hour" for feature in features)


def takes_days(features: Sequence[Mapping[str, Any]]) -> bool:
    """Whether the training data had dates without times."""
    # `missing` is the median of the training's dates. The median of whole days is a whole or a half day.
    has_whole_days = features[0].get("missing", 0) % 0.5 == 0
    return has_whole_days and not any(feature.get("time") == "hour" for feature in features)


def check_clocks(
    table: Table, name: str, days: np.ndarray, unset: Sequence[bounds.UnsetClock], options: Options
) -> None:
    """Raises Unreadable if one of a column's `days` is a default date of a clock that was never set."""
    within = {year: (days >= start) & (days < end) for year, start, end in unset if not options.is_valid(year)}
    years = [year for year, is_within in within.items() if is_within.any()]
    if not years:
        return
    rows = np.flatnonzero(np.any(list(within.values()), axis=0))
    texts, _ = words.read(table.columns[name].take(rows))
    written = list(dict.fromkeys(dates.without_time(text).strip() for text in texts))
    raise Unreadable(
        f"{table.where(rows[0], name)} has {written[0]}, which looks like the date of an unset clock. "
        f"{doubts.advice(name, written, years, options)}"
    )


def _check_times(table: Table, name: str, days: np.ndarray, clocks: times.Clocks) -> None:
    if len(rows := np.flatnonzero(~np.isnan(days) & np.isnan(clocks.minutes))):
        raise Unreadable(
            f"{table.where(rows[0], name)} has no time, and the model uses the time of day. Add it, as in "
            "2024-01-31 17:30. If such dates mean 00:00, use --param midnight=true"
        )


def _check_zones(table: Table, name: str, days: np.ndarray, clocks: times.Clocks, *, takes_days: bool) -> None:
    """Refuse times with a zone, for a model whose training had no zones.

    Midnight is accepted if the model takes whole days, because programs write a day as its midnight in some zone.
    """
    is_day = (clocks.minutes == 0) & (clocks.seconds == 0) & takes_days
    for zone, rows in clocks.by_zone():
        if len(timed := rows[~is_day[rows] & ~np.isnan(days[rows])]):
            raise Unreadable(
                f"{table.where(timed[0], name)} has the zone {'UTC' if zone.offset == 0 else zone.text}, but the "
                "training's times had none. Write the local time without a zone, or state the zone of the training's "
                "times, such as --param zone=UTC or zone=Europe/Vienna"
            )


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
    if len(wrong) and _UNIX_TIME.fullmatch(str(table.columns[name][int(wrong[0])])):
        raise Unreadable(
            f"{table.where(wrong[0], name)} is not a date, but may be a Unix time. Write it as 2024-01-31T17:30Z, as "
            'pandas does with to_json(date_format="iso")'
        )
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
        binding = trained if options.trained.are_binding and not options.dates else None
        _note_order(table, name, found, order or fitting[0], binding, report)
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


def _note_order(
    table: Table, name: str, found: dates.Dates, order: str, binding: str | None, report: ReadingReport
) -> None:
    """Report dates that only the other rows make unambiguous. Refuse them if the training's order is `binding`."""
    differs = np.any([~np.isnan(other) & (other != found.days[order]) for other in found.days.values()], axis=0)
    if len(rows := np.flatnonzero(differs[found.codes])):
        if binding:
            raise Unreadable(
                f"{table.where(rows[0], name)} is ambiguous: the training data had the order {binding}, but other rows "
                f"have {order}. Choose with --param dates={order}"
            )
        detail = f", read in the order {order} that other rows show (--param dates={order})"
        report.count(len(rows), "ambiguous date", detail, table.where(rows[0], name), (table.file, name))


def _dates_advice(orders: Sequence[str]) -> str:
    return f"--param {' or '.join(f'dates={one}' for one in orders)}"


def moments_of(table: Table, name: str, feature: Mapping[str, Any], options: Options) -> np.ndarray:
    """Like `days_of`, with the time of day as a fraction. A date without a time means midnight.

    `feature` has the `order` and the local time of the training data, as far as they are known.
    """
    days = days_of(table, name, feature.get("order"), options)
    return _with_times(table, name, days, times.after_date(table.columns[name]), feature)


def _with_times(
    table: Table, name: str, days: np.ndarray, clocks: times.Clocks, feature: Mapping[str, Any]
) -> np.ndarray:
    minutes = clocks.minutes
    if has_local_time(feature):
        shifts = _shifts(table, name, days, clocks, feature)
        further_days = np.where(shifts == 0, 0, (minutes + shifts) // zones.DAY)
        days, minutes = days + further_days, minutes + shifts - further_days * zones.DAY
    if "part" in feature:  # whole days; adding the time could round the last moment of a day up to the next day
        return np.asarray(days + np.nan_to_num(minutes) // zones.DAY)
    return np.asarray(days + np.nan_to_num(times.hours_of(minutes, clocks.seconds)) / times.HOURS)


def local_time_of(tables: Sequence[Table], name: str, order: str | None, options: Options) -> dict[str, Any]:
    """The keys with which a feature records the zone or the offsets of a column. Empty if its times have no zones."""
    if options.zone:
        return zones.recorded(options.zone)
    stated = [zone for table in tables for zone, _ in times.after_date(table.columns[name]).by_zone()]
    if not stated:
        return {}
    names = {table.zones[name] for table in tables if name in table.zones} | {zone.name for zone in stated if zone.name}
    if len(names) == 1 and all(zone.is_resolved for zone in stated):
        return {"zone": names.pop()}
    offsets = sorted({offset for table in tables for offset in offsets_of(table, name, order, options)})
    if offsets == ["+00:00", "+01:00"] and all(_is_western_european(table, name, order, options) for table in tables):
        # A time with one of several recorded offsets is not converted. So without the zone's name, 12:00Z in July would
        # stay 12:00 instead of becoming 13:00.
        return _WESTERN_EUROPE
    return {"offsets": offsets}


def _is_western_european(table: Table, name: str, order: str | None, options: Options) -> bool:
    clocks = times.after_date(table.columns[name])
    written = days_of(table, name, order, options) * zones.DAY + clocks.minutes
    dated = ((zone, written[rows][~np.isnan(written[rows])]) for zone, rows in clocks.by_zone())
    return not any(zones.shifts(zone, minutes, _WESTERN_EUROPE).any() for zone, minutes in dated)


def offsets_of(table: Table, name: str, order: str | None, options: Options) -> set[str]:
    """The offsets in a column, as a feature records them."""
    clocks = times.after_date(table.columns[name])
    written = days_of(table, name, order, options) * zones.DAY + clocks.minutes
    return {label for zone, rows in clocks.by_zone() for label in zone.labels(written[rows])[0]}


def _shifts(table: Table, name: str, days: np.ndarray, clocks: times.Clocks, feature: Mapping[str, Any]) -> np.ndarray:
    """The minutes to add to each row's time for the feature's local time. Raises Unreadable if that is unknown."""
    found = np.zeros(len(table))
    written = days * zones.DAY + clocks.minutes
    for zone, rows in clocks.by_zone():
        dated = rows[~np.isnan(written[rows])]  # a word for a missing value can look like a time
        found[dated] = zones.shifts(zone, written[dated], feature)
        if len(unknown := dated[np.isnan(found[dated])]):
            raise Unreadable(f"{table.where(unknown[0], name)} has the zone {zone.text}, {_zone_problem(feature)}")
    return found


def _zone_problem(feature: Mapping[str, Any]) -> str:
    """Why a time can't be converted, and what to do."""
    without_zone = "without a zone, as in 2024-01-31T17:30"
    if zones.target_of(feature) is not None:
        local = feature.get("zone") or feature["offsets"][0]
        return (
            "which is unknown or ambiguous at that time. Write its offset, as in 2024-01-31T17:30+01:00, or write the "
            f"local time of the training ({local}) {without_zone}"
        )
    if "zone" in feature:
        return (
            f"but this machine doesn't know the training's zone {feature['zone']}. Install the package tzdata, or "
            f"write the local time {without_zone}"
        )
    offsets = feature["offsets"]
    return (
        f"which can't be converted: the training data had {listed(offsets)}, and no zone's name. Write the local time "
        f"with such an offset, as in '2024-01-31 17:30 {listed(offsets[:1])}', or {without_zone}. "
        "Or name the training's zone, such as --param zone=Europe/Vienna"
    )


def without_zone(feature: Mapping[str, Any]) -> str:
    """The end of the notice about times without a zone; empty if the model has no local time to count them in.

    The notice matters because a caller can lose the zone unawares: numpy keeps only the UTC of a time with a zone.
    """
    local = feature.get("zone") or ", ".join(feature.get("offsets", ()))
    return f" without a zone, counted as the local time of the training ({local})" if local else ""


def _note_local_times(
    table: Table, name: str, clocks: times.Clocks, feature: Mapping[str, Any], report: ReadingReport
) -> None:
    is_local = ~np.isnan(clocks.minutes)
    for _, rows in clocks.by_zone():
        is_local[rows] = False
    if len(rows := np.flatnonzero(is_local)):
        report.count(len(rows), "time", without_zone(feature), table.where(rows[0], name), (table.file, name))


def _note_zones(table: Table, name: str, clocks: times.Clocks, report: ReadingReport) -> None:
    """Report the zones that a model without binding conventions ignores.

    They are not refused, because the training data may have had the same zones.
    """
    for zone, rows in clocks.by_zone():
        text = "UTC" if zone.offset == 0 else zone.text
        detail = f" with the zone {text}, counted as written, because the model records no zone"
        report.count(len(rows), "time", detail, table.where(rows[0], name), (table.file, name, text))
