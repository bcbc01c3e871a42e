"""Checks a translation's predictions against the user's examples, and against recorded calls of the live model.

The live model is the original model in the memory of the training program.

`check_answers.py --model FOLDER --rules FILE [--examples FOLDER] [--live FILE --steps JSON] --out FOLDER`

Writes checked.json, with the fields of polyshare.runner.translation.answers.AnswerResults. Nothing is printed: a log
has more readers than the examples.
"""

from __future__ import annotations

import argparse
import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from polyshare.toolkit.inference import examples
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import ProviderChoice, RuntimeSession
from polyshare.toolkit.programs.gate import live_answers


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("model", "rules", "examples", "live", "out"):
        parser.add_argument(f"--{name}", type=Path)
    parser.add_argument("--charset")
    parser.add_argument("--steps", type=json.loads)
    args = parser.parse_args()
    session = RuntimeSession(args.model / "model.onnx", ProviderChoice(threads=1))
    rules = json.loads(args.rules.read_bytes())
    predictor = Predictor.of_session(session, rules)
    results: dict[str, dict[str, Any]] = {}
    if args.live:
        results["live"] = {}
        bare = predictor
        if predictor.has_objects:  # a live model knows neither masks nor the names of its boxes
            bare = Predictor.of_session(session, rules | {"mask": None, "classes": []})
        with suppress(Exception):  # the file is untrusted
            results["live"] = live_answers.compare(bare, args.live, args.steps)
    if args.examples:
        rounding = results.get("live", {}).get("rounding", {}).get("most", 0.0)
        try:
            results["checked"] = _checked(predictor, args.examples, args.charset, rounding)
        except Exception as error:  # its message can quote the examples
            results["checked"] = {"refusal": str(error)[:4000] or type(error).__name__}
    (args.out / "checked.json").write_text(json.dumps(results))


def _checked(predictor: Predictor, folder: Path, charset: str | None, rounding: float) -> dict[str, Any]:
    files = examples.files_with_answers(folder, charset)
    found = [examples.compare(predictor, file, folder, charset, rounding) for file in files]
    return {
        "examples": sum(one.examples for one in found),
        "compared": ", ".join(sorted({one.compared for one in found}))[:300],
        "differences": [line[:500] for one in found for line in one.differences],
        "columns": next((one.columns for one in found if one.columns), []),
        "is_whole_answer": any(one.is_whole_answer for one in found),
        "has_numbers": any(one.are_numbers for one in found),
        "labels": len({label for one in found for label in one.labels}),
        "scores": [score for one in found for score in one.scores],
    }
