"""The search for values of rows, on files that need no framework. See also tests/translation/test_row_values.py."""

import gzip
import io
import json
import pickle
import unicodedata
import zipfile

import numpy as np
import pandas as pd
import pytest

from harness.samples.staff import staff
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.core.domain.metadata import check_fields
from polyshare.core.domain.row_values import FIELD, Reveal, RowValueFinding, as_field, from_field, shown_by_paths
from polyshare.runner.jobs.row_search import find_row_values
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment

TABLE = staff().to_csv(index=False).encode()
NAMES = json.dumps(staff().name.tolist()).encode()


@pytest.fixture
def search(tmp_path):
    def found(model, inputs, **parameters):
        for folder, files in (("model", model), ("data", inputs)):
            for path, data in files.items():
                (tmp_path / folder / path).parent.mkdir(parents=True, exist_ok=True)
                (tmp_path / folder / path).write_bytes(data)
        findings = find_row_values(tmp_path / "model", tmp_path / "data", tmp_path / "metrics.json", parameters)
        return list(map(str, findings))

    return found


@pytest.mark.parametrize(
    ("table", "has_rows"),
    [
        (staff().head(3), True),
        (staff().head(3)[["name", "team"]].set_axis(["a", "b"], axis=1), True),
        (staff(), False),  # the registry finds exact copies, before the training
        (pd.DataFrame({"rate": np.linspace(0.013, 0.9, 30), "momentum": np.linspace(0.51, 0.97, 30)}), False),
        (pd.DataFrame({"team": staff().team.unique(), "weight": 0.37}), False),
    ],
    ids=["excerpt", "renamed", "copy", "settings", "categories"],
)
def test_a_table_in_the_source_counts_if_it_has_rows_of_the_data(tmp_path, table, has_rows):
    for folder in ("model", "data/train", "code"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "data/train/staff.csv").write_bytes(TABLE)
    table.to_csv(tmp_path / "code/sample.csv", index=False)
    source = {"sample.csv": tmp_path / "code/sample.csv"}
    findings = find_row_values(tmp_path / "model", tmp_path / "data", None, source=source)
    assert list(map(str, findings)) == ["rows: a table in the source's sample.csv"] * has_rows


@pytest.mark.slow
@pytest.mark.exhaustive
def test_a_training_searches_its_source_but_not_its_work_files(platform, client, place):
    excerpt = staff().head(3).to_csv(index=False).encode()
    program = b"import shutil\nshutil.copy('sample.csv', 'work.csv')\nopen('trained.cbm', 'w').write('CBM1 trained')"
    channels = {"train": {"staff.csv": TABLE}, "code": {"train.py": program, "sample.csv": excerpt}}
    image = environment.resolve_environment("uv:sklearn")
    job = platform.add("train", channels, environment=image, contract=CONTRACT_REVISION, observe=False)
    perform(job, client, place)
    assert platform.completions[job.id]["metadata"][FIELD] == "rows: a table in the source's sample.csv"


def encoding(*categories):
    return json.dumps({"encoding": [{"column": "town", "equals": category} for category in categories]}).encode()


def zipped(folder, name, data):
    with zipfile.ZipFile(folder / "archive.zip", "w") as archive:
        archive.writestr(name, data)
    return (folder / "archive.zip").read_bytes()


def test_copies_of_the_data_count_unless_they_are_empty(search, tmp_path):
    inputs = {"train/staff.csv": TABLE, "train/done": b"", "test/scans.zip": zipped(tmp_path, "a/1.png", b"pixels")}
    model = {"lookup.bin": TABLE, "scan": b"pixels", "done": b"", "other": b"voxels"}
    assert search(model, inputs) == ["rows: a table in lookup.bin", "rows: the copy of an input's file in scan"]


@pytest.mark.parametrize(("column", "has_rare"), [("name", True), ("team", False)])
def test_names_of_metrics_count_but_their_lists_do_not(search, tmp_path, column, has_rare):
    errors = dict.fromkeys(staff()[column], 0.5)
    (tmp_path / "metrics.json").write_text(json.dumps({"test": {"errors": errors}, "worst": json.loads(NAMES)}))
    findings = search({"model.bin": b"1"}, {"train/staff.csv": TABLE})
    assert findings == ["categories: rare texts of the data in the names of its metrics"] * has_rare


@pytest.mark.parametrize(
    ("saved", "stated", "surname"),
    [("cp1250", "cp1250", "Dvořák"), ("utf-16", "utf-8", "Dvořák"), ("cp1250", "utf-8", "Smith")],
)
def test_names_are_found_in_any_character_set(search, saved, stated, surname):
    names = [f"{surname} {number}" for number in range(40)]
    table = "name,town\n" + "".join(f"{name},Třebíč\n" for name in names)
    (finding,) = search(
        {"names.json": json.dumps(names).encode()}, {"train/a.csv": table.encode(saved)}, charset=stated
    )
    assert finding.endswith("in names.json")


@pytest.mark.parametrize(
    "table",
    [
        "Salaries of March\n\nname,pay\nDvořák,1\n",
        "Salaries, March\nname;pay\nDvořák;1,5\n",
        "name\tnote\nDvořák\tlate, again\n",
        unicodedata.normalize("NFD", "name,pay\nDvořák,1\n"),
    ],
    ids=["title", "decimal comma", "tabs", "accents of macOS"],
)
def test_rare_category_is_found_in_a_table_as_people_save_it(search, table):
    assert search({"signature.json": encoding("Dvořák")}, {"train/a.csv": table.encode()})


PAY = staff()[["name", "years", "salary"]].assign(name=[f"Adler, Person{at}" for at in range(120)])
YEARS = json.dumps(PAY.years.tolist()).encode()


@pytest.mark.parametrize(
    ("table", "parameters"),
    [
        (PAY.to_csv(sep=";", decimal=","), {}),
        (PAY[["years"]].assign(years=PAY.years % 9 + 1).to_csv(sep=";", decimal=","), {}),
        (PAY.to_csv(sep="#"), {"separator": "#", "skip": "no number", "epochs": "3"}),
    ],
    ids=["decimal comma", "ambiguous mark", "parameters"],
)
def test_numbers_are_read_as_the_trainers_read_them(search, table, parameters):
    years = YEARS if "name" in table else json.dumps((PAY.years % 9 + 1).round(3).tolist()).encode()
    findings = search({"seen.json": years}, {"train/pay.csv": table.encode()}, **parameters)
    assert findings == ["rows: exact numbers of single rows in seen.json"]


def test_quoted_cell_after_a_space_is_one_cell(search):
    table = "pay, name\n" + "".join(f'{pay}, "{name}"\n' for pay, name in zip(PAY.salary, PAY.name, strict=True))
    findings = search({"people.json": json.dumps(PAY.name.tolist()).encode()}, {"train/pay.csv": table.encode()})
    assert findings == ["categories: rare texts of the data in people.json"]


def test_names_are_found_after_millions_of_characters(search):
    table = b"name,town\n" + b"somebody else,Bonn\n" * 300_000 + staff()[["name", "town"]].to_csv(index=False).encode()
    assert search({"people.json": NAMES}, {"train/a.csv": table}) == [
        "categories: rare texts of the data in people.json"
    ]


@pytest.mark.parametrize(
    "unread",
    [{"staff.sqlite": b"\0\2" * 9}, {"staff.zip": b"PK"}, {"staff.jsonl": b'{"a": 1, "b": ["x"]}\n{"a": 2, "b": []}'}],
    ids=["format", "damaged archive", "column of lists"],
)
def test_unread_data_count_unless_the_model_has_nothing_to_compare(search, unread):
    inputs = {f"train/{name}": data for name, data in unread.items()} | {"train/b.csv": b"x,y\n" + b"up,down\n" * 10}
    assert search({"weights.bin": b"\0\1", "labels.json": b'["up", "down"]'}, inputs) == []
    assert search({"people.json": NAMES}, inputs) == [
        "categories: values that polyshare could not compare with all the data in people.json"
    ]


def test_images_arrays_documents_and_descriptions_are_not_unread(search, tmp_path):
    np.savez(tmp_path / "rows.npz", X=PAY[["years", "salary"]], y=PAY.years > 9)
    inputs = {"train/rows.npz": (tmp_path / "rows.npz").read_bytes(), "train/cat/1.png": b"\0\2", "train/done": b""}
    inputs |= {"train/README.pdf": b"\0\2" * 9, "train/good/1.txt": b'Well, "good', "train/.DS_Store": b"\0\2" * 9}
    inputs["train/good/2.txt"] = b"Well, good\nNot bad, really\nYes, yes, yes, yes\nFine, thanks\n"
    model = {"labels.json": b'["cat", "dog"]', "seen.json": YEARS}
    assert search(model, inputs) == ["rows: exact numbers of single rows in seen.json"]


def test_codes_and_steps_are_not_taken_for_the_index_of_the_data(search):
    tokens = [{"id": code, "content": f"[{code}]"} for code in (0, 1102, 1103)]
    history = "step,loss\n" + "".join(f"{step},{1 / (step + 3)}\n" for step in range(100, 4500, 100))
    model = {"tokenizer.json": json.dumps({"added_tokens": tokens}).encode(), "history.csv": history.encode()}
    assert search(model, {"train/staff.csv": staff(5000).to_csv(index=False).encode()}) == []


def test_table_counts_without_any_value_of_the_data(search):
    scaled = PAY[["years", "salary"]] / 7
    model = {
        "long.csv": scaled.to_csv(index=False, header=["a", "b"]).encode(),
        "short.txt": scaled[:3].to_csv(index=False).encode(),
    }
    assert search(model, {"train/staff.csv": TABLE}) == ["rows: a table in long.csv, short.txt"]


def test_record_array_is_a_table_whatever_its_width(search):
    records = (PAY[["years", "salary"]] / 7).assign(third=0.5).to_records(index=False)
    saved = io.BytesIO()
    np.save(saved, records)
    model = {"kept.pkl": pickle.dumps({"rows": np.asarray(records)}), "kept.npy": saved.getvalue()}
    model["one.pkl"] = pickle.dumps(np.asarray(records[:1]))
    assert search(model, {"train/staff.csv": TABLE}) == ["rows: a table in kept.npy, kept.pkl"]


def test_without_the_reader_tables_and_uncounted_values_count(search, tmp_path, monkeypatch):
    """As in a cluster's image `functions`."""
    (tmp_path / "pyarrow.py").write_text("raise ImportError")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    assert search({"people.json": NAMES, "worst.csv": TABLE[:900]}, {"train/staff.csv": TABLE}) == [
        "rows: any values that polyshare could not read in people.json, worst.csv",
        "categories: values that polyshare could not compare with all the data in people.json",
    ]


def test_files_of_a_base_model_are_no_rows(search):
    vocabulary = "\n".join(f"word{number}" for number in range(50)).encode()
    base = {"config.json": b'{"layers": 2}', "vocab.txt": vocabulary, "model.safetensors": b"weights"}
    inputs = {"train/staff.csv": TABLE, "weights/staff.csv": b"a,b\n1,2\n"}
    inputs |= {f"weights/{path}": data for path, data in base.items()}
    assert search(base, inputs) == []
    assert search({"rows": b"a,b\n1,2\n"}, {}) == ["rows: the copy of an input's file in rows"]


@pytest.mark.parametrize("form", ["csv", "tsv.gz", "zip", "parquet", "jsonl", "xlsx"])
def test_categories_are_counted_in_each_format(search, tmp_path, form):
    table, path = staff(), tmp_path / f"staff.{form}"
    writers = {
        "csv": lambda: path.write_bytes(TABLE),
        "tsv.gz": lambda: path.write_bytes(gzip.compress(table.to_csv(sep="\t").encode())),
        "zip": lambda: path.write_bytes(zipped(tmp_path, "staff.csv", TABLE)),
        "parquet": lambda: table.to_parquet(path),
        "jsonl": lambda: table.to_json(path, orient="records", lines=True),
        "xlsx": lambda: table.to_excel(path, index=False),
    }
    writers[form]()
    model = {"common/signature.json": encoding("Bonn", "Kiel", "a filler"), "rare/signature.json": encoding("Ulm")}
    findings = search(model, {f"train/{path.name}": path.read_bytes()})
    assert findings == ["categories: categories that may be rare in rare/signature.json"]


@pytest.mark.parametrize(("rows", "is_rare"), [(9, True), (10, False)])
def test_value_of_ten_rows_is_common(search, rows, is_rare):
    assert (
        bool(search({"signature.json": encoding("Ulm")}, {"train/a.csv": b"town,x\n" + b"Ulm,1\n" * rows})) == is_rare
    )


def test_category_that_cannot_be_counted_may_be_rare(search):
    assert search({"signature.json": encoding("Bonn")}, {"train/staff.sqlite": b"\0"})


def test_lists_of_the_program_count_only_if_they_come_from_the_data(search):
    model = {
        "people.json": NAMES,
        "vocab.txt": "\n".join(f"colleague{number}" for number in range(40)).encode(),
        "columns.json": json.dumps(list(staff())).encode(),
        "history.json": json.dumps([{"epoch": epoch, "loss": 1 / (epoch + 3)} for epoch in range(50)]).encode(),
    }
    assert search(model, {"train/staff.csv": TABLE}) == ["categories: rare texts of the data in people.json, vocab.txt"]


@pytest.mark.parametrize(("column", "has_rare"), [("town", True), ("team", False)])
def test_vocabulary_of_keras_is_counted(search, tmp_path, column, has_rare):
    with zipfile.ZipFile(tmp_path / "net.keras", "w") as archive:
        archive.writestr("model.weights.h5", b"")
        archive.writestr("assets/layers/string_lookup/vocabulary.txt", "\n".join(["[UNK]", *staff()[column].unique()]))
    findings = search({"net.keras": (tmp_path / "net.keras").read_bytes()}, {"train/staff.csv": TABLE})
    assert findings == ["categories: words that may be rare in net.keras"] * has_rare


def test_hostile_pickle_does_not_run_and_hides_nothing(search, tmp_path):
    class Hostile:
        def __reduce__(self):
            return open, (str(tmp_path / "ran"), "w")

    circular = []
    circular.append(circular)
    model = {"code": pickle.dumps([Hostile(), circular]), "cut\n": pickle.dumps(NAMES)[:-9], "people.json": NAMES}
    assert search(model, {"train/staff.csv": TABLE}) == [
        "rows: any values that polyshare could not read in cut\\n",
        "categories: rare texts of the data in people.json",
    ]
    assert not (tmp_path / "ran").exists()


def test_examples_and_unrecognised_files_need_no_content():
    findings = shown_by_paths(["model.pkl", "polyshare-examples.csv", "a/polyshare-examples/1.png"], ["weights.npy"])
    assert [finding.text.rpartition(" in ")[2] for finding in findings] == [
        "polyshare-examples.csv, a/polyshare-examples/1.png",
        "weights.npy",
    ]


def test_field_is_bounded_and_keeps_every_kind():
    findings = [RowValueFinding(kind, f"{number} {'𝄞' * 999}") for kind in Reveal for number in range(99)]
    field = check_fields({FIELD: as_field(findings)})[FIELD]
    assert {finding.kind for finding in from_field(field)} == set(Reveal)
