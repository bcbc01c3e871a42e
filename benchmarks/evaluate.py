"""The program of an evaluation on a CSV file, with translations of the pipelines of the benchmark `predict`.

The peer is a bare script with pandas, ONNX Runtime and numpy, which computes the same metrics without intervals.
Both are whole processes, and take turns. Ours runs without its sandbox and the rest of its job. Each time is the best
of several rounds.

An evaluation's job has one core, and runs the model in one thread, so that its scores don't depend on the machine. So
polyshare is slower on several cores, which the peer uses. It also checks each cell, and computes more metrics and their
intervals.
"""

from __future__ import annotations

import json
import math
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks import predict
from benchmarks.measure import Row, cost, python, reported, row
from harness.translation import evaluations
from polyshare.toolkit.data.report import counted

ROUNDS = 5
_BARE = """
import json, os, sys, numpy, onnxruntime, pandas
frame = pandas.read_csv(sys.argv[2])
options = onnxruntime.SessionOptions()
options.intra_op_num_threads = len(os.sched_getaffinity(0))  # otherwise it ignores taskset
session = onnxruntime.InferenceSession(sys.argv[1], options)
types = {"tensor(string)": object, "tensor(double)": "float64", "tensor(float)": "float32"}
feed = {one.name: frame[one.name].to_numpy(types[one.type]).reshape(-1, 1) for one in session.get_inputs()}
(predicted,), true = session.run(["label"], feed), frame["late"].to_numpy()
matrix = numpy.bincount(2 * true + predicted.ravel(), minlength=4).reshape(2, 2)
hits, rows, answers = matrix.diagonal(), matrix.sum(1), matrix.sum(0)
scores = hits.sum() / len(true), (hits / rows).mean(), (2 * hits / (rows + answers)).mean()
print(json.dumps(dict(zip(("accuracy", "balanced_accuracy", "f1"), scores))))
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as folder:
        return [one for name in predict.MODELS for one in _rows(name, Path(folder, name))]


def _rows(name: str, folder: Path) -> Iterator[Row]:
    frame = predict.parcels()
    made, _ = predict.translated(name, frame, folder)
    data = folder / "data" / "rows.csv"
    data.parent.mkdir()
    frame.assign(late=(frame.weight + frame.length > 2) ^ (frame.town == "town 1")).to_csv(data, index=False)
    commands = evaluations.command(made, data.parent, folder / "out"), python("-c", _BARE, made.model, data)
    cores = sorted(os.sched_getaffinity(0))
    for count in sorted({1, len(cores)}):
        pinned = ["taskset", "-c", ",".join(map(str, cores[:count]))]
        ours, bare = zip(*([cost([*pinned, *command]) for command in commands] for _ in range(ROUNDS)), strict=True)
        scores = json.loads((folder / "out" / "evaluation.json").read_bytes())["scores"]
        assert all(math.isclose(scores[metric]["value"], value) for metric, value in reported(bare[0]).items())
        what = f"evaluate, {name}: {len(frame):,} rows, {counted(count, 'core')}, s (peer: pandas and ONNX Runtime)"
        yield row(what, min(one.wall for one in ours), min(one.wall for one in bare))
