"""`polyshare run` on a table of a million rows, with a logistic regression of the built-in trainer.

The peers are scripts that read the whole file with Arrow or pandas, run ONNX Runtime, and write the answers with the
same library. They check nothing. Our time includes the command line and the sandbox, and each is the best of several
rounds. The memory is the peak of the same work without its sandbox, which would hide it.

One table has 20 numbers. It is also saved with semicolons and decimal commas, and as Parquet. The mixed table has
numbers with gaps, two categories, a date, and a quoted text that the model doesn't use.
"""

from __future__ import annotations

import shutil
import sys
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd

from benchmarks.measure import Cost, Row, cost, python, row
from benchmarks.tables import TRAIN
from harness.paths import CACHE
from harness.translation import workshop

ROWS, ROUNDS = 1_000_000, 5
_WITH_ARROW = """
import sys, numpy, onnxruntime, pyarrow, pyarrow.csv
model, source, target = sys.argv[1:]
table, session = pyarrow.csv.read_csv(source), onnxruntime.InferenceSession(model)
x = numpy.column_stack([column.to_numpy() for column in table.columns])
labels, scores = session.run(None, {"X": x.astype("float32") if "float" in session.get_inputs()[0].type else x})
pyarrow.csv.write_csv(pyarrow.table({"label": labels, "no": scores[:, 0], "yes": scores[:, 1]}), target)
"""
_WITH_PANDAS = """
import json, pathlib, sys, numpy, onnxruntime, pandas
model, source, target = sys.argv[1:]
frame, session = {read}, onnxruntime.InferenceSession(model)
{features}
labels, scores = session.run(None, {{"X": x.astype("float32") if "float" in session.get_inputs()[0].type else x}})
pandas.DataFrame({{"label": labels, "no": scores[:, 0], "yes": scores[:, 1]}}).to_csv(target, index=False)
"""
_NUMBERS = "x = frame.to_numpy()"
_MIXED = """
def feature(column, missing=0, equals=None, time=None, wave=None, cycles=0, **_):
    cells = frame[column]
    if equals:
        return cells == equals
    if wave:
        position = cells.dt.weekday / 7 if time == "weekday" else (cells.dt.month - 1) / 12
        return getattr(numpy, wave)(2 * numpy.pi * cycles * position)
    return (cells - pandas.Timestamp(0)).dt.days if time else cells.fillna(missing)
signature = json.loads(pathlib.Path(source).with_name("signature.json").read_text())
x = numpy.column_stack([feature(**each) for each in signature["encoding"]])
"""
UNBOXED = """
import pathlib, sys
from polyshare.runner.hardware import providers, run, unsandboxed
model, rows = map(pathlib.Path, sys.argv[1:])
target = providers.Target(providers.PROVIDERS["cpu"])
unsandboxed.run_unsandboxed(model, [run.InputPath("", rows)], target, output=rows.with_suffix(".out.csv"))
"""
_PANDAS = "peer: a script with pandas and ONNX Runtime"
_CASES = [  # the title, the table, its file, and the peer
    ("20 numbers", "numbers", "rows.csv", "peer: a script with Arrow and ONNX Runtime", _WITH_ARROW),
    *(
        (title, table, file, _PANDAS, _WITH_PANDAS.format(read=f"pandas.{read}", features=features))
        for title, table, file, read, features in (
            ("20 numbers", "numbers", "rows.csv", "read_csv(source)", _NUMBERS),
            ("decimal commas", "numbers", "commas.csv", "read_csv(source, sep=';', decimal=',')", _NUMBERS),
            ("Parquet", "numbers", "rows.parquet", "read_parquet(source)", _NUMBERS),
            ("a mixed table", "mixed", "rows.csv", "read_csv(source, parse_dates=['shipped'])", _MIXED),
        )
    ),
]


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        folder = Path(name)
        cost(python("-m", __name__, folder))  # in another process, whose memory doesn't count towards the peaks
        rows = []
        for title, table, file, peer, program in _CASES:
            model, source = _model(folder / table), folder / table / file
            by_hand = python("-c", program, model, source, folder / "peer.csv")
            rounds = [(ours(model, source).wall, cost(by_hand).wall) for _ in range(ROUNDS)]
            rows.append(row(f"run, {title}: {ROWS:,} rows, s ({peer})", *map(min, zip(*rounds, strict=True))))
        return [*rows, _memory(folder / "numbers")]


def ours(model: Path, source: Path) -> Cost:
    output = source.with_name("ours.csv")
    output.unlink(missing_ok=True)
    command = Path(sys.executable).with_name("polyshare")
    return cost([command, "run", model, "--input", source, "--output", output], {"POLYSHARE_ENVIRONMENTS": str(CACHE)})


def _memory(folder: Path) -> Row:
    short, long = folder / "rows.csv", folder / "long.csv"
    with short.open("rb") as source, long.open("wb") as target:
        target.write(source.readline())
        start = source.tell()
        for _ in range(10):
            source.seek(start)
            shutil.copyfileobj(source, target)
    peaks = [cost(python("-c", UNBOXED, _model(folder), file)).peak / 2**20 for file in (long, short)]
    return row(f"run, 20 numbers: {10 * ROWS:,} rows, MiB (peer: a tenth of them)", *peaks)


def _model(folder: Path) -> Path:
    return next(folder.glob("work/**/certificate.json")).with_name("model.onnx")


def _prepare(folder: Path) -> None:
    chance = np.random.default_rng(0)
    numbers = pd.DataFrame(chance.normal(size=(ROWS, 20)).round(3)).add_prefix("x")
    measures = numbers.iloc[:, :6]
    mixed = measures.mask(chance.random(measures.shape) < 0.02).assign(
        town=chance.choice([f"town {number}" for number in range(12)], ROWS),
        carrier=chance.choice(["Smith, Jones and Co.", "Rail", "Sea", None], ROWS),
        shipped=np.datetime64("2024-01-01") + chance.integers(0, 900, ROWS),
        note=[f'parcel {number}, marked "fragile"' for number in range(ROWS)],
    )
    labels = np.where(numbers.x0 + numbers.x1 + chance.normal(size=ROWS) > 0, "yes", "no")
    _translate(numbers.assign(label=labels), folder / "numbers")
    _translate(mixed.assign(label=labels).drop(columns="note"), folder / "mixed")
    mixed.to_csv(folder / "mixed/rows.csv", index=False)
    numbers.to_csv(folder / "numbers/rows.csv", index=False)
    numbers.to_csv(folder / "numbers/commas.csv", index=False, sep=";", decimal=",")
    numbers.to_parquet(folder / "numbers/rows.parquet")


def _translate(table: pd.DataFrame, folder: Path) -> None:
    for name in ("input/data/train", "input/config", "model", "output", "test"):
        (folder / name).mkdir(parents=True)
    (folder / "input/config/hyperparameters.json").write_text("{}")
    table[:5000].to_csv(folder / "input/data/train/rows.csv", index=False)
    table[:500].to_csv(folder / "test/rows.csv", index=False)
    workshop.run("uv:sklearn", "-P", "-c", TRAIN, str(folder))
    shutil.copy(folder / "model/signature.json", folder)
    workshop.Workshop(folder / "work").translate(folder)


if __name__ == "__main__":
    _prepare(Path(sys.argv[1]))
