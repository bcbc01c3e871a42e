"""Reading a CSV file of 20 numbers and a label, and training on it, against pandas and a bare scikit-learn script.

Both sides run with the packages of uv:sklearn. Reading is timed after the imports; ours ends with X and y, that of
pandas with a frame. A training is the whole process, and fits twice: on all rows, and without a tenth for the score.
Ours runs without its sandbox and the rest of its job.

Our reader is slower, because Arrow's parsing of numbers alone takes longer than pandas, even with known types. The
rest of our time builds X, and checks the columns, the labels and the validation.
"""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from benchmarks.measure import Row, cost, median, reported, row
from harness.translation.workshop import prepare

RUNS = 5
WRITE = """
import sys, numpy, pandas
random = numpy.random.default_rng(0)
frame = pandas.DataFrame(random.normal(size=(int(sys.argv[2]), 20)).round(3)).add_prefix("x")
frame["label"] = numpy.where(frame.x0 + frame.x1 + random.normal(size=len(frame)) > 0, "yes", "no")
frame.to_csv(sys.argv[1] + "/input/data/train/rows.csv", index=False)
"""
TIMED = """
import pathlib, sys, time, pandas
from polyshare.toolkit.data.training.dataset import Dataset
data, begun = pathlib.Path(sys.argv[1], "input/data"), time.perf_counter()
{}
print(time.perf_counter() - begun)
"""
READ = TIMED.format("Dataset(data, {}).encode(classifies=True, fill=True)")
READ_BARE = TIMED.format("pandas.read_csv(data / 'train/rows.csv')")
TRAIN = """
import pathlib, sys, data
data.ROOT = pathlib.Path(sys.argv[1])
import estimators
estimators.train()
"""
TRAIN_BARE = """
import sys, joblib, pandas
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
def fit(x, y):
    return make_pipeline(StandardScaler(), LogisticRegression(max_iter=1000, class_weight="balanced")).fit(x, y)
x = pandas.read_csv(sys.argv[1] + "/input/data/train/rows.csv")
y = x.pop("label")
model = fit(x, y)
joblib.dump(model, sys.argv[1] + "/model/model.joblib")
print(model.score(x, y))
x, x_test, y, y_test = train_test_split(x, y, test_size=0.1, stratify=y, random_state=0)
print(fit(x, y).score(x_test, y_test))
"""


def run() -> list[Row]:
    return [*_measure(100_000), *_measure(1_000_000)]


def _measure(count: int) -> list[Row]:
    programs, cores = prepare("uv:sklearn").programs, sorted(os.sched_getaffinity(0))
    with tempfile.TemporaryDirectory() as folder:
        for name in ("input/data/train", "input/config", "model", "output"):
            Path(folder, name).mkdir(parents=True)
        Path(folder, "input/config/hyperparameters.json").write_text("{}")

        def once(program, threads):
            environ = {"PYTHONPATH": str(programs), "OMP_NUM_THREADS": str(threads), "PYTHONDONTWRITEBYTECODE": "1"}
            pinned = ["taskset", "-c", ",".join(map(str, cores[:threads]))]  # pandas uses all cores that it finds
            return cost(
                [*pinned, programs.parent / "venv/bin/python", "-P", "-c", program, folder, str(count)], environ
            )

        def paired(ours, peer, threads):
            return list(zip(*((once(ours, threads), once(peer, threads)) for _ in range(RUNS)), strict=True))

        once(WRITE, 1)
        rows = []
        for threads in sorted({1, len(cores)}):
            seconds = [median(map(reported, side)) for side in paired(READ, READ_BARE, threads)]
            what = f"read {count:,} rows, --cpus {threads}, s; peer: pandas.read_csv"
            rows.append(row(what, *seconds, is_noisy=True))
        sides = paired(TRAIN, TRAIN_BARE, 1)
    peaks = [median(one.peak for one in side) / 1024**2 for side in sides]
    walls = [median(one.wall for one in side) for side in sides]
    return [
        *rows,
        row(f"train on {count:,} rows, peak MiB; peer: bare script", *peaks),
        row(f"train on {count:,} rows, s; peer: bare script", *walls),
    ]
