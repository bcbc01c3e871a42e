"""The errors and notices that arise while data are loaded, and the report that collects them.

Messages can quote the data. So a job writes them to its work file MESSAGES, which only the readers of the data get. The
model's readers get the lines of `ReadingReport.public`, which have only numbers, and the columns and classes of the
model.
"""

from __future__ import annotations

import enum
import itertools
import json
import re
import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

MESSAGES = "reader-messages.txt"  # lines `topic: text`
_ADVICE = re.compile(
    r"""(?<=\s)'[^']*'  # a quoted name or cell stays as it is
    |(?:--param\ |(?<=\s))(?P<name>[a-z_]+)=(?P<value>(?:'[^']*'|"[^"]*")+|[^\s'"\\]*?(?=[.,;]?(?:[\s)]|$)))""",
    re.VERBOSE,
)
_ACTIVE_IN_DOUBLE_QUOTES = re.compile(r'[$`"“”„!\\]')  # in a POSIX shell or in PowerShell
_LISTED_ROWS = 10  # with values far outside the training's bounds


class Topic(enum.StrEnum):
    """The topics of a report, in the order of its lines. Their values are stored, so they never change."""

    ROWS = "rows"
    FILES = "files"
    TARGET = "target"
    FEATURES = "features"
    LEFT_OUT = "left out"
    UNUSED = "unused"
    NOTICE = "notice"
    VALIDATION = "validation"
    SCORE = "score"
    WARNING = "warning"
    ERROR = "error"


_TOPICS: list[str] = list(Topic)
_PUBLIC_TOPICS = (Topic.ROWS, Topic.TARGET, Topic.FEATURES, Topic.VALIDATION, Topic.SCORE)


class Line(NamedTuple):
    """A line of a report. It is stored and sent as `topic: text`."""

    topic: str  # a Topic, unless the user's own code wrote the line
    text: str

    @classmethod
    def parse(cls, line: str) -> Line:
        topic, _, text = line.partition(": ")
        return cls(topic, text)

    @property
    def is_warning(self) -> bool:
        return self.topic == Topic.WARNING

    def __str__(self) -> str:
        return f"{self.topic}: {self.text}"


class Refused(ValueError):
    """A model can't answer this input. The message says where, why, and what to do."""

    def __str__(self) -> str:
        return encodable(super().__str__())


class Unreadable(Refused):
    """The data can't be used. The message says where, why, and what to do."""


class TooManyRows(Refused):
    """The input has more rows than the caller allows."""


@dataclass
class FarValues:
    """The values of a column that are far outside the bounds of the training data."""

    column: str  # its name in the model
    bounds: Sequence[float]
    first: str  # the location of the first such value
    unit: str  # "row" or "line"
    count: int = 0
    lines: list[int] = field(default_factory=list)  # the numbers of the first few rows with such a value

    def add(self, count: int, lines: Iterable[int]) -> None:
        self.count += count
        self.lines += itertools.islice(lines, _LISTED_ROWS - len(self.lines))

    def __str__(self) -> str:
        low, high = self.bounds
        text = f"{counted(self.count, 'value')} far outside the training's range of {low:.15g} to {high:.15g}"
        if self.count > 1:
            more = f" and {self.count - len(self.lines):,} more" if self.count > len(self.lines) else ""
            text += f", in {self.unit}s {', '.join(map(str, self.lines))}{more}"
        return f"{text}; first in {self.first}"


@dataclass
class ReadingReport:
    """Lines for the user about how data were read, each with a topic."""

    lines: dict[Line, None] = field(default_factory=dict)
    far_values: dict[tuple[str, str], FarValues] = field(default_factory=dict)  # by file and column
    public_warnings: set[Line] = field(default_factory=set)
    optimistic: set[str] = field(default_factory=set)  # the splits of a training whose scores may be too high
    scored_on: dict[str, str] = field(
        default_factory=dict
    )  # by split, the rows on which a training measured its scores
    unscored: int = 0  # the files that an evaluation has left out

    def add(self, topic: Topic, text: str) -> None:
        self.lines[_line(topic, text)] = None

    def notice(self, text: str) -> None:
        self.add(Topic.NOTICE, text)

    def warn(self, text: str) -> None:
        self.add(Topic.WARNING, text)

    def warn_publicly(self, text: str) -> None:
        """Add a warning for all readers of the model."""
        self.warn(text)
        self.public_warnings.add(_line(Topic.WARNING, text))

    def doubt(self, split: str, text: str) -> None:
        """Warn that the score of a split may be too high. Its metrics then get the prefix `optimistic_`."""
        self.warn(text)
        self.optimistic.add(split)

    def omit(self, text: str) -> None:
        """Warn of a file that is not scored. An evaluation with such a file can't meet an alias's requirement."""
        self.warn(text)
        self.unscored += 1

    def public(self) -> ReadingReport:
        """The report for the model's readers."""
        lines = [line for line in self.lines if line.topic in _PUBLIC_TOPICS or line in self.public_warnings]
        report = ReadingReport(dict.fromkeys(lines))
        if withheld := len(self.texts(Topic.WARNING)) - len(self.public_warnings):
            report.warn(f"readers of the data find {counted(withheld, 'more warning')} in the work file {MESSAGES}")
        return report

    def count(self, count: int, noun: str, detail: str, place: str, about: object) -> None:
        """Add a notice such as `3 missing values; first in …`. `about` identifies its subject, such as a column."""
        self.lines[_counting_line(count, noun, detail, place)] = None

    def texts(self, topic: Topic) -> list[str]:
        return [line.text for line in self._all_lines() if line.topic == topic]

    def text(self, most: int = 15) -> list[str]:
        """Lines `topic: text`, at most `most` per topic. Warnings come last."""
        lines = self._all_lines()
        if len(lines) > 1:
            lines = _abridged(lines, most)
        return [f"{topic}: {text}" for topic, text in lines]

    def _all_lines(self) -> Collection[Line]:
        """Far values come first, so that many other notices don't hide them."""
        if not self.far_values:
            return self.lines
        return [*(_line(Topic.NOTICE, str(far)) for far in self.far_values.values()), *self.lines]


@dataclass
class Totals(ReadingReport):
    """A report about rows that are read in batches, and only once. It adds up their counts."""

    _counts: dict[object, tuple[int, str, Line]] = field(default_factory=dict)  # with the first place, and the notice

    def count(self, count: int, noun: str, detail: str, place: str, about: object) -> None:
        if earlier := self._counts.get((noun, about)):
            count, place = count + earlier[0], earlier[1]
            self.lines.pop(earlier[2], None)
        line = _counting_line(count, noun, detail, place)
        self.lines[line] = None
        self._counts[noun, about] = count, place, line


def _line(topic: Topic, text: str) -> Line:
    is_clean = text.isprintable() and "  " not in text  # a lone surrogate is not printable
    return Line(topic, text.strip() if is_clean else " ".join(encodable(text).split()))


def _counting_line(count: int, noun: str, detail: str, place: str) -> Line:
    return _line(Topic.NOTICE, f"{counted(count, noun)}{detail}; first in {place}")


def _abridged(lines: Collection[Line], most: int) -> list[Line]:
    """The lines in the order of their topics, with at most `most` of each topic."""
    by_topic: dict[str, list[Line]] = {}
    for line in lines:
        by_topic.setdefault(line.topic, []).append(line)
    found = []
    for topic in sorted(by_topic, key=_TOPICS.index):
        found += by_topic[topic][:most]
        if (further := len(by_topic[topic]) - most) > 0:
            found.append(Line(topic, f"and {further:,} more"))
    return found


def listed(items: Iterable[object], most: int = 8) -> str:
    """`a, b and 3 more`"""
    texts = [str(item)[:80] for item in items]
    shown = ", ".join(texts[:most])
    if len(texts) > most:
        return f"{shown} and {len(texts) - most:,} more"
    return shown


def as_typed(value: object) -> str:
    """The value of a parameter, quoted for a shell if it has spaces or the like. cmd knows only double quotes."""
    text = str(value)
    quoted = shlex.quote(text)
    if quoted == text or _ACTIVE_IN_DOUBLE_QUOTES.search(text):
        return quoted
    return f'"{text}"'


def as_list(items: Sequence[str]) -> str:
    """The value of a parameter that takes a list."""
    return json.dumps(items, ensure_ascii=False) if any("," in item for item in items) else ",".join(items)


def respelled(message: str, spell: Callable[[str, str], str]) -> str:
    """Rewrite the advice in a message for another interface.

    Each pair in advice such as `--param dates=dmy or dates=mdy` becomes `spell(name, value)`.
    """

    def respell(found: re.Match[str]) -> str:
        if found["name"] is None:
            return found[0]
        return spell(found["name"], "".join(shlex.split(found["value"])))

    before, flag, advice = message.partition("--param ")
    return before + _ADVICE.sub(respell, flag + advice) if flag else message


def counted(count: int, noun: str) -> str:
    """`1 row`, `1,200 rows`"""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def encodable(text: str) -> str:
    """The text with lone surrogates escaped. Names in JSON can have them, and UTF-8 can't."""
    return text.encode(errors="backslashreplace").decode()
