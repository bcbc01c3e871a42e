"""What the cells of a table show about its decimal marks and its order of day and month, while it is read in parts."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from polyshare.data.report import Unreadable


@dataclass
class Habits:
    """Later parts are read with what earlier parts showed, and must not contradict how those were read.

    A *reading* is a decimal mark or an order such as dmy. All dicts are by column.
    """

    marks: dict[str, set[str]] = field(default_factory=dict)  # the decimal marks that some cells need
    orders: dict[str, list[str]] = field(default_factory=dict)  # the orders that fit all dates
    _used: dict[str, tuple[str, str]] = field(default_factory=dict)  # the reading of ambiguous cells, and the first

    def use(self, column: str, reading: str, place: str) -> str:
        """Record the reading of an ambiguous cell. Returns the place of the column's first such cell."""
        return self._used.setdefault(column, (reading, place))[1]

    def check(self, column: str, possible: Collection[str | None], place: str, advice: str) -> None:
        """Raises Unreadable if the part at `place` rules out the reading of an earlier cell."""
        reading, first = self._used.get(column, ("", ""))
        if reading and reading not in possible:
            raise Unreadable(
                f"{first} was read with {reading!r}, which doesn't fit the cells from {place} on. Choose with {advice}"
            )
