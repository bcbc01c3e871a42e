"""Scores a translation on a dataset: `evaluate.py --model FOLDER --data FOLDER --options FILE --out FOLDER`

The options are the fields of polyshare.toolkit.inference.evaluation.request.ScoringRequest. Writes evaluation.json.
If the evaluation is refused, the problem and its message go to failure.json, with exit code 1.

Each `--trained FOLDER` is a dataset of the model's training. seen.json then gets the number of scored rows among them,
and unseen.json the metrics of the others. With `--rival FOLDER --rival-options FILE` and each `--rival-trained FOLDER`,
common.json gets the metrics of both translations on the rows that neither has seen.

With `--answers FOLDER`, a user's program computes the scores later. The translation then answers all files of the data,
that folder gets its answers, and answered.json their counts.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

from polyshare.toolkit.inference.evaluation.answering import answer
from polyshare.toolkit.inference.evaluation.evaluating import APART, Champion, evaluate
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("model", "data", "options", "out"):
        parser.add_argument(f"--{name}", required=True, type=Path)
    for name in ("rival", "rival-options", "answers"):
        parser.add_argument(f"--{name}", type=Path)
    for name in ("trained", "rival-trained"):
        parser.add_argument(f"--{name}", action="append", default=[], type=Path)
    args = parser.parse_args()
    try:
        if args.answers:
            _answer(args)
        else:
            _score(args)
    except Failure as failure:
        _write(args.out / "failure.json", {"problem": failure.problem, "message": str(failure)})
        sys.exit(1)


def _answer(args: argparse.Namespace) -> None:
    counts = answer(args.model, args.data, _request(args.options), args.trained, args.answers)
    _write(args.out / "answered.json", counts)


def _score(args: argparse.Namespace) -> None:
    champion = Champion(args.rival, _request(args.rival_options), args.rival_trained) if args.rival else None
    found = evaluate(args.model, args.data, _request(args.options), args.trained, champion)
    for name in found.keys() & APART:
        _write(args.out / f"{name}.json", found.pop(name))
    _write(args.out / "evaluation.json", found)


def _request(options: Path) -> ScoringRequest:
    return ScoringRequest.of(json.loads(options.read_bytes()))


def _write(path: Path, document: object) -> None:
    text = json.dumps(document, ensure_ascii=False, allow_nan=False)
    path.write_bytes(text.encode(errors="replace"))  # names in JSON files can have lone surrogates
