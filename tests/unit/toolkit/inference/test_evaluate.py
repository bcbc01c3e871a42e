"""An evaluation scores the right labels against the model's answers, or refuses with a code.

Most models here echo their input, so a table states their answers.
"""

import gzip
import io
import json
import shutil
import subprocess
import sys

import numpy as np
import pytest
from PIL import Image

from harness.predictions.evaluator import (
    NUMBER,
    RULES,
    SCORES,
    STORED,
    accuracy,
    answered,
    evaluator,
    options,
    refusal,
)
from harness.samples.parcels import (
    HEADER,
    changed,
    filtered,
    from_german_excel,
    parcels,
    parquet,
    saved,
    text,
    write,
    xlsx,
    zipped,
)
from polyshare.toolkit.inference import Predictor

ROWS = changed(parcels(60, 1), "late", lambda late: "no" if late == "yes" else "yes", only=range(0, 60, 10))
FOUR_ROWS, TRANSPOSE = ("Identity", (4, 2), (4, 2)), ("Transpose", (None, 2), (2, None))


@pytest.fixture
def run(tmp_path):
    return evaluator(tmp_path)


def array(**arrays):
    file = io.BytesIO()
    np.savez(file, **arrays) if len(arrays) > 1 else np.save(file, *arrays.values())
    return file.getvalue()


def test_scores_are_those_of_the_predictors_answers(run):
    found = run(text(ROWS), by="town")
    answers = Predictor(STORED / "model.onnx", RULES).predict_file("a.csv", text(ROWS).encode()).outputs["label"]
    towns, labels = np.array([row[0] for row in ROWS]), np.array([row[-1] for row in ROWS])
    assert (found["task"], found["target"], found["rows"], found["warnings"]) == ("classification", "late", 60, [])
    assert accuracy(found) == np.mean(answers == labels) < 1
    assert found["scores"]["accuracy"]["baseline"] == max(np.mean(labels == "no"), np.mean(labels == "yes"))
    matrix = [[int(np.sum((labels == true) & (answers == own))) for own in ("no", "yes")] for true in ("no", "yes")]
    assert found["counts"] == {"classes": ["no", "yes"], "confusion": matrix}
    assert [(one["name"], one["rows"], accuracy(one)) for one in found["groups"]] == [
        (town, np.sum(towns == town), np.mean((answers == labels)[towns == town])) for town in np.unique(towns)
    ]


SAVED = {
    "German Excel": lambda: {"a.csv": from_german_excel(ROWS)},
    "Parquet": lambda: {"a.parquet": parquet(ROWS), "README.txt": "Parcels\nof March"},
    "workbook": lambda: {"a.xlsx": xlsx(one=[["Parcels"], [], HEADER, *ROWS])},
    "no header": lambda: {"a.csv": text(ROWS, None)},
    "a header in the first file": lambda: {"a.zip": zipped({"1.csv": text(ROWS[:9]), "2.csv": text(ROWS[9:], None)})},
    "other order": lambda: {"a.csv.gz": gzip.compress(text([row[::-1] for row in ROWS], HEADER[::-1]).encode())},
    "other spellings": lambda: {"a.csv": text(changed(ROWS, "late", lambda x: f" {x.upper()}"), [*HEADER[:4], "Late"])},
    "notes": lambda: {"a.csv": text(ROWS), "notes.txt": "Collected by hand.\nAsk Eva."},
    "a test file": lambda: {"train.csv": text(parcels(9)), "test.csv": text(ROWS)},
    "a test file without labels": lambda: {"train.csv": text(ROWS), "test.csv": text([ROWS[0][:4]], HEADER[:4])},
    "rows without a label": lambda: {"a.csv": text([["x", "x", "x", "x", ""], *ROWS, [*ROWS[0][:4], "NA"]])},
}


@pytest.mark.parametrize("form", SAVED)
def test_files_as_people_save_them_get_the_same_scores(run, form):
    found, plain = run(SAVED[form]()), run(text(ROWS))
    assert (found["rows"], found["scores"], found["counts"]) == (60, plain["scores"], plain["counts"])


def test_long_table_keeps_labels_and_groups_with_their_rows(run):
    rows = [[at, f"site {at % 2}" * 20, "" if at % 7 == 0 else at + at % 2] for at in range(20_000)]  # in three parts
    found = run(text(rows, ["x", "site", "y"]), NUMBER, by="site")
    assert found["rows"] == 17_142
    assert [one["scores"]["mae"]["value"] for one in found["groups"]] == [0, 1]
    assert found["notices"][0] == "left out: 2,858 rows without a label; first in a.csv, line 2"


def test_regression_reads_decimal_commas_and_has_the_mean_as_its_baseline(run):
    found = run("x;y\n1,5;1,5\n2;3\n4,5;4,5\n7;-\n", NUMBER, target="y")
    assert {name: (one["value"], one["baseline"]) for name, one in found["scores"].items()} == {
        "r2": pytest.approx((1 - 1 / 4.5, 0)),
        "mae": pytest.approx((1 / 3, 1)),
        "rmse": pytest.approx((3**-0.5, 1.5**0.5)),
    }
    assert (found["task"], sum(found["counts"]["residuals"])) == ("regression", 3)


@pytest.mark.parametrize(
    ("classes", "labels", "has_notice"),
    [
        ([1, 2], ["1.0", "2", "01", "2.00"], False),
        (["1.5", "2.0"], ["1,5", "2,0", "1,50", "2"], False),
        ([False, True], ["false", "TRUE", "False", "true"], False),
        (["a", "A"], ["a", "A"], False),
        (["1.1", "1.10"], ["1.1", "1.10"], False),
        (["tabby, tabby cat", "golden retriever"], ["Tabby", "golden_retriever"], False),
        (["EU", "NA"], ["EU", "NA"], False),
        ([False, True], ["0", "1"], False),
        ([0, 1], ["No", "yes"], False),
        (["no", "yes"], ["no", "yes", "false", "true"], False),
        (["POSITIVE", "NEGATIVE"], ["1", "0"], True),
        (["spam", "ham"], ["0", "1"], True),
        (["LABEL_0", "LABEL_1"], ["0", "1"], True),
        ([], ["0", "1"], False),
        ([], ["1", "2"], True),
        ([], ["-1", "1"], True),
    ],
)
def test_labels_match_the_classes_in_any_spelling(run, classes, labels, has_notice):
    found = run(answered(labels), SCORES, {"classes": classes}, target="y")
    assert (found["rows"], accuracy(found)) == (len(labels), 1)
    assert any("matched as follows" in line for line in found["notices"]) == has_notice


@pytest.mark.parametrize(
    ("classes", "labels"),
    [
        (["cat", "dog"], ["bird", "fish"]),
        (["cat", "dog"], ["1", "2"]),
        (["bad", "neutral", "good"], ["0", "1"]),
        ([0, 1], ["benign", "malignant"]),
        ([], ["benign", "malignant"]),
        ([2, 4], ["0", "1"]),
    ],
)
def test_labels_that_need_a_guess_are_refused(run, classes, labels):
    width = len(classes) or 2
    found = refusal(run, answered(labels, width=width), {"X": ("float32", width)}, {"classes": classes})
    assert found.startswith("labels: no label in column 'y'")


def test_unknown_labels_count_as_wrong(run):
    found = run(answered(["cat", "dog", "Fox", "fox"]), SCORES, {"classes": ["cat", "dog"]}, target="y")
    assert (accuracy(found), found["scores"]["balanced_accuracy"]["value"]) == pytest.approx((1 / 2, 2 / 3))
    assert found["counts"] == {"classes": ["cat", "dog", "(other)"], "confusion": [[1, 0, 0], [0, 1, 0], [1, 1, 0]]}
    assert "2 rows of 4 with a label ('Fox', 'fox')" in found["warnings"][0]


def test_warnings_about_single_files_leave_room_for_that_about_unknown_labels(run):
    files = {f"red/{at}.png": b"damaged" for at in range(20)}
    files |= {f"{name}/a.png": saved(Image.new("RGB", (5, 5), name), "PNG") for name in ("red", "pink")}
    found = run(files, {"X": ("float32", 3, 1, 1)}, {"classes": ["red", "green", "blue"], "ranges": {"X": [0, 1]}})
    assert found["warnings"][0].startswith("1 row of 2 with a label ('pink')")


def test_model_without_known_classes_is_scored_by_its_answers(run):
    found = run("word,y\ncat,Cat\ndog,cat\ndog,dog\n", {"word": ("string", 1)}, target="y")
    assert found["counts"] == {"classes": ["cat", "dog"], "confusion": [[1, 1], [0, 1]]}


def test_model_that_takes_one_row_at_a_time(run):
    assert accuracy(run(answered([0, 1, 1, 1]), {}, operator=("Identity", (1, 2), (1, 2)))) == 0.75


def test_scores_of_a_quantised_model_are_no_labels(run):
    assert accuracy(run(answered([0, 1, 1, 1]), {"X": ("uint8", 2)})) == 0.75


@pytest.mark.parametrize("header", [None, ["kind", "a", "b"]])
def test_model_that_was_trained_without_a_header_finds_its_target_by_position(run, header):
    rules = {"encoding": [{"column": "1"}, {"column": "2"}], "target": "0", "classes": [7, 8]}
    assert accuracy(run(text([[7, 1, 0], [8, 0, 1], [8, 1, 0], [8, 0, 1]], header), SCORES, rules)) == 0.75
    assert refusal(run, text([[1, 0], [0, 1]], None), SCORES, rules).startswith("labels: a.csv has no column '0'")


def test_one_score_is_a_class_only_if_it_is_a_probability_or_the_task_says_so(run):
    table = "x,y\n0.2,0\n0.4,1\n0.9,1\n0.1,0\n"
    assert accuracy(run(table, NUMBER, probability=True)) == accuracy(run(table, NUMBER, task="classification")) == 0.75
    assert accuracy(run("x,y\n-3,0\n0.4,1\n", NUMBER, task="classification")) == 1
    assert "all labels are 0 or 1" in " ".join(run(table, NUMBER)["warnings"])
    assert run("x,y\n0.2,0.3\n0.4,0.5\n", NUMBER, probability=True)["task"] == "regression"


@pytest.mark.parametrize(("name", "header"), [("anything", ["x", "y"]), ("Y", ["Y", "y"]), ("y", None), ("0", None)])
def test_model_that_echoes_its_input_never_gets_the_labels(run, name, header):
    table = text([[at, at + 100] for at in range(20)], header)
    assert run(table, {name: ("float64", 1)}, blind=True)["scores"]["mae"]["value"] == 100


@pytest.mark.parametrize("inputs", [{"y": ("float64", 1)}, {"Y ": ("float64", 1)}, SCORES])
def test_model_that_asks_for_the_labels_by_name_or_position_is_refused(run, inputs):
    assert refusal(run, "x,y\n1,0\n2,1\n", inputs, blind=True).startswith("inputs: ")


def test_blind_evaluation_ignores_the_models_target_and_its_missing_values(run):
    table, rules = "x,a,b\n1,1,5\n2,2,6\n3,3,7\n", {"target": "a", "reading": {"parameters": {"missing": "5"}}}
    assert run(table, NUMBER, rules)["target"] == "a"
    found = run(table, NUMBER, rules, blind=True)
    assert (found["target"], found["rows"]) == ("b", 3)
    assert "the labels are taken from column 'b', the last column (--param target=b)" in found["warnings"]


def test_groups_are_no_input_of_a_model_without_names_and_empty_cells_are_a_group(run):
    found = run("site,a,b,y\nGraz,1,0,0\n,0,1,0\ngraz,0,1,1\nNA,1,0,0\n", SCORES, by="Site")
    groups = [(one["name"], one["rows"], accuracy(one)) for one in found["groups"]]
    assert groups == [("(empty)", 1, 0), ("Graz", 2, 1), ("NA", 1, 1)]


def test_arrays_and_samples_in_folders(run):
    x = np.eye(2)[[0, 1, 1, 0]]
    found = run({"a.npz": array(X=x, y=[0, 1, 0, np.nan])}, SCORES)
    assert (found["target"], found["rows"], accuracy(found)) == ("", 3, 2 / 3)
    files = {f"{name}/{at}.npy": array(X=x[at]) for at, name in enumerate(["cat", "dog", "cat", "cat"])}
    assert run(files, SCORES, {"classes": ["cat", "dog"]})["counts"]["confusion"] == [[2, 1], [0, 1]]
    assert refusal(run, {"a.npz": array(X=np.eye(3), y=[0, 1, 0])}, SCORES).startswith("inputs: a.npz has rows of [3]")


def test_arrays_can_be_declared_as_prepared(run):
    files, rules = {"a.npz": array(X=np.eye(2), y=[0, 1])}, {"preprocessing": {"takes": "prepared", "reason": ""}}
    assert "prepared=true" in refusal(run, files, SCORES, rules)
    assert accuracy(run(files, SCORES, rules, prepared="true")) == 1


@pytest.mark.parametrize("classes", [["red", "green", "blue"], []])
def test_images_in_the_folders_of_their_classes(run, classes):
    colours = classes or ["a", "b", "c"]  # without names, the classes are the folders in their order
    files = {
        f"Test/{name}/{at}.png": saved(Image.new("RGB", (5, 5), colour), "PNG")
        for name, colour in zip(colours, ["red", "lime", "blue"], strict=True)
        for at in range(3)
    }
    files |= {f"Test/{colours[0]}/damaged.png": b"no image", f"train/{colours[0]}/0.png": files[min(files)]}
    found = run(files, {"X": ("float32", 3, 1, 1)}, {"classes": classes, "ranges": {"X": [0, 1]}})
    assert (found["rows"], accuracy(found)) == (9, 1)
    assert any(line.startswith("an image is left out") for line in found["warnings"])


@pytest.mark.parametrize(
    ("files", "others", "expected"),
    [
        (text([row[1:] for row in ROWS], HEADER[1:]), {}, "inputs: a.csv has no column 'town'"),
        (text(changed(ROWS, "weight", "heavy", [3])), {}, "inputs: a.csv, line 5, column 'weight' is not a number"),
        (text(ROWS), {"target": "WEIGHT"}, "inputs: the model takes column 'weight' as an input"),
        ({"a/1.png": b"", "b/1.png": b""}, {}, "inputs: the data are images"),
        (text([row[:4] for row in ROWS], HEADER[:4]), {}, "labels: a.csv has no column 'late', which the model was"),
        (text([row[:4] for row in ROWS], None), {}, "labels: a.csv has no column 'late'"),
        (text(changed(ROWS, "late", "")), {}, "labels: column 'late' has no labels"),
        ("x,y\n1,a\n2,b\n", {"inputs": NUMBER}, "labels: the model predicts a quantity, but column 'y' has 'a'"),
        ({"X.npy": array(X=np.eye(2))}, {}, "labels: there are no labelled rows"),
        (text(changed(ROWS, "late", "", [0])), {"least_rows": 60}, "rows: the data have 59 rows with a label"),
        ({"a.parquet": b"damaged"}, {}, "data: a.parquet can't be read"),
        ({"a.pdf": b"%PDF"}, {}, "data: there are no data among a.pdf"),
        (text(ROWS), {"by": "site"}, "data: a.csv has no column 'site'"),
        (text(parcels(300)), {"by": "price"}, "data: column 'price' has 2"),
        (text(ROWS), {"target": "yes", "blind": True}, "labels: a.csv has no column 'yes'; it has town"),
        (text(ROWS), {"header": "perhaps"}, "data: header is true or false"),
        *((text(ROWS), {name: 1}, "data: an evaluation has no parameter") for name in ("split", "x")),
        ("a,b,y\n1,2,3\n", {"inputs": {"a": ("float32", 1), "b": ("float32", 1)}}, "task: the model has the outputs"),
        (answered([0, 1], width=5), {"inputs": {"X": ("float32", 5)}}, "task: the output 'X_out' has 5 numbers"),
        (text(ROWS), {"task": "regression"}, "task: the model's output 'label' doesn't fit"),
        ("x,y\n1,1\nNA,2\n", {"inputs": NUMBER}, "inputs: a.csv, line 3 has no value in any column"),
        (answered([0, 1]), {"inputs": SCORES, "by_position": False}, "inputs: a.csv has the columns a, b, but"),
        ("x,y\n1,1\nNA,2\n", {"inputs": NUMBER, "empty_rows": True}, "model: the model answers a.csv, line 3 with NaN"),
        (answered([0] * 3), {"inputs": {}, "operator": FOUR_ROWS}, "model: the run failed"),
        (answered([0] * 3), {"inputs": {}, "operator": TRANSPOSE}, "model: the model gives 2 answers to 3 rows"),
        ("x,y\n1,1\ninf,2\n", {"inputs": NUMBER, "valid": "inf"}, "model: the model answers with infinity"),
    ],
    ids=lambda value: value[:40] if isinstance(value, str) and "\n" not in value else "",
)
def test_refusals_have_a_code_and_name_the_cause(run, files, others, expected):
    assert refusal(run, files, **others).startswith(expected)


@pytest.mark.slow
def test_program_writes_the_same_bytes_each_time_or_the_failure(tmp_path):
    model, data = shutil.copytree(STORED, tmp_path / "model"), write(tmp_path / "data", {"a.csv": text(ROWS)})
    write(tmp_path, {"options.json": json.dumps(options(RULES, by="town", header=True))})

    def program(out):
        (tmp_path / out).mkdir()
        paths = ["--model", model, "--data", data, "--options", tmp_path / "options.json", "--out", tmp_path / out]
        command = [sys.executable, "-c", "from polyshare.toolkit.programs.gate.evaluate import main; main()", *paths]
        code = subprocess.run(command, check=False, timeout=60).returncode
        (file,) = (tmp_path / out).iterdir()
        return code, file.name, file.read_bytes()

    first = program("first")
    assert (*first[:2], json.loads(first[2])["schema"]) == (0, "evaluation.json", "polyshare/evaluation/1")
    assert program("second") == first
    (model / "model.onnx").write_bytes(b"damaged")
    code, name, content = program("third")
    assert (code, name, json.loads(content)["problem"]) == (1, "failure.json", "model")


def test_hidden_rows_are_scored_only_as_stated(run):
    files = {"a.xlsx": filtered(ROWS, range(10))}
    assert "10 hidden rows" in refusal(run, files)
    assert [run(files, hidden_rows=choice)["rows"] for choice in ("use", "skip")] == [60, 50]
