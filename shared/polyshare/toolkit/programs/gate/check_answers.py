"""Runs the predictor on examples: `check_answers.py --model FOLDER --rules FILE --examples FOLDER --out FOLDER`

Writes checked.json, with the fields of polyshare.translation.answers.Checked. Nothing is printed: a log has more
readers than the examples.
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from typing import Any

from polyshare.toolkit.inference import examples
from polyshare.toolkit.inference.predictor import Predictor


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("model", "rules", "examples", "out"):
        parser.add_argument(f"--{name}", required=True, type=Path)
    parser.add_argument("--charset")
    args = parser.parse_args()
    predictor = Predictor(args.model / "model.onnx", json.loads(args.rules.read_bytes()), threads=1)
    try:
        checked = _checked(predictor, args.examples, args.charset)
    except Exception as error:  # its message can quote the examples
        checked = {"refusal": str(error)[:4000] or type(error).__name__}
    (args.out / "checked.json").write_text(json.dumps(checked))


def _checked(predictor: Predictor, folder: Path, charset: str | None) -> dict[str, Any]:
    files = examples.files_with_answers(folder, charset)
    found = [examples.compare(predictor, file, folder, charset) for file in files]
    return {
        "examples": sum(one.examples for one in found),
        "compared": ", ".join(sorted({one.compared for one in found}))[:300],
        "differences": [line[:500] for one in found for line in one.differences],
        "is_whole_answer": any(one.is_whole_answer for one in found),
    }
