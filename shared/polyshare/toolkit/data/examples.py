"""Finds the columns of answers in example data, which pair raw inputs with the answers that a model should give.

These columns have reserved names, which no model takes as inputs.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.table import Table

ANSWER = "polyshare_answer"  # several columns have suffixes, such as polyshare_answer_0


def answer_names(names: Iterable[str]) -> list[str]:
    return [name for name in names if key(name).startswith(key(ANSWER))]


def without_answers(table: Table) -> Table:
    answers = answer_names(table.columns)
    if not answers:
        return table
    return replace(table, columns={name: cells for name, cells in table.columns.items() if name not in answers})
