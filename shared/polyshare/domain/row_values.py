"""The values of its data's rows that a model is known to contain. More readers need the owner's confirmation."""

from __future__ import annotations

import enum
from collections.abc import Iterable
from typing import NamedTuple

FIELD = "row_values"  # of a training's result: one finding on each line


class Reveal(enum.StrEnum):
    """A kind of values. An owner confirms each kind by its name."""

    ROWS = "rows"  # whole rows, or files that may have them
    EXTREMES = "extremes"  # the exact lowest or highest value of a column
    CATEGORIES = "categories"  # categories or words that occur in few rows


class Finding(NamedTuple):
    """`text` says which values are in which file, such as "the training rows in model.pkl". It quotes no value."""

    kind: Reveal
    text: str

    def __str__(self) -> str:
        return f"{self.kind}: {self.text}"


def as_field(findings: Iterable[Finding]) -> str:
    return "\n".join(dict.fromkeys(map(str, findings)))


def from_field(field: str) -> list[Finding]:
    """The reverse of `as_field`. A line without a known kind counts as rows."""
    kinds = {kind.value: kind for kind in Reveal}
    findings = []
    for line in field.splitlines():
        name, _, text = line.partition(": ")
        findings.append(Finding(kinds[name], text) if name in kinds else Finding(Reveal.ROWS, line))
    return findings
