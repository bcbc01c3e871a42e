"""Collects and reports the lines of a file that are not rows of its table, such as comments and titles."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from polyshare.toolkit.data.report import ReadingReport, Topic, counted, listed

_LISTED_LINES, _LISTED_FOR_ANSWERS = 5, 100


@dataclass
class LeftOut:
    """Collects the lines from all parts of a file, so that the report doesn't depend on the size of the parts."""

    # The numbers of empty lines; those at the end of the file need no notice.
    empty: list[int] = field(default_factory=list)
    by_kind: dict[str, list[int]] = field(default_factory=dict)

    def add(self, kind: str, lines: Iterable[int]) -> None:
        self.by_kind.setdefault(kind, []).extend(lines)

    def tell(self, file: str, last_row: int, report: ReadingReport, *, every_row: bool) -> None:
        """Report the lines. `last_row` is the line of the table's last row.

        The caller of a model needs the lines to join the answers to the rows, so `every_row` lists more of them.
        """
        self.add("empty row", (line for line in self.empty if line < last_row))
        most = _LISTED_FOR_ANSWERS if every_row else _LISTED_LINES
        for kind, lines in sorted(self.by_kind.items()):
            if lines:
                report.add(Topic.LEFT_OUT, f"{counted(len(lines), kind)} in {file}, line {listed(sorted(lines), most)}")
