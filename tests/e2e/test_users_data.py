"""Register, train, translate, verify and run, on files as people have them."""

import csv

import pytest

from harness.samples.parcels import HEADER, changed, from_german_excel, parcels, parquet, photos, text, write
from harness.translation.workshop import run

pytestmark = pytest.mark.exhaustive

ROWS, NEW = parcels(), parcels(10, seed=2)
FITTED = """
import joblib, pandas, sys
from sklearn.linear_model import LogisticRegression
rows = pandas.read_csv(sys.argv[1])
joblib.dump(LogisticRegression(max_iter=1000).fit(rows[["weight", "price"]], rows["late"]), sys.argv[2])
"""


def main_job(stack, folder, files, *training):
    """The model's reference and what its training printed. Its translation is compared on the data, and verifies."""
    name = folder.name.replace("_", "-").lower()
    dataset = stack.json("dataset", "add", str(write(folder / "data", files)))["id"]
    done = stack.polyshare("model", "add", "--dataset", dataset, *training, "--name", name, "--follow", timeout=800)
    translation = stack.json("translate", f"local/{name}", "--wait", timeout=800)["id"]
    stack.polyshare("fetch", translation, "-o", str(folder / "onnx"))
    stack.polyshare("verify", str(folder / "onnx"))
    with stack.client() as client:
        certificate = client.certificate(translation)
    assert (certificate.verdict, certificate.inputs.basis) == ("agrees", "data")
    return f"local/{name}", done.stdout


def predictions(stack, folder, model, files):
    given = write(folder / "new", files)
    given = given / next(iter(files)) if len(files) == 1 else given
    stack.polyshare("run", model, "--input", str(given), "--output", str(folder / "predictions.csv"))
    with (folder / "predictions.csv").open() as file:
        return list(csv.DictReader(file))


def test_semicolon_file_from_excel(stack, tmp_path):
    files = {"Pakete 2024.csv": from_german_excel(changed(ROWS, "weight", "#NV", {70}))}
    model, printed = main_job(stack, tmp_path, files, "--image", "uv:sklearn")
    for output in (printed, stack.polyshare("show", model).stdout):
        assert "'late', the last column; classification with 2 classes" in output
        assert "first in Pakete 2024.csv, line 72, column 'weight'" in output
    assert model in stack.polyshare("list", "--where", "accuracy>0.9").stdout
    new = text([row[3::-1] for row in changed(NEW, "price", "", {0})], ["Price", "Weight", "Shipped", "Town"])
    found = predictions(stack, tmp_path, model, {"rows.csv": new})
    assert list(found[0]) == ["line", "label", "probabilities_no", "probabilities_yes"]
    assert [(int(row["line"]), row["label"]) for row in found] == [(n, row[4]) for n, row in enumerate(NEW, 2)]
    wrong = write(tmp_path, {"wrong.csv": "a;b\n1;2\n"}) / "wrong.csv"
    for wait in ((), ("--wait",)):
        done = stack.polyshare("translate", model, "--example", str(wrong), *wait, expect=1)
        assert "wrong.csv has no column 'town'" in done.stdout + done.stderr


def test_parquet_files_with_a_label_like_a_formula(stack, tmp_path):
    rows = changed(ROWS, "late", lambda late: "=1+1" if late == "yes" else late)
    files = {
        "train.parquet": parquet(rows[:100]),
        "val.parquet": parquet(rows[100:130]),
        "test.parquet": parquet(rows[130:]),
    }
    network = ("--param", "estimator=mlp", "--param", "hidden_layer_sizes=(32,16)")
    model, printed = main_job(stack, tmp_path, files, "--image", "uv:sklearn", *network)
    assert "100 train, 30 validation, 20 test" in printed
    found = predictions(stack, tmp_path, model, {"rows.parquet": parquet(NEW)})
    assert [row["label"] for row in found] == ["'=1+1" if row[4] == "yes" else "no" for row in NEW]


def test_imported_model_finds_its_columns_by_name(stack, tmp_path):
    write(tmp_path, {"a.csv": text(ROWS), "example.csv": from_german_excel(ROWS)})
    run("uv:sklearn", "-c", FITTED, str(tmp_path / "a.csv"), str(tmp_path / "model.joblib"))
    model = stack.json("model", "import", str(tmp_path / "model.joblib"))["id"]
    stack.polyshare("translate", model, "--example", str(tmp_path / "example.csv"), "--wait")
    found = predictions(stack, tmp_path, model, {"rows.csv": text([row[3:1:-1] for row in NEW], HEADER[3:1:-1])})
    assert [row["label"] for row in found] == [row[4] for row in NEW]


@pytest.mark.timeout(1800)
def test_folder_of_jpeg_files(stack, tmp_path):
    model, printed = main_job(stack, tmp_path, photos(120), "--image", "uv:torch", "--param", "max_iter=15")
    assert "3 × 64 × 64 pixels" in printed
    found = predictions(stack, tmp_path, model, photos(40, seed=1))
    assert (
        [row["label"] for row in found]
        == [row["file"].split("/")[1] for row in found]
        == ["across"] * 20 + ["down"] * 20
    )
