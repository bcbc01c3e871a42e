"""Any rows of a training's file, in any form, become the same inputs as in the whole file, or are refused."""

import io
import os
from collections import Counter

import numpy as np
import pandas as pd
import polars as pl
import pytest

from harness.predictions.encoded import inputs
from harness.seed import SEED
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.training.dataset import Dataset
from tests.translation.tables import generator, loggers

# Users get pandas's default format of dates in JSON, so the test keeps it.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:The default formatting of datetime")]

CASES = int(os.environ.get("SLICED_TABLES", "40"))
# The only causes for which rows may be refused, as parts of their messages.
CAUSES = ("is a number without a unit", "looks like a Unix time in", "can mark decimals or thousands")


def ordinary(random):
    return loggers.Saved("rows.csv", generator.generate(random, classes=False).train.encode(), top=1)


def cut(saved, rows):
    """The file with only these rows."""
    if saved.name.endswith(".parquet"):
        return pd.read_parquet(io.BytesIO(saved.content)).iloc[rows].to_parquet(index=False)
    lines = saved.content.splitlines(keepends=True)
    return b"".join([*lines[: saved.top], *(lines[saved.top + row] for row in rows)])


def with_pandas(saved, content):
    if saved.name.endswith(".parquet"):
        return pd.read_parquet(io.BytesIO(content))
    if saved.name.endswith(".jsonl"):
        return pd.read_json(io.BytesIO(content), lines=True)
    return pd.read_csv(io.BytesIO(content), **saved.options)


def forms(saved, content):
    """By name, a file as (name, content), a frame, or a list of rows."""
    frame = with_pandas(saved, content)
    polars = pl.read_parquet(frame.to_parquet())
    in_microseconds = polars.with_columns(pl.col(pl.Duration).dt.cast_time_unit("us"))
    polars_parquet = io.BytesIO()
    in_microseconds.write_parquet(polars_parquet)
    return {
        "slice": (saved.name, content),
        "pandas": frame,
        "pandas, float32": frame.astype({"wind": "float32"}) if "wind" in frame else frame,
        "pandas, objects": frame.to_dict("records"),
        "pandas, CSV": ("a.csv", frame.to_csv(index=False).encode()),
        "pandas, JSON": ("a.jsonl", frame.to_json(orient="records", lines=True, double_precision=15).encode()),
        "Polars": in_microseconds,
        "Polars, Parquet": ("a.parquet", polars_parquet.getvalue()),
        "Polars, JSON": ("a.jsonl", polars.write_ndjson().encode()),
    }


def trained(saved, folder):
    """The rules of a training on this file, and its rows as the training had them."""
    (folder / "train").mkdir(parents=True)
    (folder / "train" / saved.name).write_bytes(saved.content)
    encoded = Dataset(folder, {"target": generator.TARGET, **saved.parameters}).encode(classifies=False, fill=True)
    return encoded.rules, encoded.train.x


def outcome(rules, data, expected):
    try:
        found = inputs(rules, data)
    except Unreadable as error:
        return next((cause for cause in CAUSES if cause in str(error)), f"FAULT: {error}")
    is_same = found.shape == expected.shape and np.allclose(found, expected, rtol=1e-6, atol=1e-9, equal_nan=True)
    return "same" if is_same else "FAULT: other inputs"


@pytest.mark.filterwarnings("ignore:The default 'epoch' date format")
@pytest.mark.parametrize(
    ("make", "count"),
    [
        (loggers.generate, 12),
        (ordinary, 3),
        pytest.param(loggers.generate, CASES, marks=pytest.mark.exhaustive),
        pytest.param(ordinary, CASES // 4, marks=pytest.mark.exhaustive),
    ],
)
def test_any_slice_in_any_form_gets_the_inputs_of_the_whole_file(make, count, tmp_path):
    outcomes, faults = Counter(), []
    for seed in range(SEED, SEED + count):
        random = np.random.default_rng(seed)
        saved = make(random)
        try:
            rules, x = trained(saved, tmp_path / str(seed))
        except Unreadable as error:
            if make is not ordinary:  # which can have no usable column
                faults.append(f"seed {seed}, training: {error}")
            continue
        if (whole := outcome(rules, (saved.name, saved.content), x)) != "same":
            faults.append(f"seed {seed}, whole file: {whole}")
        for size in (1, 1, int(random.integers(2, 20))):
            rows = np.sort(random.choice(len(x), size, replace=False)).tolist()
            for form, data in forms(saved, cut(saved, rows)).items():
                found = outcome(rules, data, x[rows])
                outcomes[found.partition(":")[0]] += 1
                if found.startswith("FAULT"):
                    faults.append(f"seed {seed}, rows {rows}, {form}: {found}")
    print(dict(outcomes))
    assert not faults, "\n".join([f"{len(faults)} faults", *faults[:30]])
    assert outcomes["same"] > 0.9 * outcomes.total()
