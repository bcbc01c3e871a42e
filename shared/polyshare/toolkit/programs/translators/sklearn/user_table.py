"""Parses the raw cells of registered rows with pandas, as the model's user would. gate/file_rows.py sends them.

The original model gets these values, while its translation gets those that polyshare parsed (`ours`). So the comparison
also reveals differences between the two parsers.
"""

from __future__ import annotations

import io
from collections.abc import Sequence
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa

from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories

_NUMBERS = ("floating", "integer", "mixed-integer-float", "decimal", "boolean", "empty")  # by pandas' infer_dtype


def read(data: np.ndarray, columns: Sequence[FittedCategories], ours: Sequence[np.ndarray]) -> list[np.ndarray]:
    """The columns of an Arrow stream as pandas parses them, in the types of `ours`: the same columns from polyshare.

    Where pandas needs help, as with units or local spellings of dates, its user's values are unknown. Such a column is
    taken from `ours`.

    The stream's metadata has `decimal`, the decimal mark, only if the file has nothing but texts, as a CSV file does.
    Only such cells need parsing. Those of other files, such as Parquet, already have their types.
    """
    table = pa.ipc.open_stream(data.tobytes()).read_all()
    cells = table.to_pandas(integer_object_nulls=True).astype(object)
    frame = cells
    if decimal := (table.schema.metadata or {}).get(b"decimal"):
        frame = _parsed(cells, decimal.decode(), ours)
    found = []
    for name, known, mine in zip(cells, columns, ours, strict=True):
        if mine.dtype.kind != "U":
            found.append(_numbers(frame[name], mine))
        elif known.are_dates:
            found.append(_dates(frame[name], known, mine))
        elif not known.known:  # free text, in which no word is a missing value
            found.append(np.array([str(one) for one in cells[name].fillna("")]))
        elif decimal:
            found.append(_texts(_with_known_words(frame[name], cells[name], known), known))
        else:
            found.append(_texts(frame[name], known))
    return found


def first_difference(theirs: Sequence[np.ndarray], ours: Sequence[np.ndarray]) -> np.ndarray:
    """For each row, the position of the first column in which the two parsers' values differ, or -1."""
    pairs = zip(theirs, ours, strict=True)
    differs = np.array([(one != other) & ~(pd.isna(one) & pd.isna(other)) for one, other in pairs])
    return np.where(differs.any(axis=0), differs.argmax(axis=0), -1)


def _parsed(cells: Any, decimal: str, ours: Sequence[np.ndarray]) -> Any:
    """The cells of a text file as read_csv parses them. Columns in which the model takes texts stay texts."""
    texts = {name: str for name, mine in zip(cells, ours, strict=True) if mine.dtype.kind == "U"}
    file = io.StringIO(cells.to_csv(index=False, lineterminator="\r\n"))
    return pd.read_csv(file, dtype=texts, decimal=decimal, float_precision="round_trip", skip_blank_lines=False)


def _with_known_words(parsed: Any, cells: Any, known: FittedCategories) -> list[Any]:
    """The parsed values, except that known categories such as NA or " a" are restored from their cells.

    A model has such categories only if its user's parser kept them.
    """
    texts = [one for one in known.known if isinstance(one, str) and one]
    words = {text.lstrip(" "): text for text in sorted(texts) if text.strip()} | {text: text for text in texts}
    return [words.get(cell, value) for cell, value in zip(cells, parsed, strict=True)]


def _texts(values: Any, known: FittedCategories) -> np.ndarray:
    return np.array([known.text(one) for one in values])


def _dates(values: Any, known: FittedCategories, ours: np.ndarray) -> np.ndarray:
    try:
        moments = [pd.to_datetime(value, format="ISO8601") for value in values]
        if known.zone:
            local = known.known[0].tzinfo
            moments = [moment if pd.isna(moment) or moment.tzinfo else moment.tz_localize(local) for moment in moments]
        return _texts(moments, known)
    except (ValueError, TypeError):
        return ours


def _numbers(values: Any, ours: np.ndarray) -> np.ndarray:
    if pd.api.types.infer_dtype(values) not in _NUMBERS:
        return ours
    return values.to_numpy(dtype=float, na_value=np.nan).astype(ours.dtype)
