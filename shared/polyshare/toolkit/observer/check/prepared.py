"""Describes how a model's training inputs differ from the registered rows, if no known preprocessing explains them.

Such a model takes *prepared* values. With this description, a prediction can notice that it was given raw rows.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.data import preprocessing
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.report import counted, listed
from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.check.outcome import CheckOutcome, bounds_of, is_table, pooled
from polyshare.toolkit.observer.check.registered import RawTable
from polyshare.toolkit.observer.sample import Sample, positions
from polyshare.toolkit.observer.watch import session

_MAX_OVERLAP = 0.02  # the share of the model's rows that may lie within the raw bounds, if the two count as apart
_MAX_TEXTS = 5000
_MIN_SHARED_WORDS = 0.2  # of the model's words; stemming changes many
_MIN_RAW_SHARE = 0.1  # of the registered texts, for a kind of characters to be common
_CHARACTERS = {"capitals": "[A-Z]", "digits": "[0-9]", "punctuation": "[.,!?:;()]"}  # that programs remove from texts
_MARGIN = 0.5  # widens bounds by this share of their width, because they exclude the extreme values
_MIN_FITTING_VALUES = 0.8  # the share of a row's values that must be within the bounds, for the row to be within them
_QUANTILES = np.linspace(0.05, 0.95, 19)


def nearest(samples: list[Sample], tables: list[RawTable]) -> RawTable:
    """The table that the samples most probably come from."""
    names = {key(name) for sample in samples for name in sample.names or ()}

    def likeness(table: RawTable) -> tuple[int, int]:
        return sum(key(one.name) in names for one in table.columns), len(table.columns) * len(table.columns[0].values)

    return max(tables, key=likeness)


def describe(samples: list[Sample], table: RawTable, *, is_complete: bool) -> CheckOutcome:
    """The outcome for inputs that are not rows of the table."""
    if len(samples) == 1 and samples[0].width == 1 and samples[0].columns[0].dtype == object:
        cleaned = _of_cleaned_texts(samples[0].columns[0], table)
        if cleaned:
            return cleaned
    if not is_table(samples):
        (described,) = columns = pooled(samples[0])
        described["raw"] = _bounds_of_all(table)
        received = [np.concatenate(samples[0].columns)]
    else:
        received = [values for sample in samples for values in sample.columns]
        names = [name for sample in samples for name in sample.names or [""] * sample.width]
        everything = _bounds_of_all(table)
        origins = _origins(names, received, table)
        columns = [_column(*own, everything) for own in zip(names, received, origins, strict=True)]
    apart = _are_apart(columns, received)
    if not (is_complete or apart):
        reason = "the part of the data that was read lacks the rows that the model received"
        return CheckOutcome.of("unknown", reason, columns=columns)
    reason = "the model received other values than the registered ones" + _changes(columns, table)
    return CheckOutcome.of("prepared", reason, columns=columns, apart=apart)


def _changes(columns: list[dict[str, Any]], table: RawTable) -> str:
    """The end of a message, which lists the changed columns.

    Computed names are only counted, because a name such as `owner_Ada` from get_dummies can contain a value of the
    data.
    """
    changed = [one["name"] for one in columns if one.get("name") and ("raw" in one or "filled" in one)]
    registered, source = {key(column.name) for column in table.columns}, session.source_text()
    public = [name for name in changed if key(name) in registered or name in source]
    parts = [listed(map(repr, public), 4)] if public else []
    if len(public) < len(changed):
        parts.append(counted(len(changed) - len(public), preprocessing.COMPUTED))
    return f", in {' and '.join(parts)}" if parts else ""


def _of_cleaned_texts(received: np.ndarray, table: RawTable) -> CheckOutcome | None:
    """The outcome, if the texts lack a kind of characters that their column has."""
    words = _words(received)
    columns = [column for column in table.columns if column.values.dtype == object]
    origin = max(columns, key=lambda column: len(words & _words(column.values)), default=None)
    if origin is None or len(words & _words(origin.values)) < _MIN_SHARED_WORDS * len(words):
        return None
    removed = [
        kind
        for kind, pattern in _CHARACTERS.items()
        if _share_with(pattern, origin.values) >= _MIN_RAW_SHARE and not _share_with(pattern, received)
    ]
    if not removed:
        return None
    outcome = CheckOutcome.of("prepared", f"the model received texts without {' or '.join(removed)}", removed=removed)
    if table.has_header:
        outcome.signature["columns"] = [{"name": origin.name, "dtype": "string"}]
    return outcome


def _words(texts: np.ndarray) -> set[str]:
    return {word for text in texts[:_MAX_TEXTS] for word in re.findall(r"\w+", text.lower())}


def _share_with(pattern: str, texts: np.ndarray) -> float:
    return float(np.mean([bool(re.search(pattern, text)) for text in texts[:_MAX_TEXTS]]))


def _bounds_of_all(table: RawTable) -> list[float] | None:
    return bounds_of(*(table.columns[at].values for at in positions(len(table.columns))))


def _origins(names: list[str], received: list[np.ndarray], table: RawTable) -> Sequence[RegisteredColumn | None]:
    """The raw column that a user would pass for each column of the model. This only serves to recognise raw rows."""
    by_name = {key(column.name): column for column in table.columns}
    named = [by_name.get(key(name)) for name in names]
    numbers = [column for column in table.columns if column.values.dtype != object]
    if any(named) or not 0 <= len(numbers) - len(names) <= 2:  # an identifier and the target
        return named
    windows = [numbers[start : start + len(names)] for start in range(len(numbers) - len(names) + 1)]
    return min(windows, key=lambda window: sum(map(_difference, window, received)))


def _difference(column: RegisteredColumn, values: np.ndarray) -> float:
    """How much two distributions differ, apart from their scales."""
    if values.dtype == object:
        return 0.0
    first, second = (np.nanquantile(one[:1000].astype(float), _QUANTILES) for one in (column.values, values))
    return float(1 - np.nan_to_num(np.corrcoef(first, second)[0, 1]))


def _column(
    name: str, values: np.ndarray, origin: RegisteredColumn | None, everything: list[float] | None
) -> dict[str, Any]:
    described: dict[str, Any] = {"name": name, "bounds": bounds_of(values)}
    if origin is None:
        return described | {"raw": everything}
    if not origin.contains(values).all():
        described["raw"] = bounds_of(origin.values)
    if origin.has_unseen_gaps(values):
        described["filled"] = True
    return described


def _are_apart(columns: list[dict[str, Any]], received: list[np.ndarray]) -> bool:
    """Whether the model's own rows hardly ever lie within the bounds of the raw ones."""
    changed = [at for at, column in enumerate(columns) if column.get("raw") and column["bounds"]]
    if not changed:
        return False
    rows = np.column_stack([received[at] for at in changed])
    low, high = np.array([columns[at]["raw"] for at in changed]).T
    margin = np.where(high > low, _MARGIN * (high - low), np.maximum(np.abs(high), 1))  # such as for a rare flag
    lowest = np.where(low >= 0, np.maximum(low - margin, 0), low - margin)  # positive bounds admit no negative value
    are_inside = ~((rows < lowest) | (rows > high + margin))
    return bool((are_inside.mean(1) >= _MIN_FITTING_VALUES).mean() <= _MAX_OVERLAP)
