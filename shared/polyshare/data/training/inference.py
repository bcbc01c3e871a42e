"""Decides from the training data whether each column has numbers, dates or categories, or is left out."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import numpy as np
import pyarrow as pa

from polyshare.data import encoding
from polyshare.data.cells import dates, numbers, words
from polyshare.data.cells.numbers import Numbers
from polyshare.data.encoding import Encoding, Feature
from polyshare.data.files.grid import TOTAL
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, counted, listed
from polyshare.data.table import Table

MAX_CATEGORIES = 40  # per column, the most frequent
_MIN_REPEATS = 4  # with over MAX_CATEGORIES texts, a column is left out unless they occur this often on average
_MIN_ROWS = 20  # a smaller table doesn't show that a text is rare, or that a column counts the rows
# Codes are categories of which some look like numbers: 1, 2, 3+.
_MAX_CODES = 12  # different numbers
_CODE_REPEATS = 3  # the least average count of each text, unless all numbers are whole
_NUMBERS_PER_CODE = 50  # a text among this many numbers or more is a mistake, not a code
# Texts in a column of numbers are mistakes if they are rare, or if they are a few words for a missing value.
_NUMBERS_PER_MISTAKE = 9
_MAX_MISSING_WORDS, _MISSING_PER_NUMBER = 5, 4
_TEXTS_PER_NUMBER = 10  # with more texts, the numbers among them get no warning
_DATE_TABLES, _DATE_TEXTS = 20, 50  # the tables, and the different texts of each, that are examined for dates
_TIME_ROWS = 100  # the rows that are examined for a time of day
_UNIQUE_SHARE = 0.9  # the least share of different values in an identifier
_MEDIAN_OF = 10_000  # evenly spaced rows of a column without gaps
_IDENTIFIER = re.compile(
    r"(?i:(.*[\W_])?id|identifier|obs|index|idx|row[\W_]?(names?|number|no)?|n[or]\.?|#)|.*[a-z]I[dD]"
)


def infer(
    tables: Sequence[Table], names: Sequence[str], options: Options, report: Report, *, fill: bool
) -> tuple[Encoding, np.ndarray]:
    """An encoding of these columns, and X. `fill` gives missing numbers their median, for models that need that."""
    rooms = [np.empty((len(table), len(names)), order="F") for table in tables]  # X, if all columns are numbers

    def read(at: int) -> list[Numbers]:
        return [numbers.read(one, names[at], options, room[:, at]) for one, room in zip(tables, rooms, strict=True)]

    with ThreadPoolExecutor(pa.cpu_count()) as pool:
        parsed = list(pool.map(read, range(len(names))))
    orders = cache(lambda: _orders(tables, [name for name in names if has_dates(tables, name, options)], options))
    found: Encoding = []
    for name, columns in zip(names, parsed, strict=True):
        if is_numeric(tables, name, columns, options, report):
            found += _number(tables, name, columns, options, report, fill=fill, alone=len(names) == 1)
        elif name not in map(tables[0].find, options.categories) and has_dates(tables, name, options):
            found += _date(tables, name, orders, options, report)
        else:
            found += _categories(tables, name, options, report)
    if not found:
        reasons = [text for topic, text in report.lines if topic == "left out"]
        why = f"left out: {'; '.join(reasons[-5:])}"
        raise Unreadable(f"no column of {tables[0].file} can be used as a feature; {why}")
    by_table = (dict(zip(names, columns, strict=True)) for columns in zip(*parsed, strict=True))
    fits = [one["column"] for one in found] == list(names)
    parts = [
        encoding.apply(found, table, options, report, known, room if fits else None)
        for table, known, room in zip(tables, by_table, rooms, strict=True)
    ]
    return found, joined(parts)


def is_numeric(
    tables: Sequence[Table], name: str, columns: Sequence[Numbers], options: Options, report: Report
) -> bool:
    """Whether a column is meant to have numbers, even if some cells have none."""
    if name in map(tables[0].find, options.categories):
        return False
    if name in map(tables[0].find, options.numbers):
        return True
    values = joined([one.values for one in columns])
    with_texts = [(table, one) for table, one in zip(tables, columns, strict=True) if len(one.others)]
    if not with_texts:  # "none" and "unknown" alone are categories
        return not np.isnan(values).all() or len(words.count((table.columns[name] for table in tables), options)) < 2
    values = values[~np.isnan(values)]
    if not len(values):
        return False
    others = sum(len(one.others) for one in columns)
    texts = words.count((table.columns[name].take(one.others) for table, one in with_texts), options)
    if _are_mistakes(values, others, len(texts)):
        return True
    if others <= _TEXTS_PER_NUMBER * len(values) and not any(one.unit for one in columns):
        table, first = with_texts[0]
        where = table.where(first.others[0], name)
        report.warn(f"{where} is text, so the column's numbers are read as texts too (--param numbers={name})")
    return False


def has_dates(tables: Sequence[Table], name: str, options: Options) -> bool:
    """Whether most of a column's different texts are dates."""
    absent = words.missing_values(options)
    heads = [table.columns[name].unique()[:_DATE_TEXTS].to_pylist() for table in tables[:_DATE_TABLES]]
    sample = [text for head in heads for one in head if (text := str(one).strip()).lower() not in absent]
    if all(re.fullmatch(r"\d{4}[-/]\d\d", text) and (int(text[2:4]) + 1) % 100 == int(text[5:]) for text in sample):
        return False  # seasons, such as 2010-11
    return sum(dates.looks_like(text) and not text.isdecimal() for text in sample) * 2 > len(sample)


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


def _number(
    tables: Sequence[Table],
    name: str,
    columns: Sequence[Numbers],
    options: Options,
    report: Report,
    *,
    fill: bool,
    alone: bool,
) -> Encoding:
    values = joined([one.values for one in columns])
    finite = np.isfinite(values)
    if np.isnan(values).all():
        report.add("left out", f"column {name!r} has no values")
        return []
    if not alone and name not in map(tables[0].find, options.numbers):
        if _is_index(tables[0], name, columns):
            report.add("left out", f"column {name!r} is a row number or an identifier (--param numbers={name})")
            return []
        if len(values) >= _MIN_ROWS and values[-1] - values[0] == len(values) - 1 and np.all(np.diff(values) == 1):
            report.warn(f"column {name!r} counts the rows, and is used as a feature (--param drop={name})")
    feature: Feature = {"column": name}
    if unit := next((one.unit for one in columns if one.unit), ""):
        feature["unit"] = unit
    if fill and finite.any():
        sample = values[:: len(values) // _MEDIAN_OF + 1] if finite.all() else values[finite]
        feature["missing"] = float(np.median(sample))
    return [feature]


def _is_index(table: Table, name: str, columns: Sequence[Numbers]) -> bool:
    if name not in table.unnamed and not _IDENTIFIER.fullmatch(name):
        return False
    if not all(np.all(one.values == np.floor(one.values)) for one in columns):
        return False
    if name in table.unnamed and name == next(iter(table.columns)):
        return True
    return all(len(np.unique(one.values)) >= _UNIQUE_SHARE * len(one.values) for one in columns)


def _date(
    tables: Sequence[Table], name: str, of_all_columns: Callable[[], list[str]], options: Options, report: Report
) -> Encoding:
    if any(re.search(r"[1-9]\d?:\d\d", text) for text in tables[0].columns[name][:_TIME_ROWS].to_pylist() if text):
        report.add("left out", f"the time of day in column {name!r}")
    fitting = _orders(tables, [name], options)
    if len(fitting) == 2:
        fitting = of_all_columns()
    order = fitting[0] if len(fitting) == 1 else None
    days = joined([encoding.days_of(table, name, order, options) for table in tables])
    median = np.floor([np.nanmedian(days)])
    about = {"column": name}
    if order:
        about["order"] = order
    return [{**about, "part": part, "missing": float(dates.part(median, part)[0])} for part in dates.PARTS]


def _orders(tables: Sequence[Table], names: Sequence[str], options: Options) -> list[str]:
    return dates.orders([dates.read(table.columns[name], options) for table in tables for name in names])


def _categories(tables: Sequence[Table], name: str, options: Options, report: Report) -> Encoding:
    counts = words.count((table.columns[name] for table in tables), options)
    if not counts:
        report.add("left out", f"column {name!r} has no values")
        return []
    stated = name in map(tables[0].find, options.categories)
    if not stated and len(counts) > max(MAX_CATEGORIES, counts.total() / _MIN_REPEATS):
        report.add("left out", f"column {name!r} has texts that hardly repeat (--param categories={name})")
        return []
    frequencies = dict(counts) if stated else _merge_spellings(name, counts, report)
    if any(map(TOTAL.fullmatch, counts)):
        report.warn(f"column {name!r} seems to mark rows of totals, which are used like other rows")
    if not stated and sum(map(len, tables)) >= _MIN_ROWS:
        # A text that occurs once teaches nothing, and the model's readers would see it.
        frequencies = {text: count for text, count in frequencies.items() if count > 1}
        if not frequencies:
            report.add("left out", f"column {name!r} has texts that never repeat (--param categories={name})")
    most_frequent = sorted(frequencies, key=lambda text: (-frequencies[text], text))[:MAX_CATEGORIES]
    return [{"column": name, "equals": text} for text in sorted(most_frequent)]


def _merge_spellings(name: str, counts: Counter[str], report: Report) -> dict[str, int]:
    """The count of each category of a column, under its main spelling."""
    groups = words.spellings(counts)
    if len(groups) < len(counts):
        merged = counted(len(counts) - len(groups), "text")
        report.notice(f"column {name!r}: {merged} merged with another spelling (--param categories={name})")
    if len({words.fold(group[0]).rstrip(".,;") for group in groups}) < len(groups):
        report.warn(f"column {name!r} has categories that differ only in letter case or in a final punctuation mark")
    return {group[0]: sum(counts[text] for text in group) for group in groups}


def describe(found: Encoding) -> str:
    """`8 from numbers (weight, price), dates (shipped)`"""
    kinds: dict[str, dict[str, None]] = {"numbers": {}, "dates": {}, "categories": {}}
    for one in found:
        kinds[_kind(one)][one["column"]] = None
    return f"{len(found):,} from " + ", ".join(f"{kind} ({listed(names)})" for kind, names in kinds.items() if names)


def _kind(feature: Feature) -> str:
    if "equals" in feature:
        return "categories"
    if "part" in feature:
        return "dates"
    return "numbers"
