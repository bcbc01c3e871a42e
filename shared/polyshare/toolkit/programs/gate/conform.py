"""Runs a translation on one execution provider, and measures how far its answers differ from those on the CPU.
`conform.py --onnx FILE --signature FILE --options FILE --expected FOLDER --out FOLDER`

`expected` is the output of reference_answers.py; the options are those of providers.observed and the tolerances.
Writes conformed.json: the measures, the provider of each node, and the runtime. It does not judge.
The command `polyshare conform` runs this program on the user's machine, and judges the result.
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.inference.session import runtime
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs import exchange
from polyshare.toolkit.programs.gate.detections import comparison_for
from polyshare.toolkit.programs.gate.providers import observed
from polyshare.toolkit.programs.gate.task import GateTask


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("onnx", "signature", "options", "expected", "out"):
        parser.add_argument(f"--{name}", required=True)
    args = parser.parse_args()
    out = Path(args.out)
    try:
        signature, options = (json.loads(Path(path).read_text("utf-8")) for path in (args.signature, args.options))
        found = conform(Path(args.onnx), GateTask.of(signature), options, Path(args.expected))
    except (OperatorRefused, ValueError, KeyError) as error:
        exchange.fail(out, str(error))
    (out / "conformed.json").write_text(json.dumps(found, allow_nan=False), "utf-8")


def conform(model: Path, task: GateTask, options: dict[str, Any], expected: Path) -> dict[str, Any]:
    plan, errors = (json.loads((expected / f"{name}.json").read_text("utf-8")) for name in ("plan", "errors"))
    opened = observed(model, options)
    comparison = comparison_for(task)(opened.native, task, task.outputs, options["tolerances"])
    with (
        np.load(expected / "inputs.npz", allow_pickle=False) as inputs,
        np.load(expected / "answers.npz", allow_pickle=False) as answers,
    ):
        comparison.add(plan, inputs, answers, errors)
    return {
        "runtime": runtime(),
        "nodes": opened.nodes,
        "milliseconds": opened.profile(),
        "measured": comparison.report(),
    }
