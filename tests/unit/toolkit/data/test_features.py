"""Times of day and free text become features, and misleading columns get a warning with a parameter."""

import re

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, meter, notes, ordinary
from harness.samples.parcels import read, text, write
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.report import ReadingReport, Unreadable


def as_in_run(folder, trained, data):
    signature = {"inputs": [{"name": "X", "dtype": "float64", "shape": [None, None]}], **trained.rules}
    return (
        Reader.of(signature, ReadingReport())
        .read(Source("a.csv", write(folder, {"a.csv": data}) / "a.csv"))
        .arrays["X"]
    )


def advice(report):
    """The parameter that the report's warning suggests."""
    return dict([re.search(r"warning: .*--param (\w+)=([^ )\n]+)", report).groups()])


def refusal_advice(folder, frame):
    """The first parameter that the refusal of a training suggests."""
    with pytest.raises(Unreadable) as refusal:
        read(folder, csv(frame))
    return dict([re.search(r"--param (\w+)=(\S+)\. ", str(refusal.value)).groups()])


@pytest.mark.parametrize(
    "spelling", ["%Y-%m-%d %H:%M:%S", "%m/%d/%Y %I:%M %p", "%Y-%m-%dT%H:%MZ", "%H:%M", "%I:%M:%S %p"]
)
def test_daily_cycle_can_be_learnt_by_a_linear_model(spelling, tmp_path):
    frame = meter()
    frame["at"] = frame["at"].dt.strftime(spelling)
    trained, _ = read(tmp_path, csv(frame))
    x = np.column_stack([trained.train.x - trained.train.x.mean(axis=0), np.ones(len(frame))])
    errors = x @ np.linalg.lstsq(x, frame.load)[0] - frame.load
    assert errors.var() < 0.1 * frame.load.var()
    assert np.array_equal(as_in_run(tmp_path, trained, csv(frame)), trained.train.x)


@pytest.mark.parametrize(
    ("step", "count", "cycles"),
    [
        ("10min", 100, set()),
        ("h", 100, {"hour"}),
        ("D", 100, {"weekday"}),
        ("W", 100, {"month"}),
        ("MS", 30, {"month"}),
    ],
)
def test_only_cycles_that_the_data_go_round_are_features(step, count, cycles, tmp_path):
    frame = pd.DataFrame({"at": pd.date_range("2024-01-01", periods=count, freq=step), "y": ordinary(count).y})
    assert {one["time"] for one in read(tmp_path, csv(frame))[0].rules["encoding"] if "wave" in one} == cycles


def test_wrong_time_of_day_is_an_error(tmp_path):
    frame = meter()
    trained, _ = read(tmp_path, csv(frame.assign(at=frame["at"].dt.strftime("%H:%M"))))
    with pytest.raises(Unreadable, match="line 3, column 'at' is not a time of day"):
        as_in_run(tmp_path, trained, "at,load\n17:30,1\nnoon,1\n")


def test_words_get_their_tf_idf_weights(tmp_path):
    data = 'note,y\n"Pump, PUMP: hot",a\npump ｃｏｌｄ,b\nhot 水泵 secret,a\n水 cold pump,b\n,b\n'
    trained, _ = read(tmp_path, data, texts="note")
    assert [one["word"] for one in trained.rules["encoding"]] == ["cold", "hot", "pump", "水"]
    hot, pump = 1 + np.log(6 / 3), (1 + np.log(2)) * (1 + np.log(6 / 4))
    assert trained.train.x[0] == pytest.approx(np.array([0, hot, pump, 0]) / np.hypot(hot, pump), abs=1e-4)
    assert not trained.train.x[4].any()


def test_free_text_is_found_beside_other_columns_and_read_again_in_the_same_way(tmp_path):
    frame = notes(2100)
    frame.insert(1, "size", ordinary(2100).a)
    frame.insert(0, "Full name", [f"Mr. John {number % 700}son" for number in range(2100)])
    trained, report = read(tmp_path, {"a.csv": csv(frame[:50]), "b.csv": csv(frame[50:])})
    assert "from numbers (size), texts (note)" in report
    assert np.array_equal(as_in_run(tmp_path, trained, csv(frame)), trained.train.x)


def test_label_before_the_text_is_the_target(tmp_path):
    assert read(tmp_path, csv(notes()[["urgent", "note"]]))[0].rules["target"] == "urgent"


GIVEAWAYS = {
    "other unit": lambda frame: frame.assign(copy=frame.y * 1.8 + 32),
    "its exponential": lambda frame: frame.assign(copy=np.exp(frame.y)),
    "the rest of a sum": lambda frame: frame.assign(copy=frame.y - frame.a),
    "name of the class": lambda frame: frame.assign(copy=np.where(frame.y > 0, "ill", "well"), y=1 * (frame.y > 0)),
    "filled in afterwards": lambda frame: frame.assign(copy=frame.d.where(frame.y > 1), y=1 * (frame.y > 1)),
}


@pytest.mark.parametrize("name", GIVEAWAYS)
def test_column_that_gives_away_the_target_is_named(name, tmp_path):
    data = csv(GIVEAWAYS[name](ordinary()))
    parameters = advice(read(tmp_path, data, target="y")[1])
    assert "copy" in parameters["drop"].split(",")
    assert "warning" not in read(tmp_path, data, target="y", **parameters)[1]


@pytest.mark.parametrize("code", [-999, -9999, -200, 9999.9, 999, -99.9, 65535])
@pytest.mark.parametrize("column", ["a", "y"])
def test_code_for_a_missing_value_is_refused_until_it_is_stated(code, column, tmp_path):
    frame = ordinary()
    frame.loc[::25, column] = code
    frame.loc[1:9, "town"] = "NA"
    parameters = refusal_advice(tmp_path, frame)
    assert parameters == {"missing": str(code)}
    mended, report = read(tmp_path, csv(frame), **parameters)
    assert "warning" not in report
    assert max(np.abs(mended.train.x).max(), np.abs(mended.train.y).max()) < 70
    assert {"column": "town", "equals": "NA"} not in mended.rules["encoding"]


def test_price_of_999_among_other_prices_is_no_code(tmp_path):
    assert "warning" not in read(tmp_path, csv(ordinary().assign(a=[199, 499, 699, 999] * 75)))[1]


def vitals():
    """99 is a code among the scores of pain, and an ordinary pulse."""
    frame = ordinary().rename(columns={"a": "pain", "b": "pulse"})
    return frame.assign(pain=[1, 4, 7, 2, 99] * 60, pulse=[99, 62, 75, 120] * 75)


def test_code_is_advised_and_applied_only_in_its_column(tmp_path):
    frame = vitals()
    frame.loc[1:9, "town"] = "NA"
    parameters = refusal_advice(tmp_path, frame)
    assert parameters == {"missing": "pain:99"}
    trained, report = read(tmp_path, csv(frame), **parameters)
    assert "warning" not in report
    assert (set(trained.train.x[:, 0]), trained.train.x[:, 1].tolist()) == ({1, 2, 3, 4, 7}, frame.pulse.tolist())
    assert {"column": "town", "equals": "NA"} not in trained.rules["encoding"]
    assert np.array_equal(as_in_run(tmp_path, trained, csv(frame.rename(columns=str.upper))), trained.train.x)


def test_word_and_label_can_be_missing_in_one_column(tmp_path):
    frame = vitals().assign(c=["lost", "found", "kept"] * 100, d=["lost", "won"] * 150, y=[99, 1.5, 2.5] * 100)
    trained, _ = read(tmp_path, csv(frame), missing="d:lost,y:99", valid="99")
    categories = [(one["column"], one["equals"]) for one in trained.rules["encoding"] if one["column"] in "cd"]
    assert (categories, len(trained.train.y)) == ([("c", "found"), ("c", "kept"), ("d", "won")], 200)
    assert trained.train.x[:, 0].max() == 99


def test_mistakes_in_the_parameter_missing_are_named(tmp_path):
    assert "warning: missing=99 also applies to 'pulse' (75 rows)" in read(tmp_path, csv(vitals()), missing="99")[1]
    with pytest.raises(Unreadable, match="missing=pian:99 has no effect"):
        read(tmp_path, csv(vitals()), missing="pian:99")


def test_number_that_looks_like_a_code_can_be_a_real_value_for_good(tmp_path):
    frame = ordinary()
    frame.loc[::25, "a"] = 999
    trained, _ = read(tmp_path, csv(frame), valid="999")
    assert as_in_run(tmp_path, trained, csv(frame))[:, 0].max() == 999
    with pytest.raises(Unreadable, match="has -999, which looks like an error code"):
        as_in_run(tmp_path, trained, csv(frame.replace(999, -999)))


def test_single_small_extreme_is_no_code(tmp_path):
    assert read(tmp_path, csv(ordinary().assign(a=[99, *range(1, 24), *[0] * 276])))[0].train.x.max() == 99


def test_column_that_is_named_like_a_target_must_be_chosen_or_ruled_out(tmp_path):
    content = csv(ordinary().rename(columns={"town": "class"}))
    with pytest.raises(Unreadable, match="target=y or target=class"):
        read(tmp_path, content)
    assert read(tmp_path, content, target="y")[0].rules["target"] == "y"


def test_word_with_a_colon_is_missing_in_every_column(tmp_path):
    _, report = read(tmp_path, csv(ordinary().assign(a=[1.5, 2.5, "Err:502"] * 100)), missing="Err:502")
    assert "100 missing values" in report
    assert "warning" not in report


@pytest.mark.parametrize(("other", "filling"), [("beta", 1.0), ("", None)])
def test_category_that_pandas_loses_stands_for_gaps_unless_the_training_has_some(other, filling, tmp_path):
    rows = [[drug, at % 7, at % 2] for at, drug in enumerate(["None", "alpha", other] * 20)]
    encoding = read(tmp_path, text(rows, ["drug", "age", "y"]))[0].rules["encoding"]
    assert [feature.get("missing") for feature in encoding if feature.get("equals") == "None"] == [filling]
