"""Errors and notices of the reader.

Those of a training reach people who can't read its dataset. So they name files, lines, columns, classes and
codes such as -999, and no other cell.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from dataclasses import dataclass, field

_TOPICS = ("rows", "files", "target", "features", "left out", "unused", "notice", "validation", "score", "warning")


class Refused(ValueError):
    """A model can't answer this input. The message says where, why, and what to do."""

    def __str__(self) -> str:
        return _encodable(super().__str__())


class Unreadable(Refused):
    """The data can't be used. The message says where, why, and what to do."""


@dataclass
class Report:
    """Lines for the user about how data were read, each with a topic."""

    lines: dict[tuple[str, str], None] = field(default_factory=dict)

    def add(self, topic: str, text: str) -> None:
        self.lines[topic, " ".join(_encodable(text).split())] = None

    def notice(self, text: str) -> None:
        self.add("notice", text)

    def warn(self, text: str) -> None:
        self.add("warning", text)

    def count(self, count: int, noun: str, detail: str, place: str, about: object) -> None:
        """Add a notice such as `3 missing values; first in …`. `about` identifies its subject, such as a column."""
        self.notice(f"{counted(count, noun)}{detail}; first in {place}")

    def text(self, most: int = 15) -> list[str]:
        """Lines `topic: text`, at most `most` per topic. Warnings come last."""
        found = []
        for topic in _TOPICS:
            texts = [text for one, text in self.lines if one == topic]
            found += [f"{topic}: {text}" for text in texts[:most]]
            if len(texts) > most:
                found.append(f"{topic}: and {len(texts) - most:,} more")
        return found


@dataclass
class Totals(Report):
    """A report about rows that are read in batches, and only once. It adds up their counts."""

    _counts: dict[object, tuple[int, str]] = field(default_factory=dict)  # with the first place

    def count(self, count: int, noun: str, detail: str, place: str, about: object) -> None:
        earlier, first = self._counts.get((noun, about), (0, place))
        self._counts[noun, about] = earlier + count, first
        before = Report()
        before.count(earlier, noun, detail, first, about)
        for line in before.lines:
            self.lines.pop(line, None)
        super().count(earlier + count, noun, detail, first, about)


def listed(items: Iterable[object], most: int = 8) -> str:
    """`a, b and 3 more`"""
    texts = [str(item)[:80] for item in items]
    shown = ", ".join(texts[:most])
    if len(texts) > most:
        return f"{shown} and {len(texts) - most:,} more"
    return shown


def as_typed(value: object) -> str:
    """The value of a parameter, quoted for a shell if it has spaces or the like."""
    return shlex.quote(str(value))


def counted(count: int, noun: str) -> str:
    """`1 row`, `1,200 rows`"""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def _encodable(text: str) -> str:
    """The text with lone surrogates escaped. Names in JSON can have them, and UTF-8 can't."""
    return text.encode(errors="backslashreplace").decode()
