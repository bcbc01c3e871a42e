"""Decides which output is a model's answer, and whether that is a class or a quantity."""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.data.report import Report, listed
from polyshare.inference.evaluation import classes
from polyshare.inference.evaluation.classes import Classes
from polyshare.inference.evaluation.failure import Failure
from polyshare.inference.evaluation.labels import Labels
from polyshare.inference.predictor import Predictor
from polyshare.inference.tensors import Tensor

_PRETRAINED = {"classification": "label", "score": "logits"}  # the answer of each task
_QUANTITIES = "prediction"  # the output of the translation of a regressor
_LARGEST = 1e100  # of a quantity: the sum of its squares must be finite
_SUPPORTED = "an evaluation needs a model that answers each row with one class or one number"


@dataclass(frozen=True)
class Output:
    """The output with a model's answers."""

    name: str
    is_label: bool
    is_probability: bool  # or other scores of classes, by the certificate

    @classmethod
    def of(cls, predictor: Predictor, rules: Mapping[str, Any], certificate: Path) -> Output:
        """Raises Failure if the model has no such output."""
        if processing := rules.get("processing"):
            if (name := _PRETRAINED.get(processing["task"])) is None:
                raise Failure("task", f"the model's task is {processing['task']}; {_SUPPORTED}")
            return cls(name, name == "label", is_probability=False)
        outputs = [one for one in predictor.outputs if one.is_array]
        named = [one for one in outputs if one.name == "label" and len(outputs) > 1]
        labels = named or [one for one in outputs if _can_be_label(one, predictor.classes)]
        candidates = labels or outputs
        if len(candidates) != 1:
            names = listed(one.name for one in predictor.outputs)
            raise Failure("task", f"the model has the outputs {names}; {_SUPPORTED}")
        name = candidates[0].name
        if name == "features":
            raise Failure("task", f"the model transforms rows into features; {_SUPPORTED}")
        return cls(name, bool(labels), name in _probabilities(certificate))


class Task:
    """Turns a model's outputs and the labels into the arrays that are scored. All methods raise Failure.

    `first` is the output for the first rows, which shows its size. `stated` is the parameter `task`.
    """

    def __init__(
        self, output: Output, first: np.ndarray, known: list[Any], labels: Labels, stated: str | None, report: Report
    ) -> None:
        self._output, self._labels, self._stated, self._report = output, labels, stated, report
        self._shape = first.shape[1:]
        self._width = math.prod(self._shape)
        self._classes = Classes.named(known) if known else None
        self.classifies = self._classifies(first, stated)
        if stated and self.classifies != (stated == "classification"):
            raise Failure("task", f"the model's output {output.name!r} doesn't fit task={stated}: remove the parameter")
        if self.classifies and not output.is_label:
            count = max(self._width, 2)
            self._classes = Classes.named(known) if len(known) == count else Classes.numbered(count)
        # Labels that don't fit are refused now, and not after a long run.
        if not self.classifies:
            labels.quantities(Report())
        elif self._classes:
            classes.match(labels, self._classes, Report())

    def answers(self, output: np.ndarray) -> np.ndarray:
        """One value for each row of a batch."""
        if output.shape[1:] != self._shape:
            raise Failure("task", f"the size of the output {self._output.name!r} varies; {_SUPPORTED}")
        rows = output.reshape(len(output), -1)
        return np.asarray(rows.argmax(1) if self._width > 1 else rows[:, 0])

    def of_quantities(self, answers: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The true and the predicted numbers."""
        true, predicted = self._labels.quantities(self._report), answers.astype(np.float64)
        if np.abs(true).max() > _LARGEST:
            raise Failure("labels", f"{self._labels.origin} has a number above {_LARGEST:g}: correct it")
        if np.abs(predicted).max() > _LARGEST:
            raise Failure("model", f"the model answers with infinity, or a number above {_LARGEST:g}: check its inputs")
        if self._stated is None and np.array_equal(np.unique(true), (0, 1)):
            self._report.warn("all labels are 0 or 1, and are scored as quantities (--param task=classification)")
        return true, predicted

    def of_classes(self, answers: np.ndarray) -> tuple[np.ndarray, np.ndarray, list[str]]:
        """The positions of the true and of the predicted classes, and the names of the model's classes."""
        known = self._classes
        if self._output.is_label or known is None:
            known, answers = self._positions(answers)
        elif self._width == 1:
            answers = self._above_threshold(answers)
        elif known.are_positions:
            self._report.notice("the model has no names for its classes: its answer is the position of its top score")
        true = classes.match(self._labels, known, self._report, are_all=self._classes is not None)
        return true, answers, known.names

    def _classifies(self, first: np.ndarray, stated: str | None) -> bool:
        name = self._output.name
        if self._width != 1:
            is_vector = self._width > 1 and self._width in self._shape
            if self._output.is_label or name == _QUANTITIES or not is_vector:
                raise Failure("task", f"the output {name!r} has {self._width} values for each row; {_SUPPORTED}")
            are_scores = self._output.is_probability or self._classes is not None
            if not (are_scores or stated or self._fits_labels()):
                raise Failure(
                    "task",
                    f"the output {name!r} has {self._width} numbers for each row, and the labels don't have as many "
                    "classes. If these numbers are scores of classes, use --param task=classification",
                )
            return True
        if self._output.is_label:
            may_be_quantity = first.dtype.kind in "fiu" and self._classes is None
            return not (may_be_quantity and stated == "regression")
        if stated:
            return stated == "classification"
        is_binary_model = self._output.is_probability or self._classes is not None
        return is_binary_model and self._has_two_classes()

    def _fits_labels(self) -> bool:
        """Whether there is a number for each class of the labels. Otherwise the output may be an embedding."""
        texts, values, _ = self._labels.distinct()
        ends_at_last_index = np.all(values == np.floor(values)) and values.max() == self._width - 1
        return len(texts) == self._width or bool(ends_at_last_index)

    def _has_two_classes(self) -> bool:
        """Whether the labels are classes, and not shares such as 0.3."""
        values = self._labels.values[~np.isnan(self._labels.values)]
        return bool(np.all(values == np.floor(values))) and len(np.unique(values)) <= 2

    def _above_threshold(self, scores: np.ndarray) -> np.ndarray:
        """The classes of a model with one score."""
        are_probabilities = self._output.is_probability or (scores.min() >= 0 and scores.max() <= 1)
        threshold = 0.5 if are_probabilities else 0
        self._report.notice(f"the model answers with one score; a score above {threshold} means the second class")
        return (scores > threshold).astype(int)

    def _positions(self, answers: np.ndarray) -> tuple[Classes, np.ndarray]:
        """The model's classes, with any others that it has answered, and the position of each answer."""
        different, codes = np.unique(answers, return_inverse=True)
        texts = [str(one) for one in different.tolist()]
        known = self._classes or Classes([])
        positions = known.positions(texts, np.array(list(map(classes.number, texts))))
        others = np.flatnonzero(positions < 0)
        if len(others) == len(texts) and _are_below(different, len(known.names)):  # the output of an ArgMax
            return known, answers
        positions[others] = len(known.names) + np.arange(len(others))
        return Classes(known.names + [texts[at] for at in others], known.are_positions), positions[codes]


def _can_be_label(output: Tensor, known: list[Any]) -> bool:
    """Whether an output has classes. A row of several whole numbers has the scores of a quantised model instead."""
    if output.dtype == "string" or (output.name == "label" and known):
        return True
    return not output.dtype.startswith("float") and output.width in (1, None)


def _are_below(answers: np.ndarray, count: int) -> bool:
    return answers.dtype.kind in "iu" and answers.min() >= 0 and answers.max() < count


def _probabilities(certificate: Path) -> Iterable[str]:
    """The outputs that come from a sigmoid or a softmax."""
    outputs = json.loads(certificate.read_bytes())["outputs"]
    return [one["name"] for one in outputs if one.get("probability") or one["role"] == "scores"]
