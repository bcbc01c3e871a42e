"""Compares a translation with the *live model*: the original model in the memory of the training program.

During the training, polyshare.toolkit.observer.check.live saves the inputs and outputs of some calls to that model. The
translation job sends the same inputs to the translation, and counts the rows whose answers differ.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data.options import AS_GIVEN
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.programs import answer_scale, box_sets, reconstruction

# A number's tolerance is the sum of these shares: of the standard deviation of the live answers, and of its own value.
_OF_SPREAD, _OF_VALUE = 1e-2, 1e-4
_MOST_DIFFERING = 0.01  # the share of rows that may differ: rounding an input can flip a tree's branch or a label

Arrays = dict[str, np.ndarray]


def compare(predictor: Predictor, file: Path, steps: Mapping[str, Any]) -> dict[str, Any]:
    """Replay the calls in `file`, and describe the one that agrees best. Returns {} if none can be compared.

    The result has the fields of polyshare.runner.translation.answers.Live. A program can call its model in several
    ways, for example to explain it, so one agreeing call suffices.

    `steps` describes the post-processing that the translation adds to the model's outputs. Three kinds are applied to
    the live outputs too: "answer_scale" restores the target's units, "alarm" computes an autoencoder's reconstruction
    error, and "boxes" has the lowest score of a detector's boxes. A "threshold" replaces the model's own rule for the
    label, so labels then count as agreeing.
    """
    found = []
    for call in _calls(file):
        with suppress(Refused):  # skip a call whose inputs the predictor refuses
            own = predictor.predict(_input(predictor, call), AS_GIVEN).outputs
            if predictor.has_objects:
                found.append(_of_detector(own, call, steps["boxes"]["min_score"] or 0))
                continue
            results = _results(call, steps)
            counts = [min(counts) for result in results if (counts := list(_differing(own, result, steps)))]
            if counts:
                rows = len(call["output/0"])
                differing = max(counts) if max(counts) > _MOST_DIFFERING * rows else 0
                found.append({"rows": rows, "differing": differing, "call": str(call["call"])[:200]})
                if "half_type" in call:
                    most = max(np.nanmax(result.rounding) for result in results)
                    found[-1]["rounding"] = {"dtype": str(call["half_type"]), "most": float(f"{most:.2g}")}
    return min(found, key=lambda one: one["differing"], default={})


def _of_detector(own: Arrays, call: Arrays, min_score: float) -> dict[str, Any]:
    """Compare the translation's boxes (`own`) with the live model's boxes above `min_score`, for one image."""
    found = {name: call[f"output/{at}"][0] for at, name in enumerate(("boxes", "labels", "scores"))}
    is_kept = found["scores"] > min_score
    live = {name: values[is_kept] for name, values in found.items()}
    differs = box_sets.match(live, {name: arrays[0] for name, arrays in own.items()}).differs
    return {"rows": 1, "differing": int(differs), "call": str(call["call"])[:200]}


@dataclass(frozen=True)
class _Result:
    """An output of the live model, with a bound on the rounding error of each number.

    The bound is 0 unless the model computed in float16 or bfloat16. It is added to the tolerance.
    """

    values: np.ndarray
    rounding: np.ndarray


def _results(call: Arrays, steps: Mapping[str, Any]) -> list[_Result]:
    """The live model's outputs after the translation's post-processing `steps`."""
    outputs = [array for name, array in call.items() if name.startswith("output/")]
    roundings = call.get("roundings", np.zeros(len(outputs))).tolist()
    if alarm := steps.get("alarm"):
        differences = reconstruction.differences(outputs[0], call["received"])
        errors, moved = (
            reconstruction.errors(one, alarm["error"]) for one in (differences, differences + roundings[0])
        )
        return [_Result(errors, moved - errors)]
    found = []
    for output, rounding in zip(outputs, roundings, strict=True):
        result = _Result(output, np.full(output.shape, rounding))
        if steps.get("answer_scale") and output.dtype.kind == "f":
            with suppress(ValueError):
                values, moved = (
                    answer_scale.applied(one, steps["answer_scale"]) for one in (output, output + rounding)
                )
                result = _Result(values, moved - values)
        found.append(result)
    return found


def _calls(file: Path) -> list[Arrays]:
    calls: dict[str, Arrays] = defaultdict(dict)
    with np.load(file, allow_pickle=False) as arrays:
        for key in arrays.files:
            number, _, name = key.partition("/")
            calls[number][name] = arrays[key]
    return list(calls.values())


def _input(predictor: Predictor, call: Arrays) -> object:
    columns, tensors = (
        {name.removeprefix(kind): array for name, array in call.items() if name.startswith(kind)}
        for kind in ("column/", "tensor/")
    )
    if columns and predictor.columns:
        return {name: [None if cell == "" else cell for cell in cells.tolist()] for name, cells in columns.items()}
    if columns:
        return np.column_stack(list(columns.values()))
    if len(tensors) == 1:
        return next(iter(tensors.values()))
    names = {str(at): wanted.name for at, wanted in enumerate(predictor.inputs)}
    return {names.get(key, key): array for key, array in tensors.items()}


def _differing(own: Arrays, result: _Result, steps: Mapping[str, Any]) -> Iterator[int]:
    """Yield the number of differing rows for each of the translation's outputs (`own`) that fits `result`."""
    live = result.values.reshape(len(result.values), -1)
    has_fractions = live.dtype.kind == "f" and bool((live % 1).any())
    for name, output in own.items():
        part = output.reshape(len(output), -1)
        if name == "label" and not has_fractions and part.shape == live.shape:
            yield 0 if steps.get("threshold") else _other_labels(part, live)
        elif part.dtype.kind == "f" and live.dtype.kind in "fiub" and name != "label":
            part = part[:, 1:] if (part.shape[1], live.shape[1]) == (2, 1) else part  # the second class
            if part.shape == live.shape:
                yield _other_numbers(part, live.astype(np.float64), result.rounding.reshape(live.shape))


def _other_numbers(own: np.ndarray, live: np.ndarray, rounding: np.ndarray) -> int:
    tolerance = _OF_SPREAD * np.nanstd(live) + np.nan_to_num(rounding) + 1e-9
    is_close = np.isclose(own, live, _OF_VALUE, tolerance, equal_nan=True)
    return int((~is_close.all(1)).sum())


def _other_labels(own: np.ndarray, live: np.ndarray) -> int:
    """The number of rows whose labels differ, allowing for a consistent renaming of the classes.

    The live model may answer codes such as 0 and 1 where the translation answers names. So each label of one side is
    paired with the label that it most often coincides with, and only the other rows differ. Both directions of this
    pairing are tried, and the worse one counts.
    """
    pairs = np.array([np.unique(labels, return_inverse=True)[1].ravel() for labels in (own, live)])
    table = np.zeros(pairs.max(1) + 1, int)
    np.add.at(table, tuple(pairs), 1)
    return int(own.size - min(table.max(0).sum(), table.max(1).sum())) // own.shape[1]
