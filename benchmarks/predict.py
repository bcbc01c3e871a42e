"""The predictor on raw rows, with translations of scikit-learn pipelines that take a frame of numbers and categories.

For many rows, the peer is ONNX Runtime on ready tensors, plus pandas' own conversion of the frame to these tensors.
For one row, it is the pipeline's `predict` on a ready frame of one row. Each time is the best of several rounds,
in a running process, with the model loaded.
"""

from __future__ import annotations

import tempfile
import timeit
from collections.abc import Callable
from pathlib import Path

import numpy as np
import onnxruntime
import pandas as pd

from benchmarks.measure import Row, row
from harness.translation import workshop
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import Translated
from polyshare.toolkit.inference import Predictor

ROWS, ROUNDS, CALLS = 200_000, 7, 200
MODELS = {"logistic regression": "LogisticRegression()", "random forest": "RandomForestClassifier(50, max_depth=10)"}
_TRAIN = """
import pathlib, sys, timeit, joblib, pandas
from sklearn.compose import make_column_transformer
from sklearn.ensemble import RandomForestClassifier
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler
folder = pathlib.Path(sys.argv[1])
X = pandas.read_csv(folder / "test" / "rows.csv")
texts = ["town", "carrier"]
columns = make_column_transformer((OneHotEncoder(handle_unknown="ignore"), texts), remainder=StandardScaler())
model = make_pipeline(columns, {estimator}).fit(X, (X.weight + X.length > 2) ^ (X.town == "town 1"))
joblib.dump(model, folder / "model" / "model.joblib")
one = X[:1]
print(min(timeit.repeat(lambda: model.predict(one), number=20, repeat={rounds})) / 20)
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as folder:
        return [one for name in MODELS for one in _rows(name, Path(folder, name))]


def translated(name: str, frame: pd.DataFrame, folder: Path) -> tuple[Translated, float]:
    """The translation of a model of the frame's first rows, and the seconds of the native model for one row."""
    for part in ("model", "test"):
        (folder / part).mkdir(parents=True)
    frame[:2000].to_csv(folder / "test" / "rows.csv", index=False)
    program = _TRAIN.format(estimator=MODELS[name], rounds=ROUNDS)
    native = float(workshop.run("uv:translator-sklearn", "-c", program, str(folder)))
    return workshop.Workshop(folder / "work").translate(folder, ConversionOptions(example=True)), native


def _rows(name: str, folder: Path) -> list[Row]:
    frame = parcels()
    made, native = translated(name, frame, folder)
    predictor = Predictor(made.model, read_certificate(made.certificate).rules(), threads=1)
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(made.model, options)
    types = {one.name: object if one.dtype == "string" else one.dtype for one in predictor.inputs}

    def by_hand() -> object:
        return session.run(None, {key: frame[key].to_numpy(dtype).reshape(-1, 1) for key, dtype in types.items()})

    first = frame[:1].to_dict("records")[0]
    ours, peer = _best(lambda: predictor.predict(frame), by_hand)
    (single,) = _best(lambda: predictor.predict(first).records(), calls=CALLS)
    return [
        row(f"predict, {name}: {ROWS:,} rows, ms (peer: ONNX Runtime and pandas)", ours * 1e3, peer * 1e3),
        row(f"predict, {name}: one raw row, ms (peer: the native pipeline)", single * 1e3, native * 1e3),
    ]


def parcels() -> pd.DataFrame:
    chance = np.random.default_rng(0)
    numbers = {name: chance.exponential(size=ROWS).round(2) for name in ("weight", "length", "width", "price", "km")}
    towns, carriers = [f"town {at}" for at in range(20)], ["air", "rail", "road", "sea"]
    return pd.DataFrame({"town": chance.choice(towns, ROWS), "carrier": chance.choice(carriers, ROWS), **numbers})


def _best(*tasks: Callable[[], object], calls: int = 1) -> list[float]:
    """The seconds for one call of each task. The tasks take turns, so that other load affects them alike."""
    rounds = [[timeit.timeit(task, number=calls) / calls for task in tasks] for _ in range(ROUNDS)]
    return [min(times) for times in zip(*rounds, strict=True)]
