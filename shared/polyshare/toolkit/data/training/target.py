"""Reads the labels in the target column, and decides whether they are classes or quantities."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data import number_columns
from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import inference

_MOST_CLASSES = 50  # whole numbers with more values are quantities
_FEW_CLASSES = 5  # so few whole numbers are classes even if they don't repeat
_MIN_ROWS_OF_CLASS = 5
_FEW_TEXTS = 20  # so few texts are classes even if they don't repeat
_MANY_MISSING = 0.1  # a larger share of rows without a label gets a warning
_MANY_NONE = 0.1  # "None" is a class if a larger share of the rows has it
_ADVICE = "name another column with --param target=COLUMN"


@dataclass(frozen=True)
class TargetColumn:
    """A column of numbers, or of the texts in `classes`."""

    name: str
    classes: list[str] | None
    unit: str = ""

    @classmethod
    def infer(cls, tables: Sequence[Table], name: str, options: Options, report: ReadingReport) -> TargetColumn:
        columns = inference.in_one_unit([numbers.read(table, name, options) for table in tables], options)
        if are_numbers(tables, name, columns, options, report):
            if all(np.isnan(one.values).all() for one in columns):
                raise Unreadable(f"the target {name!r} of {tables[0].file} has no values: {_ADVICE}")
            return cls(name, None, inference.unit_of(columns))
        counts = words.count(tables, name, options)
        if name in map(tables[0].find, options.categories):
            return cls(name, sorted(counts))
        if options.task != "classification":
            inference.check_units(tables, name, options)
        if len(counts) > max(_FEW_TEXTS, counts.total() / 2):
            raise Unreadable(
                f"the target {name!r} of {tables[0].file} has {len(counts):,} different texts in {counts.total():,} "
                f"rows: {_ADVICE}, or confirm that these are classes with --param categories={as_typed(name)}"
            )
        return cls(name, _classes(name, counts, report))

    def read(self, table: Table, options: Options, report: ReadingReport) -> tuple[Table, np.ndarray]:
        """The rows that have a label, and their labels."""
        name = table.need(self.name)
        if self.classes is None:
            labels = number_columns.read(table, name, {"unit": self.unit, "exact_unit": True}, options, report)
            missing = ~np.isfinite(labels)
        else:
            texts, codes = words.read(table.columns[name])
            positions = words.positions(texts, self.classes)
            absent = words.missing_texts(options.for_column(name))
            spelled = [self.classes[at] if at >= 0 else text[:200] for text, at in zip(texts, positions, strict=True)]
            labels, missing = np.array(spelled)[codes], np.array([text in absent for text in texts])[codes]
        rows = np.flatnonzero(missing)
        if not len(rows):
            return table, labels
        text = f"{counted(len(rows), 'row')} without {name!r}; first in {table.where(rows[0])}"
        report.add(Topic.LEFT_OUT, text)
        if len(rows) / len(table) > _MANY_MISSING:
            advice = "" if self.classes is None else ". If a word such as NA is a class, use --param missing="
            report.warn(f"{len(rows) / len(table):.0%} of the rows of {table.file} have no {name!r}{advice}")
        return table.without(rows), labels[~missing]


def are_numbers(
    tables: Sequence[Table], name: str, columns: Sequence[numbers.Numbers], options: Options, report: ReadingReport
) -> bool:
    """Whether the labels are numbers, and not the names of classes."""
    is_numeric = inference.is_numeric(tables, name, columns, options, report)
    return is_numeric and not _are_names(tables, name, columns, options)


def has_classes(labels: np.ndarray) -> bool:
    """Whether labels are texts or few whole numbers that repeat, and not quantities."""
    if labels.dtype.kind == "U":
        return True
    return _are_whole(labels) and len(np.unique(labels)) <= min(_MOST_CLASSES, max(_FEW_CLASSES, len(labels) * 2 // 3))


def are_class_numbers(labels: np.ndarray) -> bool:
    """Whether labels are all the numbers from 0 or 1 to the largest, each several times."""
    values, counts = np.unique(labels, return_counts=True)
    return bool(values[0] in (0, 1) and np.all(np.diff(values) == 1) and counts.min() >= _MIN_ROWS_OF_CLASS)


def typed(labels: np.ndarray, *, classifies: bool) -> np.ndarray:
    """Convert the labels. A regressor gets numbers; a classifier gets integers if possible, else strings."""
    if labels.dtype.kind == "U":
        if not classifies:
            raise Unreadable("a regressor needs a target of numbers; choose a classifier, or another target")
        return labels
    if not classifies:
        return labels
    return labels.astype(np.int64) if _are_whole(labels) else np.array([str(one) for one in labels.tolist()])


def _classes(name: str, counts: Counter[str], report: ReadingReport) -> list[str]:
    """The classes among the texts of a column. Spellings of the same text become one class."""
    groups = words.spellings(counts)
    if merged := [" = ".join(map(repr, group)) for group in groups if len(group) > 1]:
        report.warn(
            f"spellings of {name!r} are read as one class: {listed(merged)} (--param categories={as_typed(name)})"
        )
    similar: dict[str, list[str]] = {}
    for group in groups:
        similar.setdefault(words.fold(group[0]).rstrip(".,;"), []).append(repr(group[0]))
    if apart := [" and ".join(texts) for texts in similar.values() if len(texts) > 1]:
        report.warn(f"similar spellings of {name!r} are different classes: {listed(apart)}")
    return sorted(group[0] for group in groups)


def _are_names(tables: Sequence[Table], name: str, columns: Sequence[numbers.Numbers], options: Options) -> bool:
    """Whether the labels are class names that only resemble numbers, such as 3G, 4G, 5G or None, 1, 2."""
    values = inference.joined([one.values for one in columns])
    has_unit, gaps = bool(inference.unit_of(columns)), np.isnan(values)
    if name in map(tables[0].find, options.numbers) or not (has_unit or gaps.any()) or not has_classes(values[~gaps]):
        return False
    if has_unit and options.task:
        return options.task == "classification"
    if has_unit:
        return len(np.unique(values[~gaps])) <= _FEW_CLASSES
    counts = words.count(tables, name, options)
    return (counts["None"] + counts["none"]) / len(values) > _MANY_NONE


def _are_whole(labels: np.ndarray) -> bool:
    return bool(np.all(labels == np.floor(labels)) and np.all(np.abs(labels) < 2**53))
