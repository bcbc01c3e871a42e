"""`polyshare run` in this process: its inputs and its outputs. The sandbox runs the same code."""

import csv
import datetime
import json
import sys

import numpy as np
import pyarrow as pa
import pyarrow.parquet
import pytest

from harness.paths import VECTORS
from harness.samples.echo_model import echo_model
from harness.samples.parcels import HEADER, changed, parcels, text, write
from polyshare.cli import main
from polyshare.errors import Invalid
from polyshare.runner.hardware import unsandboxed
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.hardware.run import InputPath
from polyshare.runner.hardware.workbench import NotRun

LATE = VECTORS / "translation-format-2" / "model.onnx"
IDS = ["007", "=1+1", "-1e5", "", "1.50"]
WITH_IDS = text([[one, *row] for one, row in zip(IDS, parcels(5), strict=True)], ["ID", *HEADER])


@pytest.fixture
def dense(tmp_path):
    return echo_model(tmp_path / "dense.onnx", X=("float32", 8))


@pytest.fixture
def columns(tmp_path):
    return echo_model(tmp_path / "columns.onnx", count=("int64", 1), word=("string", 1))


@pytest.fixture
def file(tmp_path):
    return lambda name, content, input="": InputPath(input, write(tmp_path, {name: content}) / name)


def run(model, *inputs, **more):
    return unsandboxed.run_unsandboxed(model, inputs, Target(PROVIDERS["cpu"]), **more)


def read_csv(path):
    with path.open(newline="", encoding="utf-8") as opened:
        return list(csv.DictReader(opened))


def test_inputs_can_be_arrays_rows_or_tables(dense, columns, file, tmp_path):
    np.save(tmp_path / "c.npy", [1, 2])
    for given in (
        [file("rows.json", '[{"count": 1, "word": "a"}, {"count": 2, "word": "b"}]')],
        [file("columns.json", '{"count": [1, 2], "word": ["a", "b"]}')],
        [file("table.csv", "other,word,count\n9,a,1\n9,b,2\n")],
        [InputPath("count", tmp_path / "c.npy"), file("w.json", '["a", "b"]', "word")],
    ):
        answers = {output.name: output.values for output in run(columns, *given).outputs}
        assert answers == {"count_out": ["1", "2"], "word_out": ["a", "b"]}
    for name in ("", "X"):
        run(dense, file("numbers.csv", "0,1,2,3,4,5,6,7\n" * 2, name), output=tmp_path / f"out{name}.npz")
        assert np.load(tmp_path / f"out{name}.npz")["X_out"].tolist() == [list(range(8))] * 2


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("x.txt", "1", "has 1 column, but the model takes 8"),
        ("x.npy", "1", "can't be read"),
        ("x.json", "{", "can't be read"),
        ("x.json", "[[1, 2], [3]]", "rows have different lengths"),
        ("x.json", "[[1, 2, 3]]", r"Expected: 8.*it takes X float32\[\?, 8\]"),
        ("x.json", "[1, 2, 3]", "takes rows of"),
        ("x.json", '["a"]', "takes float32"),
        ("x.json", '{"Y": [1], "Z": [2]}', "has 2 columns, but the model takes 8"),
        ("x.csv", "a,b\n1\n", "line 2 has 1 cell"),
    ],
)
def test_invalid_inputs_error_describes_the_expected_inputs(name, content, message, dense, file):
    with pytest.raises(NotRun, match=message):
        run(dense, file(name, content))


def test_missing_inputs_error_lists_the_model_inputs(columns):
    with pytest.raises(NotRun, match=r"it takes count int64\[\?, 1\]; word string\[\?, 1\] \(--input NAME=FILE\)"):
        run(columns)


def test_number_out_of_range_for_the_input_is_rejected(columns, file):
    with pytest.raises(NotRun, match="takes int64"):
        run(columns, file("x.json", '{"count": [1.5], "word": ["a"]}'))
    with pytest.raises(NotRun, match=r"x\.csv, line 3, column 'count' doesn't fit"):
        run(columns, file("x.csv", "count,word\n1,a\n1.5,b"))


def test_kept_cells_are_unchanged_in_every_format(file, tmp_path):
    for suffix in ("csv", "jsonl", "parquet"):
        ran = run(LATE, file("a.csv", WITH_IDS), output=tmp_path / f"out.{suffix}", keep=["id"])
    assert list(ran.rows[0]) == ["line", "ID", "label", "probabilities_no", "probabilities_yes"]
    table = pyarrow.parquet.read_table(tmp_path / "out.parquet").to_pylist()
    lines = [json.loads(line) for line in (tmp_path / "out.jsonl").read_text().splitlines()]
    assert [row["ID"] for row in table] == [row["ID"] for row in lines] == IDS
    assert [row["ID"] for row in read_csv(tmp_path / "out.csv")] == ["007", "'=1+1", "-1e5", "", "1.50"]
    assert [row["probabilities"]["yes"] for row in lines] == [row["probabilities_yes"] for row in table]


def test_kept_values_have_their_own_types(columns, file, tmp_path):
    kept = {"line": [7, None], "word_out": [1.234, 2.0], "code": ["007", None]}
    rows = pa.table({"count": [1, 2], "word": ["a", "b"], **kept})
    pyarrow.parquet.write_table(rows.append_column("on", [[datetime.date(2024, 1, 31)] * 2]), tmp_path / "a.parquet")
    lines = file("a.jsonl", "\n".join(map(json.dumps, rows.to_pylist())))
    for given in (lines, InputPath("", tmp_path / "a.parquet")):
        run(columns, given, output=tmp_path / "out.parquet", keep=list(kept))
        found = pyarrow.parquet.read_table(tmp_path / "out.parquet").to_pydict()
        assert found == {"line_": [1, 2], **kept, "count_out": [1, 2], "word_out_": ["a", "b"]}
    run(columns, given, output=tmp_path / "out.jsonl", keep=["on"])
    assert '"on": "2024-01-31"' in (tmp_path / "out.jsonl").read_text()


def test_keep_needs_the_column_and_tables(dense, file, tmp_path):
    with pytest.raises(NotRun, match=r"a\.csv has no column 'nr'"):
        run(LATE, file("a.csv", WITH_IDS), keep=["nr"])
    with pytest.raises(NotRun, match="--keep needs a table as the input"):
        run(dense, file("x.json", "[1, 2, 3, 4, 5, 6, 7, 8]"), keep=["id"])
    with pytest.raises(Invalid, match="--keep needs a table as the output"):
        run(LATE, file("a.csv", WITH_IDS), keep=["id"], output=tmp_path / "out.npz")


def test_rows_of_a_folder_have_their_file_and_line(tmp_path):
    folder = write(tmp_path / "new", {"a.csv": text(parcels(2)), "b.csv": text(parcels(1))})
    ran = run(LATE, InputPath("", folder))
    assert [(row["file"], row["line"]) for row in ran.rows] == [
        ("new/a.csv", "2"),
        ("new/a.csv", "3"),
        ("new/b.csv", "2"),
    ]


def test_long_file_has_one_count_and_leaves_no_output_after_an_error(file, tmp_path):
    body = text(changed(parcels(1000), "town", "Graz", {5}), None)
    long = text([]) + body * 100
    ran = run(LATE, file("long.csv", long), output=tmp_path / "out.parquet")
    assert ran.outputs[1].shape == [100_000, 2]
    assert ran.notices == [
        "notice: 100 rare or unknown texts, in no category; first in long.csv, line 7, column 'town'"
    ]
    assert pyarrow.parquet.read_table(tmp_path / "out.parquet")["line"].to_pylist() == list(range(2, 100_002))
    with pytest.raises(NotRun, match="line 100002, column 'price' has no value"):
        run(LATE, file("long.csv", long + "Ashby,2024-01-01,3,,no"), output=tmp_path / "failed.parquet")
    assert sorted(one.name for one in tmp_path.iterdir()) == ["long.csv", "out.parquet"]


def test_file_that_nobody_vouches_for_needs_a_sandbox(dense, capsys, monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert main(["run", str(dense)]) == 1
    assert "no sandbox (it needs Linux), so run takes only the verified translations" in capsys.readouterr().err
