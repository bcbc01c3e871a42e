"""Parses the true labels of an evaluation's rows, by the same rules as the built-in trainers."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import units
from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, counted
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.data.training import inference, target
from polyshare.toolkit.inference.evaluation.failure import Failure

COLUMN = "label"  # of the tables that `Labels.read` takes, if the labels have no column of their own
_MANY_MISSING = 0.1  # a larger share of rows without a label gets a warning


@dataclass(frozen=True)
class Labels:
    """The labels of one target.

    `is_present` has an entry for each row of the data. `cells`, `values` and `written` have an entry for each row that
    has a label.
    """

    name: str  # of their column
    origin: str  # for messages, such as "column 'late'"
    is_present: np.ndarray
    cells: pa.ChunkedArray
    values: np.ndarray  # NaN for a text
    written: np.ndarray  # the values before the conversion of their units
    unit: str
    ambiguity: str  # an error message, if the values depend on an unknown decimal mark or have different units

    @classmethod
    def read(
        cls,
        tables: Sequence[Table],
        origin: str,
        options: Options,
        report: ReadingReport,
        classes: Collection[str] = (),
    ) -> Labels:
        """Read tables of one column with the same name. A word such as NA is a label if it is among the `classes`."""
        (name,) = tables[0].columns
        columns = inference.in_one_unit([numbers.read(table, name, options) for table in tables], options)
        are_numbers = target.are_numbers(tables, name, columns, options, ReadingReport())
        missing = []
        for table, column in zip(tables, columns, strict=True):
            missing.append(_missing(table, column, options, classes, are_numbers=are_numbers))
            _report_missing(table, missing[-1], report)
            if column.assumed:
                report.notice(column.assumed)
        is_present = ~np.concatenate(missing)
        chunks = [chunk for table in tables for chunk in texts(table.columns[name]).chunks]
        cells = pa.chunked_array(chunks, pa.string()).filter(is_present)
        values = np.concatenate([column.values for column in columns])[is_present]
        written = np.concatenate([column.as_written for column in columns])[is_present]
        stated = {column.unit for column in columns if column.unit}
        stated |= {column.other_unit[1] for column in columns if column.other_unit}
        ambiguity = next((str(column.ambiguous) for column in columns if column.ambiguous), "")
        if len(stated) > 1:
            ambiguity = f"the labels have different units, {' and '.join(sorted(stated))}: convert them to one"
        return cls(name, origin, is_present, cells, values, written, inference.unit_of(columns), ambiguity)

    def __len__(self) -> int:
        return len(self.values)

    def only(self, is_kept: np.ndarray) -> Labels:
        """The labels of the rows that `is_kept` marks. Each of these rows must have a label."""
        among_labels = is_kept[self.is_present]
        values = self.values[among_labels]
        written = self.written[among_labels]
        return replace(self, is_present=is_kept, cells=self.cells.filter(among_labels), values=values, written=written)

    def names(self, classes: np.ndarray) -> dict[int, str]:
        """The most frequent spelling of each class. `classes` has the class of each label."""
        found, codes = words.read(self.cells)
        class_of_text = np.zeros(len(found), int)
        class_of_text[codes] = classes
        rarest_first = np.argsort(np.bincount(codes, minlength=len(found)), kind="stable")
        return dict(sorted({int(class_of_text[at]): found[at] for at in rarest_first}.items()))

    def distinct(self) -> tuple[list[str], np.ndarray, np.ndarray]:
        """The different texts, the number that each spells or NaN, and for each row the position of its text."""
        found, codes = words.read(self.cells)
        values = np.full(len(found), np.nan)
        if not self.unit and not self.ambiguity:  # a label such as 3G is a name, not a number with a unit
            values[codes] = self.values
        return found, values, codes

    def quantities(self, report: ReadingReport) -> np.ndarray:
        """The labels as finite numbers; true is 1 and false 0. Raises Failure."""
        if self.ambiguity:
            raise Failure("labels", self.ambiguity)
        values = self.values.copy()
        others = np.flatnonzero(~np.isfinite(values))
        if len(others):
            found, codes = words.read(self.cells.take(others))
            truths = words.truths(found, is_flag=words.are_flags(values))
            if truths.min() < 0:
                raise Failure(
                    "labels",
                    f"the model predicts a quantity, but {self.origin} has {found[truths.argmin()][:80]!r}, which is "
                    "not a finite number. Correct the labels, or name another column with --param target=COLUMN",
                )
            values[others] = truths[codes]
        if self.unit == "%":
            report.notice("the labels are percentages: 12% is read as 0.12")
        return values

    def factor_of_answers(self, unit: str, options: Options, report: ReadingReport) -> float:
        """The factor from the unit of a model's answers, if that is known, to that of the labels. Raises Failure."""
        if self.unit not in ("", "%") and not unit:
            report.notice(f"the labels have the unit {self.unit}; the model's answers must have the same")
        if not (self.unit and unit):
            return 1.0
        factor = numbers.factor_between(unit, self.unit, options)
        if np.isnan(factor):
            advice = units.advice(unit, may_be_same=not units.differ(unit, self.unit))
            raise Failure(
                "labels", f"{self.origin} has the unit {self.unit}, but the model answers in {unit}. {advice}"
            )
        return factor


def of_common_rows(targets: Sequence[Labels]) -> list[Labels]:
    """The labels of the rows that have one for every target."""
    if len(targets) == 1:
        return list(targets)
    is_complete = np.logical_and.reduce([one.is_present for one in targets])
    return [one.only(is_complete) for one in targets]


def table_of(file: str, labels: Sequence[str] | np.ndarray, name: str = COLUMN) -> Table:
    """Labels that are not in a table, in the form that `Labels.read` takes."""
    cells = pa.chunked_array([pa.array(labels)])
    return Table(file, {name: cells}, np.arange(1, len(labels) + 1), decimal_marks=["."])


def _missing(
    table: Table, column: numbers.Numbers, options: Options, classes: Collection[str], *, are_numbers: bool
) -> np.ndarray:
    """For each row, whether it has no label."""
    ((name, cells),) = table.columns.items()
    missing: np.ndarray = np.isnan(column.values)
    if not missing.any():
        return missing
    found, codes = words.read(cells)
    if name in map(table.find, options.numbers):  # as in a training, other texts than truth values are missing
        missing &= words.truths(found, is_flag=words.are_flags(column.values))[codes] < 0
    elif are_numbers:
        missing[column.others] = False
    else:
        absent = words.missing_texts(options.for_column(name))
        missing = np.array([text in absent for text in found], bool)[codes]
    is_class = np.array([bool(text) and text in classes for text in found], bool)
    return np.asarray(missing & ~is_class[codes])


def _report_missing(table: Table, missing: np.ndarray, report: ReadingReport) -> None:
    rows = np.flatnonzero(missing)
    if not len(rows):
        return
    report.add(Topic.LEFT_OUT, f"{counted(len(rows), 'row')} without a label; first in {table.where(rows[0])}")
    if len(rows) / len(table) > _MANY_MISSING:
        report.warn(f"{len(rows) / len(table):.0%} of the rows of {table.file} have no label, and are not scored")
