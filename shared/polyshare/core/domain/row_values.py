"""Describes the values from the training data that a model's files are known to contain, such as whole rows.

A *finding* names one kind of such values, and the files that have them. The model's owner must confirm each kind before
the model gets more readers.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from polyshare.core.domain.channels import EXAMPLES
from polyshare.core.domain.selection import few
from polyshare.errors import printable

FIELD = "row_values"  # of a training's result: one finding on each line
CALIBRATED = "calibrated"  # of the result of a reduced translation: "yes" if real rows have set its scales, or "no"
_MOST_OF_A_KIND = 5  # findings; with _LONGEST_TEXT, all kinds fit one metadata field in any alphabet
_LONGEST_TEXT = 250  # characters
# .json, .txt, .dat and .data are left out, because models have such files too.
_TABLE = re.compile(
    r"\.(csv|tsv|tab|psv|parquet|pq|jsonl|ndjson|xls[xm]?|arff|train|test|feather)(\.(gz|bz2|xz|zip))?$", re.IGNORECASE
)


class Reveal(enum.StrEnum):
    """A kind of values. An owner confirms each kind by its name."""

    ROWS = "rows"  # whole rows, or files that may have them
    EXTREMES = "extremes"  # the exact lowest or highest value of a column
    CATEGORIES = "categories"  # categories or words that occur in few rows


class RowValueFinding(NamedTuple):
    """`text` says which values are in which file, such as "the training rows in model.pkl". It quotes no value."""

    kind: Reveal
    text: str

    def __str__(self) -> str:
        return f"{self.kind}: {self.text}"


def in_files(kind: Reveal, values: str, paths: Sequence[str]) -> list[RowValueFinding]:
    """A finding for these files, if there are any. `values` is a noun phrase, such as "the training rows"."""
    return [RowValueFinding(kind, printable(f"{values} in {few(paths, 3)}"))] if paths else []


def in_source(copies: Sequence[str]) -> list[RowValueFinding]:
    """Returns the finding for `copies`: the paths of source files that have the same bytes as a file of an input."""
    return in_files(Reveal.ROWS, "a copy of an input's file", [f"the source's {path}" for path in copies])


def shown_by_paths(paths: Iterable[str], unrecognised: Sequence[str]) -> list[RowValueFinding]:
    """Returns the findings that follow from file names alone.

    `paths` are the model's files. `unrecognised` are the files that the training's run record lists as unrecognised.
    """
    examples = [path for path in paths if f"/{EXAMPLES}" in f"/{path}"]
    return [
        *in_files(Reveal.ROWS, "the example rows", examples),
        *in_files(Reveal.ROWS, "the unrecognised content, which may be rows,", unrecognised),
    ]


def in_calibration(place: str) -> RowValueFinding:
    return RowValueFinding(Reveal.EXTREMES, f"the ranges of real rows, from the calibration for int8, in {place}")


def is_named_as_table(path: str) -> bool:
    return _TABLE.search(path) is not None


def in_unsearched_tables(paths: Iterable[str]) -> list[RowValueFinding]:
    """A finding for the tables among these files, if polyshare has not compared them with the data."""
    tables = [path for path in paths if is_named_as_table(path) and f"/{EXAMPLES}" not in f"/{path}"]
    return in_files(Reveal.ROWS, "a table, which may be rows,", tables)


def as_field(findings: Iterable[RowValueFinding]) -> str:
    """Returns the text for the field `row_values`: the first findings of each kind, and the number of the others."""
    distinct = dict.fromkeys(findings)
    kept = []
    for kind in Reveal:
        texts = [finding.text[:_LONGEST_TEXT] for finding in distinct if finding.kind is kind]
        kept += [RowValueFinding(kind, text) for text in texts[:_MOST_OF_A_KIND]]
        if further := texts[_MOST_OF_A_KIND:]:
            kept.append(
                RowValueFinding(kind, f"further values of this kind, in {len(further)} more of the model's parts")
            )
    return "\n".join(map(str, kept))


def from_field(field: str) -> list[RowValueFinding]:
    """The reverse of `as_field`. A line without a known kind counts as rows."""
    kinds = {kind.value: kind for kind in Reveal}
    findings = []
    for line in field.splitlines():
        name, _, text = line.partition(": ")
        findings.append(RowValueFinding(kinds[name], text) if name in kinds else RowValueFinding(Reveal.ROWS, line))
    return findings


def kinds_of(findings: Iterable[RowValueFinding]) -> list[Reveal]:
    found = {finding.kind for finding in findings}
    return [kind for kind in Reveal if kind in found]


def listed(findings: Iterable[RowValueFinding]) -> str:
    return "; ".join(finding.text for finding in findings)


def as_options(kinds: Iterable[Reveal]) -> str:
    """The options of a command that confirm these kinds."""
    return " ".join(f"--reveal {kind}" for kind in kinds)
