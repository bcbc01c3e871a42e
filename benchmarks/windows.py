"""`polyshare run` on a CSV file of readings with their times, for a model that takes windows of 100 rows.

The model is a small network with a scaler: 300 inputs, 64 hidden units and one answer. The peer is a script that reads
the file with pandas, passes batches of numpy's sliding view to ONNX Runtime, and writes each time with its answer. It
checks neither the order nor the gaps. Both times include the start of Python. The second pair of times is for a frame
in a running process. The memory is the peak of the same work without its sandbox, which would hide it. A tenth
of the readings is only one of the reader's blocks, of which it holds several.
"""

from __future__ import annotations

import json
import tempfile
from pathlib import Path

from benchmarks.measure import Row, cost, python, reported, row
from benchmarks.run_tables import UNBOXED, ours
from harness.translation import workshop
from polyshare.runner.translation.options import ConversionOptions

ROWS, ROUNDS = 1_000_000, 3
_DESCRIPTION = {"columns": [*"xyz"], "window": {"rows": 100}, "series": {"time": "at"}}
_SCALER = {"steps": [{"mean": [20] * 3, "std": [5] * 3}]}
_MAKE = f"""
import os, sys, joblib, numpy as np, pandas as pd
from sklearn.neural_network import MLPRegressor
os.chdir(sys.argv[1])
random = np.random.default_rng(0)
times = pd.date_range("2026-01-01", periods={ROWS}, freq="s", name="at")
table = pd.DataFrame(random.normal(20, 5, ({ROWS}, 3)).round(3), times, [*"xyz"])
for name, rows in (("all.csv", {ROWS}), ("tenth.csv", {ROWS // 10}), ("test/some.csv", 500)):
    table[:rows].to_csv(name)
model = MLPRegressor(hidden_layer_sizes=[64]).partial_fit(random.normal(size=(99, 300)), random.normal(size=99))
joblib.dump(model, "model/model.joblib")
"""
_BY_HAND = """
import sys, numpy as np, onnxruntime, pandas as pd
from numpy.lib.stride_tricks import sliding_window_view
session, table = onnxruntime.InferenceSession(sys.argv[1]), pd.read_csv(sys.argv[2])
def by_hand():
    windows = sliding_window_view(np.ascontiguousarray(table[[*"xyz"]], "float32"), (100, 3))
    batches = (np.ascontiguousarray(windows[at : at + 2048]).reshape(-1, 300) for at in range(0, len(windows), 2048))
    return np.concatenate([session.run(None, {"X": batch})[0] for batch in batches])[:, 0]
"""
_PEER = _BY_HAND + 'table[["at"]][99:].assign(prediction=by_hand()).to_csv(sys.argv[3], index=False)'
_IN_MEMORY = """
import pathlib, timeit
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.toolkit.inference import Predictor
model = pathlib.Path(sys.argv[1])
predictor = Predictor(model, read_certificate(model.with_name("certificate.json")).rules())
ours = lambda: predictor.predict(table).outputs["prediction"][:, 0]
np.testing.assert_allclose(ours(), by_hand(), atol=1e-4)
print(np.min([[timeit.timeit(task, number=1) for task in (ours, by_hand)] for _ in range(3)], 0).tolist())
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        folder = Path(name)
        model = _translated(folder)
        by_hand = python("-c", _PEER, model, folder / "all.csv", folder / "peer.csv")
        rounds = [(ours(model, folder / "all.csv").wall, cost(by_hand).wall) for _ in range(ROUNDS)]
        peaks = [cost(python("-c", UNBOXED, model, folder / file)).peak / 2**20 for file in ("all.csv", "tenth.csv")]
        in_memory = reported(cost(python("-c", _BY_HAND + _IN_MEMORY, model, folder / "all.csv")))
    peer = "peer: numpy's sliding view and ONNX Runtime"
    return [
        row(f"windows, run: {ROWS:,} readings, s ({peer})", *map(min, zip(*rounds, strict=True))),
        row(f"windows, a frame: {ROWS:,} readings, s ({peer})", *in_memory),
        row(f"windows, run: {ROWS:,} readings, MiB (peer: a tenth of them)", *peaks),
    ]


def _translated(folder: Path) -> Path:
    for part in ("model", "test"):
        (folder / part).mkdir()
    workshop.run("uv:translator-sklearn", "-c", _MAKE, str(folder))
    (folder / "model/signature.json").write_text(json.dumps(_DESCRIPTION | _SCALER))
    return workshop.Workshop(folder / "work").translate(folder, ConversionOptions(dtype="float32")).model
