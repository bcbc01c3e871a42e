"""The work for a table grows with its cells, even if the model has an input for each column."""

import cProfile
import pstats

import pytest

from harness.samples.echo_model import echo_model
from polyshare.toolkit.data.files import parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Totals
from polyshare.toolkit.inference import Predictor
from polyshare.toolkit.inference.files import Given

WIDTH = 1200


def predictor_of(folder, width):
    inputs = {f"c{at}": ("float64", 1) for at in range(width)}
    return Predictor(echo_model(folder / f"{width}.onnx", **inputs), {})


def table(width, rows):
    lines = [",".join(f"c{at}" for at in range(width)), *[",".join(["1.5"] * width)] * rows]
    return "\n".join(lines).encode()


def calls(predictor, data):
    """The number of calls of all functions during a prediction."""
    with cProfile.Profile() as profile:
        predictor.predict(data)
    return pstats.Stats(profile).total_calls


@pytest.mark.parametrize("cell", [1.5, "1.5"])
def test_ten_times_the_columns_need_ten_times_the_calls(tmp_path, cell):
    counts = []
    for width in (WIDTH // 10, WIDTH):
        predictor, row = predictor_of(tmp_path, width), {f"c{at}": cell for at in range(width)}
        predictor.predict(row)  # which prepares the conversion
        counts.append(calls(predictor, row))
    assert counts[1] < 11 * counts[0]


def test_many_inputs_do_not_shrink_the_batches(tmp_path):
    given = Given.in_memory("rows.csv", table(WIDTH, 600))
    assert len(list(predictor_of(tmp_path, WIDTH).stream([given], Totals(), {}))) == 1


def test_wide_table_has_no_more_parts_than_a_narrow_one():
    def count(width):
        source = Source.in_memory("rows.csv", table(width, 1000))
        return len(list(parts.read(source, Options(), Totals(), Expected(), 1_000_000)))

    assert count(1500) == count(500) > 1
