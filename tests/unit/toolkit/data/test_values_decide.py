"""The values decide whether a column has identifiers, groups or times. Its name only says where to look."""

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, drift, notes, ordinary, patients
from harness.samples.parcels import read
from polyshare.toolkit.data.encoding import columns_of
from polyshare.toolkit.data.report import Unreadable


def trained(folder, frame, **parameters):
    found, report = read(folder, csv(frame), **parameters)
    return columns_of(found.rules["encoding"]), found.split, report


def with_first(frame, name, values):
    return pd.concat([pd.DataFrame({name: values}), frame.reset_index(drop=True)], axis=1)


SORTED = {
    "text": notes(300).sort_values("urgent"),
    "numbers": ordinary().assign(y=lambda frame: np.where(frame.y > 0, "high", "low")).sort_values("y"),
    "a quantity": ordinary().sort_values("y"),
}
COUNTERS = {
    "from 1": np.arange(1, 301),
    "with gaps": np.sort(np.random.default_rng(0).choice(900, 300, replace=False)) + 5000,
    "falling": np.arange(300)[::-1],
    "shuffled": np.random.default_rng(0).permutation(300),
    "with an empty cell": np.where(np.arange(300) == 7, np.nan, np.arange(300)),
}


@pytest.mark.slow
@pytest.mark.parametrize("table", SORTED)
@pytest.mark.parametrize("counter", COUNTERS)
@pytest.mark.parametrize("name", ["id", "No.", "ticket"])
def test_counter_is_left_out_under_any_name(name, counter, table, tmp_path):
    columns, _, report = trained(tmp_path, with_first(SORTED[table], name, COUNTERS[counter]))
    assert name not in columns
    assert f"column {name!r} is a row number or an identifier" in report


@pytest.mark.parametrize("values", [np.arange(300) * 7919, np.arange(300) * 5 // 6], ids=["sparse", "some twice"])
def test_id_beside_a_text_is_left_out(values, tmp_path):
    assert trained(tmp_path, with_first(SORTED["text"], "id", values))[0] == ["note"]


def test_sparse_identifier_beside_a_text_is_named_if_it_gives_away_the_target(tmp_path):
    _, _, report = trained(tmp_path, with_first(SORTED["text"], "ticket", np.arange(300) * 7919))
    assert "the target follows almost exactly from 'ticket'" in report


@pytest.mark.parametrize("name", ["NO", "index", "price"])
def test_whole_measurements_that_hardly_repeat_are_a_feature(name, tmp_path):
    values = np.random.default_rng(0).choice(100_000, 300, replace=False)
    assert name in trained(tmp_path, with_first(ordinary(), name, values))[0]


def test_counter_stays_if_it_is_the_time_the_only_feature_or_a_trend(tmp_path):
    frame = with_first(ordinary(), "dose", np.arange(300))
    assert "dose" in trained(tmp_path, frame, time="dose")[0]
    assert "dose" in trained(tmp_path, frame, numbers="dose")[0]
    assert "day" in trained(tmp_path, frame.rename(columns={"dose": "day"}))[0]
    assert trained(tmp_path, frame.assign(a=None)[["dose", "a", "y"]])[0] == ["dose"]
    columns, _, report = trained(tmp_path, frame.assign(y=frame.y + frame.dose / 20))
    assert "dose" in columns
    assert "column 'dose' counts the rows" in report


@pytest.mark.parametrize("order", [["urgent", "note"], ["note", "urgent"]])
@pytest.mark.parametrize("index", ["numbers", "dates", "two levels"])
def test_table_of_texts_with_the_index_of_pandas_has_a_header(index, order, tmp_path):
    indices = {
        "numbers": range(200),
        "dates": pd.date_range("2024-01-01", periods=200),
        "two levels": pd.MultiIndex.from_arrays([np.arange(200) // 100, np.arange(200)]),
    }
    found, _ = read(tmp_path, notes()[order].set_axis(indices[index]).to_csv())
    assert (found.rules["target"], len(found.train.y)) == ("urgent", 200)


STATES = {
    "words": np.random.default_rng(0).choice(["off", "low", "high"], 300),
    "sorted words": np.repeat(["off", "low", "high"], 100),
    "sorted levels": np.repeat([0, 1, 2], 100),
    "a falling percentage": 100 - np.arange(300) // 5,
    "a rising percentage": np.arange(300) // 10,
    "readings": np.repeat(np.linspace(3.1, 4.2, 30).round(2), 10),
}


@pytest.mark.in_ci("pump", "user")
@pytest.mark.slow
@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("name", ["pump", "battery", "motor", "device", "user", "unit"])
@pytest.mark.parametrize("log", [False, True], ids=["table", "log"])
def test_state_is_read_as_under_any_other_name(log, name, state, tmp_path):
    frame = drift(300) if log else ordinary()
    frame["y"] += np.unique(STATES[state], return_inverse=True)[1]
    columns, _, report = trained(tmp_path, with_first(frame, name, STATES[state]))
    _, _, neutral = trained(tmp_path, with_first(frame, "v1", STATES[state]))
    assert name in columns
    warnings = [[line for line in text.splitlines() if line.startswith("warning")] for text in (report, neutral)]
    assert warnings[0] == [line.replace("v1", name) for line in warnings[1]]


def test_kind_of_patient_is_a_feature(tmp_path):
    kinds = np.random.default_rng(0).choice(["inpatient", "outpatient", "emergency"], 300)
    columns, split, _ = trained(tmp_path, with_first(ordinary(), "patient", kinds))
    assert "patient" in columns
    assert split.is_random


@pytest.mark.parametrize("spelling", ["{}", "P-{:02}"])
def test_numbered_pumps_are_groups(spelling, tmp_path):
    frame = with_first(patients().drop(columns="patient"), "pump", [spelling.format(at // 10) for at in range(300)])
    columns, split, _ = trained(tmp_path, frame)
    assert (split.groups.column, "pump" in columns) == ("pump", False)


def test_engines_are_groups_if_their_cycles_start_again(tmp_path):
    frame = with_first(ordinary().assign(age=np.arange(300) % 30), "unit", np.arange(300) // 30)
    assert trained(tmp_path, frame)[1].groups.column == "unit"


def test_few_codes_are_a_feature_with_a_notice(tmp_path):
    columns, _, report = trained(tmp_path, with_first(ordinary(), "pump", ["P1", "P2", "P3"] * 100))
    assert "pump" in columns
    assert "notice: the score holds only for a known 'pump'; for new ones, use --param group=pump" in report


STAMPS = [
    "%Y%m%d%H",
    "%Y%m%d%H%M",
    "%Y%m%d%H%M%S",
    "%Y%m%d_%H%M%S",
    "%Y%m%dT%H%M%SZ",
    "%Y%m%d %H:%M",
    "%Y-%m-%d %H",
    "%Y-%m-%d %Hh%M",
    "%Y-%m-%d_%H-%M-%S",
    "%Y-%m-%d_%H:%M:%S",
    "%Y_%m_%d_%H_%M",
    "%Y-%m-%d-%H.%M.%S.%f",
    "%Y:%m:%d %H:%M:%S",
    "%d.%m.%Y %H.%M",
    "%Y-%m-%d %H:%M:%S:000",
    "%Y-%m-%d %H:%M:%S +0000 UTC",
    "%Y-%m-%d %H:%M:%S.%f +0100 +01",
    "%Y-%m-%d %H:%M:%S Europe/Vienna",
    "%Y-%m-%dT%H:%M+01:00[Europe/Vienna]",
    "%a %b %d %Y %H:%M:%S GMT+0100 (Central European Standard Time)",
    "%d/%b/%Y:%H:%M:%S +0000",
    "%d%b%Y:%H:%M:%S",
    "%H:%M:%S %d/%m/%Y",
    "%I:%M %p, %b %d %Y",
]


@pytest.mark.slow
@pytest.mark.parametrize("spelling", STAMPS)
def test_timestamp_gives_the_same_features_and_split_in_any_spelling(spelling, tmp_path):
    frame = drift().sample(frac=1, random_state=0).rename(columns={"at": "measured"})
    if "%M" in spelling:
        frame["measured"] += pd.to_timedelta(np.arange(600) % 60, "min")
    expected, _ = read(tmp_path, csv(frame))
    found, _ = read(tmp_path, csv(frame.assign(measured=frame.measured.dt.strftime(spelling))))
    assert np.array_equal(found.train.x, expected.train.x)
    assert np.array_equal(found.split.time.values, expected.split.time.values)


@pytest.mark.parametrize("form", ["csv", "csv with a gap", "parquet"])
def test_date_of_eight_digits_is_a_date(form, tmp_path):
    frame = drift().assign(at=pd.date_range("1998-01-01", periods=600)).rename(columns={"at": "MESS_DATUM"})
    if form != "csv":
        frame.loc[5, "MESS_DATUM"] = None
    digits = frame.assign(MESS_DATUM=pd.to_numeric(frame.MESS_DATUM.dt.strftime("%Y%m%d")))
    found, _ = read(tmp_path, {"a.parquet": digits.to_parquet()} if form == "parquet" else csv(digits))
    assert np.array_equal(found.train.x, read(tmp_path, csv(frame))[0].train.x)
    assert found.split.time.column == "MESS_DATUM"


def test_numbers_that_only_resemble_times_are_numbers(tmp_path):
    chance = np.random.default_rng(0)
    frame = ordinary().assign(a=chance.integers(19_900_101, 20_201_231, 300), b=chance.integers(1e9, 2e9, 300))
    _, split, report = trained(tmp_path, frame)
    assert split.is_random
    assert "numbers (a, b, c, d, age)" in report


@pytest.mark.parametrize("unit", ["s", "ms", "ns"])
def test_unix_times_of_a_log_are_its_time_under_any_name(unit, tmp_path):
    frame = drift()
    frame["at"] = (frame["at"] - pd.Timestamp(0)) // pd.Timedelta(1, unit)
    assert trained(tmp_path, frame)[1].time.column == "at"


def test_year_month_and_day_together_are_the_time_of_a_log(tmp_path):
    frame = drift()
    at = frame.pop("at").dt
    frame = pd.concat([pd.DataFrame({"Year": at.year, "Month": at.month, "Day": at.day}), frame], axis=1)
    [fold] = trained(tmp_path, frame)[1].folds(frame.y.to_numpy(), cross_validate=True)
    assert fold.held_out.tolist() == list(range(480, 600))
    assert trained(tmp_path, frame.sample(frac=1, random_state=0))[1].time is None


def test_index_without_a_name_can_stand_anywhere(tmp_path):
    found, _ = read(tmp_path, csv(notes().assign(**{"": range(200)})[["note", "", "urgent"]]))
    assert (columns_of(found.rules["encoding"]), found.rules["target"]) == (["note"], "urgent")


def test_times_in_an_unknown_spelling_get_a_warning_and_advice(tmp_path):
    frame = with_first(ordinary(), "timestamp", [f"day {at // 24}, hour {at % 24}" for at in range(300)])
    assert "warning: column 'timestamp' seems to have times in an unknown spelling" in trained(tmp_path, frame)[2]
    with pytest.raises(Unreadable, match="split=order"):
        trained(tmp_path, frame, time="timestamp")


def test_time_of_day_can_have_points(tmp_path):
    frame = drift()
    with_colons, with_points = (frame.assign(a=frame["at"].dt.strftime(form)) for form in ("%H:%M:%S", "%H.%M.%S"))
    assert np.array_equal(read(tmp_path, csv(with_points))[0].train.x, read(tmp_path, csv(with_colons))[0].train.x)


@pytest.mark.parametrize("name", ["MRN", "Patient Number", "PatientNo", "patient", "ID_REF"])
def test_random_numbers_of_patients_are_left_out(name, tmp_path):
    values = np.random.default_rng(0).choice(10**7, 300, replace=False)
    assert name not in trained(tmp_path, with_first(ordinary(), name, values))[0]


def test_pumps_that_take_turns_are_held_out_if_their_rows_resemble_each_other(tmp_path):
    frame = patients().rename(columns={"patient": "pump"}).iloc[np.arange(300).reshape(30, 10).T.ravel()]
    _, split, report = trained(tmp_path, frame)
    assert split.groups.column == "pump"
    assert "Confirm with --param group=pump" in report


def test_settings_of_a_step_test_are_a_feature(tmp_path):
    frame = with_first(ordinary(320), "pump", np.repeat([20, 40, 60, 80, 100, 30, 50, 70], 40))
    assert "pump" in trained(tmp_path, frame.assign(y=frame.y + 2 * frame.pump))[0]
