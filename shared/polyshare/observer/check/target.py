"""Finds the column that a model predicts, and the names of its classes."""

from __future__ import annotations

from collections import Counter
from typing import Any

import numpy as np

from polyshare.observer.check.matching import Column, Match
from polyshare.observer.check.outcome import Outcome
from polyshare.observer.notes import Model, Transformer
from polyshare.observer.sample import column_of

_MAX_CLASSES = 20  # a target with more different numbers is a quantity
_DEVIATIONS = 4  # by which the share of a class may differ between a column and a sample of it
_OTHER_UNITS = "the target of the training is no registered column, so the answers may be in the program's own units"


def add(
    outcome: Outcome, model: Model, others: list[Column], transformers: list[Transformer], rows: Match | None = None
) -> None:
    """Add `target` and the classes to a signature. `others` are the raw columns that aren't the model's inputs."""
    encoders = [one for one in transformers if one.classes and all(one is not used for used in outcome.used)]
    y = _targets(model)
    if y is not None:
        found = _explanations(y, others, encoders, rows)
    elif rows:
        found = [(column, one) for one in encoders for column in others if _encodes(one, column, model.class_count)]
    else:
        return
    if len({column for column, _ in found}) != 1:
        if y is not None and _is_computed_quantity(y, others):
            outcome.preprocessing["warnings"] = [_OTHER_UNITS]
        return
    column, encoder = found[0]
    outcome.signature["target"] = column.name
    outcome.used += [one for _, one in found if one]
    if encoder:
        outcome.signature["classes" if model.is_network else "labels"] = encoder.classes


def _targets(model: Model) -> np.ndarray | None:
    """One value for each sampled row."""
    sample = model.received.target
    if sample is None:
        return None
    if sample.width == 1:
        return sample.columns[0]
    flags = np.column_stack(sample.columns)
    is_one_hot = np.isin(flags, (0, 1)).all() and (flags.sum(1) == 1).all()
    return flags.argmax(1) if is_one_hot else None


def _explanations(
    y: np.ndarray, others: list[Column], encoders: list[Transformer], rows: Match | None
) -> list[tuple[Column, Transformer | None]]:
    """The columns that have the targets, as they are or as the classes of an encoder."""
    readings: list[tuple[Transformer | None, np.ndarray]] = [(None, y)]
    for encoder in encoders:
        classes = _as_column(encoder.classes)
        if np.isin(y, np.arange(len(classes))).all():
            readings.append((encoder, classes[y.astype(int)]))
    return [(column, encoder) for encoder, values in readings for column in others if _has(column, values, rows)]


def _has(column: Column, values: np.ndarray, rows: Match | None) -> bool:
    """Compare row by row if the rows are known, and otherwise how often each value occurs."""
    if not column.contains(values).all():
        return False
    if rows:
        return rows.extended(column, values).holds(is_complete=True)
    own, sampled = (Counter(codes.tolist()) for codes in column.codes(values))
    expected = {code: count * sampled.total() / own.total() for code, count in own.items()}
    return all(abs(sampled[code] - count) <= _DEVIATIONS * count**0.5 for code, count in expected.items())


def _encodes(encoder: Transformer, column: Column, class_count: int | None) -> bool:
    """For a network whose targets were not seen: whether it has a score for each class of an encoded column."""
    return len(encoder.classes or ()) == class_count and _has(column, encoder.received.columns[0], None)


def _is_computed_quantity(y: np.ndarray, others: list[Column]) -> bool:
    is_quantity = y.dtype.kind == "f" and len(np.unique(y)) > _MAX_CLASSES
    return is_quantity and bool(others) and not any(column.contains(y).mean() > 0.5 for column in others)


def _as_column(classes: list[Any] | None) -> np.ndarray:
    return column_of(np.array(classes, object)[:, np.newaxis], 0)
