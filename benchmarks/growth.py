"""A table's way through the registry, with ten times the rows, and with ten times the columns.

The peer is the same task on the smaller table, so a ratio above 10 shows a step that is worse than linear. The
program's pipeline has an imputer and an encoder, so its translation has an input for each column. Each job runs once.

One row is worse than linear, because ONNX Runtime checks the names of a run's inputs in quadratic time.
"""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

import numpy as np
import pandas as pd

from benchmarks.measure import Row, row, seconds_of
from benchmarks.stack import Stack, stack
from harness.paths import CACHE
from polyshare.client import Client

ROWS, COLUMNS = 2000, 500
_PATIENCE = 1800.0  # seconds
_PROGRAM = """
import os, joblib, pandas
from sklearn.compose import make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import Ridge
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder
X = pandas.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/rows.csv")
y = X.pop("power")
columns = make_column_transformer((OneHotEncoder(handle_unknown="ignore"), ["site"]), remainder=SimpleImputer())
joblib.dump(make_pipeline(columns, Ridge()).fit(X, y), "model.joblib")
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack(CACHE) as running:
        _tasks(running, Path(name, "warm"), 100, 5)  # installs the environments
        small = _tasks(running, Path(name, "small"), ROWS, COLUMNS)
        larger = {
            f"{10 * ROWS:,} rows": _tasks(running, Path(name, "long"), 10 * ROWS, COLUMNS),
            f"{10 * COLUMNS:,} columns": _tasks(running, Path(name, "wide"), ROWS, 10 * COLUMNS),
        }
    return [
        row(f"{task}, {size}, s (peer: a tenth of them)", seconds, small[task], is_noisy=True)
        for size, tasks in larger.items()
        for task, seconds in tasks.items()
    ]


def _tasks(running: Stack, folder: Path, rows: int, columns: int) -> dict[str, float]:
    """The seconds of each task."""
    folder.mkdir()
    (folder / "train.py").write_text(_PROGRAM)
    file, data, model = folder / "rows.csv", f"local/{folder.name}-data", f"local/{folder.name}"
    frame = _table(file, rows, columns, seed=0).fillna(0)
    first = frame[:1].to_dict("records")[0]
    taken = {}
    with running.client() as client, running.web() as web:
        training = {"dataset": data, "image": "uv:sklearn", "translate": False}
        requests = {
            "registering": lambda: client.add_dataset(file, name=data),
            "the built-in training": lambda: client.add_model(**training, parameters={"target": "power"}),
            "a program's training": lambda: client.add_model(**training, source=folder / "train.py", name=model),
            "its translation": lambda: client.translate(model),
            "its evaluation": lambda: client.evaluate(model, data, parameters={"target": "power"}),
        }
        for task, request in requests.items():
            began = time.perf_counter()
            *_, status = client.follow(request().id, seconds=_PATIENCE)
            taken[task] = time.perf_counter() - began
            assert status.state != "failed", status.reason
        taken["polyshare run"] = seconds_of(running.command, "run", model, "--input", file, "-o", folder / "out.csv")
        loaded = client.load(model)
        taken["predicting a frame"] = seconds_of(loaded.predict, frame)
        taken["predicting one row"] = min(seconds_of(loaded.predict, first) for _ in range(5))
        for kind, name in (("dataset", data), ("model", model)):
            address = f"{running.url('page')}/assets/{name}"
            taken[f"the {kind}'s page"] = seconds_of(lambda address=address: web.get(address).raise_for_status())
        client.set_alias(model, "production")
        client.require(f"{model}@production", data, where=["rmse<100"], parameters={"target": "power"})
        client.retrain(f"{model}@production", data)
        _table(file, rows, columns, seed=1)
        client.add_dataset(file, name=data)
        taken["a round of a retraining rule"] = seconds_of(_await_round, client, model)
    return taken


def _table(file: Path, rows: int, columns: int, seed: int) -> pd.DataFrame:
    chance = np.random.default_rng(seed)
    frame = pd.DataFrame(chance.normal(size=(rows, columns)).round(3)).add_prefix("c")
    frame = frame.assign(site=chance.choice(["north", "south"], rows), power=frame.c0 * 2 + frame.c2)
    frame.loc[::50, "c1"] = np.nan
    frame.to_csv(file, index=False)
    return frame


def _await_round(client: Client, model: str) -> None:
    end = time.monotonic() + _PATIENCE
    while time.monotonic() < end:
        (rule,) = client.aliases(model).rules
        if rule.rounds and rule.rounds[0].outcome != "running":
            assert rule.rounds[0].outcome != "failed", rule.rounds[0].reason
            return
        time.sleep(0.2)
    raise RuntimeError(f"{model} was not retrained in {_PATIENCE:.0f} s")
