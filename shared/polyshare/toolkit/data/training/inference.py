"""Decides from the training data whether each column has numbers, dates or categories, or is left out."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import bounds, encoding
from polyshare.toolkit.data.cells import categories, dates, moments, numbers, times, words
from polyshare.toolkit.data.cells.numbers import Numbers
from polyshare.toolkit.data.encoding import Encoding, Feature
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.table import Table

MAX_CATEGORIES = 40  # per column, the most frequent
_MIN_REPEATS = 4  # with over MAX_CATEGORIES texts, a column is left out unless they occur this often on average
_MIN_ROWS = 20  # a smaller table doesn't show that a text is rare
# Codes are categories of which some look like numbers: 1, 2, 3+.
_MAX_CODES = 12  # different numbers
_CODE_REPEATS = 3  # the least average count of each text, unless all numbers are whole
_NUMBERS_PER_CODE = 50  # a text among this many numbers or more is a mistake, not a code
# Texts in a column of numbers are mistakes if they are rare, or if they are a few words for a missing value.
_NUMBERS_PER_MISTAKE = 9
_MAX_MISSING_WORDS, _MISSING_PER_NUMBER = 5, 4
_TEXTS_PER_NUMBER = 10  # with more texts, the numbers among them get no warning
_UNIT_TEXTS, _MAX_UNITS = 1000, 8  # the different texts that are examined for units; more words than these are no units
_NUMBERED_NAME = re.compile(r"\d+(st|nd|rd|th|[A-Za-z])?|(19|20)\d\d ?[A-Z]\w+")  # 21st, the seat 12A, or 2024 Q1
_DATE_TABLES, _DATE_TEXTS = 20, 50  # the tables, and the different texts of each, that are examined for dates
_CYCLES = {"hour": 4, "weekday": 3, "month": 2}  # the most waves per day, week and year
MIN_SPANS = {"hour": 1, "weekday": 6, "month": 330}  # days; a cycle that the data don't go round would mislead
_MIN_MONTH = 28  # days
_MEDIAN_OF = 10_000  # evenly spaced rows of a column without gaps
_DIGIT_DATES = [(1900_00_00 * unit, 2100_00_00 * unit) for unit in (1, 1e2, 1e4, 1e6)]  # with hours, minutes, seconds
_MIN_DIGIT_DATES = 5  # different ones; fewer numbers can be dates by chance

# Returns the names of the columns to leave out. It gets the features, and the values of each column of numbers in each
# table.
Unwanted = Callable[[Encoding, dict[str, list[np.ndarray]]], Collection[str]]


def infer(
    tables: Sequence[Table],
    names: Sequence[str],
    options: Options,
    report: ReadingReport,
    unwanted: Unwanted,
    *,
    fill: bool,
) -> tuple[Encoding, np.ndarray]:
    """An encoding of these columns, and X. `fill` gives missing numbers their median, for models that need that."""
    rooms = [np.empty((len(table), len(names)), order="F") for table in tables]  # X, if all columns are numbers

    def read(at: int) -> list[Numbers]:
        pairs = zip(tables, rooms, strict=True)
        return in_one_unit([numbers.read(table, names[at], options, room[:, at]) for table, room in pairs], options)

    with ThreadPoolExecutor(pa.cpu_count()) as pool:
        parsed = list(pool.map(read, range(len(names))))
    common_order = cache(
        lambda: date_order(tables, [name for name in names if has_dates(tables, name, options)], options)
    )
    found: Encoding = []
    numeric = {}
    for name, columns in zip(names, parsed, strict=True):
        is_stated = name in map(tables[0].find, (*options.numbers, *options.categories))
        if not is_stated and has_digit_dates(tables, name, columns[0].values[:_DATE_TEXTS], options):
            found += _date(tables, name, common_order, options)
        elif is_numeric(tables, name, columns, options, report):
            found += _number(name, columns, report, fill=fill)
            numeric[name] = [one.values for one in columns]
        elif is_stated:
            found += _categories(tables, name, options, report)
        elif has_dates(tables, name, options):
            found += _date(tables, name, common_order, options)
        elif has_times(tables, name, options):
            report.notice(f"column {name!r} is read as times of day. Write durations as numbers")
            found += _time_of_day(tables, name)
        else:
            check_units(tables, name, options)
            found += _categories(tables, name, options, report)
    left_out = unwanted(found, numeric)
    found = [one for one in found if one["column"] not in left_out]
    if not found:
        return found, np.empty((sum(map(len, tables)), 0))
    by_table = (dict(zip(names, columns, strict=True)) for columns in zip(*parsed, strict=True))
    fits = [one["column"] for one in found] == list(names)
    parts = [
        encoding.apply(found, table, options, report, known, room if fits else None)
        for table, known, room in zip(tables, by_table, rooms, strict=True)
    ]
    return found, joined(parts)


def in_one_unit(columns: Sequence[Numbers], options: Options) -> list[Numbers]:
    """A column of several tables, in the first unit that it has, as far as the others convert to that one."""
    return [numbers.in_unit(column, unit_of(columns), options) for column in columns]


def unit_of(columns: Sequence[Numbers]) -> str:
    return next((column.unit for column in columns if column.unit), "")


def check_units(tables: Sequence[Table], name: str, options: Options) -> None:
    """Raises Unreadable if a column of texts has quantities in units that don't convert to each other."""
    texts = list(words.count(tables, name, options))
    sample = texts[:: len(texts) // _UNIT_TEXTS + 1]
    found = numbers.quantities(sample)
    stated = Counter(unit or "none" for _, unit in found)
    are_numbers = len(found) >= _NUMBERS_PER_MISTAKE * (len(sample) - len(found))
    are_codes = len({number for number, _ in found}) <= _MAX_CODES or all(map(_NUMBERED_NAME.fullmatch, sample))
    if are_numbers and not are_codes and 1 < len(stated) <= _MAX_UNITS:
        raise Unreadable(
            f"column {name!r} of {tables[0].file} has numbers in different units ({listed(stated)}). Convert them to "
            f"one unit. If they are no quantities, use --param categories={as_typed(name)} or drop={as_typed(name)}"
        )


def is_numeric(
    tables: Sequence[Table], name: str, columns: Sequence[Numbers], options: Options, report: ReadingReport
) -> bool:
    """Whether a column is meant to have numbers, even if some cells have none."""
    if name in map(tables[0].find, options.categories):
        return False
    if name in map(tables[0].find, options.numbers):
        return True
    if name in tables[0].nominal:
        return False
    return _looks_numeric(tables, name, columns, options, report)


def _looks_numeric(
    tables: Sequence[Table], name: str, columns: Sequence[Numbers], options: Options, report: ReadingReport
) -> bool:
    values = joined([one.values for one in columns])
    with_texts = [(table, one) for table, one in zip(tables, columns, strict=True) if len(one.others)]
    if not with_texts:  # "none" and "unknown" alone are categories
        return not np.isnan(values).all() or len(words.count(tables, name, options)) < 2
    values = values[~np.isnan(values)]
    if not len(values) or any(one.other_units for one in columns):
        return False
    others = sum(len(one.others) for one in columns)
    only_texts = [replace(table, columns={name: table.columns[name].take(one.others)}) for table, one in with_texts]
    texts = words.count(only_texts, name, options)
    if _are_mistakes(values, others, len(texts)):
        return True
    if words.are_flags(values) and _are_merged_truths(words.count(tables, name, options)):
        return False
    if others <= _TEXTS_PER_NUMBER * len(values) and not any(one.unit for one in columns):
        table, first = with_texts[0]
        where = table.where(first.others[0], name)
        report.warn(
            f"{where} is text, so the column's numbers are read as texts too (--param numbers={as_typed(name)})"
        )
    return False


def _are_merged_truths(counts: Counter[str]) -> bool:
    """Whether texts such as yes, no, true and 0 become the two categories that they mean."""
    return all(text.lower() in words.TRUTHS for text in counts) and len(words.spellings(counts)) <= 2


def has_dates(tables: Sequence[Table], name: str, options: Options) -> bool:
    """Whether most of a column's different texts are dates."""
    absent = words.missing_values(options.for_column(name))
    heads = [table.columns[name].unique()[:_DATE_TEXTS].to_pylist() for table in tables[:_DATE_TABLES]]
    sample = [text for head in heads for one in head if (text := str(one).strip()).lower() not in absent]
    if all(re.fullmatch(r"\d{4}[-/]\d\d", text) and (int(text[2:4]) + 1) % 100 == int(text[5:]) for text in sample):
        return False  # seasons, such as 2010-11
    return sum(dates.looks_like(text) and not text.isdecimal() for text in sample) * 2 > len(sample)


def has_digit_dates(tables: Sequence[Table], name: str, first: np.ndarray, options: Options) -> bool:
    """Whether all numbers of a column are dates such as 20240131 or 202401311730. `first` are some of these numbers."""
    low, high = np.fmin.reduce(first, initial=np.inf), np.fmax.reduce(first, initial=-np.inf)
    if not any(start <= low <= high < end for start, end in _DIGIT_DATES):
        return False
    columns = [dates.read(table, name, options) for table in tables]
    if any(np.any(np.isnan(one.days["ymd"]) & ~one.missing) for one in columns):
        return False
    return len(words.count(tables, name, options)) >= _MIN_DIGIT_DATES


def has_times(tables: Sequence[Table], name: str, options: Options) -> bool:
    """Whether all of a column's values are times of day."""
    heads = [table.columns[name][:_DATE_TEXTS] for table in tables[:_DATE_TABLES]]
    if all(np.isnan(times.alone(head)).all() for head in heads):
        return False
    absent = words.missing_values(options.for_column(name))
    texts = [text for text in words.count(tables, name, options) if text.lower() not in absent]
    return not np.isnan(times.alone(pa.chunked_array([texts], pa.string()))).any()


def date_order(tables: Sequence[Table], names: Sequence[str], options: Options) -> str | None:
    """The order of day, month and year, if only one fits these columns."""
    fitting = _orders(tables, names, options)
    return fitting[0] if len(fitting) == 1 else None


def joined(parts: Sequence[np.ndarray]) -> np.ndarray:
    return parts[0] if len(parts) == 1 else np.concatenate(parts)


def _are_mistakes(values: np.ndarray, texts: int, different: int) -> bool:
    """Whether the texts beside these numbers are mistakes. There are `texts` cells with `different` texts."""
    could_be_codes = texts >= _CODE_REPEATS * different or np.all(values == np.floor(values))
    if could_be_codes and len(np.unique(values)) <= _MAX_CODES and len(values) < _NUMBERS_PER_CODE * texts:
        return False
    if len(values) >= _NUMBERS_PER_MISTAKE * texts:
        return True
    return different <= _MAX_MISSING_WORDS and texts <= _MISSING_PER_NUMBER * len(values)


def _number(name: str, columns: Sequence[Numbers], report: ReadingReport, *, fill: bool) -> Encoding:
    values = joined([one.values for one in columns])
    finite = np.isfinite(values)
    if np.isnan(values).all():
        report.add(Topic.LEFT_OUT, f"column {name!r} has no values")
        return []
    feature: Feature = {"column": name}
    if unit := unit_of(columns):
        feature |= {"unit": unit, "exact_unit": True}
    if currency := next((one.currency for one in columns if one.currency), ""):
        feature["currency"] = currency
    if fill and finite.any():
        sample = values[:: len(values) // _MEDIAN_OF + 1] if finite.all() else values[finite]
        feature["missing"] = float(np.median(sample))
    return [feature]


def _date(tables: Sequence[Table], name: str, common_order: Callable[[], str | None], options: Options) -> Encoding:
    """The features of a column of dates: the day, and waves for each cycle (day, week, year) that the dates span."""
    fitting = _orders(tables, [name], options)
    order = fitting[0] if len(fitting) == 1 else None
    if len(fitting) == 2:
        order = common_order()
    first: Feature = {"column": name, "time": "days", **moments.local_time_of(tables, name, order, options)}
    if order:
        first["order"] = order
    days = joined([moments.moments_of(table, name, first, options) for table in tables])
    _check_clocks(tables, name, days, options)
    first["missing"] = float(np.nanmedian(days))
    found = [first]
    different = np.unique(days[~np.isnan(days)])
    is_monthly = len(different) > 1 and np.diff(different).min() >= _MIN_MONTH  # its weekdays are accidents
    for cycle, span in MIN_SPANS.items():
        if np.ptp(different) >= span and not (cycle == "weekday" and is_monthly):
            found += _waves(name, cycle, different)
    return found


def _check_clocks(tables: Sequence[Table], name: str, days: np.ndarray, options: Options) -> None:
    """Raises Unreadable for the dates of an unset clock, if they are far from the other dates."""
    years = dates.part(days[~np.isnan(days)], "year")
    others = years[~np.isin(years, bounds.UNSET_YEARS)]
    if not len(others):
        return
    spans = bounds.unset_clocks({"years": [int(others.min()), int(others.max())]})
    ends = np.cumsum([len(table) for table in tables])
    for table, own in zip(tables, np.split(days, ends[:-1]), strict=True):
        moments.check_clocks(table, name, own, spans, options)


def _time_of_day(tables: Sequence[Table], name: str) -> Encoding:
    hours = joined([times.alone(table.columns[name]) for table in tables])
    hour = {"column": name, "time": "hour", "missing": float(np.nanmedian(hours))}
    return [hour, *_waves(name, "hour", hours[~np.isnan(hours)] / times.HOURS)]


def _waves(name: str, cycle: str, days: np.ndarray) -> Encoding:
    """The sine and cosine features of a cycle: as many as the different hours, weekdays or months can tell apart."""
    most = min(_CYCLES[cycle], len(np.unique(times.position(days, cycle))) // 2)
    return [
        {"column": name, "time": cycle, "wave": wave, "cycles": cycles}
        for cycles in range(1, most + 1)
        for wave in ("sin", "cos")
    ]


def _orders(tables: Sequence[Table], names: Sequence[str], options: Options) -> list[str]:
    return dates.orders([dates.read(table, name, options) for table in tables for name in names])


def _categories(tables: Sequence[Table], name: str, options: Options, report: ReadingReport) -> Encoding:
    counts = words.count(tables, name, options)
    if not counts:
        report.add(Topic.LEFT_OUT, f"column {name!r} has no values")
        return []
    stated = name in map(tables[0].find, options.categories)
    if not stated and len(counts) > max(MAX_CATEGORIES, counts.total() / _MIN_REPEATS):
        advice = f"--param categories={as_typed(name)} or texts={as_typed(name)}"
        report.add(Topic.LEFT_OUT, f"column {name!r} has texts that hardly repeat ({advice})")
        return []
    frequencies = dict(counts) if stated else _merge_spellings(name, counts, report)
    if not stated and sum(map(len, tables)) >= _MIN_ROWS:
        # A text that occurs once teaches nothing, and the model's readers would see it.
        frequencies = {text: count for text, count in frequencies.items() if count > 1}
        if not frequencies:
            report.add(
                Topic.LEFT_OUT, f"column {name!r} has texts that never repeat (--param categories={as_typed(name)})"
            )
    most_frequent = sorted(frequencies, key=lambda text: (-frequencies[text], text))[:MAX_CATEGORIES]
    found: Encoding = [{"column": name, "equals": text} for text in sorted(most_frequent)]
    lost = [feature for feature in found if feature["equals"] in categories.LOST_BY_PANDAS]
    if len(lost) == 1 and counts.total() == sum(map(len, tables)):  # so a later gap can only stand for this text
        lost[0]["missing"] = 1.0
    return found


def _merge_spellings(name: str, counts: Counter[str], report: ReadingReport) -> dict[str, int]:
    """The count of each category of a column, under its main spelling."""
    groups = words.spellings(counts)
    if len(groups) < len(counts):
        merged = counted(len(counts) - len(groups), "text")
        report.notice(f"column {name!r}: {merged} merged with another spelling (--param categories={as_typed(name)})")
    if len({words.fold(group[0]).rstrip(".,;") for group in groups}) < len(groups):
        report.warn(f"column {name!r} has categories that differ only in letter case or in a final punctuation mark")
    return {group[0]: sum(counts[text] for text in group) for group in groups}


def describe(found: Encoding) -> str:
    """The summary of an encoding for the report, such as `8 from numbers (weight, price), dates (shipped)`."""
    kinds: dict[str, dict[str, None]] = {"numbers": {}, "dates": {}, "categories": {}, "texts": {}}
    for one in found:
        kinds[encoding.kind_of(one)][one["column"]] = None
    return f"{len(found):,} from " + ", ".join(f"{kind} ({listed(names)})" for kind, names in kinds.items() if names)
