"""Scores a translation on a dataset: `evaluate.py --model FOLDER --data FOLDER --options FILE --out FOLDER`

The options are the fields of polyshare.toolkit.inference.evaluation.request.Request. Writes evaluation.json. If the
evaluation is refused, the problem and its message go to failure.json, with exit code 1.

Each `--trained FOLDER` is a dataset of the model's training. seen.json then gets the number of scored rows among them,
and unseen.json the metrics of the others.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

from polyshare.toolkit.inference.evaluation.evaluating import SEEN, UNSEEN, evaluate
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("model", "data", "options", "out"):
        parser.add_argument(f"--{name}", required=True, type=Path)
    parser.add_argument("--trained", action="append", default=[], type=Path)
    args = parser.parse_args()
    try:
        found = evaluate(args.model, args.data, ScoringRequest.of(json.loads(args.options.read_bytes())), args.trained)
    except Failure as failure:
        _write(args.out / "failure.json", {"problem": failure.problem, "message": str(failure)})
        sys.exit(1)
    for name in found.keys() & {SEEN, UNSEEN}:
        _write(args.out / f"{name}.json", found.pop(name))
    _write(args.out / "evaluation.json", found)


def _write(path: Path, document: object) -> None:
    text = json.dumps(document, ensure_ascii=False, allow_nan=False)
    path.write_bytes(text.encode(errors="replace"))  # names in JSON files can have lone surrogates
