"""Compares a translation with the answers of its live model, which polyshare.toolkit.observer.check.live has kept."""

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

_OF_SPREAD, _OF_VALUE = 1e-2, 1e-4  # the parts of a number's tolerance
_MOST_DIFFERING = 0.01  # of the rows: a tree or a label can jump at a rounded value

Arrays = dict[str, np.ndarray]


def compare(predictor: Predictor, file: Path, steps: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of polyshare.runner.translation.answers.Live, for the call that fits best. `steps` follow the model.

    A program can call its model in several ways, for example to explain it, so one agreeing call suffices.
    """
    found = []
    for call in _calls(file):
        with suppress(Refused):  # such as for rows with an error code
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
    """The live model has answered one image."""
    found = {name: call[f"output/{at}"][0] for at, name in enumerate(("boxes", "labels", "scores"))}
    is_kept = found["scores"] > min_score
    live = {name: values[is_kept] for name, values in found.items()}
    differs = box_sets.match(live, {name: arrays[0] for name, arrays in own.items()}).differs
    return {"rows": 1, "differing": int(differs), "call": str(call["call"])[:200]}


@dataclass(frozen=True)
class _Result:
    """An output of the live model, and how far its half type can have moved each number."""

    values: np.ndarray
    rounding: np.ndarray


def _results(call: Arrays, steps: Mapping[str, Any]) -> list[_Result]:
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
    """The number of differing rows, for each part of the translation's answers that has the form of a result."""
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
    """The translation may have named the live model's codes, so each code counts with its usual name."""
    pairs = np.array([np.unique(labels, return_inverse=True)[1].ravel() for labels in (own, live)])
    table = np.zeros(pairs.max(1) + 1, int)
    np.add.at(table, tuple(pairs), 1)
    return int(own.size - min(table.max(0).sum(), table.max(1).sum())) // own.shape[1]
