"""Errors and notices of the reader.

Those of a training reach people who can't read its dataset. So they name files, lines, columns, classes and
codes such as -999, and no other cell.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from dataclasses import dataclass, field

_TOPICS = ("rows", "files", "target", "features", "left out", "unused", "notice", "validation", "score", "warning")


class Unreadable(ValueError):
    """The data can't be used. The message says where, why, and what to do."""


@dataclass
class Report:
    """Lines for the user about how data were read, each with a topic."""

    lines: dict[tuple[str, str], None] = field(default_factory=dict)

    def add(self, topic: str, text: str) -> None:
        self.lines[topic, " ".join(text.split())] = None

    def notice(self, text: str) -> None:
        self.add("notice", text)

    def warn(self, text: str) -> None:
        self.add("warning", text)

    def text(self, most: int = 15) -> list[str]:
        """Lines `topic: text`, at most `most` per topic. Warnings come last."""
        found = []
        for topic in _TOPICS:
            texts = [text for one, text in self.lines if one == topic]
            found += [f"{topic}: {text}" for text in texts[:most]]
            if len(texts) > most:
                found.append(f"{topic}: and {len(texts) - most:,} more")
        return found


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
