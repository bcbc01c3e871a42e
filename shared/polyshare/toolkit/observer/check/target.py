"""Finds the column that a model predicts and the names of its classes, or evidence of a step on that column."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.observer.check import evidence, matching
from polyshare.toolkit.observer.check.matching import Column, Match
from polyshare.toolkit.observer.check.outcome import Outcome
from polyshare.toolkit.observer.notes import Model, Transformer
from polyshare.toolkit.observer.sample import column_of

_MAX_CLASSES = 20  # a target with more different numbers is a quantity
_MIN_PAIRS = 16  # of a target and a cell, before one counts as a function of the other
_MAX_TARGETS = 8  # that are compared, if a model has several
_MIN_FOUND = 0.9  # the share of a quantity's values that a column in the same units has


def add(
    outcome: Outcome,
    model: Model,
    others: list[Column],
    everything: list[Column],
    transformers: list[Transformer],
    rows: Match | None = None,
) -> None:
    """`others` are the raw columns that aren't the model's inputs, and `everything` the columns of all tables."""
    unused = [one for one in transformers if all(one is not used for used in outcome.used)]
    encoders = [one for one in unused if one.classes]
    y = of(model)
    found: list[tuple[Column, Transformer | None]] = []
    if y is not None:
        found = _explanations(y, others, encoders, rows)
    elif rows:
        found = [(column, one) for one in encoders for column in others if _encodes(one, column, model.class_count)]
    if len({column for column, _ in found}) == 1:
        column, encoder = found[0]
        outcome.signature["target"] = column.name
        outcome.used += [one for _, one in found if one]
        if encoder:
            outcome.signature["classes" if model.is_network else "labels"] = encoder.classes
        if y is not None and (rows or _is_quantity(y)) and _answers_like_targets(model, y):
            outcome.target = {"form": "column", "column": column.name}
    elif not found and others:
        outcome.target = _step_on_target(model, others, everything, unused, rows)
        if everything:
            add_computed_classes(outcome, model, everything)


def add_computed_classes(outcome: Outcome, model: Model, everything: list[Column]) -> None:
    """Numbers for classes that no column has, such as those of bins. Two classes can simply mean no and yes."""
    y = of(model)
    if outcome.target or y is None or y.dtype == object or _is_quantity(y) or len(np.unique(y)) <= 2:
        return
    of_labels = (column for column in everything if column.values.dtype != object and not _is_quantity(column.values))
    if not model.is_network and not any(column.contains(y).all() for column in of_labels):  # a network gives scores
        outcome.target = {"form": "codes" if model.class_count else "computed", "column": ""}


def add_unseen(outcome: Outcome, model: Model, transformers: list[Transformer]) -> None:
    """If a network's targets were not seen, one of these transformers may have scaled them."""
    is_unseen = model.is_network and model.received.training and model.received.target is None
    if is_unseen and any(one.scale for one in transformers) and "classes" not in outcome.signature:
        outcome.target = outcome.target or {"form": "unseen"}


def of(model: Model) -> np.ndarray | None:
    """The target of each sampled row, if it is one value."""
    sample = model.received.target
    if sample is None:
        return None
    if sample.width == 1:
        return sample.columns[0]
    flags = np.column_stack(sample.columns)
    is_one_hot = np.isin(flags, (0, 1)).all() and (flags.sum(1) == 1).all()
    return flags.argmax(1) if is_one_hot else None


def _answers_like_targets(model: Model, y: np.ndarray) -> bool:
    """Networks and plain boosters answer with scores for classes."""
    if _is_quantity(y):
        return model.received.is_target_of_outputs
    return model.class_count is not None and not model.is_network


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
    longer = (rows or matching.EMPTY).extended(column, values)
    return longer.has_counts() if rows is None or rows.has_counts() else longer.has_rows()


def _encodes(encoder: Transformer, column: Column, class_count: int | None) -> bool:
    """For a network whose targets were not seen: whether it has a score for each class of an encoded column."""
    return len(encoder.classes or ()) == class_count and _has(column, encoder.received.columns[0], None)


def _step_on_target(
    model: Model, others: list[Column], everything: list[Column], unused: list[Transformer], rows: Match | None
) -> dict[str, str] | None:
    """The evidence that the targets were computed or recoded, if there is any."""
    sample = model.received.target
    if sample is None:
        scaled = [one.received.columns[0] for one in unused if one.scale and one.received.width == 1]
        names = [column.name for values in scaled for column in others if rows and _has(column, values, None)]
        return {"form": "computed", "column": names[0]} if names else None
    y = of(model)
    for values in sample.columns[:_MAX_TARGETS] if y is None else [y]:
        for column in reversed(others):
            if _is_recoded(values, column, rows):
                is_computed = _is_quantity(values) and column.values.dtype != object
                name = column.name if rows else ""  # by their counts alone, two columns can look alike
                return {"form": "computed" if is_computed else "codes", "column": name}
        if _is_quantity(values) and not any(column.contains(values).mean() > _MIN_FOUND for column in everything):
            return {"form": "computed"}
    return None


def _is_recoded(y: np.ndarray, column: Column, rows: Match | None) -> bool:
    """Whether each target stands for one other value of a column."""
    if _has(column, y, rows):
        return False
    in_order = evidence.as_values_of(column, y)
    if in_order is not None and _has(column, in_order, rows):
        return True
    if rows is None:
        return False
    targets, cells = _pairs(y, column, rows)
    pairs = np.unique([targets, cells], axis=1)
    is_one_to_one = pairs.shape[1] == len(set(targets)) == len(set(cells)) > 1
    has_repeats = pairs.shape[1] <= len(targets) / 2
    is_monotonic = len(set(np.sign(np.diff(pairs[1])))) == 1
    return len(targets) >= _MIN_PAIRS and is_one_to_one and (has_repeats or is_monotonic)


def _pairs(y: np.ndarray, column: Column, rows: Match) -> tuple[np.ndarray, np.ndarray]:
    """The ranks of the target and of the column's cell, for each sampled row whose inputs determine that cell."""
    cells = np.unique(column.values, return_inverse=True)[1]
    hashes, first, group = np.unique(rows.own, return_index=True, return_inverse=True)
    undetermined = rows.own[cells != cells[first][group]]
    sampled, places = np.unique(rows.sampled, return_index=True)
    is_usable = ~np.isin(sampled, undetermined)
    targets = np.unique(y, return_inverse=True)[1][places]
    return targets[is_usable], cells[first][np.searchsorted(hashes, sampled)][is_usable]


def _is_quantity(y: np.ndarray) -> bool:
    return y.dtype != object and len(np.unique(y)) > _MAX_CLASSES


def _as_column(classes: list[Any] | None) -> np.ndarray:
    return column_of(np.array(classes, object)[:, np.newaxis], 0)
