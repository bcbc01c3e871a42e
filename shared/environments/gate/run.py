"""Runs an ONNX model once on one execution provider: `run.py --onnx FILE --options FILE --out FOLDER`

The options are those of providers.Target; `inputs`: for each file its path, its original name (`file`), and the `name`
of the input or ""; `rules` and `parameters`, which say how to read them; and `output`: outputs.npz, outputs.csv or "".
Writes that file and ran.json. If the model can't run, the reason goes to `failure`, with exit code 1.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from pathlib import Path
from typing import Any

import input_files
import numpy as np
import predictions
import run_samples
from admit import Refused
from gate import save
from providers import ProviderSession, Target, runtime, shorten

from polyshare.data.inputs import first_nan
from polyshare.data.report import Report, Unreadable

_MAX_SHOWN = 100  # values per output
_FILES = 32  # in one batch, if each is one row, as images are


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("onnx", "options", "out"):
        parser.add_argument(f"--{name}", required=True)
    args = parser.parse_args()
    out = Path(args.out)
    try:
        options = json.loads(Path(args.options).read_text("utf-8"))
        target = Target(options["provider"], options["options"], options["allow_cpu"])
        found = run(Path(args.onnx), options, target, out)
    except (Refused, Unreadable) as error:
        (out / "failure").write_text(str(error)[:4000], "utf-8")
        sys.exit(1)
    (out / "ran.json").write_text(json.dumps(found), "utf-8")


def run(model: Path, options: dict[str, Any], target: Target, out: Path) -> dict[str, Any]:
    opened, report = ProviderSession(model, target), Report()
    if (files := run_samples.files_of(options)) is not None:
        found = run_samples.answer(opened, model.parent, files, options, report)
    else:
        found = _of_tensors(opened.session, options, report)
    if options["output"] == "outputs.csv":
        predictions.write(out / "outputs.csv", found.arrays, found.origins, options["rules"].get("classes", []))
    elif options["output"]:
        save(found.arrays, out / "outputs.npz")
    return {
        "runtime": runtime(),
        "seconds": found.seconds,
        "nodes": opened.nodes,
        "milliseconds": opened.profile(),
        "outputs": [_preview(name, array) for name, array in found.arrays.items()],
        "notices": report.text(),
        "rows": found.shown,
    }


def _of_tensors(session: Any, options: dict[str, Any], report: Report) -> run_samples.Answers:
    rules = options["rules"]
    feed = input_files.read(options, session.get_inputs(), report)
    if rules.get("refuses_nan") and (row := first_nan(feed.arrays.values())) is not None:
        raise Refused(f"{feed.gap(row)} has no value, and this model needs one")
    begun = time.perf_counter()
    arrays = _answers(session, feed)
    seconds = time.perf_counter() - begun
    if (row := first_nan(arrays.values())) is not None:
        cause = f": {gap} is missing or infinite" if (gap := feed.gap(row)) else ""
        raise Refused(f"the model answers row {row + 1} with NaN{cause}")
    classes = rules.get("classes", [])
    if classes and "label" not in arrays and [one.shape[1:] for one in arrays.values()] == [(len(classes),)]:
        arrays["label"] = np.array(classes)[next(iter(arrays.values())).argmax(1)]
    return run_samples.Answers(arrays, feed.origins(), seconds)


def _answers(session: Any, feed: input_files.Feed) -> dict[str, np.ndarray]:
    batches = [feed.arrays]
    if len(feed.files) == 1 and len(files := feed.files[0]) > 1 and all(rows == 1 for _, rows, _ in files):
        size = 1 if session.get_inputs()[0].shape[:1] == [1] else _FILES
        batches = [{k: v[at : at + size] for k, v in feed.arrays.items()} for at in range(0, len(files), size)]
    try:
        answers = [session.run(None, batch) for batch in batches]
    except Exception as error:  # ONNX Runtime's own errors have no common class
        raise Refused(f"the run failed: {shorten(error)}; {input_files.describe(session.get_inputs())}") from error
    found = {}
    for output, parts in zip(session.get_outputs(), zip(*answers, strict=True), strict=True):
        arrays = [_plain(output.name, part) for part in parts]
        found[output.name] = np.concatenate(np.atleast_1d(*arrays)) if arrays[1:] else arrays[0]
    return found


def _plain(name: str, answer: Any) -> np.ndarray:
    if not isinstance(answer, np.ndarray):
        raise Refused(f"output {name!r} is a {type(answer).__name__}, not a tensor: only tensors can be written")
    return answer.astype(str) if answer.dtype.kind == "O" else answer


def _preview(name: str, array: np.ndarray) -> dict[str, Any]:
    dtype = "string" if array.dtype.kind == "U" else str(array.dtype)
    values = [str(value)[:100] for value in array.ravel()[:_MAX_SHOWN]]
    return {"name": name, "dtype": dtype, "shape": list(array.shape), "values": values}


if __name__ == "__main__":
    main()
