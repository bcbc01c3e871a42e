"""Turns a table's column into the texts that a model takes as categories, by a rule in the translation's certificate.

| field of a rule | meaning |
| --- | --- |
| `column` | the column's name in training, if the model knows it |
| `spellings` | the text for some cells of files without types, such as "" (a missing value) for NA |
| `empty` | the text for an empty text of Parquet or JSON, where it differs from a missing value |
| `dates` | the cells are dates: the model takes them as 2024-01-31 or 2024-01-31 14:30:00, in UTC |
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Mapping
from typing import Any

import numpy as np

from polyshare.data.cells import categories, moments, words
from polyshare.data.converters import Reading
from polyshare.data.object_rows import texts_of
from polyshare.data.options import Options
from polyshare.data.report import ReadingReport, Unreadable
from polyshare.data.table import Table

Rule = Mapping[str, Any]
_TIME_OF_DAY = re.compile(r"\d:\d\d")


def read(reading: Reading, name: str, rule: Rule, known: Collection[str], options: Options) -> np.ndarray:
    """The texts of a column, as an array of objects. `known` are some of its categories. Raises Unreadable."""
    rows, options = reading.rows, options.for_column(name)
    if rule.get("dates"):
        return _dates(reading.table(name), name, options, reading.report)
    texts, codes = texts_of(rows, name)
    has_types = not isinstance(rows, Table) or rows.empty_texts is not None
    spellings = {} if has_types else rule.get("spellings", {})
    if rule:
        spellings = {**spellings, **dict.fromkeys(options.missing or (), "")}
    texts = _in_trained_types([spellings.get(text, text) for text in texts], known)
    found: np.ndarray = np.array(texts, dtype=object).take(codes)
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


def _dates(table: Table, name: str, options: Options, report: ReadingReport) -> np.ndarray:
    cells, codes = words.read(table.columns[name])
    absent = words.missing_values(options)
    standard = ["" if cell.lower() in absent else _of_iso(cell) for cell in cells]
    if None not in standard:
        return np.array(standard, dtype=object).take(codes)
    for at, cell in enumerate(cells):
        if _TIME_OF_DAY.search(cell) and standard[at] is None:
            where = table.where(int(np.argmax(codes == at)), name)
            raise Unreadable(f"{where} has a time of day in an unknown form: write it as 2024-01-31 14:30:00")
    try:
        days = moments.days_of(table, name, None, options, report).astype("datetime64[D]")
    except Unreadable as error:  # `translate` has no --param, and Parquet stores periods as numbers
        raise Unreadable(f"{error}. Without parameters, save the column as texts such as 2024-01-31") from error
    texts = [standard[code] or str(day).replace("NaT", "") for code, day in zip(codes, days, strict=True)]
    return np.array(texts, dtype=object)


def _of_iso(cell: str) -> str | None:
    """The model's form of a date in ISO 8601; None for other texts."""
    try:
        moment = datetime.datetime.fromisoformat(cell)
        if moment.tzinfo:
            moment = moment.astimezone(datetime.UTC).replace(tzinfo=None)
    except (ValueError, OverflowError):
        return None
    return moment.isoformat(" ").removesuffix(" 00:00:00")
