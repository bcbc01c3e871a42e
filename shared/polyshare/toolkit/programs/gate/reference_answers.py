"""Generates again the inputs on which a translation was certified, and answers them with ONNX Runtime on the CPU.

conform.py compares the answers of another execution provider with these.
`reference_answers.py --onnx FILE --signature FILE [--test FOLDER] --out FOLDER`

The signature has the certificate's fields about inputs and outputs. Writes inputs.npz, plan.json, answers.npz and
errors.json.
"""

from __future__ import annotations

import argparse
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs import exchange
from polyshare.toolkit.programs.gate import branches, gate
from polyshare.toolkit.programs.gate.admit import admit
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.gate.task import GateTask
from polyshare.toolkit.programs.onnx_files.weights import Weights


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("onnx", "signature", "out"):
        parser.add_argument(f"--{name}", required=True)
    parser.add_argument("--test")
    args = parser.parse_args()
    out = Path(args.out)
    try:
        task = GateTask.of(json.loads(Path(args.signature).read_text("utf-8")))
        answer(Path(args.onnx), task, Path(args.test) if args.test else None, out)
    except OperatorRefused as error:
        exchange.fail(out, str(error))


def answer(model: Path, task: GateTask, test: Path | None, out: Path) -> None:
    weights, seed = Weights(), gate.seed(model)
    comparisons = branches.Branches(admit(model, weights), weights)
    weights.data.clear()
    session = gate.open_session(model)
    made = gate.inputs(seed, replace(task, certified=True), gate.Folders(test, model.parent))
    batches = made.batches
    comparisons.cover(made.space, batches, seed)
    gate.save(batches.arrays, out / "inputs.npz")
    plan = [one for one in batches.plan if not one["uncast_of"]]  # the others are for the native model
    answers, errors = _run(session, plan, batches.arrays)
    gate.save(answers, out / "answers.npz")
    for name, document in (("plan", plan), ("errors", errors)):
        (out / f"{name}.json").write_text(json.dumps(document), "utf-8")


def _run(session: Any, plan: list[dict[str, Any]], inputs: Any) -> tuple[dict[str, np.ndarray], dict[str, str]]:
    """Answers by `batch/output`, and errors by batch."""
    answers: dict[str, np.ndarray] = {}
    errors: dict[str, str] = {}
    names = [one.name for one in session.get_outputs()]
    for batch in (one["batch"] for one in plan):
        columns = {one.name: inputs[f"{batch}/{one.name}"] for one in session.get_inputs()}
        try:
            found = session.run(names, feed(columns))
        except Exception as error:  # ONNX Runtime's own errors have no common class
            errors[batch] = f"{type(error).__name__}: {error}"[:300]
            continue
        for name, array in zip(names, map(np.asarray, found), strict=True):
            answers[f"{batch}/{name}"] = array.astype(str) if array.dtype.kind == "O" else array
    return answers, errors
