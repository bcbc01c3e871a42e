"""Finds the registered column that a model was trained to predict, and the names of its classes.

If the program transformed that column, this module records the evidence in `CheckOutcome.target`: the model's answers
then need a further step.
"""

from __future__ import annotations

import re
from typing import Any

import numpy as np

from polyshare.toolkit.observer.check import codes, evidence
from polyshare.toolkit.observer.check.matching import ColumnMatch, RegisteredColumn
from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.notes import InputSamples, SavedModel, Transformer
from polyshare.toolkit.observer.sample import column_of
from polyshare.toolkit.observer.watch import session

_MAX_CLASSES = 20  # a target with more different numbers is a quantity
_MAX_TARGETS = 8  # that are compared, if a model has several
_MIN_FOUND = 0.9  # the share of a quantity's values that a column in the same units has
# numpy is not observed, so only the source shows that a program computes with its model's answers.
_ANSWERS = r"(?:[\w.]*predict\w*|model|net)\([^()]*\)|\w*(?:pred|hat)\w*"
_UNSCALED = r"\s*(?:\w+\.inverse_transform\()?"
_INVERTS = re.compile(rf"exp(m1)?\({_UNSCALED}({_ANSWERS})\s*[).\[]|\*\*{_UNSCALED}({_ANSWERS})|({_ANSWERS})\s*\*\s*\w")
_UNSCALES = re.compile(r"\.(inverse_transform|scale_|var_|data_max_|data_range_|max_abs_)\b")


def add(
    outcome: CheckOutcome,
    model: SavedModel,
    others: list[RegisteredColumn],
    everything: list[RegisteredColumn],
    transformers: list[Transformer],
    rows: ColumnMatch | None = None,
) -> None:
    """Add the target's column and classes to `outcome`, or evidence that the program computed the targets.

    `others` are the raw columns that aren't the model's inputs, and `everything` has the columns of all tables. `rows`
    says which registered rows the sampled inputs came from, if that is known.
    """
    unused = [one for one in transformers if all(one is not used for used in outcome.used)]
    encoders = [one for one in unused if one.classes]
    y = of(model)
    found: list[tuple[RegisteredColumn, Transformer | None]] = []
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
        if y is not None and (rows or is_quantity(y)) and _answers_like_targets(model, y):
            outcome.target = {"form": "column", "column": column.name}
    elif found or not others or (y is not None and y.dtype == object):  # texts are the program's own answers
        return
    elif y is not None and (not is_quantity(y) or (model.class_count or 1) > 1):
        _add_codes(outcome, model, y, others, everything, rows)
    else:
        outcome.target = _step_on_quantities(model, others, everything, unused, rows)


def add_inverse(outcome: CheckOutcome, model: SavedModel, transformers: list[Transformer]) -> None:
    """Mark the targets as "inverted" if the program's source seems to undo a scaling or logarithm of the answers.

    This applies only if the targets were computed, or were not seen.
    """
    is_unseen = model.is_network and model.received.training and model.received.target is None
    if not (outcome.target == {"form": "computed"} or (is_unseen and "classes" not in outcome.signature)):
        return
    source = session.source_text()
    has_scaler = "answer_scale" not in outcome.signature and any(not one.classes for one in transformers)
    may_be_scores = is_unseen and (model.class_count or 1) > 1
    if (has_scaler and _UNSCALES.search(source)) or (not may_be_scores and _INVERTS.search(source)):
        outcome.target = {"form": "inverted"}


def of(model: SavedModel) -> np.ndarray | None:
    """The target of each sampled row, if it is one value."""
    sample = model.received.target
    if sample is None:
        return None
    if sample.width == 1:
        return sample.columns[0]
    flags = np.column_stack(sample.columns)
    is_one_hot = np.isin(flags, (0, 1)).all() and (flags.sum(1) == 1).all()
    return flags.argmax(1) if is_one_hot else None


def are_inputs(received: InputSamples) -> bool:
    """Whether a model was fitted to its own inputs, as an autoencoder is."""
    if received.has_loss_of_inputs:
        return True
    if received.target is None or len(received.training) != 1:
        return False
    inputs, targets = (np.column_stack(sample.columns) for sample in (received.training[0], received.target))
    are_numbers = inputs.dtype.kind in "fiu" and targets.dtype.kind in "fiu"
    return are_numbers and inputs.shape == targets.shape and np.allclose(inputs, targets, 1e-6, 0, equal_nan=True)


def is_quantity(y: np.ndarray) -> bool:
    return y.dtype != object and len(np.unique(y)) > _MAX_CLASSES


def _answers_like_targets(model: SavedModel, y: np.ndarray) -> bool:
    """Whether the model answers in the form of its targets. For classes, networks and plain boosters give scores."""
    if is_quantity(y):
        return model.received.is_target_of_outputs
    return model.class_count is not None and not model.is_network


def _explanations(
    y: np.ndarray, others: list[RegisteredColumn], encoders: list[Transformer], rows: ColumnMatch | None
) -> list[tuple[RegisteredColumn, Transformer | None]]:
    """The columns that have the targets, as they are or as the classes of an encoder."""
    readings: list[tuple[Transformer | None, np.ndarray]] = [(None, y)]
    for encoder in encoders:
        classes = _as_column(encoder.classes)
        if np.isin(y, np.arange(len(classes))).all():
            readings.append((encoder, classes[y.astype(int)]))
    return [(column, encoder) for encoder, values in readings for column in others if codes.has(column, values, rows)]


def _encodes(encoder: Transformer, column: RegisteredColumn, class_count: int | None) -> bool:
    """For a network whose targets were not seen: whether it has a score for each class of an encoded column."""
    return len(encoder.classes or ()) == class_count and codes.has(column, encoder.received.columns[0], None)


def _add_codes(
    outcome: CheckOutcome,
    model: SavedModel,
    y: np.ndarray,
    others: list[RegisteredColumn],
    everything: list[RegisteredColumn],
    rows: ColumnMatch | None,
) -> None:
    """Name the codes if they stand for the values of one column, and otherwise record any evidence against them."""
    different = np.unique(y)
    named = [(column, labels) for column in others if rows and (labels := codes.labels(y, column, rows))]
    is_swap = any(set(labels) == set(different.tolist()) for _, labels in named)  # the program may mean either
    if len(named) == 1 and not is_swap:
        column, labels = named[0]
        outcome.signature["target"] = column.name
        if model.class_count == len(labels) and not model.is_network:
            outcome.signature["labels"] = labels
        elif np.array_equal(different, np.arange(len(labels))):
            outcome.signature["classes"] = labels

    gives_scores = model.is_network and (model.class_count or 1) > 1
    gives_codes = "labels" in outcome.signature or (is_swap and model.class_count == 2)
    is_yes_or_no = len(different) <= 2 and not gives_codes
    if gives_scores or is_yes_or_no:
        return
    origin = named[0][0].name if named else _origin_of_classes(y, others, everything, rows)
    if origin is not None:
        outcome.target = {"form": "computed" if model.is_network else "codes", "column": origin}


def _origin_of_classes(
    y: np.ndarray, others: list[RegisteredColumn], everything: list[RegisteredColumn], rows: ColumnMatch | None
) -> str | None:
    """The name of the column that decides the classes; "" if an unknown column probably does; None without evidence."""
    if rows is None:  # by their counts alone, two columns can look alike
        in_order = ((column, evidence.as_values_of(column, y)) for column in others)
        return "" if any(own is not None and codes.has(column, own, None) for column, own in in_order) else None
    decided = {column.name: codes.is_function(y, column, rows) for column in reversed(others)}
    if origin := next((name for name, is_function in decided.items() if is_function), None):
        return origin
    of_labels = (column for column in everything if column.values.dtype != object and not is_quantity(column.values))
    may_be_bins = everything and None in decided.values() and not any(one.contains(y).all() for one in of_labels)
    return "" if may_be_bins else None


def _step_on_quantities(
    model: SavedModel,
    others: list[RegisteredColumn],
    everything: list[RegisteredColumn],
    unused: list[Transformer],
    rows: ColumnMatch | None,
) -> dict[str, str] | None:
    """The evidence that the targets were computed, if there is any."""
    sample = model.received.target
    if sample is None:
        scaled = [one.received.columns[0] for one in unused if one.scale and one.received.width == 1]
        names = [column.name for values in scaled for column in others if rows and codes.has(column, values, None)]
        return {"form": "computed", "column": names[0]} if names else None
    for values in filter(is_quantity, sample.columns[:_MAX_TARGETS]):
        for column in reversed(others) if rows else ():
            if rows and codes.is_function(values, column, rows) and not _is_clipped(values, column, rows):
                return {"form": "computed", "column": column.name}
        if not any(column.contains(values).mean() > _MIN_FOUND for column in everything):
            return {"form": "computed"}
    return None


def _is_clipped(y: np.ndarray, column: RegisteredColumn, rows: ColumnMatch) -> bool:
    """Whether the targets are the column's own cells, apart from their lowest and their highest value."""
    is_inner = (y > y.min()) & (y < y.max())
    longer = rows.extended(column, y)
    return bool(np.isin(longer.sampled[is_inner], longer.own).all())


def _as_column(classes: list[Any] | None) -> np.ndarray:
    return column_of(np.array(classes, object)[:, np.newaxis], 0)
