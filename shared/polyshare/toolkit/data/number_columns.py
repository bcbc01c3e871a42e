"""Reads a column that must have numbers, in the unit of the training, and refuses any other cell."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data import units
from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.files import unit_rows
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed, counted, listed
from polyshare.toolkit.data.table import Table


def read(table: Table, name: str, feature: Mapping[str, Any], options: Options, report: ReadingReport) -> np.ndarray:
    """A column that must have numbers, in the feature's unit or without one. True is 1 and false 0."""
    (unit,) = units_of([{"column": "", **feature}], options)
    found = in_unit(table, name, feature, unit, options)
    if problem := unit_problem(table, name, found, unit):
        raise unknown_units([problem])
    return checked(table, name, feature, options, report, found)


def checked(
    table: Table, name: str, feature: Mapping[str, Any], options: Options, report: ReadingReport, found: numbers.Numbers
) -> np.ndarray:
    """The values of a column. Raises Unreadable for a cell that is no number, or an ambiguous one."""
    if found.ambiguous:
        raise found.ambiguous
    if found.assumed:
        report.notice(found.assumed)
    if feature.get("unit") == "%":
        _check_shares(table, name, feature, found)
    values, others = found.values, found.others
    is_stated = name in map(table.find, options.numbers)
    if len(others):
        texts, codes = words.read(table.columns[name].take(others))
        truths = words.truths(texts, is_flag=_is_flag(feature, values, is_stated=is_stated))[codes]
        values = values.copy()
        values[others[truths >= 0]] = truths[truths >= 0]
        others = others[truths < 0]
    if len(others) and not is_stated:
        what = "number with the unit of the others" if found.unit else "number"
        problem = f"{table.where(others[0], name)} is not a {what} ({counted(len(others), 'such cell')})"
        if options.prepared and np.isnan(values).all():
            raise Unreadable(f"{problem}. Prepared values are numbers: encode this column as the training program does")
        text = str(table.columns[name][int(others[0])]).strip().lower()
        if text.isalpha() and text in words.TRUTHS:
            raise Unreadable(f"{problem}. Write {text} as the number that stands for it, such as {words.TRUTHS[text]}")
        raise Unreadable(
            f"{problem}. Correct it, or read such cells as missing with --param numbers={as_typed(name)}. For a "
            f"training, there are also categories={as_typed(name)} and drop={as_typed(name)}"
        )
    return values


def units_of(features: Sequence[Mapping[str, Any]], options: Options) -> list[numbers.TrainedUnit]:
    """The unit that each feature had in the training."""
    by_column = unit_rows.of_model(features, options.trained.below_header)
    found = []
    for feature in features:
        unit = by_column.get(feature["column"], "")
        if feature.get("unit"):
            found.append(numbers.TrainedUnit(unit, is_lower=not feature.get("exact_unit")))
        else:  # plain numbers below the heading % can be 12 or 0.12
            found.append(numbers.TrainedUnit("" if unit == "%" else unit))
    return found


def in_unit(
    table: Table,
    name: str,
    feature: Mapping[str, Any],
    unit: numbers.TrainedUnit,
    options: Options,
    known: numbers.Numbers | None = None,
) -> numbers.Numbers:
    """A column's numbers, converted to the training's unit where possible.

    `known` are the numbers, if already parsed.
    """
    # With the parameter `numbers`, a training of plain numbers has read a rare cell such as 12abc as missing.
    skips_texts = not feature.get("unit") and name in map(table.find, options.numbers)
    found = known or numbers.read(table, name, options, trained=None if skips_texts else unit)
    return numbers.in_unit(replace(found, unit=unit.spelled(found.unit)), unit.text, options)


def unit_problem(table: Table, name: str, found: numbers.Numbers, unit: numbers.TrainedUnit) -> str:
    """The message about a column's units that may be other spellings of the training's unit; empty if there are none.

    Raises Unreadable for a unit that is certainly different.
    """
    others = dict(found.other_units)
    if found.unit not in ("", unit.text):
        others[found.unit] = int(np.argmax(~np.isnan(found.values)))
    in_order = sorted(others, key=others.__getitem__)
    for other in in_order:
        problem = f"{table.where(others[other], name)} has the unit {other[:40]}, but the training data had"
        if not unit.text:
            raise Unreadable(
                f"{problem} plain numbers. Convert the values to the unit that those numbers had, and write them "
                "without a unit"
            )
        if units.differ(other, unit.text):
            raise Unreadable(f"{problem} {unit.text}. {units.advice(unit.text, may_be_same=False)}")
    if not in_order:
        return ""
    where = table.where(others[in_order[0]], name)
    return f"{where} has the unit {listed(in_order)}, but the training data had {unit.text}"


def unknown_units(problems: Sequence[str]) -> Unreadable:
    advice = units.advice("the training's unit", may_be_same=True)
    return Unreadable(f"{'; '.join(problems)}. {advice}")


def _check_shares(table: Table, name: str, feature: Mapping[str, Any], found: numbers.Numbers) -> None:
    """Raises Unreadable unless the numbers without a percent sign are evidently shares."""
    plain = np.where(found.values == found.as_written, found.values, np.nan)
    if not are_shares(plain, feature):
        where = table.where(int(np.argmax(np.nan_to_num(plain) != 0)), name)
        raise Unreadable(f"{where} may be a percentage without its sign: write it as 12%, as the training data did")


def _is_flag(feature: Mapping[str, Any], values: np.ndarray, *, is_stated: bool) -> bool:
    """Whether a column has only 0 and 1, judged by the training's bounds, or else by the column's numbers."""
    if feature.get("bounds"):
        return words.are_flags(np.array(feature["bounds"]))
    return words.are_flags(values) and (is_stated or not np.isnan(values).all())


def are_shares(values: np.ndarray, feature: Mapping[str, Any]) -> bool:
    """Whether numbers without a percent sign are evidently shares, such as 0.12 for 12%. A lone 1 can mean 1%."""
    sizes = np.abs(values[np.nan_to_num(values) != 0])
    if not len(sizes):
        return True
    usual = max(map(abs, feature.get("bounds") or [1]))
    has_fractions = bool((sizes != np.floor(sizes)).any())
    return has_fractions and bool(sizes.max() <= max(1, usual) and np.median(sizes) <= usual)
