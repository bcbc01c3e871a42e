"""The time of standalone.onnx in ONNX Runtime, on one thread, for a logistic regression of the built-in trainer.

The table has six columns of numbers with gaps, three of categories, and one of times. A second model also takes a text
of about seven words. A batch has 10,000 rows.

The peer is a scikit-learn Pipeline of an imputer, a scaler, a one-hot encoder and TF-IDF, which sklearn-onnx has
converted. It is faster because it does less: it can't read dates, so it gets the days as numbers, and makes no waves of
them. It checks no cell, and its words have only ASCII letters.
"""

from __future__ import annotations

import json
import tempfile
import timeit
from pathlib import Path

import numpy as np
import onnxruntime
import pandas as pd

from benchmarks.measure import Row, row
from harness.translation import workshop
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.report import ReadingReport

ROWS = 10_000
_WORDS = [f"{stem}{ending}" for stem in ("pump", "valve", "leak", "noise", "belt", "öl") for ending in range(50)]
_TRAIN = """
import os, sys
os.environ["POLYSHARE_SANDBOX_ROOT"] = sys.argv[1]
from polyshare.toolkit.programs.trainers.sklearn.train import main
main()
"""
_PEER = """
import sys, pandas as pd, skl2onnx
from sklearn import compose, feature_extraction, impute, linear_model, pipeline, preprocessing
table = pd.read_csv(sys.argv[1])
table["at"] = pd.to_datetime(table["at"]).astype("datetime64[s]").astype("int64") / 86400
x, y = table.drop(columns="late"), table["late"]
numbers = list(x.select_dtypes("number"))
x[numbers] = x[numbers].astype("float32")
steps = [
    (pipeline.make_pipeline(impute.SimpleImputer(), preprocessing.StandardScaler()), numbers),
    (preprocessing.OneHotEncoder(handle_unknown="ignore"), [name for name in x if name.startswith("kind")]),
    *((feature_extraction.text.TfidfVectorizer(), name) for name in x if name == "note"),
]
model = pipeline.make_pipeline(compose.make_column_transformer(*steps), linear_model.LogisticRegression()).fit(x, y)
options = {id(model[-1]): {"zipmap": False}, feature_extraction.text.TfidfVectorizer: {"locale": "C"}}
converted = skl2onnx.to_onnx(model, x[:1].astype({name: object for name in x if name not in numbers}), options=options)
open(sys.argv[2], "wb").write(converted.SerializeToString())
"""


def run() -> list[Row]:
    found = []
    for title, table in (("ten mixed columns", _table().drop(columns="note")), ("with a text", _table())):
        with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
            found += _rows(title, table, Path(name))
    return found


def _rows(title: str, table: pd.DataFrame, folder: Path) -> list[Row]:
    rows = folder / "test/rows.csv"
    model = _translated(table, rows)
    workshop.run("uv:translator-sklearn", "-c", _PEER, str(rows), str(folder / "peer.onnx"))

    cells = {name: column.to_numpy(float if column.dtype.kind == "f" else object) for name, column in table.items()}
    del cells["late"]
    days = pd.to_datetime(table["at"]).astype("datetime64[s]").astype("int64").to_numpy() / 86_400
    narrowed = {
        name: array.astype("f4") if array.dtype == float else array for name, array in (cells | {"at": days}).items()
    }
    of_peer = {name: array[:, np.newaxis] for name, array in narrowed.items()}
    rules = read_certificate(model.with_name("certificate.json")).rules()
    wanted = {"name": "X", "dtype": "float64", "shape": [None, len(rules["encoding"])]}
    x = Reader.of({**rules, "inputs": [wanted]}, ReadingReport()).read(Source(rows.name, rows)).arrays["X"]

    runs = (model.with_name("standalone.onnx"), cells), (folder / "peer.onnx", of_peer), (model, {"X": x.copy("C")})
    batch, of_peer_batch, bare = (_microseconds(*each, ROWS) for each in runs)
    single, of_peer_single, _ = (_microseconds(*each, 1) for each in runs)
    return [
        row(f"standalone, {title}: µs a row in a batch, beyond those of model.onnx", batch - bare),
        row(f"standalone, {title}: µs a row in a batch (peer: sklearn-onnx)", batch, of_peer_batch),
        row(f"standalone, {title}: µs for one row (peer: sklearn-onnx)", single, of_peer_single),
    ]


def _table() -> pd.DataFrame:
    random = np.random.default_rng(0)
    table = pd.DataFrame(random.normal(20, 5, (ROWS, 6)).round(2)).add_prefix("size")
    late = np.where(table["size0"] + random.normal(0, 3, ROWS) > 22, "yes", "no")
    table = table.mask(random.random(table.shape) < 0.05)
    for at in range(3):
        table[f"kind{at}"] = random.choice([f"site {number}" for number in range(8)], ROWS)
    table["at"] = (pd.Timestamp("2024-01-01") + pd.to_timedelta(random.integers(0, 7e7, ROWS), "s")).astype(str)
    table["note"] = [" ".join(random.choice(_WORDS, random.integers(3, 12))) for _ in range(ROWS)]
    return table.assign(late=late)


def _translated(table: pd.DataFrame, rows: Path) -> Path:
    folder = rows.parents[1]
    root = folder / "opt/ml"
    for part in ("input/data/train", "input/config", "model", "output"):
        (root / part).mkdir(parents=True)
    rows.parent.mkdir()
    for path in (rows, root / "input/data/train/rows.csv"):
        table.to_csv(path, index=False)
    parameters = {"target": "late", "estimator": "logistic_regression"}
    (root / "input/config/hyperparameters.json").write_text(json.dumps(parameters))
    workshop.run("uv:sklearn", "-c", _TRAIN, str(folder))
    (root / "model").rename(folder / "model")
    return workshop.Workshop(folder / "work").translate(folder, ConversionOptions(trained_by="trainer")).model


def _microseconds(model: Path, feed: dict[str, np.ndarray], count: int) -> float:
    """For each of the first rows of a feed."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(model, options)
    part = {name: array[:count] for name, array in feed.items()}
    runs = 200 if count == 1 else 1
    return min(timeit.repeat(lambda: session.run(None, part), number=runs, repeat=9)) / runs / count * 1e6
