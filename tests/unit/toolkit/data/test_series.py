"""A training that is split by time records its series, and knows the row before each row."""

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, drift, ordinary, two_sites
from harness.samples.parcels import read


@pytest.mark.parametrize("parameters", [{}, {"time": "at"}, {"time": "at", "group": "site"}], ids=str)
def test_rows_of_one_time_are_told_apart_by_their_group(parameters, tmp_path):
    found, _ = read(tmp_path, csv(two_sites()), **parameters)
    assert {name: found.rules["series"][name] for name in ("time", "group")} == {"time": "at", "group": "site"}
    assert found.previous["train"].tolist() == [-1, -1, *range(398)]


def test_hour_beside_the_day_is_no_group_because_the_hour_before_predicts_better(tmp_path):
    log = drift()
    found, _ = read(tmp_path, csv(log.assign(at=log["at"].dt.date, hour=log["at"].dt.hour)), target="y", time="at")
    assert "group" not in found.rules["series"]
    assert found.previous["train"].tolist() == list(range(-1, 599))


def test_test_files_have_a_series_of_their_own(tmp_path):
    log = drift()
    found, _ = read(tmp_path, {"train.csv": csv(log[:500]), "test.csv": csv(log[500:][::-1])})
    assert found.previous["test"].tolist() == [*range(1, 100), -1]


def test_rows_in_order_have_a_previous_row_but_no_recorded_time(tmp_path):
    found, _ = read(tmp_path, csv(ordinary()), split="order")
    assert "series" not in found.rules
    assert np.array_equal(found.previous["train"], np.arange(-1, 299))


def test_random_split_has_no_series(tmp_path):
    found, _ = read(tmp_path, csv(drift()), split="random")
    assert ("series" in found.rules, found.previous) == (False, {})


def test_two_columns_together_can_tell_the_series(tmp_path):
    logs = [drift(100, seed).assign(ward="AB"[seed // 2], bed=["free", "used"][seed % 2]) for seed in range(4)]
    found, _ = read(tmp_path, csv(pd.concat(logs).sort_values("at", kind="stable")), target="y")
    assert found.rules["series"]["group"] == ["ward", "bed"]
    assert found.previous["train"].tolist() == [-1] * 4 + list(range(396))


@pytest.mark.parametrize("parameters", [{}, {"time": "at"}], ids=str)
def test_each_machines_file_is_a_series_of_its_own(parameters, tmp_path):
    logs = {
        f"press-{seed}.csv": csv(drift(100, seed).assign(y=lambda log, seed=seed: log["y"] + 50 * seed))
        for seed in range(6)
    }
    found, _ = read(tmp_path, logs, target="y", **parameters)
    assert found.rules["series"]["by_file"]
    assert found.previous["train"].tolist() == [-1 if row % 100 == 0 else row - 1 for row in range(600)]


def test_files_that_continue_each_other_are_one_series(tmp_path):
    log = drift()
    found, _ = read(
        tmp_path, {f"{at}.csv": csv(log[at : at + 100]) for at in range(0, 600, 100)}, target="y", time="at"
    )
    assert "by_file" not in found.rules["series"]
    assert found.previous["train"].tolist() == list(range(-1, 599))
