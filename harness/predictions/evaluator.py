"""Runs the evaluator in this process. Most models here echo their input, so a table states their answers."""

import json

import numpy as np
import pytest

from harness.paths import VECTORS
from harness.samples.echo_model import echo_model, naming_model, operator_model
from harness.samples.parcels import text, write
from polyshare.toolkit.inference.evaluation.evaluating import evaluate
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

STORED = VECTORS / "translation-format-2"
RULES = json.loads((VECTORS / "rules-format-2.json").read_bytes())  # those of its certificate
SCORES, NUMBER = {"X": ("float32", 2)}, {"x": ("float64", 1)}


def options(rules, by=None, least_rows=1, blind=False, **parameters):
    return {"rules": rules, "parameters": parameters, "by": by, "least_rows": least_rows, "blind": blind}


def evaluator(tmp_path):
    """A function that evaluates the stored model of parcels, or else a made one.

    That model echoes its `inputs`, has these `outputs`, or consists of an `operator`.
    """

    def run(files, /, inputs=None, rules=None, probability=False, operator=None, outputs=None, **others):
        folder = tmp_path / str(len(list(tmp_path.iterdir())))
        data = write(folder / "data", files if isinstance(files, dict) else {"a.csv": files})
        if outputs:
            write(folder, {"certificate.json": json.dumps({"outputs": []})})
            naming_model(folder / "model.onnx", **outputs)
            return evaluate(folder, data, ScoringRequest.of(options(rules or {}, **others)))
        if inputs is None:
            return evaluate(STORED, data, ScoringRequest.of(options(RULES, **others)))
        outputs = [{"name": f"{name}_out", "role": "values", "probability": probability} for name in inputs]
        write(folder, {"certificate.json": json.dumps({"outputs": outputs})})
        if operator:
            operator_model(folder / "model.onnx", *operator)
        else:
            echo_model(folder / "model.onnx", **inputs)
        others = {"by_position": True, **others}  # these models have no names for their columns
        return evaluate(folder, data, ScoringRequest.of(options(rules or {}, **others)))

    return run


def accuracy(found):
    return found["scores"]["accuracy"]["value"]


def refusal(run, *arguments, **others):
    with pytest.raises(Failure) as caught:
        run(*arguments, **others)
    return f"{caught.value.problem}: {caught.value}"


def answered(labels, answers=None, width=2):
    """A table whose rows get these positions as answers; by default the first, the second, and so on."""
    scores = np.eye(width)[answers or np.arange(len(labels)) % width].tolist()
    rows = [[*row, label] for row, label in zip(scores, labels, strict=True)]
    return text(rows, [*"abcde"[:width], "y"], delimiter=";")
