"""The messages and the character sets of the data's reader, and the report that a training stored with its result."""

from __future__ import annotations

from dataclasses import dataclass

from polyshare.toolkit.data.charset_names import encoding_of, is_charset
from polyshare.toolkit.data.preprocessing import TRANSLATE_AGAIN, missing_step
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
    "missing_step",
    "respelled",
]


@dataclass(frozen=True, slots=True)
class StoredReport:
    """How a training read its data, and what its scores mean.

    It is sealed text, from the trainers of any release or from the user's own code. Only this class looks into its
    sentences, and it must keep understanding those of earlier releases.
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

    def scored_on(self) -> str:
        """The rows on which a built-in trainer measured the model; empty if the report doesn't say."""
        found = []
        for topic, text in self.lines:
            if topic == Topic.VALIDATION and not text.startswith("none"):
                method = text.rpartition("; ")[0] or text
                found.append(f"validation: {method}")
            if topic == Topic.ROWS and text.endswith(" test"):  # such as "120 train, 30 test"
                count = text.split()[-2]
                found.append(f"test: the {count} rows of the test files")
        return "; ".join(found)
