"""Turns a table's column into the texts that a model takes as categories, by a rule in the translation's certificate.

| field of a rule | meaning |
| --- | --- |
| `column` | the column's name in training, if the model knows it |
| `spellings` | the text for some cells of files without types, such as "" (a missing value) for NA |
| `empty` | the text for an empty text of Parquet or JSON, where it differs from a missing value |
| `categories` | all categories, if they are too many for the hints of the input |
| `dates` | the cells are dates: the model takes them as 2024-01-31 or 2024-01-31 14:30:00, in UTC |
| `zone` | of the model's own dates, such as Europe/Vienna or +0100; a cell without a zone is in this one |
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Mapping
from typing import Any

import numpy as np

from polyshare.toolkit.data.cells import categories, moments, words, zones
from polyshare.toolkit.data.converters import ConvertedRows
from polyshare.toolkit.data.object_rows import texts_of
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.rules import MOST_CATEGORIES
from polyshare.toolkit.data.table import Table

Rule = Mapping[str, Any]
_TIME_OF_DAY = re.compile(r"\d:\d\d")


def read(reading: ConvertedRows, name: str, rule: Rule, known: Collection[str], options: Options) -> np.ndarray:
    """The texts of a column, as an array of objects. `known` are some of its categories. Raises Unreadable."""
    rows, options = reading.rows, options.for_column(name)
    if rule.get("dates"):
        found = _dates(reading.table(name), name, rule, options, reading.report)
        reading.gaps[name] = (found == "").tobytes()
        return found
    texts, codes = texts_of(rows, name)
    has_types = not isinstance(rows, Table) or rows.empty_texts is not None
    spellings = {} if has_types else rule.get("spellings", {})
    if rule:
        spellings = {**spellings, **dict.fromkeys(options.missing or (), "")}
    are_all_known = bool(rule.get("categories")) or 0 < len(known) < MOST_CATEGORIES
    known = dict.fromkeys(rule.get("categories") or known)
    texts = _in_trained_types([spellings.get(text, text) for text in texts], known)
    is_unknown = [bool(text) and text not in known for text in texts]
    if are_all_known and any(is_unknown):
        reading.count(np.take(is_unknown, codes).tobytes(), name, "unknown text", ", in no category")
    found = np.array(texts, dtype=object).take(codes)
    if "" in texts:
        reading.gaps[name] = np.take([not text for text in texts], codes).tobytes()
    if rule.get("empty"):
        found[rows.has_empty_text(name)] = rule["empty"]
    return found


def _in_trained_types(texts: list[str], known: Collection[str]) -> list[str]:
    """The texts, with the category 007 for a cell such as 7.0."""
    if not known or all(text in known for text in texts):
        return texts
    names = list(known)
    positions = map(categories.Categories(names).position_of_value, texts)
    pairs = zip(texts, positions, strict=True)
    return [text if text in known or at == categories.UNKNOWN else names[at] for text, at in pairs]


def _dates(table: Table, name: str, rule: Rule, options: Options, report: ReadingReport) -> np.ndarray:
    cells, codes = words.read(table.columns[name])
    found = _moments(table, name, cells, codes, options, report)
    local = zones.of_text(rule.get("zone", "+00:00"))
    if local is None:
        raise Unreadable(f"this machine doesn't know the model's zone {rule['zone']}: install the package tzdata")
    has_zone = np.array([moment is not None and moment.tzinfo is not None for moment in found], bool)
    if "zone" not in rule and len(rows := np.flatnonzero(has_zone[codes])):
        detail = " with a zone, counted in UTC, because the model records no zone"
        report.count(len(rows), "time", detail, table.where(rows[0], name), (table.file, name))
    try:
        texts = ["" if moment is None else _in_utc(moment, local) for moment in found]
    except OverflowError as error:
        raise Unreadable(f"column {name!r} of {table.file} has a time beyond the years 1 to 9999 in UTC") from error
    return np.array(texts, dtype=object).take(codes)


def _moments(
    table: Table, name: str, cells: list[str], codes: np.ndarray, options: Options, report: ReadingReport
) -> list[datetime.datetime | None]:
    """The moment of each of a column's different `cells`; None for a missing value."""
    absent = words.missing_values(options)
    found = [None if cell.lower() in absent else _of_iso(cell) for cell in cells]
    others = [at for at, cell in enumerate(cells) if found[at] is None and cell.lower() not in absent]
    if not others:
        return found
    first_rows = np.unique(codes, return_index=True)[1]
    for at in others:
        if _TIME_OF_DAY.search(cells[at]):
            where = table.where(first_rows[at], name)
            raise Unreadable(
                f"{where} has a time of day in an unknown form: write it as 2024-01-31 14:30:00, or with its zone as "
                "2024-01-31 14:30:00+01:00"
            )
    try:
        days = moments.days_of(table, name, None, options, report)
    except Unreadable as error:  # `translate` has no --param, and Parquet stores periods as numbers
        raise Unreadable(f"{error}. Without parameters, save the column as texts such as 2024-01-31") from error
    for at in others:
        found[at] = days[first_rows[at]].astype("datetime64[D]").astype("datetime64[s]").item()
    return found


def _of_iso(cell: str) -> datetime.datetime | None:
    """A date in ISO 8601; None for other texts."""
    try:
        return datetime.datetime.fromisoformat(cell)
    except ValueError:
        return None


def _in_utc(moment: datetime.datetime, local: datetime.tzinfo) -> str:
    """The model's form of a moment."""
    instant = moment if moment.tzinfo else moment.replace(tzinfo=local)
    return instant.astimezone(datetime.UTC).replace(tzinfo=None).isoformat(" ").removesuffix(" 00:00:00")
