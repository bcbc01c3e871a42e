"""Recognises totals and footnotes at the end of a table."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np
import pyarrow.compute as pc

from polyshare.toolkit.data import totals
from polyshare.toolkit.data.cells import dates, numbers
from polyshare.toolkit.data.files.header import FEW, Top
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.table import Cells, Table

TOTAL = re.compile(totals.WORDS, re.IGNORECASE)
MAX_ROWS = 100
_EXAMINED_CELLS = 50  # of a row
_MIN_ROWS_FOR_MEAN = 2 * FEW  # up to this many rows, "mean" can be the name of an ordinary row
_MIN_SENTENCES = 3  # among its first rows, that make a column one of sentences


@dataclass(frozen=True)
class FooterRow:
    """A "total" or a "footnote". It starts with a `text` that no other row has in this `column`."""

    position: int
    kind: str
    column: str
    text: str


def find(
    end: Table, filled: np.ndarray, above: int, head: Table, everything: Iterable[Table], top: Top
) -> list[FooterRow]:
    """The rows of the footer, from the bottom up.

    `end` is the last part of the table, and `filled` has the positions of its rows that have values. The earlier parts
    have `above` such rows, and `head` has the first of those. `everything` yields all parts, and is read only if a row
    looks like a footer.
    """
    found: list[FooterRow] = []
    if len(end.columns) == 1:
        return found
    for rank in reversed(range(len(filled))[-MAX_ROWS:]):
        row = _footer_row(end, int(filled[rank]), above + rank, head)
        if row is None or row.text.strip() in top.categories:
            break
        found.append(row)
    if not found:
        return found
    counts = np.zeros(len(found), int)
    sums = np.zeros(min(len(end.columns), _EXAMINED_CELLS))
    for part in everything:
        if top.every_row:
            sums += np.nansum(_numbers(part)[part.lines < end.lines[found[-1].position]], axis=0)
        counts += [pc.sum(pc.equal(part.columns[row.column], row.text), min_count=0).as_py() for row in found]
    for at, row in enumerate(found):
        if counts[at] > 1 or (top.every_row and _has_own_numbers(end, row, sums)):
            return found[:at]
    return found


def is_note(text: str) -> bool:
    text = text.strip()
    is_value = numbers.looks_like(text) or dates.looks_like(text)
    return not is_value and bool(TOTAL.fullmatch(text) or re.search(r"^[(*©_-]|:( |$)| .+ |^\d+ \w+$", text))


def _has_own_numbers(table: Table, row: FooterRow, sums: np.ndarray) -> bool:
    """Whether a row that is called Total has numbers that are no sums. Such a row is data, and needs an answer."""
    own = _numbers(table)[row.position]
    adds_up = totals.are_sums(own, sums) | totals.are_sums(sums, own)  # the rows above can include subtotals
    return bool(TOTAL.fullmatch(row.text.strip())) and not np.isnan(own).all() and not adds_up.any()


def _numbers(table: Table) -> np.ndarray:
    names = itertools.islice(table.columns, _EXAMINED_CELLS)
    return np.column_stack([numbers.read(table, name, Options()).values for name in names])


def _footer_row(table: Table, position: int, above: int, head: Table) -> FooterRow | None:
    """The row as a total or a footnote; None if it is data. Both kinds start with a text, and have no other text."""
    cells = ((name, column[position].as_py()) for name, column in table.columns.items())
    filled = ((name, text) for name, text in cells if text.strip())
    name, text = next(filled)
    if not above or numbers.looks_like(text.strip()):
        return None
    further = [text.strip() for _, text in itertools.islice(filled, _EXAMINED_CELLS - 1)]
    if not all(map(numbers.looks_like, further)):
        return None
    if _is_total(text.strip(), above):
        return FooterRow(position, "total", name, text)
    is_alone_at_start = not further and name == next(iter(table.columns)) and len(table.columns) > 2
    if is_alone_at_start and above >= FEW and is_note(text) and not _has_sentences(head.columns[name]):
        return FooterRow(position, "footnote", name, text)
    return None


def _is_total(text: str, rows_above: int) -> bool:
    is_mean = text.lower() in ("average", "mean") and rows_above >= _MIN_ROWS_FOR_MEAN
    return is_mean or TOTAL.fullmatch(text) is not None


def _has_sentences(cells: Cells) -> bool:
    return sum(map(is_note, cells[:FEW].to_pylist())) >= _MIN_SENTENCES
