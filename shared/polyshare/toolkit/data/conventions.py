"""Remembers each column's decimal mark and order of day and month, while a table is read in parts."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from polyshare.toolkit.data.report import Unreadable


@dataclass
class Conventions:
    """Later parts follow the conventions of earlier parts, and must not contradict them.

    A *reading* is a decimal mark or an order such as dmy. All dicts are by column.
    """

    marks: dict[str, set[str]] = field(default_factory=dict)  # the decimal marks that some cells need
    orders: dict[str, list[str]] = field(default_factory=dict)  # the orders that fit all dates
    # The reading that was used for ambiguous cells, and the location of the first such cell.
    _used: dict[str, tuple[str, str]] = field(default_factory=dict)

    def use(self, column: str, reading: str, place: str) -> str:
        """Record the reading of an ambiguous cell at `place`. Returns the location of the column's first such cell."""
        return self._used.setdefault(column, (reading, place))[1]

    def check(self, column: str, possible: Collection[str | None], place: str, advice: str) -> None:
        """Raises Unreadable if the part at `place` rules out the reading of an earlier cell."""
        reading, first = self._used.get(column, ("", ""))
        if reading and reading not in possible:
            raise Unreadable(
                f"{first} was read with {reading!r}, which doesn't fit the cells from {place} on. Choose with {advice}"
            )
