"""The decimal marks and units that a training found in its table. All later rows are parsed with them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.rules import ReadingRules

TIME_UNITS = {"s": "seconds", "ms": "milliseconds", "us": "microseconds", "ns": "nanoseconds"}


@dataclass(frozen=True)
class Decisions:
    """The fields of a certificate's `reading`, with the column names normalised by `names.key`."""

    decimal: str | None = None
    separator: str | None = None
    marks: Mapping[str, str] = field(default_factory=dict)
    durations: Mapping[str, str] = field(default_factory=dict)
    unix_times: Mapping[str, str] = field(default_factory=dict)
    below_header: Sequence[Mapping[str, str]] = ()  # the rows of units; their column names are not normalised
    target_unit: str = ""

    @classmethod
    def of(cls, reading: ReadingRules) -> Decisions:
        return cls(
            reading.get("decimal"),
            reading.get("separator"),
            by_key(reading.get("marks", {})),
            by_key(reading.get("durations", {})),
            by_key(reading.get("unix_times", {})),
            reading.get("below_header", []),
            reading.get("target_unit", ""),
        )

    @property
    def are_binding(self) -> bool:
        """Whether an ambiguous cell must mean what it meant in the training.

        A certificate without a `separator` records no conventions, so the other rows of a new file decide instead.
        """
        return self.separator is not None

    def duration_unit(self, column: str) -> str | None:
        return self.durations.get(key(column)) if self.durations else None

    def unix_unit(self, column: str) -> str | None:
        return self.unix_times.get(key(column)) if self.unix_times else None

    def mark(self, column: str, separator: str) -> str | None:
        """The column's decimal mark in the training; None for a file with another separator.

        Such a file was often written by another tool, with other conventions.
        """
        return self.marks.get(key(column), self.decimal) if separator == self.separator else None


def by_key(by_column: Mapping[str, str]) -> dict[str, str]:
    return {key(column): value for column, value in by_column.items()}
