"""What must happen to a program: it gets its own final answers, or a refusal whose advice leads to them."""

from dataclasses import dataclass, field

import numpy as np

from polyshare.runner.translation.runs import TranslationFailed
from polyshare.toolkit.inference import Refused


@dataclass(frozen=True)
class Refusal:
    """The words of the refusal, and what a user does after reading it."""

    words: str
    options: dict = field(default_factory=dict)  # of the next translation
    program: str | None = None  # the ending that is trained instead
    parameters: dict = field(default_factory=dict)  # of the next prediction
    then: object = None  # a step that the user applies to the model's own outputs


def outcome(trainings, trained, rows=None, advice=Refusal("")):
    """Right, refused or wrong; and the refusal or the warnings."""
    try:
        predictor, _ = trainings.translate(trained, **advice.options)
        answers = predictor.predict(trained.data if rows is None else rows, advice.parameters)
    except (Refused, TranslationFailed) as refusal:
        return "refused", str(refusal)
    final = trained.own["final"]
    said = " ".join(line for line in answers.notices if line.startswith("warning"))
    has_fractions = final.dtype.kind == "f" and (final % 1).any()
    floats = [output for output in answers.outputs.values() if output.dtype.kind == "f"]
    values = floats[0] if has_fractions else answers.outputs.get("label", next(iter(answers.outputs.values())))
    if values.size == 2 * final.size and has_fractions:
        values = values[:, 1]
    values = (advice.then or np.asarray)(values).ravel()
    if values.size != final.size:
        return "wrong", said
    is_text = "U" in (values.dtype.kind, final.dtype.kind)
    is_right = values.tolist() == final.tolist() if is_text else np.allclose(values, final.ravel(), 1e-4, 1e-3)
    return "right" if is_right else "wrong", said


def signature(**fields):
    return {"signature": fields}
