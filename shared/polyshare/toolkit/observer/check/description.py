"""Completes the description of each model that a training program saved, for the model's translation to ONNX.

It chooses the check that suits the model's inputs: tokens, images, sounds or tables. The check compares the sampled
inputs with the registered data.
"""

from __future__ import annotations

import json
import os
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data.charset_names import is_charset
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.check import categories, images, live, sounds, tables, target, tokens
from polyshare.toolkit.observer.check.outcome import CheckOutcome, bounds_of, is_table, pooled
from polyshare.toolkit.observer.check.registered import RegisteredData
from polyshare.toolkit.observer.notes import Notes, SavedModel
from polyshare.toolkit.observer.sample import MIN_ROWS, Sample
from polyshare.toolkit.observer.watch import session

_WITH_REAL_VALUES = {"MinMaxScaler", "MaxAbsScaler", "RobustScaler"}
_MAX_CODE = 10_000  # a smaller integer can be an index into a table of the model


class Describer:
    """Describes the saved models in a training's notes. The paths in the notes are relative to the current folder."""

    def __init__(self, notes: Notes) -> None:
        self._notes = notes
        samples = [one for model in notes.models for one in model.received.training or model.received.evaluation]
        names = [name for sample in samples for name in sample.names or ()]
        known = [session.source_text(), os.environ.get("SM_HPS", ""), *names]
        half_type = min({model.received.half_type for model in notes.models} - {""}, default="")
        self._data = RegisteredData(_charset(notes), "\n".join(known), half_type)
        self._outcomes: dict[int, CheckOutcome] = {}  # the checkpoints of a model share their samples
        live.clear()

    def describe(self, model: SavedModel) -> dict[str, Any]:
        """The fields of polyshare.runner.translation.observed.ObservedModel that the check decides."""
        samples = model.received.training or model.received.evaluation
        if id(model.received) not in self._outcomes:
            self._outcomes[id(model.received)] = self._outcome(model, samples)
        outcome = self._outcomes[id(model.received)]
        used = [one.place for one in outcome.used]
        places = [one.place for one in self._notes.transformers if one.place and one.place not in used]
        return {
            "signature": outcome.signature,
            "preprocessing": outcome.preprocessing,
            "target": _measured(outcome.target, model),
            "without_steps": outcome.without_steps,
            "ranges": [] if outcome.signature.keys() & {"steps", "image_shape"} else list(map(_range, samples)),
            "extremes": sorted({one.kind for one in outcome.used} & _WITH_REAL_VALUES),
            "used": sorted({place.path.as_posix() for place in used if place}),
            "unused": sorted({"".join([one.path.as_posix(), *(f"[{key}]" for key in one.key)]) for one in places}),
            "row_arguments": sorted(model.received.row_arguments),
            **self._live_answers(model, outcome),
        }

    def _live_answers(self, model: SavedModel, outcome: CheckOutcome) -> dict[str, str]:
        try:
            file = live.write(model, outcome)
        except Exception as error:
            failures.note("keeping the live model's answers", error)
            return {"live": "", "live_error": failures.summary(error)}
        if file or not self._notes.live_errors:
            return {"live": file}
        return {"live": "", "live_error": self._notes.live_errors[0]}

    def _outcome(self, model: SavedModel, samples: list[Sample]) -> CheckOutcome:
        is_autoencoder = target.are_inputs(model.received)
        if is_autoencoder:  # it predicts no column, and its outputs keep the scale of its inputs
            model = replace(model, received=replace(model.received, target=None), class_count=None)
        try:
            outcome = self._check(model, samples)
        except Exception as error:
            outcome = CheckOutcome.of("unknown", failures.note("the comparison with the training", error))
        if is_autoencoder:
            outcome.target = {"form": "inputs"}
        if model.is_network and (classes := self._classes_of_datasets(model)):
            outcome.signature.setdefault("classes", classes)
        if model.received.has_loss_of_mask and takes_images([{"shape": [None, *one.shape]} for one in samples]):
            outcome.signature["mask"] = {"rule": "argmax"}
        if model.received.categories:
            categories.add(outcome, model)
        if self._data.charset and "columns" in outcome.signature:
            outcome.signature.setdefault("reading", {})["parameters"] = {"charset": self._data.charset}
        return outcome

    def _check(self, model: SavedModel, samples: list[Sample]) -> CheckOutcome:
        if model.received.tokens and model.place.path.is_dir():
            return tokens.check(model, self._data)
        if model.received.frames and self._data.images:
            return images.check_frames(model.received, self._notes, self._data)
        if not samples or (not model.received.training and len(samples[0]) < MIN_ROWS):
            return CheckOutcome.of("unknown", "the model's inputs were not seen in its training")
        has_images = bool(self._notes.image_datasets or self._data.images)
        if has_images and takes_images([{"shape": [None, *sample.shape]} for sample in samples]):
            return images.check(model.received, self._notes, self._data)
        if has_images and model.is_network and len(samples) == 1:
            flattened = images.check_flattened(model.received, self._notes, self._data)
            if flattened:
                return flattened
        if self._data.sounds and (of_sounds := sounds.check(model, self._data.sounds)):
            return of_sounds
        if self._data.tables:
            outcome = tables.check(model, samples, self._notes.transformers, self._data)
            outcome.preprocessing |= {"refuses_sounds": True} if self._data.sounds else {}
            return outcome
        if self._data.sounds:
            return sounds.without_match(samples[0])
        if has_images:
            reason = "the program turns the images into other values"
            return CheckOutcome.of("prepared", reason, columns=pooled(samples[0]), refuses_images=True)
        return CheckOutcome.of("unknown", "polyshare can't read the training data", columns=pooled(samples[0]))

    def _classes_of_datasets(self, model: SavedModel) -> list[Any]:
        """The classes, if the datasets agree on them and the model has a score for each."""
        fitting = {tuple(names) for names in self._notes.classes if len(names) == model.class_count}
        return list(fitting.pop()) if len(fitting) == 1 else []


def _measured(found: dict[str, str] | None, model: SavedModel) -> dict[str, str] | None:
    """The `found` origin of the targets; None if it is a column of quantities whose mean the model's answers miss.

    Such a model may just be weak. So it is not refused, and only loses the claim that it answers in the column's units.
    """
    y = target.of(model)
    has_classes = y is not None and not target.is_quantity(y) and model.class_count is not None
    if found and found["form"] == "column" and not has_classes and not live.is_on_level(model):
        return None
    return found


def _range(sample: Sample) -> list[Any] | None:
    """The range in which the gate (the comparison of a translation with its model) generates an input's values."""
    if is_table([sample]) and sample.columns[0].dtype != object:
        ranges = [_clipped_bounds(column) for column in sample.columns]
        return ranges if all(ranges) else None
    return [bounds] if (bounds := _clipped_bounds(*sample.columns)) else None


def _clipped_bounds(*columns: np.ndarray) -> list[float] | None:
    bounds = bounds_of(*columns)
    if bounds and columns[0].dtype.kind in "iu" and bounds[1] <= _MAX_CODE:
        return [bounds[0], min(bounds[1], float(np.max(columns)))]
    return bounds


def _charset(notes: Notes) -> str | None:
    """The character set that the program passed to pandas, or else the training's parameter."""
    parameter = json.loads(os.environ.get("SM_HPS", "{}")).get("charset")
    return next(filter(is_charset, [*notes.charsets, str(parameter)]), None)
