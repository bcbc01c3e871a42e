"""The gate's program: checks an ONNX file, compares its answers with the original model's, and locates a disagreement.

It runs in a sandbox during a translation job, and serves the requests of the runner outside.
`main.py --requests FOLDER [--test FOLDER] --out FOLDER`

Request n is a file n.json with the field "do", and files n.<name>. Its answer, in the out folder, is n.json, which is
written last, and files n.<name>:

| do | files | answer |
| --- | --- | --- |
| gate | candidate.onnx, signature.json, options.json | {"facts": …}, model.onnx, inputs.npz; or {"refused": reason} |
| compare | answers.npz, errors.json (the native answers to inputs.npz) | {"measures": …, "more": …} |
| standalone | model.onnx, rules.json | the certificate's `standalone`, standalone.onnx and standalone.json |
| find | stages.npz (intermediate values of the native model for inputs.npz) | {"first": the first disagreement} |

Large tensors of both ONNX files can be in model.onnx.data. The folder `processor` beside that of the requests has
the tokenizer or preprocessor, if any.
If the user's example can't be read, the answer to "gate" is {"unreadable": reason}. The other answers have the
data loader's errors in "messages". Like that reason, they are only for the readers of the data.
If "more" is not empty, the answer has a new inputs.npz for the native model. With "search", it has the rows of the
requested round of search.py. With "where", it has rows outside the tolerance, for a following request "find".

The program ends when all requests are answered and there is a file `end`. An error goes to `failure`, with exit code 1.
"""

from __future__ import annotations

import argparse
import json
import tempfile
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs import exchange
from polyshare.toolkit.programs.gate import disagreement, loss
from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.compare import GateComparison
from polyshare.toolkit.programs.gate.detections import comparison_for
from polyshare.toolkit.programs.gate.gate import Folders, Gated, gate, save
from polyshare.toolkit.programs.gate.search import searched
from polyshare.toolkit.programs.gate.standalone import writing
from polyshare.toolkit.programs.gate.standalone.assembly import Impossible
from polyshare.toolkit.programs.gate.task import GateTask
from polyshare.toolkit.programs.onnx_files.weights import DATA


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--requests", required=True)
    parser.add_argument("--test")
    parser.add_argument("--out", required=True)
    args = parser.parse_args()
    requests, out = Path(args.requests), Path(args.out)
    test = Path(args.test) if args.test else None
    work = _Work(requests, Folders(test, requests.with_name("processor")), out)
    try:
        for number in exchange.requests(requests, "json"):
            answer = work.answer(number)
            part = out / f"{number}.part"
            part.write_text(json.dumps(answer, allow_nan=False), "utf-8")
            part.rename(out / f"{number}.json")
            if "facts" in answer and not exchange.has_ended(requests):
                work.comparison.ahead(work.inputs.plan, work.inputs.arrays)
    except Exception as error:  # the files come from untrusted code
        exchange.fail(out, f"{type(error).__name__}: {error}")


class _Work:
    """The state between requests."""

    def __init__(self, requests: Path, folders: Folders, out: Path) -> None:
        self.requests, self.folders, self.out = requests, folders, out
        self.options: dict[str, Any] = {}
        self.task: GateTask
        self.gated: Gated
        self.comparison: GateComparison
        self.inputs: Batches

    def answer(self, number: int) -> dict[str, Any]:
        request = json.loads(self._file(number, "json").read_text("utf-8"))
        steps = {"gate": self._gate, "compare": self._compare, "find": self._find, "standalone": self._standalone}
        return steps[request["do"]](number, request)

    def _gate(self, number: int, _request: dict[str, Any]) -> dict[str, Any]:
        self.options = json.loads(self._file(number, "options.json").read_text("utf-8"))
        signature = json.loads(self._file(number, "signature.json").read_text("utf-8"))
        self.task = GateTask.of(signature | self.options)
        try:
            candidate = self._file(number, "candidate.onnx")
            self.gated = gate(candidate, self.out / "model.onnx", self.task, self.options["opset"], self.folders)
        except OperatorRefused as error:
            return {"refused": str(error)[:4000], "messages": self.task.messages}
        except Unreadable as error:
            return {"unreadable": str(error)[:4000]}
        self.comparison = comparison_for(self.task)(
            self.gated.session, self.task, self.gated.facts["outputs"], self.options["tolerances"]
        )
        for name in ("model.onnx", DATA):
            if (self.out / name).exists():
                (self.out / name).rename(self.out / f"{number}.{name}")
        self._send(number, self.gated.inputs.batches)
        return {"facts": self.gated.facts, "messages": self.task.messages}

    def _compare(self, number: int, request: dict[str, Any]) -> dict[str, Any]:
        errors = json.loads(self._file(number, "errors.json").read_text("utf-8"))
        with np.load(self._file(number, "answers.npz"), allow_pickle=False) as answers:
            self.comparison.add(self.inputs.plan, self.inputs.arrays, answers, errors)
            measures, space = self.comparison.report(), self.gated.inputs.space
            if self.task.reduced:
                real, outputs = measures["answered"]["test"], loss.with_roles(self.task)
                if real["both"] == real["rows"]:
                    measures["losses"] = loss.losses(self.gated.session, self.inputs, answers, outputs)
        more = ""
        if space is None or self.task.reduced:
            return {"measures": measures, "more": more}
        if request["search"] is not None and not self.comparison.settled:
            batches = searched(space, self.comparison.worst, self.gated.seed, request["search"])
            more = "search" if batches.plan else ""
        if not more and self.comparison.outside:
            batches = disagreement.sample(space, self.comparison.outside)
            more = "where"
        if more:
            self._send(number, batches)
        return {"measures": measures, "more": more}

    def _find(self, number: int, _request: dict[str, Any]) -> dict[str, Any]:
        with np.load(self._file(number, "stages.npz"), allow_pickle=False) as stages:
            data = (self.out / "0.model.onnx").read_bytes()
            first = disagreement.first_disagreement(data, self.inputs, stages, self.options["tolerances"])
        return {"first": first}

    def _standalone(self, number: int, request: dict[str, Any]) -> dict[str, Any]:
        """Build the standalone file, which includes the preprocessing. This request needs no earlier one."""
        rules = json.loads(self._file(number, "rules.json").read_text("utf-8"))
        with tempfile.TemporaryDirectory() as folder:  # in which the preprocessor's files have their own names
            for name in ("model.onnx", *(rules["processing"] or {}).get("files", ())):
                Path(folder, name).symlink_to(self._file(number, name).resolve())
            model, out = Path(folder, "model.onnx"), self.out / f"{number}.standalone"
            try:
                return dict(writing.write(model, rules, self.folders.test, request["reading"], out))
            except Impossible as error:
                return {"reason": str(error)[:900]}

    def _send(self, number: int, inputs: Batches) -> None:
        self.inputs = inputs
        save(inputs.arrays, self.out / f"{number}.inputs.npz")

    def _file(self, number: int, name: str) -> Path:
        return self.requests / f"{number}.{name}"
