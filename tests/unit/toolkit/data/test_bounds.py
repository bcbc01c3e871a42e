"""A training records bounds that show a broken sensor, and neither reveal extremes nor mark ordinary values."""

import math

import numpy as np
import pytest

from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.training import ranges

DRAWS = {
    "normal": lambda chance, count: chance.normal(25, 5, count),
    "around zero": lambda chance, count: chance.standard_t(3, count) / 100,
    "incomes": lambda chance, count: chance.lognormal(10, 1, count),
    "losses": lambda chance, count: -chance.lognormal(5, 1, count),
    "heavy tail": lambda chance, count: chance.pareto(1.5, count),
    "counts": lambda chance, count: chance.poisson(0.3, count).astype(float),
    "rare flag": lambda chance, count: (chance.random(count) < 0.002).astype(float),
    "mostly zero": lambda chance, count: (chance.random(count) < 0.01) * chance.lognormal(8, 1, count),
    "constant": lambda chance, count: np.full(count, 230.0),
    "rounding errors": lambda chance, count: 0.3 + chance.integers(0, 2, count) * 5e-17,
}


def bounded(values, name="a", **feature):
    (found,) = ranges.with_bounds([{"column": name, **feature}], np.array(values, float)[:, np.newaxis])
    return found


def far(feature, values):
    low, high = bounds.usual_limits(feature)
    return (np.asarray(values) < low) | (np.asarray(values) > high)


@pytest.mark.parametrize("name", DRAWS)
@pytest.mark.parametrize(("count", "share"), [(12, 0.04), (100, 0.012), (5000, 0.002)])
def test_ordinary_values_are_rarely_far(name, count, share):
    chance = np.random.default_rng(count)
    own, new = [], []
    for _ in range(30):
        values = DRAWS[name](chance, count)
        feature = bounded(values)
        own.append(far(feature, values).mean())
        new.append(far(feature, DRAWS[name](chance, 1000).astype(np.float32)).mean())
    assert max(np.mean(own), np.mean(new)) <= share


@pytest.mark.parametrize("count", [10, 100, 5000])
@pytest.mark.parametrize(("low", "high"), [(10, 40), (-35, 45), (-4, 120), (20, 1200), (21, 21), (270, 310)])
@pytest.mark.parametrize("broken", [0, 0.05])
def test_broken_thermometer_is_far_even_if_it_failed_in_the_training(count, low, high, broken):
    values = np.random.default_rng(0).uniform(low, high, count)
    values = np.append(values, [65535, -999] * int(broken * count))
    assert far(bounded(values), [65535, -999, math.inf, low, high]).tolist() == [True, True, True, False, False]


def test_code_in_most_rows_is_an_ordinary_value():
    assert not far(bounded([*range(20), *[999] * 200]), 999)


@pytest.mark.parametrize("count", [20, 300, 200_000])
def test_bounds_are_round_and_independent_of_the_extremes(count):
    values = np.linspace(31_234.5, 78_765.4, count)
    assert bounded(values)["bounds"] == [30_000, 80_000]
    assert bounded([*values, 9_876_543, 1_234_567, -5, 17])["bounds"] == [30_000, 80_000]


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("few", [*range(9), *[math.nan] * 50]),
        ("huge", np.linspace(1e308, 1.79e308, 100)),
    ],
)
def test_tiny_and_huge_columns_have_no_bounds(name, values):
    assert bounds.usual_limits(bounded(values, name)) == (-math.inf, math.inf)


@pytest.mark.parametrize(("name", "values"), [("seen", 1.7e12 + 60 * np.arange(100)), ("day", np.arange(100))])
def test_clock_is_far_only_in_another_unit(name, values):
    later = values[-1] + 50 * np.ptp(values)
    assert far(bounded(values, name), [later, 1000 * values[-1]]).tolist() == [False, True]


def test_dates_get_their_years_without_the_extremes():
    days = [0, *range(19_730, 20_300), 60_000]  # from January 2024 to July 2025
    feature = bounded(days, time="days")
    earliest, latest = bounds.limits_of_days(feature)
    assert feature["years"] == [2024, 2025]
    assert 0 < earliest < 19_730 < 20_300 + 9 * 365 < latest < 60_000


def test_further_training_widens_the_bounds_of_its_base():
    assert bounded(np.linspace(30, 70, 100), bounds=[10.0, 40.0])["bounds"] == [10, 70]
