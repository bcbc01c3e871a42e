"""Decides which outputs of a model have its answers, and the scores of its classes."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import listed
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.tensors import Tensor

SUPPORTED = "an evaluation needs a model that answers each row with one class or one number for each target"
_PRETRAINED = {"classification": "label", "score": "logits"}  # for each task, the output with the answer
_SCORES = ("probabilities", "logits", "scores")  # the usual names of the scores beside a label


@dataclass(frozen=True)
class OutputBatch:
    """The answers to some rows, and the scores of their classes if the model gives any."""

    answers: np.ndarray
    scores: np.ndarray | None = None


@dataclass(frozen=True)
class ScoredOutput:
    """The output with a model's answers."""

    name: str
    is_label: bool
    is_probability: bool  # whether the certificate marks it as probabilities, or as other scores of classes
    scores: str | None = None  # the output beside a label that says how likely each class is

    @classmethod
    def of(cls, predictor: Predictor, rules: Rules, certificate: Path) -> ScoredOutput:
        """Raises Failure if the model has no such output."""
        if processing := rules.get("processing"):
            if (name := _PRETRAINED.get(processing["task"])) is None:
                raise Failure("task", f"the model's task is {processing['task']}; {SUPPORTED}")
            return cls(name, name == "label", is_probability=False, scores="logits" if name == "label" else None)
        if predictor.has_objects:
            raise Failure("task", "the model answers with boxes or a mask: score it with a program (docs/detectors.md)")
        if rules.get("has_alarm"):
            return cls("alarm", is_label=True, is_probability=False, scores="error")
        outputs = [one for one in predictor.outputs if one.is_array]
        named = [one for one in outputs if one.name == "label" and len(outputs) > 1]
        labels = named or [one for one in outputs if _can_be_label(one, predictor.classes)]
        candidates = labels or outputs
        if len(candidates) != 1:
            names = listed(one.name for one in predictor.outputs)
            raise Failure("task", f"the model has the outputs {names}; {SUPPORTED}")
        name = candidates[0].name
        if name == "features":
            raise Failure("task", f"the model transforms rows into features; {SUPPORTED}")
        probabilities = _probabilities(certificate)
        others = [one.name for one in outputs if one.name != name and one.dtype != "string"]
        return cls(name, bool(labels), name in probabilities, _scores_among(others, probabilities))

    def batch(self, outputs: Mapping[str, np.ndarray]) -> OutputBatch:
        """Pick the answers and the scores from the outputs of a run. Raises Failure if the answers are missing."""
        if self.name not in outputs:
            raise Failure("model", f"the model gives no output {self.name!r} for these inputs: check its translation")
        answers, scores = np.atleast_1d(outputs[self.name]), outputs.get(self.scores or "")
        if scores is None or scores.shape[:1] != answers.shape[:1] or not scores.size:
            return OutputBatch(answers)
        return OutputBatch(answers, scores.reshape(len(scores), -1))


def _can_be_label(output: Tensor, known: list[Any]) -> bool:
    """Whether an output has classes. A row of several whole numbers has the scores of a quantised model instead."""
    if output.dtype == "string" or (output.name == "label" and known):
        return True
    return not output.dtype.startswith("float") and output.width in (1, None)


def _probabilities(certificate: Path) -> list[str]:
    """The outputs that come from a sigmoid or a softmax."""
    outputs = json.loads(certificate.read_bytes())["outputs"]
    return [one["name"] for one in outputs if one.get("probability") or one["role"] == "scores"]


def _scores_among(others: Sequence[str], probabilities: Iterable[str]) -> str | None:
    """The output with scores among those beside the answers: a probability, a usual name, or else the only one."""
    for name in (*probabilities, *_SCORES):
        if name in others:
            return name
    return others[0] if len(others) == 1 else None
