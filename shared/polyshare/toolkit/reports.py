"""Exports the data loader's messages and character sets, and parses the report that a training stored."""

from __future__ import annotations

from dataclasses import dataclass

from polyshare.toolkit.data.charset_names import encoding_of, is_charset
from polyshare.toolkit.data.preprocessing import TRANSLATE_AGAIN
from polyshare.toolkit.data.report import (
    MESSAGES,
    Line,
    ReadingReport,
    Refused,
    Topic,
    Unreadable,
    counted,
    encodable,
    respelled,
)

__all__ = [
    "MESSAGES",
    "TRANSLATE_AGAIN",
    "Line",
    "ReadingReport",
    "Refused",
    "StoredReport",
    "Topic",
    "Unreadable",
    "counted",
    "encodable",
    "encoding_of",
    "is_charset",
    "respelled",
]


@dataclass(frozen=True, slots=True)
class StoredReport:
    """How a training read its data, and what its scores mean, as lines that each have a topic.

    A built-in trainer or the user's own code wrote the text for people to read. The stored text never changes.
    """

    text: str

    @property
    def lines(self) -> list[Line]:
        return [Line.parse(line) for line in self.text.splitlines()]

    def texts(self, topic: Topic) -> list[str]:
        return [line.text for line in self.lines if line.topic == topic]

    def without(self, *topics: Topic) -> list[Line]:
        return [line for line in self.lines if line.topic not in topics]

    def score_meanings(self) -> list[str]:
        """The explanations of the scores. In a line, they follow the numbers and a semicolon."""
        meanings = (text.split("; ", 1)[-1] for text in self.texts(Topic.SCORE))
        return list(dict.fromkeys(meanings))

    def choice_of_rows(self) -> list[Line]:
        """The lines that are equal for trainings that chose the same rows of a dataset."""
        return [line for line in self.lines if line.topic in (Topic.TARGET, Topic.ROWS, Topic.VALIDATION)]
