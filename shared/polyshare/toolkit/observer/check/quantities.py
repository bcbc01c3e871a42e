"""Finds the registered columns that a regression model was trained to predict.

If the program scaled these targets or took their logarithm, the model's description gets the inverse step.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.observer.check import scales
from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.check.scales import Logarithm, Scaled
from polyshare.toolkit.observer.notes import SavedModel, Transformer
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, spread

_MIN_VALUES = 8  # distinct targets; fewer can equal any column by chance
_PROBES = 8  # targets that are compared first, to rule out a column quickly
_SHIFT = 0.000618  # added to scaled targets: a column that also contains the shifted values matches only by chance


@dataclass(frozen=True)
class Located:
    """Where the sampled inputs are from."""

    rows: np.ndarray  # of the table, in the program's order
    ends: np.ndarray  # for each input, the position of its last row among these; negative if that is unknown
    farthest: int = 0  # the largest distance in rows from an input's last row to its target


def add(
    outcome: CheckOutcome,
    model: SavedModel,
    columns: Sequence[RegisteredColumn],
    transformers: Sequence[Transformer],
    located: Located | None,
) -> list[int] | None:
    """Add the targets' columns and their inverse scaling to `outcome`, if exactly one column explains each target.

    Returns the distances in rows from an input to its targets, or None if the columns were not found. The list is empty
    if a description can't express the order of the targets.
    """
    sample = model.received.target
    if sample is None or sample.width > MAX_WIDTH or (located and len(sample) != len(located.ends)):
        return None
    if sample.width == 1 and (model.class_count or 1) > 1:  # the numbers of classes
        return None
    if any(y.dtype == object or len(np.unique(y)) < _MIN_VALUES for y in sample.columns):
        return None
    cells = _cells(sample, scales.of_columns(columns, transformers), located)
    cells = cells or _cells(sample, scales.of_columns(scales.logarithms(columns), transformers), located)
    if not cells:
        _add_computed(outcome, model, transformers)
        return None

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


def _cells(targets: Sample, choices: list[Scaled], located: Located | None) -> list[tuple[Scaled, int]]:
    """For each target, the only column that has its values, and the smallest distance in rows at which it has them.

    The list is empty if a target has no such column, or several.
    """
    cells = []
    for y in targets.columns:
        found = list(_in_rows(y, choices, located)) if located else []
        if located is None or len(np.unique(y[located.ends >= 0])) < _MIN_VALUES:
            found = [(choice, 0) for choice in choices if choice.contains(y[:_PROBES]).all() and _has_all(choice, y)]
        found = [cell for cell in found if cell[0].has_name_of_column] or found
        if len({choice.column.name for choice, _ in found}) != 1:
            return []
        cells.append(min(found, key=lambda cell: _misfit(cell[0], y)) if len(found) > 1 else found[0])
    return cells


def _in_rows(y: np.ndarray, choices: list[Scaled], located: Located) -> Iterator[tuple[Scaled, int]]:
    is_known = located.ends >= 0
    y, ends = y[is_known], located.ends[is_known]
    if len(np.unique(y)) < _MIN_VALUES:
        return
    distances = np.arange(min(located.farthest + 1, len(located.rows) - ends.max()))
    probes = spread(np.unique(y, return_index=True)[1], _PROBES)[:, np.newaxis]
    for choice in choices:
        if choice.contains(y[probes]).all():
            likely = distances[choice.equals(y[probes], located.rows[ends[probes] + distances]).all(0)]
            fitting = (int(steps) for steps in likely if choice.equals(y, located.rows[ends + steps]).all())
            yield from ((choice, steps) for steps in itertools.islice(fitting, 1))


def _misfit(choice: Scaled, y: np.ndarray) -> float:
    """The mean distance from the unscaled targets to a logarithm's nearest cells; 0 for other columns.

    This distinguishes `log` from `log1p`, which differ very little for large cells.
    """
    values = choice.unscaled(y)
    return float(np.nanmean(np.abs(values - choice.nearest(values)))) if isinstance(choice.column, Logarithm) else 0.0


def _add_computed(outcome: CheckOutcome, model: SavedModel, transformers: Sequence[Transformer]) -> None:
    """Undo the scaling of targets that the program computed, such as a machine's remaining life.

    Such targets are in no registered column, but their scaler has received them.
    """
    assert model.received.target
    width = model.received.target.width
    unused = [one for one in transformers if all(one is not used for used in outcome.used)]
    fitting = []
    for scaler in unused:
        own = list(scales.of_scaler(scaler))
        if own and width % len(own) == 0:
            own *= width // len(own)
            if all(map(_has_all, own, model.received.target.columns)):
                fitting.append(own)
    if len(fitting) == 1 and _unscale(outcome, model, fitting[0]):
        outcome.target = outcome.target or {"form": "computed"}


def _has_all(scaled: Scaled, y: np.ndarray) -> bool:
    return bool(scaled.contains(y).all() and scaled.contains(y + _SHIFT).mean() < 1 / 2)


def _unscale(outcome: CheckOutcome, model: SavedModel, targets: list[Scaled]) -> bool:
    """Undo the scalers and the logarithm, if the targets are the model's outputs. Returns whether no step remains."""
    scalers = scales.scalers_of(targets)
    inverses = {one.column.inverse if isinstance(one.column, Logarithm) else "" for one in targets}
    if not scalers and inverses == {""}:
        return True
    if not model.received.is_target_of_outputs or len(inverses) > 1:
        return False
    factors = (one.column.factor if isinstance(one.column, Logarithm) else 1.0 for one in targets)
    pairs = [(one.mean * factor, one.std * factor) for one, factor in zip(targets, factors, strict=True)]
    mean, std = zip(*(pairs[:1] if len(set(pairs)) == 1 else pairs), strict=True)
    outcome.signature["answer_scale"] = {"mean": list(mean), "std": list(std)}
    if inverse := inverses.pop():
        outcome.signature["answer_scale"]["function"] = inverse
    outcome.used += scalers
    return True
