"""Runs an ONNX model on one execution provider: `run.py --onnx FILE --options FILE --out FOLDER`

The options are those of providers.observed and of polyshare.toolkit.inference.running. Writes their `output` and
ran.json. If the model can't run, the reason goes to `failure`, with exit code 1.
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path

from polyshare.toolkit.inference import Refused, running
from polyshare.toolkit.programs import exchange, paths
from polyshare.toolkit.programs.gate.providers import observed


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("onnx", "options", "out"):
        parser.add_argument(f"--{name}", required=True)
    args = parser.parse_args()
    out = Path(args.out)
    try:
        options = json.loads(Path(args.options).read_text("utf-8"))
        for given in options["inputs"]:
            given["path"] = str(paths.real(given["path"]))
        found = running.run_model(observed(Path(args.onnx), options), options, out)
    except Refused as error:
        exchange.fail(out, str(error))
    (out / "ran.json").write_text(json.dumps(found), "utf-8")
