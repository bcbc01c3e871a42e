"""Parses cells that are dates, in any usual spelling. The module `times` parses the time of day.

strptime needs one format for a column, but users state none, and stored models accept all these spellings.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.cells import stamps, words, zones
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.table import Cells, Table, distinct, texts

ORDERS = ("dmy", "mdy", "ymd")
_CLOCK = r"(?:T|,? +(?:at )?)\d\d?:\d\d(?::\d\d(?:[.,:]\d+)?)?"
_HALF = r".?[ap]\.?m\.?"
_TIME = f"(?i){_CLOCK}(?:{zones.NAME}|{_HALF})?{zones.SUFFIX}"  # America/Lima doesn't start with "am"
_NAMES = (
    "january januar janvier enero", "february februar février febrero", "march märz mrz mars marzo",
    "april avril abril", "may mai mayo", "june juni juin junio", "july juli juillet julio", "august août agosto",
    "september septembre septiembre", "october oktober octobre octubre", "november novembre noviembre",
    "december dezember décembre diciembre",
)  # fmt: skip
_MONTHS = {
    name[:length]: str(number)
    for number, names in enumerate(_NAMES, 1)
    for name in names.split()
    for length in (3, 4, None)
    if name[:length] != "jui"
}
_FILLER = re.compile(r"^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*|(?<=\d)(?:st|nd|rd|th)\b|\b(?:of|de)\b")
# The spellings of a date, in which a month's name is M and its number; and the orders that each can have.
_FORMS = [
    (re.compile(pattern), orders)
    for pattern, orders in (
        (r"(\d{4})[-/.年년] ?(\d\d?)[-/.月월] ?(\d\d?)[.日일]?", ("ymd",)),
        (r"(\d{4})[-/](0[1-9]|1[012])", ("ym",)),
        (r"(\d\d?)/((?:19|20)\d\d)", ("my",)),
        (r"(\d\d?)\. ?(\d\d?)\. ?(\d{4})\.?", ("dmy",)),
        (r"(\d\d)\.(\d\d)\.(\d\d)", ("dmy",)),
        (r"(\d\d)[-/](\d\d)[-/](\d\d)", ORDERS),
        (r"(\d\d?)[-/](\d\d?)[-/](\d\d|\d{4})", ("dmy", "mdy")),
        (r"(\d\d?)\W*M(\d+)\W+(\d\d|\d{4})", ("dmy",)),
        (r"M(\d+)\W+(\d\d?)\W+(\d\d|\d{4})", ("mdy",)),
        (r"(\d{4})\W*M(\d+)\W+(\d\d?)", ("ymd",)),
        (r"M(\d+)\W+(\d{4})", ("my",)),
    )
]
_EPOCH = datetime.date(1970, 1, 1)
_EPOCH_WEEKDAY = _EPOCH.weekday()
_PIVOT_YEAR = 69  # years of two digits mean 1969 to 2068, as in POSIX
_MAX_LENGTH = 96  # a longer text is not a date
_MAX_EXTRA_SPAN = 5 * 365  # days by which the order ymd may spread a column more than another order


@dataclass(frozen=True)
class Dates:
    """A column's different texts as days since 1970 in each order, or NaN; and the position of each row's text."""

    days: dict[str, np.ndarray]
    missing: np.ndarray
    codes: np.ndarray


def looks_like(text: str) -> bool:
    return len(text) < _MAX_LENGTH and bool(_readings(without_time(text)))


def without_time(text: str) -> str:
    return re.sub(_TIME, "", stamps.usual_text(text))


def read(table: Table, name: str, options: Options) -> Dates:
    values, codes = _without_times(texts(table.columns[name]))
    trimmed = [text.strip() for text in values.to_pylist()]
    absent = words.missing_values(options.for_column(name))
    readings = [{} if text.lower() in absent else _readings(text) for text in trimmed]
    days = {order: np.array([one.get(order, np.nan) for one in readings], np.float64) for order in ORDERS}
    return Dates(days, np.array([text.lower() in absent for text in trimmed], bool), codes)


def _without_times(cells: Cells) -> tuple[Any, np.ndarray]:
    """The different dates of a column, and for each row the position of its date."""
    if stamps.seconds(cells) is not None:
        return distinct(pc.utf8_slice_codeunits(cells, 0, len("2025-01-31")))
    moments, rows = distinct(cells)
    values, codes = distinct(pa.chunked_array([pc.replace_substring_regex(stamps.usual(moments), _TIME, "")]))
    return values, codes[rows]


def orders(columns: Sequence[Dates]) -> list[str]:
    """The orders of day, month and year that fit most cells of these columns."""
    days = {order: np.concatenate([one.days[order] for one in columns]) for order in ORDERS}
    known = {order: found[~np.isnan(found)] for order, found in days.items()}
    best = [order for order in ORDERS if len(known[order]) == max(map(len, known.values()))]
    if "ymd" in best and len(known["ymd"]) and np.ptp(known["ymd"]) > np.ptp(known[best[0]]) + _MAX_EXTRA_SPAN:
        best.remove("ymd")  # ymd has mistaken the days of a month for years
    return best


def part(days: np.ndarray, name: str) -> np.ndarray:
    """Days since 1970, the year, the month (1 to 12) or the weekday (Monday is 0). NaN stays NaN."""
    if name in ("year", "month"):
        months = np.floor(np.nan_to_num(days)).astype("datetime64[D]").astype("datetime64[M]").astype(np.int64)
        found = months % 12 + 1 if name == "month" else months // 12 + _EPOCH.year
        return np.where(np.isnan(days), np.nan, found)
    return (days + _EPOCH_WEEKDAY) % 7 if name == "weekday" else days


def _readings(text: str) -> dict[str, int]:
    """A text's days since 1970, for each order of day, month and year that fits it.

    A spelling that has only one meaning gets that meaning for every order.
    """
    with suppress(ValueError):
        return dict.fromkeys(ORDERS, (datetime.datetime.fromisoformat(text).date() - _EPOCH).days)
    text = _FILLER.sub("", text[:_MAX_LENGTH].lower())
    text = re.sub(r"[a-zäéû]+", lambda word: f"M{_MONTHS.get(word[0], '?')} ", text).strip(" ,")
    for pattern, possible in _FORMS:
        if match := pattern.fullmatch(text):
            found = {}
            for order in possible:
                parts = dict(zip(order, match.groups(), strict=True))
                year = _year(parts["y"])
                with suppress(ValueError):
                    found[order] = (datetime.date(year, int(parts["m"]), int(parts.get("d", 1))) - _EPOCH).days
            return dict.fromkeys(ORDERS, found[possible[0]]) if found and len(possible) == 1 else found
    return {}


def _year(digits: str) -> int:
    year = int(digits)
    if len(digits) == 4:
        return year
    century = 2000 if year < _PIVOT_YEAR else 1900
    return century + year
