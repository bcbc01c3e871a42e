"""Decides whether a model's answer is a class or a quantity, and puts it beside the labels."""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
from polyshare.toolkit.data.scores import MAX_CLASS_SCORES, ClassScores
from polyshare.toolkit.inference.evaluation import classes, comparison
from polyshare.toolkit.inference.evaluation.classes import Classes
from polyshare.toolkit.inference.evaluation.comparison import LabelComparison
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.output import SUPPORTED, OutputBatch, ScoredOutput
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

_QUANTITIES = "prediction"  # the output of the translation of a regressor
_SEVERAL = "If the model has several targets, name their columns in its order with --param target=A,B"
_LARGEST = 1e100  # of a quantity: the sum of its squares must be finite


class ScoringTask:
    """Collects a model's answers for one target. All methods raise Failure.

    `first` has the outputs for the first rows, which show their sizes. `known` are the model's classes.
    """

    def __init__(
        self,
        output: ScoredOutput,
        first: OutputBatch,
        known: list[Any],
        labels: Labels,
        request: ScoringRequest,
        report: ReadingReport,
    ) -> None:
        self._output, self._labels, self._request, self._report = output, labels, request, report
        self._shape = first.answers.shape[1:]
        self._width = math.prod(self._shape)
        self._classes = Classes.named(known) if known else None
        self._answers: list[np.ndarray] = []
        self._scores: list[np.ndarray] = []
        stated = request.parameters.get("task")
        self.classifies = self._classifies(first.answers, stated)
        if stated and self.classifies != (stated == "classification"):
            raise Failure("task", f"the model's output {output.name!r} doesn't fit task={stated}: remove the parameter")
        if request.positive and not self.classifies:
            raise Failure("task", "the model predicts a quantity, so it has no positive class: remove the parameter")
        if self.classifies and not output.is_label:
            count = max(self._width, 2)
            self._classes = Classes.named(known) if len(known) == count else Classes.numbered(count)
        # Labels that don't fit are refused now, and not after a long run.
        if not self.classifies:
            labels.quantities(ReadingReport())
        elif self._classes:
            classes.match(labels, self._classes, ReadingReport())

    def add(self, batch: OutputBatch) -> None:
        if batch.answers.shape[1:] != self._shape:
            raise Failure("task", f"the size of the output {self._output.name!r} varies; {SUPPORTED}")
        rows = batch.answers.reshape(len(batch.answers), -1)
        self._answers.append(rows.argmax(1) if self._width > 1 else rows[:, 0])
        scores = batch.scores if self._output.is_label else rows
        if scores is not None and self._are_class_scores(scores) and not self._has_too_many_scores():
            self._scores.append(scores)

    def compare(self) -> LabelComparison:
        answers = np.concatenate(self._answers)
        return self._of_classes(answers) if self.classifies else self._of_quantities(answers)

    def _of_quantities(self, answers: np.ndarray) -> LabelComparison:
        true = self._labels.quantities(self._report)
        unit = (self._request.rules.get("reading") or {}).get("target_unit", "")
        factor = self._labels.factor_of_answers(unit, Options.of(self._request.reading), self._report)
        predicted = answers.astype(np.float64) * factor
        if np.abs(true).max() > _LARGEST:
            raise Failure("labels", f"{self._labels.origin} has a number above {_LARGEST:g}: correct it")
        if np.abs(predicted).max() > _LARGEST:
            raise Failure("model", f"the model answers with infinity, or a number above {_LARGEST:g}: check its inputs")
        if not self._request.is_task_decided and np.array_equal(np.unique(true), (0, 1)):
            self._report.warn("all labels are 0 or 1, and are scored as quantities (--param task=classification)")
        return LabelComparison(comparison.of_quantities(true, predicted))

    def _of_classes(self, answers: np.ndarray) -> LabelComparison:
        known = self._classes
        if self._output.is_label or known is None:
            known, answers = self._positions(answers)
        elif self._width == 1:
            answers = self._above_threshold(answers)
        elif known.are_positions:
            self._report.notice("the model has no names for its classes: its answer is the position of its top score")
        true = classes.match(self._labels, known, self._report, are_all=self._classes is not None)
        names = self._labels.names(true)
        positive, inherited = self._positive(true, names, known)
        compared = comparison.of_classes(true, answers, self._class_scores(), positive)
        return LabelComparison(compared, known.names, names, inherited)

    def _positive(self, true: np.ndarray, names: dict[int, str], known: Classes) -> tuple[int | None, dict[str, str]]:
        """The positive class, and the parameters that are inherited from the training.

        These have `positive` if the training chose another class than the labels alone suggest, and are otherwise
        empty.
        """
        origin = self._labels.origin
        positive = classes.positive(true, names, self._request.positive, origin)
        if positive is None or self._request.positive:
            return positive, {}
        recorded = self._request.model_positive
        trained = known.position(recorded) if recorded else positive
        if trained == positive or trained not in names:
            self._report.notice(f"the positive class of {origin} is {names[positive][:80]!r} (--param positive=LABEL)")
            return positive, {}
        self._report.notice(
            f"the positive class is {names[trained][:80]!r}, as in the training (--param positive=LABEL)"
        )
        return trained, {"positive": names[trained]}

    def _are_class_scores(self, scores: np.ndarray) -> bool:
        """Whether there is a score for each class, or a single one for two classes."""
        if not self.classifies or self._classes is None:
            return False
        return max(int(scores.shape[1]), 2) == len(self._classes.names)

    def _has_too_many_scores(self) -> bool:
        return self._classes is not None and len(self._labels) * len(self._classes.names) > MAX_CLASS_SCORES

    def _class_scores(self) -> ClassScores | None:
        are_complete = len(self._scores) == len(self._answers) and len({one.shape[1] for one in self._scores}) == 1
        if self._classes is not None and are_complete:
            return ClassScores.of(np.arange(len(self._classes.names)), np.concatenate(self._scores))
        reason = "the model gives no score for each of its classes"
        if self._has_too_many_scores():
            reason = f"the rows times the classes exceed {MAX_CLASS_SCORES:,}"
        self._report.notice(f"there is no ROC AUC and no average precision, because {reason}")
        return None

    def _classifies(self, first: np.ndarray, stated: str | None) -> bool:
        name = self._output.name
        if self._width != 1:
            is_vector = self._width > 1 and self._width in self._shape
            if self._output.is_label or name == _QUANTITIES or not is_vector:
                raise Failure("task", f"the output {name!r} has {self._width} values for each row. {_SEVERAL}")
            are_scores = self._output.is_probability or self._classes is not None
            if not (are_scores or stated or self._fits_labels()):
                raise Failure(
                    "task",
                    f"the output {name!r} has {self._width} numbers for each row, and the labels don't have as many "
                    "classes. If these numbers are scores of classes, use --param task=classification. "
                    f"{_SEVERAL}",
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


def _are_below(answers: np.ndarray, count: int) -> bool:
    return answers.dtype.kind in "iu" and answers.min() >= 0 and answers.max() < count
