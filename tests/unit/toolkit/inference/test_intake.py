"""What the predictor says about unusual inputs, and what it refuses. test_contract.py compares the answers."""

import io
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from harness.samples.echo_model import echo_model
from polyshare.toolkit.inference import Predictor, Refused, TooManyRows
from polyshare.toolkit.inference.session import RuntimeSession

SENSORS = [{"column": "heat", "missing": 20.0, "bounds": [10, 40]}, {"column": "damp", "bounds": [0, 1]}]


@pytest.fixture
def echo(tmp_path):
    def make(encoding):
        path = echo_model(tmp_path / "m", X=("float64", len(encoding)))
        return Predictor(path, {"encoding": encoding, "target": "y"})

    return make


def categories(*texts, **more):
    return [{"column": "kind", "equals": text} | more.get(text, {}) for text in texts]


def x_of(answers):
    return answers.outputs["X_out"].tolist()


READINGS = [[20.0, 0.5], [1e6, 0.5], [41.0, 0.5], [-150.0, 0.5]]
FRAME = pd.DataFrame(READINGS, columns=["heat", "damp"])


@pytest.mark.parametrize(
    "data", [READINGS, np.array(READINGS), {"X": READINGS}, FRAME, FRAME.to_dict("records")], ids=type
)
def test_far_values_are_answered_named_and_counted(echo, data):
    answers = echo(SENSORS).predict(data)
    assert (x_of(answers), answers.far_values) == (READINGS, {"heat": 2})
    (notice,) = answers.notices
    assert notice.startswith("notice: 2 values far outside the training's range of 10 to 40, in rows 2, 4; first in")
    assert notice.endswith("row 2, column 'heat'")


@pytest.mark.parametrize("code", [-999, -99.9, 65535, float(np.float32(999.9)), -3.4e38])
@pytest.mark.parametrize("form", [np.array, lambda rows: pd.DataFrame(rows, columns=FRAME.columns)])
def test_error_code_is_refused_with_both_ways_out(echo, code, form):
    model, rows = echo(SENSORS), form([[30, 0.5], [code, 0.5]])
    with pytest.raises(Refused, match=r"row 2, column 'heat' has .* error code") as refusal:
        model.predict(rows)
    missing, valid = re.search(r"missing=(\S+), .*valid=(\S+)", str(refusal.value)).groups()
    assert x_of(model.predict(rows, {"missing": missing})) == [[30, 0.5], [20, 0.5]]
    assert x_of(model.predict(rows, {"valid": valid})) == [[30, 0.5], [code, 0.5]]


def test_error_code_is_refused_in_an_input_of_its_own(tmp_path):
    observed = {"takes": "raw", "reason": "", "columns": [{"name": "heat", "bounds": [10, 40]}]}
    model = Predictor(echo_model(tmp_path / "m", heat=("float64", 1), town=("string", 1)), {"preprocessing": observed})
    assert len(model.predict({"heat": 612, "town": "Graz"}).notices) == 1
    with pytest.raises(Refused, match="error code"):
        model.predict({"heat": -999, "town": "Graz"})


def test_series_of_another_column_is_refused(echo):
    model = echo(SENSORS[:1])
    assert x_of(model.predict(pd.Series([21.0]))) == x_of(model.predict(pd.Series([21.0], name="heat"))) == [[21]]
    with pytest.raises(Refused, match="named 'damp', but the model takes 'heat'"):
        model.predict(pd.Series([21.0], name="damp"))


@pytest.mark.parametrize(
    ("columns", "cells"),
    [("12", "7,1,2"), ("12", "1,2"), ("12", "7,1,2,9"), ("02", "1,7,2"), ("10", "2,1"), ("ab", "1,2")],
)
def test_table_without_a_header_is_not_shifted(tmp_path, columns, cells):
    rules = {"encoding": [{"column": name} for name in columns]}
    model = Predictor(echo_model(tmp_path / "m", X=("float64", 2)), rules)
    assert x_of(model.predict_file("a.csv", cells.encode())) == [[1, 2]]


def test_further_column_of_unknown_place_is_refused(echo):
    with pytest.raises(Refused, match="no header and 3 columns, not 2"):
        echo(SENSORS).predict_file("a.csv", b"17,20,0.5\n")


def test_far_values_of_a_long_file_have_one_notice(echo):
    answers = echo(SENSORS).predict_file("a.csv", b"heat,damp\n" + (b"20,0.5\n" * 19_999 + b"-150,0.5\n") * 12)
    lines = ", ".join(str(20_000 * part + 1) for part in range(1, 11))
    assert answers.notices == [
        f"notice: 12 values far outside the training's range of 10 to 40, in lines {lines} and 2 more; "
        "first in a.csv, line 20001, column 'heat'"
    ]


@pytest.mark.parametrize("form", [list, pd.DataFrame])
def test_far_dates_and_lost_zones_are_named(echo, form):
    model = echo([{"column": "at", "time": "days", "zone": "Europe/Vienna", "years": [2024, 2025]}])
    rows = [{"at": at} for at in ("2031-01-01T08:00Z", "1995-01-01T00:00Z", "2024-06-01T08:00")]
    assert model.predict(form(rows)).notices == [
        "notice: 1 value far outside the training's range of 2024 to 2025; first in the table, row 2, column 'at'",
        "notice: 1 time without a zone, counted as the local time of the training (Europe/Vienna); first in the table, "
        "row 3, column 'at'",
    ]
    with pytest.raises(Refused, match="may be a Unix time"):
        model.predict(form([{"at": 1718267340000}]))


def test_parameters_that_would_have_no_effect_are_named(echo):
    model = echo(SENSORS)
    with pytest.raises(Refused, match="names the column 'heet'"):
        model.predict(FRAME[:1], {"missing": "heet:99"})
    assert "field 'missing' beside" in model.predict({"inputs": {"X": READINGS[:1]}, "missing": "20"}).notices[0]
    with pytest.raises(Refused, match="missing is a list"):
        model.predict(FRAME, {"missing": '{"heat": 99}'})


def test_arrays_get_the_rules_for_missing_values(echo):
    model, array = echo(SENSORS), np.array([[-999, 0.5], [np.nan, 0.5]])
    assert x_of(model.predict(array, {"missing": "-999"})) == [[20, 0.5]] * 2
    assert x_of(model.predict(np.ma.masked_equal(array, -999))) == [[20, 0.5]] * 2
    assert array[0, 0] == -999


def test_numbers_that_can_be_cells_or_features_are_refused(echo):
    model = echo([*categories("1", "2"), {"column": "size"}])  # with the target, the training had three columns too
    with pytest.raises(Refused, match=r"name the columns \(kind, size\), or name the input"):
        model.predict([[1, 0, 5]])
    assert x_of(model.predict([[1, 5]])) == x_of(model.predict({"X": [[1, 0, 5]]})) == [[1, 0, 5]]


@pytest.mark.parametrize(
    ("known", "cell", "position"),
    [
        (["007", "12"], 7, 0),
        (["007", "12"], "7.0", 0),
        (["0", "1"], True, 1),
        (["FALSE", "TRUE"], 0.0, 0),
        (["1.234", "2"], 1.234, 0),
        (["2024-01-31", "soon"], pd.Timestamp("2024-01-31"), 0),
        (["1.1", "2"], "1.10", None),
        (["07", "007"], 7, None),
    ],
)
def test_a_category_keeps_its_meaning_in_another_type(echo, known, cell, position):
    answers = echo(categories(*known)).predict({"kind": cell})
    assert x_of(answers) == [[at == position for at in range(2)]]
    assert bool(answers.notices) == (position is None)


def test_a_category_keeps_its_meaning_in_an_input_of_texts(tmp_path):
    rules = {"texts": {"code": [{"empty": ""}]}, "categories": {"code": [["007", "12"]]}}
    model = Predictor(echo_model(tmp_path / "m", code=("string",)), rules)
    assert model.predict({"code": [7, 12.0, "x"]}).outputs["code_out"].tolist() == ["007", "12", "x"]


def test_a_gap_is_the_category_none_only_if_the_training_had_no_gaps(echo):
    row, stated = {"kind": np.nan}, {"empty_rows": "true"}
    answers = echo(categories("None", "alpha", **{"None": {"missing": 1.0}})).predict(row, stated)
    assert x_of(answers) == [[1, 0]]
    assert "read as the category 'None'" in answers.notices[0]
    answers = echo(categories("None", "alpha")).predict(row, stated)
    assert x_of(answers) == [[0, 0]]
    assert "keep_default_na=False" in answers.notices[0]


def test_columns_can_be_in_an_index_or_nested(echo):
    assert x_of(echo(SENSORS).predict(FRAME[:1].set_index("heat"))) == READINGS[:1]
    nested = echo([{"column": "air.heat"}, {"column": "damp"}])
    assert x_of(nested.predict({"air": {"heat": 3}, "damp": 4, "earlier": [{"damp": 5}]})) == [[3, 4]]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({"heat": 1, "earlier": [{"heat": 2, "damp": 3}]}, "has no column 'damp'"),
        ({"heat": [1, 2], "damp": 3}, "column 'heat' is a list"),
        ({"heat": [1, 2], "damp": [3]}, "different lengths"),
        (pd.Series({"warmth": 1, "wetness": 2}), "has no column 'heat'"),
        ({"instances": READINGS, "inputs": READINGS}, "only one of these"),
        ({"inputs": READINGS, "params": {"dates": "dmy"}}, "'params' is not read"),
        ({"columns": ["heat", "heat"], "data": READINGS}, "the same name"),
        ({1, 2}, "has a set in the place of a number"),
        ([Path("a.csv"), Path("b.csv")], "or pass one Path"),
        ([[]], "row 1 has no cells"),
        (io.StringIO("heat,damp"), "an open file"),
        (FRAME.to_json() * 9, "such as json.loads"),
        ("a" * 999, "no file or folder"),
    ],
    ids=range(13),
)
def test_refusal_names_the_cause(echo, data, message):
    with pytest.raises(Refused, match=message):
        echo(SENSORS).predict(data, paths=True)


def test_too_many_rows_are_refused_before_the_model_runs(echo, monkeypatch):
    model = echo(SENSORS)
    csv = FRAME.to_csv(index=False).encode()
    assert len(model.predict_file("a.csv", csv, most_rows=4)) == len(model.predict(FRAME, most_rows=4)) == 4
    monkeypatch.delattr(RuntimeSession, "run")
    for data in (READINGS, np.array(READINGS), {"X": READINGS}, FRAME, FRAME.to_dict("list"), FRAME.to_dict("records")):
        with pytest.raises(TooManyRows):
            model.predict(data, most_rows=3)
    for name, content in (("a.csv", csv), ("a.jsonl", FRAME.to_json(orient="records", lines=True).encode())):
        with pytest.raises(TooManyRows):
            model.predict_file(name, content, most_rows=3)


def test_rows_with_different_fields_are_answered_or_refused_at_once(echo):
    rows = [{"heat": 20, "damp": 0.5, f"key {at}": 1} for at in range(50_000)]  # as a table, 2.5 billion cells
    assert len(echo(SENSORS).predict(rows)) == len(rows)
    with pytest.raises(Refused, match="too many different fields"):
        echo(SENSORS).predict_file("a.jsonl", "\n".join(map(str, rows)).replace("'", '"').encode())


def test_bytes_are_not_taken_for_scaled_pixels(tmp_path):
    model = Predictor(echo_model(tmp_path / "m", X=("float32", 3, 2, 2)), {"ranges": {"X": [0, 1]}})
    with pytest.raises(Refused, match="pixels of at most 1"):
        model.predict(np.full((1, 3, 2, 2), 200, np.uint8))
