"""Finds the cells that a model of quantities predicts, and the scaler that the program has applied to them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.observer.check import scales
from polyshare.toolkit.observer.check.matching import Column
from polyshare.toolkit.observer.check.outcome import Outcome
from polyshare.toolkit.observer.check.scales import Scaled
from polyshare.toolkit.observer.notes import Model, Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, spread
from polyshare.toolkit.observer.watch import session

_MIN_VALUES = 8  # different ones; fewer targets can equal any column by chance
_PROBES = 8
_SHIFT = 0.000618  # of a scaled value. A column that has the shifted values too has them by chance
_UNSCALES = re.compile(r"\.(inverse_transform|scale_|var_|data_max_|data_range_|max_abs_)\b")


@dataclass(frozen=True)
class Located:
    """Where the sampled inputs are from."""

    rows: np.ndarray  # of the table, in the program's order
    ends: np.ndarray  # for each input, the position of its last row among these; negative if that is unknown
    farthest: int = 0  # the most rows from there to its target


def add(
    outcome: Outcome, model: Model, columns: Sequence[Column], transformers: Sequence[Transformer], located: Located
) -> list[int] | None:
    """Describe the answers, if their origin is unique. Returns the distances to the targets' rows; None if it isn't."""
    sample = model.received.target
    if sample is None or sample.width > MAX_WIDTH or len(sample) != len(located.ends):
        return None
    if sample.width == 1 and (model.class_count or 1) > 1:  # the numbers of classes
        return None
    if any(y.dtype == object or len(np.unique(y)) < _MIN_VALUES for y in sample.columns):
        return None
    choices = scales.of_columns(columns, transformers)
    cells = []
    for y in sample.columns:
        if (cell := _cell(y, choices, located)) is None:
            _add_computed(outcome, model, transformers)
            return None
        cells.append(cell)

    names = list(dict.fromkeys(scaled.column.name for scaled, _ in cells))
    ahead = list(dict.fromkeys(steps for _, steps in cells))
    is_in_units = _unscale(outcome, model, [scaled for scaled, _ in cells])
    outcome.target = {"form": "column" if is_in_units else "computed", "column": ", ".join(names)}
    if is_in_units and not model.received.is_target_of_outputs:
        outcome.target = None
    if [(scaled.column.name, steps) for scaled, steps in cells] != [(name, steps) for steps in ahead for name in names]:
        return []  # a description can't name the answers in this order
    outcome.signature["target"] = names[0] if len(names) == 1 else names
    return ahead


def _cell(y: np.ndarray, choices: list[Scaled], located: Located) -> tuple[Scaled, int] | None:
    """The only column that has these targets, and the least distance at which it has them."""
    is_known = located.ends >= 0
    y, ends = y[is_known], located.ends[is_known]
    if len(np.unique(y)) < _MIN_VALUES:
        return None
    distances = np.arange(min(located.farthest + 1, len(located.rows) - ends.max()))
    probes = spread(np.unique(y, return_index=True)[1], _PROBES)[:, np.newaxis]
    found: dict[Column, tuple[Scaled, int]] = {}
    for choice in choices:
        if choice.contains(y[probes]).all():
            for steps in distances[choice.equals(y[probes], located.rows[ends[probes] + distances]).all(0)]:
                if choice.equals(y, located.rows[ends + steps]).all():
                    found.setdefault(choice.column, (choice, int(steps)))
    fitting = [cell for cell in found.values() if cell[0].has_name_of_column] or list(found.values())
    return fitting[0] if len(fitting) == 1 else None


def _add_computed(outcome: Outcome, model: Model, transformers: Sequence[Transformer]) -> None:
    """Targets such as the remaining life are in no registered column, but their scaler has received them."""
    assert model.received.target
    width = model.received.target.width
    unused = [one for one in transformers if all(one is not used for used in outcome.used)]
    fitting = []
    for scaler in unused:
        own = list(scales.of_scaler(scaler))
        if own and width % len(own) == 0:
            own *= width // len(own)
            if all(map(_has_received, own, model.received.target.columns)):
                fitting.append(own)
    if len(fitting) == 1 and _unscale(outcome, model, fitting[0]):
        outcome.target = {"form": "computed"}


def _has_received(scaled: Scaled, y: np.ndarray) -> bool:
    return bool(scaled.contains(y).all() and scaled.contains(y + _SHIFT).mean() < 1 / 2)


def _unscale(outcome: Outcome, model: Model, targets: list[Scaled]) -> bool:
    """Undo the scalers, unless the program's own answers stay scaled. Returns whether no scaler remains."""
    scalers = scales.scalers_of(targets)
    if not scalers:
        return True
    if not (model.received.is_target_of_outputs and _UNSCALES.search(session.source_text())):
        return False
    if len({(one.mean, one.std) for one in targets}) == 1:
        targets = targets[:1]
    outcome.signature["answer_scale"] = {"mean": [one.mean for one in targets], "std": [one.std for one in targets]}
    outcome.used += scalers
    return True
