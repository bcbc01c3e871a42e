"""Records a model's *tied* inputs: columns that had the same constant value in all sampled rows of its training.

The observer identifies columns by their values, so it may have confused these with each other.
"""

from __future__ import annotations

import math

from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.check.registered import RawTable

_MIN_IN_ORDER = 8  # other inputs; so many don't keep the table's order by chance


def add(outcome: CheckOutcome, names: set[str], inputs: list[RegisteredColumn], table: RawTable, row: int) -> None:
    """Record each input among the tied `names` with its constant value, unless the inputs' order settles the doubt.

    `row` is the position of a registered row that the model received. For these values, the order of the tied columns
    makes no difference.
    """
    tied = [column for column in inputs if column.name in names and column.values.dtype != object]
    if not tied:
        return
    chosen = set(inputs)
    is_in_order = inputs == [column for column in table.columns if column in chosen]
    has_all = len(tied) == len(names)
    if has_all and is_in_order and len(inputs) - len(tied) >= _MIN_IN_ORDER:
        return
    values = {column.name: float(column.values[row]) for column in tied}
    outcome.preprocessing["tied"] = {name: value for name, value in values.items() if math.isfinite(value)}
