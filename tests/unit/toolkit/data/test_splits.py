"""A model is validated on rows like those that it will meet, and ordinary tables get no warning."""

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, drift, ordinary, patients
from harness.samples.parcels import read
from polyshare.toolkit.data.report import Unreadable


def folds_of(folder, frame, **parameters):
    """The folds as pairs of frames, and the report with the description of the split."""
    found, report = read(folder, csv(frame), **parameters)
    folds = found.split.folds(found.train.y, cross_validate=True)
    pairs = [(frame.iloc[fold.trained], frame.iloc[fold.held_out]) for fold in folds]
    return pairs, f"{report}\nvalidation: {found.split.describe(folds)}"


def shuffled(frame):
    return frame.sample(frac=1, random_state=0)


TIMES = {
    "ISO": lambda at: at,
    "American": lambda at: at.dt.strftime("%m/%d/%Y %I:%M %p"),
    "German": lambda at: at.dt.strftime("%d.%m.%Y %H:%M"),
    "with a zone": lambda at: at.dt.strftime("%Y-%m-%dT%H:%M:%S+01:00"),
    "Unix": lambda at: (at - pd.Timestamp(0)) // pd.Timedelta("1s"),
}


@pytest.mark.parametrize("spelling", TIMES)
@pytest.mark.parametrize("parameters", [{}, {"drop": "timestamp"}, {"time": "Timestamp"}], ids=str)
def test_rows_in_time_are_validated_on_the_latest(spelling, parameters, tmp_path):
    frame = shuffled(drift()).rename(columns={"at": "timestamp"})
    frame["timestamp"] = TIMES[spelling](frame.timestamp)
    [(trained, held_out)], report = folds_of(tmp_path, frame, **parameters)
    assert (sorted(trained.index), sorted(held_out.index)) == (list(range(480)), list(range(480, 600)))
    assert "validation: the latest 120 rows by 'timestamp'" in report
    assert "warning" not in report


@pytest.mark.parametrize("name", ["patient", "Subject#", "machine_id", "ID", "deviceName"])
def test_rows_of_a_named_group_stay_together(name, tmp_path):
    frame = shuffled(patients()).rename(columns={"patient": name})
    folds, report = folds_of(tmp_path, frame)
    assert all(set(trained[name]).isdisjoint(held_out[name]) for trained, held_out in folds)
    assert sorted(np.concatenate([held_out.index for _, held_out in folds])) == list(range(300))
    assert f"each {name!r} held out as a whole, in 5-fold cross-validation" in report
    assert "features: 4 from numbers (a, b, c, d)" in report


def test_patients_are_held_out_and_not_only_their_sessions(tmp_path):
    frame = patients()
    frame.insert(0, "session_id", np.arange(300) // 2)
    folds, report = folds_of(tmp_path, frame)
    assert all(set(trained.patient).isdisjoint(held_out.patient) for trained, held_out in folds)
    assert "warning" not in report
    frame.insert(0, "device id", np.arange(300) % 40)
    assert "warning: the score holds only for a known 'device id'" in folds_of(tmp_path, frame)[1]
    assert '--param group="device id"' in folds_of(tmp_path, frame)[1]


def test_time_of_a_log_wins_over_another_date_even_if_the_newest_row_is_first(tmp_path):
    frame = drift()[::-1]
    frame.insert(0, "installed", pd.to_datetime(np.arange(600) % 9, unit="D"))
    assert "the latest 120 rows by 'at'" in folds_of(tmp_path, frame)[1]


def test_time_and_groups_together_get_the_safest_split_until_a_parameter_decides(tmp_path):
    frame = patients()
    frame.insert(0, "day", np.tile(pd.date_range("2024-01-01", periods=10), 30))
    folds, report = folds_of(tmp_path, frame)
    for trained, held_out in folds:
        assert trained.day.max() < held_out.day.min()
        assert set(trained.patient).isdisjoint(held_out.patient)
    assert "--param time=day" in report
    [(trained, held_out)], report = folds_of(tmp_path, frame, time="day")
    assert set(trained.patient) == set(held_out.patient)
    assert "notice: the score holds only for a known 'patient'" in report
    assert "warning" not in report


def test_groups_under_any_name_are_found_by_their_resemblance(tmp_path):
    frame = patients().rename(columns={"patient": "v1"})
    folds, report = folds_of(tmp_path, frame)
    assert all(set(trained.v1).isdisjoint(held_out.v1) for trained, held_out in folds)
    assert "Confirm with --param group=v1" in report
    assert "resemble" not in folds_of(tmp_path, frame, group="v1")[1]


@pytest.mark.parametrize(
    "frame", [drift().drop(columns="at"), patients().drop(columns="patient")], ids=["log", "visits"]
)
def test_related_rows_without_a_column_are_held_out_in_blocks_with_a_warning(frame, tmp_path):
    folds, report = folds_of(tmp_path, frame)
    assert all(np.count_nonzero(np.diff(held_out.index) > 1) <= 1 for _, held_out in folds)
    assert "warning: neighbouring rows resemble each other" in report
    [(_, held_out)], report = folds_of(tmp_path, frame, split="order")
    assert list(held_out.index) == list(frame.index[-len(frame) // 5 :])
    assert "warning" not in report


def test_log_without_times_is_recognised_even_if_its_features_predict_the_target(tmp_path):
    frame = ordinary(1500)[[*"abc"]].rolling(10, min_periods=1).mean()
    frame["y"] = frame.a + frame.b + ordinary(1500).d / 10
    assert "warning: neighbouring rows resemble each other" in folds_of(tmp_path, frame)[1]


ORDINARY = {
    "as drawn": lambda frame: frame,
    "sorted by the target": lambda frame: frame.sort_values("y"),
    "sorted by its class": lambda frame: frame.assign(y=pd.qcut(frame.y, 3, labels=list("lmh"))).sort_values("y"),
    "sorted by a feature": lambda frame: frame.sort_values("a"),
    "sorted by a category": lambda frame: frame.sort_values("town"),
    "sorted by whole numbers": lambda frame: frame.sort_values("age"),
    "with each row twice": lambda frame: frame.loc[frame.index.repeat(2)],
    "years of cars": lambda frame: frame.rename(columns={"age": "year"}).eval("year = year + 1950"),
    "readings of a sensor": lambda frame: frame.rename(columns={"age": "sensor"}),
    "birthdays": lambda frame: frame.assign(age=pd.to_datetime(frame.age, unit="D")).rename(columns={"age": "born"}),
}


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", ORDINARY)
def test_ordinary_table_is_cross_validated_without_a_warning(name, seed, tmp_path):
    _, report = folds_of(tmp_path, ORDINARY[name](ordinary(seed=seed)))
    assert "at random, in 5-fold cross-validation" in report
    assert "warning" not in report


def test_large_table_holds_out_a_tenth_of_each_class(tmp_path):
    frame = ordinary(3000).assign(y=["rare"] * 100 + ["usual"] * 2900)
    [(_, held_out)], _ = folds_of(tmp_path, shuffled(frame))
    assert held_out.y.value_counts().to_dict() == {"usual": 290, "rare": 10}


def test_parameter_split_overrules_the_data(tmp_path):
    assert "at random" in folds_of(tmp_path, drift(), split="random")[1]
    assert folds_of(tmp_path, drift(), split="none")[0] == []


def test_users_own_test_rows_of_known_patients_get_a_warning(tmp_path):
    frame = patients()
    assert (
        "150 of 150 test rows share" in read(tmp_path, {"train.csv": csv(frame[::2]), "test.csv": csv(frame[1::2])})[1]
    )
    assert "warning" not in read(tmp_path, {"train.csv": csv(frame[:200]), "test.csv": csv(frame[200:])})[1]


def test_users_own_test_rows_from_the_middle_of_a_log_get_a_warning(tmp_path):
    frame = drift()
    assert "test rows lie between" in read(tmp_path, {"train.csv": csv(frame[::2]), "test.csv": csv(frame[1::2])})[1]
    assert "warning" not in read(tmp_path, {"train.csv": csv(frame[:400]), "test.csv": csv(frame[400:])})[1]
    unrelated = ordinary(600).assign(age=frame["at"])
    assert "warning" not in read(tmp_path, {"train.csv": csv(unrelated[::2]), "test.csv": csv(unrelated[1::2])})[1]


def test_unnamed_groups_beside_a_time_get_a_warning(tmp_path):
    frame = patients().rename(columns={"patient": "v1"})
    frame.insert(0, "day", np.tile(pd.date_range("2024-01-01", periods=10), 30))
    assert "Use --param group=v1, or time=day" in folds_of(tmp_path, frame)[1]


def test_parameters_of_the_split_are_not_stored_with_the_model(tmp_path):
    found, _ = read(tmp_path, csv(drift()), time="at", task="regression", dates="ymd")
    assert found.rules["reading"]["parameters"] == {"dates": "ymd"}


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"time": "when"}, "has no column 'when'"),
        ({"time": "town"}, "time needs a column of dates or numbers"),
        ({"time": "one"}, "two or more different times"),
        ({"group": "one"}, "needs two or more groups"),
        ({"group": "town", "split": "random"}, "exclude split"),
        ({"split": "time"}, "split is random, order, blocks or none, not 'time'"),
    ],
)
def test_impossible_split_is_an_error(parameters, message, tmp_path):
    with pytest.raises(Unreadable, match=message):
        read(tmp_path, csv(ordinary().assign(one=1)), target="y", **parameters)
