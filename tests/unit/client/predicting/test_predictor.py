"""The predictor gives the same answers for every form of the same data, and refuses all else with a message."""

import io
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from PIL import Image

from harness.paths import VECTORS
from harness.samples.echo_model import echo_model
from harness.samples.parcels import HEADER, from_german_excel, parcels, parquet, saved, text, xlsx, zipped
from polyshare.client.mlflow_model import OnnxModel
from polyshare.errors import Invalid
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.toolkit.inference import Predictor, Refused, Tensor

STORED = VECTORS / "translation-format-2"  # by 2ee372d, with that release's answers to ROWS
ROWS = parcels(5, 1, whole_year=False)
FRAME = pd.read_csv(io.StringIO(text(ROWS)))
ROW = FRAME.to_dict("records")[0]
FORMS = {
    "pandas": FRAME,
    "typed pandas": FRAME.astype({"town": "category", "shipped": "datetime64[ns]", "price": "Int64"}),
    "pandas of objects": FRAME.astype(object).rename(columns=str.upper).iloc[:, ::-1],
    "arrow": pa.table(FRAME),
    "arrow's views": pa.table(FRAME).set_column(0, "town", pa.array(FRAME["town"].tolist(), pa.string_view())),
    "rows": FRAME.to_dict("records"),
    "rows with dates": [dict(zip(HEADER, row, strict=True)) for row in ROWS],
    "lists": FRAME.to_dict("list"),
    "series": dict(FRAME.items()),
    "arrays": {
        name: np.array(cells, "M8[ns]" if name == "shipped" else None) for name, cells in FRAME.to_dict("list").items()
    },
}


@pytest.fixture(scope="module")
def late():
    return Predictor(STORED / "model.onnx", read_certificate(STORED / "certificate.json").rules())


@pytest.fixture(scope="module")
def others(tmp_path_factory):
    folder = tmp_path_factory.mktemp("echo")
    inputs = {"dense": {"X": ("float32", 3)}, "columns": {"count": ("int64", 1), "word": ("string", 1)}}
    return {name: Predictor(echo_model(folder / name, **own), {}) for name, own in inputs.items()}


def assert_as_released(answers):
    wanted = np.load(STORED / "answers.npz")
    assert answers.outputs["label"].tolist() == wanted["label"].tolist()
    assert answers.outputs["probabilities"] == pytest.approx(wanted["probabilities"], abs=1e-14)


@pytest.mark.parametrize("form", FORMS)
def test_objects_get_the_released_answers(late, form):
    answers = late.predict(FORMS[form])
    assert_as_released(answers)
    assert answers.notices == []


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("a.csv", text(ROWS).encode()),
        ("a.csv", from_german_excel(ROWS)),
        ("a.parquet", parquet(ROWS)),
        ("a.xlsx", xlsx(one=[HEADER, *ROWS])),
        ("a.zip", zipped({"a.csv": text(ROWS[:2]), "b.csv": text(ROWS[2:])})),
    ],
    ids=range(5),
)
def test_files_get_the_released_answers(late, name, content, tmp_path):
    assert_as_released(late.predict_file(name, content))
    (tmp_path / name).write_bytes(content)
    assert_as_released(late.predict(tmp_path))


def test_excels_empty_end_is_left_out_if_the_model_needs_values(late):
    answers = late.predict_file("a.csv", (text(ROWS) + ",,,,\n,,,,\n").encode())
    assert_as_released(answers)
    assert answers.notices == ["left out: 2 empty rows in a.csv, line 7, 8"]
    with pytest.raises(Refused, match="line 4 has no value in any column"):
        late.predict_file("a.csv", (text(ROWS[:2]) + ",,,,\n" + text(ROWS[2:], None)).encode())


def test_text_is_never_opened_as_a_path(late, tmp_path):
    (path := tmp_path / "a.csv").write_text(text(ROWS))
    with pytest.raises(Refused, match="1 column"):
        late.predict(str(path))
    with pytest.raises(Refused, match="is empty"):
        late.predict_file(str(path), b"")


def test_it_describes_the_model_and_its_answers(late):
    assert (late.takes, late.classes, late.inputs) == ("rows", ["no", "yes"], (Tensor("X", "float64", (None, 8)),))
    assert late.columns == {"town": "categories", "shipped": "dates", "weight": "numbers", "price": "numbers"}
    assert late.predict(ROW).records() == [
        {"label": "yes", "probabilities": pytest.approx({"no": 0.102117, "yes": 0.897883}, abs=1e-6)}
    ]
    frame = late.predict(FRAME[2:]).to_pandas()
    assert (list(frame), list(frame.index)) == (["label", "probabilities_no", "probabilities_yes"], [2, 3, 4])
    assert len(late.warm_up()) == 1


def test_label_is_added_to_scores(tmp_path):
    model = Predictor(echo_model(tmp_path / "m", X=("float32", 2)), {"classes": ["a", "b"]})
    assert model.outputs[-1] == Tensor("label", "string", (None,))
    assert model.predict([1, np.inf]).records() == [{"label": "b", "X_out": {"a": 1, "b": None}}]


def test_trial_uses_values_that_the_model_takes(tmp_path):
    path = echo_model(tmp_path / "m", town=("string", 1), sizes=("int64", 2))
    model = Predictor(path, {"valid_values": {"town": ["Graz"], "sizes": [3, 0.5]}})
    assert model.warm_up().records() == [{"town_out": "Graz", "sizes_out": [3, 1]}]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ([ROW, ROW | {"price": None}], "row 2, column 'price' has no value"),
        ([ROW, ROW | {"price": "much"}], "row 2, column 'price' is not a number"),
        ([ROW, ROW | {"price": 10**5000}], "row 2, column 'price' is too large"),
        ([ROW, ROW | {"town": "\ud800"}], "row 2, column 'town' is not valid Unicode"),
        ([ROW, 3], "row 2 is not a JSON object"),
        (ROW | {"shipped": "2024-02-30"}, "row 1, column 'shipped' is not a date"),
        ({"town": "Ashby"}, "has no column 'shipped'"),
        (ROW | {"town": {1}}, "row 1, column 'town' is a set, not a number"),
        ([], "no rows"),
        (FRAME[:0], "no rows"),
    ],
    ids=range(10),
)
def test_refusal_names_the_row_and_the_column(late, data, message):
    with pytest.raises(Refused, match=message):
        late.predict(data)


_NAMES = st.sampled_from([*HEADER, "X", "count", "word", "", "0", "data", "columns", "\udfff", "Town", "a.b"])
_SCALARS = (
    st.none() | st.booleans() | st.integers() | st.floats() | st.just(10**400) | _NAMES | st.text(max_size=3)
) | st.sampled_from(list(ROW.values()))
_JSON = st.recursive(
    _SCALARS, lambda inner: st.lists(inner, max_size=4) | st.dictionaries(_NAMES, inner, max_size=4), max_leaves=8
)
_ALMOST = st.builds(
    lambda row, change: row | change,
    st.sampled_from([ROW, {"count": 1, "word": "a"}]),
    st.dictionaries(_NAMES, _JSON, max_size=2),
)


@settings(max_examples=60)
@given(_JSON | _ALMOST | st.lists(_ALMOST, max_size=3))
def test_any_json_is_answered_or_refused(late, others, data):
    for model in (late, *others.values()):
        for call in (partial(model.predict, data), partial(model.predict_file, "a.json", json.dumps(data).encode())):
            try:
                found = call().records()
            except Refused as error:
                found = str(error)
            assert json.dumps(found, allow_nan=False, ensure_ascii=False).encode()


def test_missing_texts_of_pandas_and_large_numbers_keep_their_meaning(others):
    frame = pd.DataFrame({"count": [2**53 + 1, 2], "word": ["nan", None]})
    wanted = [{"count_out": 2**53 + 1, "word_out": "nan"}, {"count_out": 2, "word_out": ""}]
    for data in (frame, frame.to_dict("records"), {"count": [[2**53 + 1], [2]], "word": [["nan"], [None]]}):
        assert others["columns"].predict(data).records() == wanted


@pytest.mark.parametrize(
    ("column", "cell", "neighbour", "notice"),
    [
        (
            "weight",
            "1.234",
            "3,5",
            "row 1, column 'weight': points are read as marks of thousands, as other cells show",
        ),
        ("weight", "1,234", "3,5", "row 1, column 'weight': commas are read as marks of decimals, as other cells show"),
        ("shipped", "01/02/2024", "13/02/2024", "read in the order dmy that other rows show"),
    ],
)
def test_notice_says_when_other_rows_decide_a_cell(late, column, cell, neighbour, notice):
    (found,) = late.predict([ROW | {column: cell}, ROW | {column: neighbour}]).notices
    assert notice in found


def test_images_are_taken_as_objects_bytes_and_files(tmp_path):
    model = Predictor(echo_model(tmp_path / "m", X=("uint8", 3, 2, 2)), {})
    image = Image.new("RGB", (5, 4), (10, 20, 30))
    png = saved(image, "PNG")
    assert model.takes == "images"
    with pytest.raises(Refused, match=r"frame\.bmp is no JPEG or PNG"):
        model.predict_file("frame.bmp", saved(image, "BMP"))
    for answers in (model.predict(image), model.predict([png, image]), model.predict_file("body.png", png)):
        assert answers.outputs["X_out"][-1, :, 0, 0].tolist() == [10, 20, 30]


@pytest.mark.parametrize("container", [list, tuple, iter, np.array, pd.Series])
@pytest.mark.parametrize("spelled", [str, Path])
def test_each_path_in_a_list_gets_one_answer_in_order(tmp_path, container, spelled):
    model = Predictor(echo_model(tmp_path / "m", X=("uint8", 3, 2, 2)), {})
    for name, red in (("b/x.png", 1), ("a/x.png", 2), ("plain", 3)):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        Image.new("RGB", (5, 4), (red, 0, 0)).save(tmp_path / name, "PNG")
    paths = [spelled(tmp_path / name) for name in ("b/x.png", "a/x.png", "plain", "b/x.png")]
    assert model.predict(container(paths), paths=True).outputs["X_out"][:, 0, 0, 0].tolist() == [1, 2, 3, 1]


def test_list_of_paths_is_refused_unless_all_are_images_that_the_caller_may_name(tmp_path):
    model = Predictor(echo_model(tmp_path / "m", X=("uint8", 3, 2, 2)), {})
    image = str(tmp_path / "a.png")
    Image.new("RGB", (5, 4)).save(image)
    for other, message in (("m", "m is not a JPEG or PNG"), ("b.png", "there is no file .*b.png"), ("", "is a folder")):
        with pytest.raises(Refused, match=message):
            model.predict([image, str(tmp_path / other)], paths=True)
    for of_a_request in ([image], np.array([image]), {"instances": [image]}):
        with pytest.raises(Refused):
            model.predict(of_a_request)


def test_wide_rows_run_in_batches_with_one_count(tmp_path):
    words = [{"column": "note", "word": f"w{at}", "idf": 1.0} for at in range(10_000)]
    model = Predictor(echo_model(tmp_path / "m", X=("float32", 10_000)), {"encoding": words})
    answers = model.predict({"note": [f"w{at}" if at % 100 else "other" for at in range(300)]})
    assert answers.outputs["X_out"].argmax(1).tolist() == [at if at % 100 else 0 for at in range(300)]
    assert answers.notices == ["notice: 3 texts without a known word; first in the table, row 1, column 'note'"]


def test_threads_get_their_own_answers(others):
    with ThreadPoolExecutor(4) as pool:
        found = pool.map(lambda at: others["columns"].predict({"count": at, "word": "a" * (at % 2)}), range(100))
        assert [one.records()[0]["count_out"] for one in found] == list(range(100))


def test_there_is_no_fallback_to_the_cpu():
    with pytest.raises(Refused, match="has no RknpuExecutionProvider"):
        Predictor(STORED / "model.onnx", {}, provider="RknpuExecutionProvider")


def test_mlflow_is_a_door_to_the_same_predictor():
    model = OnnxModel(str(STORED / "model.onnx"))
    wanted = np.load(STORED / "answers.npz")["probabilities"]
    assert np.stack(model.predict(FORMS["typed pandas"])["probabilities"]) == pytest.approx(wanted, abs=1e-14)
    assert model.predict(np.ones((2, 8)))["label"].dtype == object
    with pytest.raises(Invalid, match="row 1, column 'price' has no value"):
        model.predict(FRAME.assign(price=pd.NA))
    with pytest.warns(UserWarning, match="rare or unknown text"):
        model.predict(FRAME.assign(town="Graz"))


def test_it_needs_no_optional_package():
    program = f"""
import pathlib, sys
class Absent:
    def find_spec(name, *_):
        if name in ("pandas", "PIL", "onnx", "transformers", "openpyxl", "msgspec"):
            raise ModuleNotFoundError(name)
sys.meta_path.insert(0, Absent)
from polyshare.toolkit.inference import Predictor
print(len(Predictor(pathlib.Path({str(STORED / "model.onnx")!r}), {{}}).predict_file("a.csv", b"1,0,0,4,5,6,7,8")))
"""
    assert subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout == "1\n"
