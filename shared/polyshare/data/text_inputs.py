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
from collections.abc import Mapping
from typing import Any

import numpy as np

from polyshare.data.cells import moments, words
from polyshare.data.options import Options
from polyshare.data.report import ReadingReport, Unreadable
from polyshare.data.table import Table, distinct

Rule = Mapping[str, Any]
_TIME_OF_DAY = re.compile(r"\d:\d\d")


def read(table: Table, name: str, rule: Rule, options: Options, report: ReadingReport) -> np.ndarray:
    """The texts of a column, as an array of objects. Raises Unreadable."""
    options = options.for_column(name)
    if rule.get("dates"):
        return _dates(table, name, options, report)
    values, codes = distinct(table.columns[name])
    spellings = rule.get("spellings", {}) if table.empty_texts is None else {}
    if rule:
        spellings = {**spellings, **dict.fromkeys(options.missing or (), "")}
    found: np.ndarray = np.array([spellings.get(text, text) for text in values.to_pylist()], dtype=object)[codes]
    if rule.get("empty"):
        found[table.has_empty_text(name)] = rule["empty"]
    return found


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
