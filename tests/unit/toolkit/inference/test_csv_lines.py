"""Arrow writes long batches, and the csv module short ones. Both give the same bytes."""

import numpy as np
import pyarrow as pa
import pytest

from harness.seed import SEED
from polyshare.toolkit.inference import csv_lines

ROWS = 4000
TEXTS = ["yes", "", " ", "a,b", 'a"b', "a\nb", "a\r", "=1+1", "\u3000@x", "-1.5", "-a", "+", "é", "a\0b", "007", "a b"]
EDGES = [0.0, -0.0, 1.0, -3.0, 1e-4, 9.99e-5, 1e-9, 1e-10, 999999.0, 1e6, 1e15, 1e16, 1e22, np.inf, -np.inf, np.nan]


def columns():
    chance = np.random.default_rng(SEED)
    floats = np.append(EDGES, chance.normal(size=ROWS) * 10.0 ** chance.integers(-14, 18, ROWS))[:ROWS]
    floats[::9] = floats[::9].round()
    texts = chance.choice(TEXTS, ROWS)
    whole = chance.integers(-(2**62), 2**62, ROWS)
    with_nulls = {"mask": chance.random(ROWS) < 0.1}
    return {
        **{dtype: floats.astype(dtype) for dtype in ("float64", "float32")},
        "float16": chance.normal(size=ROWS).astype("float16"),
        **{dtype: whole.astype(dtype) for dtype in ("int64", "uint8", "uint64")},
        "bool": whole > 0,
        "texts": texts,
        "json": np.array([[None, 1, "=x", {"a": [1]}, -2.5][at % 5] for at in range(ROWS)], object),
        "kept texts": pa.chunked_array([texts[:9].tolist(), texts[9:].tolist()]),
        "kept floats": pa.array(floats, **with_nulls),
        "kept integers": pa.array(whole, **with_nulls),
        "kept dates": pa.array(np.datetime64("2024-01-01") + np.arange(ROWS), **with_nulls),
        "nothing": pa.nulls(ROWS),
    }


@pytest.mark.parametrize("names", [*([name] for name in columns()), list(columns())], ids=" ".join)
def test_long_and_short_batches_are_written_alike(names):
    chosen = {name: column for name, column in columns().items() if name in names}
    short = ({name: column[at : at + 100] for name, column in chosen.items()} for at in range(0, ROWS, 100))
    assert bytes(csv_lines.rows(chosen)).splitlines(True) == b"".join(map(csv_lines.rows, short)).splitlines(True)


def test_negative_infinity_in_float16_is_no_formula():
    assert bytes(csv_lines.rows({"x": np.full(ROWS, -np.inf, np.float16)})) == b"-inf\r\n" * ROWS
