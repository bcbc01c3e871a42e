"""A value keeps its unit, and a training's decisions hold for later rows."""

import datetime

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from harness.predictions.encoded import inputs
from harness.samples.parcels import read
from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells import durations
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.training.dataset import Dataset

START = 1_735_689_600  # 2025-01-01, in UTC
NEW_KEYS = ("separator", "marks", "durations", "unix_times", "below_header")


def rules_of(folder, cells, separator=",", top="", **parameters):
    lines = (f"{cell}{separator}{at * 7 % 31 + 0.5}\n" for at, cell in enumerate(cells))
    return read(folder, f"a{separator}y\n{top}{''.join(lines)}", **parameters)[0].rules


def of_format_5(rules):
    return {**rules, "reading": {key: value for key, value in rules["reading"].items() if key not in NEW_KEYS}}


def first_values(rules, data, report=None, **parameters):
    data = ("new.csv", data.encode()) if isinstance(data, str) else data
    return inputs(rules, data, report, **parameters)[:, 0].tolist()


def parquet(unit, seconds):
    frame = pd.DataFrame({"a": pd.to_timedelta(seconds, unit="s").as_unit(unit), "y": np.sin(seconds)})
    return frame.to_parquet()


@pytest.fixture
def clock(tmp_path):
    return rules_of(tmp_path, START + 3600 * np.arange(50))


@pytest.mark.parametrize("data", [[{"a": START * 1000}], f"a\n{START}\n{START * 1000}\n"])
def test_unix_time_in_another_unit_is_refused(clock, data):
    with pytest.raises(Unreadable, match=r"'a' looks like a Unix time in milliseconds, but .* had seconds"):
        first_values(clock, data)


@pytest.mark.parametrize("value", [0, -999, 20231115])
def test_clock_does_not_run_backwards(value):
    half_a_year = {"column": "a", "clock": [1.70e9, 1.717e9]}
    assert value < bounds.usual_limits(half_a_year)[0]


def test_dates_become_unix_times(clock):
    cells = ["2025-01-01T00:00:07Z", "2025-01-01 01:00:07+01:00", datetime.datetime(2025, 1, 1, 0, 0, 7), START + 7]
    assert first_values(clock, [{"a": cell} for cell in cells]) == [START + 7] * 4


@pytest.mark.parametrize(("value", "is_far"), [(START + 10**8, False), (START // 2, True)])
def test_clock_may_run_on_but_not_jump(clock, value, is_far):
    first_values(clock, [{"a": value}], report := ReadingReport())
    assert bool(report.far_values) == is_far


@pytest.mark.parametrize("value", [0, 86_400, "1970-01-01T00:00:12Z"])
def test_unix_time_of_an_unset_clock_is_refused(clock, value):
    with pytest.raises(Unreadable, match=r"unset clock.*valid=1970"):
        first_values(clock, [{"a": value}])
    assert first_values(clock, [{"a": value}], valid="1970")[0] <= 86_400


def test_files_of_one_training_get_one_unit_of_durations(tmp_path):
    seconds = np.arange(60, 90)
    encoded, _ = read(tmp_path, {"a.parquet": parquet("ms", seconds), "b.parquet": parquet("ns", seconds)})
    assert encoded.train.x[:, 0].tolist() == 2 * (1000 * seconds).tolist()
    with pytest.raises(Unreadable, match="'a' is a number without a unit"):
        first_values(encoded.rules, [{"a": 60_000}])


def test_continued_training_keeps_its_base_models_unit(tmp_path):
    (tmp_path / "train").mkdir()
    (tmp_path / "train/a.parquet").write_bytes(parquet("ns", np.arange(60, 90)))
    dataset = Dataset(tmp_path, {}, base={"durations": {"a": "ms"}})
    assert dataset.encode(classifies=False, fill=True, like=[{"column": "a"}]).train.x[0, 0] == 60_000


def test_stored_model_keeps_its_counts_of_durations(tmp_path):
    rules = of_format_5(read(tmp_path, {"a.parquet": parquet("ms", np.arange(60, 90))})[0].rules)
    assert first_values(rules, [{"a": 60_000}]) == [60_000]
    assert first_values(rules, ("b.parquet", parquet("ms", np.array([60]))), report := ReadingReport()) == [60_000]
    assert "count as milliseconds" in " ".join(report.text())


def test_durations_are_read_as_programs_write_them():
    seconds = np.random.default_rng(0).integers(-(10**9), 10**9, 100) / np.repeat([1, 1000, 10**5, 10**6], 25)
    values = pd.to_timedelta(seconds, unit="s").round("us")
    for write in (str, pd.Timedelta.isoformat, lambda value: str(value.to_pytimedelta())):
        cells = pa.chunked_array([list(map(write, values))])
        assert durations.seconds(cells) == pytest.approx(seconds, abs=1e-5)
    assert np.isnan(durations.seconds(pa.chunked_array([["P", "PT", "P1M", "17:30", "5", ""]]))).all()


def test_code_counts_after_float32_and_json(tmp_path):
    rules = rules_of(tmp_path, [1, 2, 3, 99.9] * 9, missing="99.9")
    rows = [{"a": one} for one in (float(np.float32(99.9)), 99.9000015259, 99.9001)]
    assert first_values(rules, rows, empty_rows="true") == [2, 2, 99.9001]


def test_code_in_float32_is_suggested(tmp_path):
    frame = pd.DataFrame({"a": np.float32([1, 2, 3, 99.9] * 9), "y": np.sin(range(36))})
    with pytest.raises(Unreadable, match=r"missing=99\.9\. "):
        read(tmp_path, {"a.parquet": frame.to_parquet()})


def test_row_alone_does_not_lose_its_mark_of_thousands(tmp_path):
    rules = read(tmp_path, "a\ty\n" + "".join(f"1.{at:03}\t{at},5\n" for at in range(0, 900, 29)))[0].rules
    assert first_values(rules, "a\ty\n1.234\t2,5\n") == [1234]
    assert first_values(rules, "a,y\n1.234,2\n") == [1.234]
    with pytest.raises(Unreadable, match="can mark decimals or thousands"):
        first_values(rules, "a\ty\n1.234\t2\n")
    assert first_values(rules, "a\ty\n1.234\t2\n", decimal="comma") == [1234]


@pytest.mark.parametrize(
    ("cells", "new", "choice"),
    [
        (np.arange(30) / 8, 'a,y\n"1,234",1\n"2,5",1\n', {"decimal": "comma"}),
        ([f"{day}/01/2025" for day in range(1, 29)], "a,y\n01/02/2025,1\n02/13/2025,1\n", {"dates": "mdy"}),
    ],
)
def test_other_rows_do_not_change_a_cells_meaning(tmp_path, cells, new, choice):
    rules = rules_of(tmp_path, cells)
    with pytest.raises(Unreadable, match=f"Choose with --param {next(iter(choice))}="):
        first_values(rules, new)
    assert first_values(rules, new, **choice) == first_values(of_format_5(rules), new)


def test_number_without_the_unit_is_read_alike_in_any_company(tmp_path):
    rules = rules_of(tmp_path, [f"{at % 9} kg" for at in range(30)], numbers="a")
    assert first_values(rules, "a\n7\n") == first_values(rules, "a\n7\n1 kg\n2 kg\n")[:1] == [7]


def test_another_currency_is_refused(tmp_path):
    rules = rules_of(tmp_path, [f"${at % 9}" for at in range(30)])
    assert first_values(rules, [{"a": "5 USD"}]) == first_values(rules, [{"a": 5}]) == [5]
    with pytest.raises(Unreadable, match=r"is in €, but the training data were in \$"):
        first_values(rules, [{"a": "€5"}])


def test_amount_of_money_is_no_plain_number_among_units(tmp_path):
    with pytest.raises(Unreadable, match=r"has amounts in \$, but the training data had W"):
        first_values(rules_of(tmp_path, with_unit("W")), "a\n1 kW\n$5\n")


def with_unit(unit, count=30):
    return [f"{at + 0.5} {unit}" for at in range(count)]


@pytest.mark.parametrize(
    "unit",
    [
        "µg/m³", "m³/h", "m/s²", "m/s^2", "W/m²", "W/(m²·K)", "N·m", "kΩ", "°C", "℃", "deg C", "% RH", "‰", "dBm",
        "l/100 km", "mol L⁻¹", "€/kWh", "кВт", "in.", "ft-lb", "mmH2O", "g CO2/km", "dB(A)", "µS/cm", "ppm", "kWh/day",
        "/min",
    ],
)  # fmt: skip
def test_any_one_unit_is_read(tmp_path, unit):
    trained, _ = read(tmp_path, "a,y\n" + "".join(f"{cell},{cell}\n" for cell in with_unit(unit, 60)))
    assert trained.train.x[:, 0].tolist() == trained.train.y.tolist() == [at + 0.5 for at in range(60)]
    assert first_values(trained.rules, f"a\n1.5e1{unit}\n-2 {unit}\n") == [15, -2]


@pytest.mark.parametrize(
    ("trained", "cell", "value"),
    [
        ("mW", "2 MW", 2e9), ("MW", "2 mW", 2e-9), ("W", "1.24 kW", 1240), ("mg/m³", "500 ug/m3", 0.5),
        ("MiB", "2 GiB", 2048), ("kg", "2 KG", 2), ("ml", "2 mL", 2), ("°C", "2 degC", 2), ("days", "1 day", 1),
        ("% RH", "45%", 45), ("s", "2 min", 120), ("W", "1 KW", 1000), ("W", "1kw", 1000), ("kW", "500 Watt", 0.5),
        ("Mb/s", "50 Mbps", 50), ("Mb/s", "50 Mbit/s", 50), ("Mbps", "500 Kb/s", 0.5), ("min", "1 hr", 60),
        ("min", "2 hours", 120),
    ],
)  # fmt: skip
def test_prefixes_and_spellings_of_a_unit_are_converted(tmp_path, trained, cell, value):
    rules = rules_of(tmp_path, with_unit(trained))
    assert first_values(rules, [{"a": cell}]) == pytest.approx([value])
    assert first_values(rules, f"a\n3 {trained}\n{cell}\n4 {trained}\n") == pytest.approx([3, value, 4])


@pytest.mark.parametrize("parameters", [{}, {"numbers": "a"}])
@pytest.mark.parametrize(
    ("trained", "other"), [("MB/s", "Mb/s"), ("ms", "mS"), ("mm", "MM"), ("GHz", "mhz"), ("°C", "°F"), ("kW", "kWh")]
)
def test_another_unit_is_refused_in_any_company(tmp_path, trained, other, parameters):
    rules = rules_of(tmp_path, with_unit(trained), **parameters)
    for cells in (f"8 {other}", f"8 {other}\n1 {trained}\n2 {trained}"):
        with pytest.raises(Unreadable, match=f"line 2, column 'a' has the unit {other}, but .* had {trained}. Convert"):
            first_values(rules, f"a\n{cells}\n")


@pytest.mark.parametrize(
    ("trained", "other"),
    [("Mb/s", "MB/s"), ("Mbps", "MBps"), ("ms", "mS"), ("°C", "°F"), ("W", "kWh"), ("W", "mw"), ("A", "MA"),
     ("l/min", "l/h"), ("Mb/s", "Mb"), ("min", "days"), ("min", "d"), ("Mb/s", "Mbyte/s"),
     ("kg", "lbs"), ("m2", "m3"), ("µg/m³", "mcg/l")],
)  # fmt: skip
def test_same_units_never_equates_units_that_are_known_to_differ(tmp_path, trained, other):
    rules = rules_of(tmp_path, with_unit(trained))
    for data in (f"a\n8 {other}\n", f"a\n{other}\n8\n"):
        with pytest.raises(Unreadable, match="but the training data had") as refusal:
            first_values(rules, data, same_units="true")
        assert "same_units" not in str(refusal.value)


@pytest.mark.parametrize(("trained", "other"), [("µg/m³", "mcg/m3"), ("mm", "MM"), ("MHz", "mhz"), ("h", "Std")])
def test_same_units_accepts_an_unknown_spelling(tmp_path, trained, other):
    rules = rules_of(tmp_path, with_unit(trained))
    with pytest.raises(Unreadable, match="same_units=true, which converts nothing"):
        first_values(rules, f"a\n8 {other}\n")
    assert first_values(rules, f"a\n8 {other}\n", same_units="true") == [8]


METER = {
    "encoding": [
        {"column": "power", "unit": "W", "exact_unit": True},
        {"column": "door", "equals": "open"},
        {"column": "run", "unit": "min", "exact_unit": True},
    ]
}


def test_refusal_lists_each_column_that_same_units_would_affect():
    rows = [{"power": "9 Wel", "door": "open", "run": "1 Std"}, {"power": "9 Wth", "door": "open", "run": "2 min"}]
    with pytest.raises(Unreadable, match=r"'power' has the unit Wel, Wth, .* had W; .*'run' has the unit Std"):
        inputs(METER, rows)
    assert inputs(METER, [{"power": "9 Wel", "door": "open", "run": "1 hr"}], same_units="true").tolist() == [
        [9, 1, 60]
    ]


@pytest.mark.parametrize("count", [1, 2, 5, 12])
def test_row_of_units_must_have_those_of_the_trainings_cells(count):
    def content(units):
        return "new.csv", (f"power,door,run\n{units}\n" + "900,open,60\n" * count).encode()

    assert inputs(METER, content("[W],,min")).tolist() == [[900, 1, 60]] * count
    with pytest.raises(Unreadable, match="the unit 'kW' for column 'power', but the training data had 'W'"):
        inputs(METER, content("kW,,min"))


def test_row_of_gaps_is_no_row_of_units():
    assert len(inputs(METER, ("new.csv", b"power,door,run\nNA,shut,NA\n900,open,60\n"))) == 2


def test_training_refuses_a_row_of_units_that_contradicts_its_cells(tmp_path):
    def files(unit):
        cells = "".join(f"{at}.5 W,{at % 7}.5\n" for at in range(30))
        return {"a.csv": f"a,y\n{cells}", "b.csv": f"a,y\n{unit},m\n{cells.replace(' W', '')}"}

    assert len(read(tmp_path, files("W"))[0].train.y) == 60
    with pytest.raises(Unreadable, match=r"b\.csv states the unit 'kW' for column 'a'"):
        read(tmp_path, files("kW"))


@pytest.mark.parametrize("parameters", [{}, {"numbers": "a"}])
@pytest.mark.parametrize("cells", [["1000 W", "0"], ["0", "0", "1 kW"], ["7", "1 kW", "2 kW"], ["1000 W", 7.5]])
def test_cell_is_read_in_the_trainings_unit_in_any_company(tmp_path, cells, parameters):
    rules = rules_of(tmp_path, with_unit("W"))
    alone = [first_values(rules, [{"a": cell}])[0] for cell in cells]
    assert 1000 in alone
    assert first_values(rules, [{"a": cell} for cell in cells], **parameters) == alone


@pytest.mark.parametrize(("cell", "problem"), [("inf", "is no finite number"), ("-999", "looks like an error code")])
def test_doubtful_number_among_units_gets_its_usual_refusal(tmp_path, cell, problem):
    rules = rules_of(tmp_path, with_unit("W"))
    with pytest.raises(Unreadable, match=f"line 4, column 'a' has {cell}, which {problem}"):
        first_values(rules, f"a\n1 W\n2 W\n{cell}\n")


def test_share_among_percentages_is_read_as_it_is_alone(tmp_path):
    rules = rules_of(tmp_path, [f"{at}%" for at in range(50)])
    assert first_values(rules, "a\n12%\n30%\n0.25\n") == [0.12, 0.3, 0.25]
    with pytest.raises(Unreadable, match=r"line 4, .* percentage without its sign"):
        first_values(rules, "a\n12%\n30%\n25\n")


@pytest.mark.parametrize(("trained", "cell"), [("W", "-999 kW"), ("W", "65535 kW"), ("kW", "-999 W"), ("%", "-999 %")])
def test_error_code_is_judged_as_it_is_written(tmp_path, trained, cell):
    cells, code = with_unit(trained), cell.split()[0]
    rules = rules_of(tmp_path, cells)
    with pytest.raises(Unreadable, match=f"has {code}, which looks like an error code"):
        first_values(rules, [{"a": cell}])
    gap = first_values(rules, [{"a": None}], empty_rows="true")
    assert first_values(rules, [{"a": cell}], missing=f"a:{code}", empty_rows="true") == gap
    assert first_values(rules, [{"a": cell}], valid=code) != gap

    with pytest.raises(Unreadable, match=rf"{code} is far from the other values of 'a' \(2 rows\)"):
        rules_of(tmp_path, [*cells, cell, cell])
    assert rules_of(tmp_path, [*cells, cell, cell], missing=code)["encoding"][0]["missing"] == gap[0]
    with pytest.raises(Unreadable, match=f"{code} is far from the other values of 'y'"):
        read(tmp_path, "a,y\n" + "".join(f"{at % 7},{one}\n" for at, one in enumerate([*cells, cell])))


def test_converted_number_is_no_error_code(tmp_path):
    rules = rules_of(tmp_path, with_unit("W"))
    for parameters in ({}, {"missing": "65535"}):
        assert first_values(rules, [{"a": "65.535 kW"}], **parameters) == pytest.approx([65535])
    assert first_values(rules_of(tmp_path, with_unit("kW")), [{"a": "999 W"}]) == [0.999]
    rules_of(tmp_path, [*with_unit("W"), "65.535 kW"])


@pytest.mark.parametrize(
    ("name", "top", "cell", "value"),
    [("Temp (°C)", "", "25 °C", 25), ("Power [kW]", "", "2000 W", 2), ("P", "mW,m\n", "0.01 W", 10),
     ("flow", "l/min,m\nAvg,Smp\n", "10 l/min", 10), ("T (min)", "°C,m\n", "3 °C", 3)],
)  # fmt: skip
def test_unit_in_the_trainings_header_counts_for_cells(tmp_path, name, top, cell, value):
    rules = read(tmp_path, f"{name},y\n{top}" + "".join(f"{at % 7},{at * 7 % 31}.5\n" for at in range(30)))[0].rules
    assert first_values(rules, [{name: cell}, {name: "1"}, {name: "2"}]) == pytest.approx([value, 1, 2])
    with pytest.raises(Unreadable, match=r"has the unit °F, but the training data had \S+\. Convert the values to"):
        first_values(rules, [{name: "77 °F"}])


@pytest.mark.parametrize(("name", "cell"), [("a", "77 °F"), ("price (net)", "5 kg"), ("discount (%)", "12%")])
def test_unit_for_plain_numbers_must_be_converted_and_not_only_removed(name, cell):
    with pytest.raises(Unreadable, match=r"had plain numbers\. Convert the values to the unit that those numbers"):
        first_values({"encoding": [{"column": name}]}, [{name: "1"}, {name: "2"}, {name: cell}])


def test_stored_unit_in_lower_case_still_fits():
    rules = {"encoding": [{"column": "a", "unit": "mb/s"}]}
    assert first_values(rules, "a\n8 MB/s\n") == first_values(rules, "a\n8 mb/s\n") == [8]


@pytest.mark.parametrize("count", [30, 300])
def test_target_and_feature_with_several_prefixes_are_quantities(tmp_path, count):
    watts = [1010 + 10 * (at % count) if at % 3 == 0 else 400 + at % count for at in range(600)]
    cells = [f"{power} W" if power < 1000 else f"{power / 1000:.2f} kW" for power in watts]
    trained, report = read(tmp_path, "a,y\n" + "".join(f"{cell},{cell}\n" for cell in cells))
    assert (trained.train.x[:, 0], trained.train.y) == (pytest.approx(watts), pytest.approx(watts))
    assert "regression" in report
    assert "converted to W" in report
    assert trained.rules["reading"]["target_unit"] == "W"


def test_target_of_whole_numbers_with_a_unit_is_a_quantity_unless_they_are_few(tmp_path):
    def labels(cells, **parameters):
        return read(
            tmp_path, "a,y\n" + "".join(f"{at % 7}.5,{cell}\n" for at, cell in enumerate(cells * 9)), **parameters
        )[0]

    degrees = [f"{at} °C" for at in range(15, 30)]
    assert not labels(degrees).classifies
    assert set(labels(degrees, task="classification").train.y) == set(degrees)
    assert set(labels(["3G", "4G", "5G"]).train.y) == {"3G", "4G", "5G"}


def test_files_of_one_training_get_one_unit(tmp_path):
    files = {
        name: "a,y\n" + "".join(f"{cell},{cell}\n" for cell in with_unit(name[2:-4]))
        for name in ("a_W.csv", "b_kW.csv")
    }
    trained, _ = read(tmp_path, files)
    assert trained.train.x[30:, 0].tolist() == trained.train.y[30:].tolist() == [1000 * at + 500 for at in range(30)]


@pytest.mark.parametrize("line", ["{cell},{at}.5", "{at}.5,{cell}"])
@pytest.mark.parametrize("forms", [("{} °C", "{} °F"), ("{}kg", "{}lb"), ("${}", "€{}"), ("{}", "{}.5k")])
def test_units_that_do_not_convert_never_become_classes(tmp_path, line, forms):
    lines = (line.format(cell=forms[at % 2].format(at % 30), at=at * 7 % 31) for at in range(300))
    content = "\n".join(["a,y", *lines])
    with pytest.raises(Unreadable, match=r"has numbers in different units.*categories="):
        read(tmp_path, content)
    read(tmp_path, content, categories="a" if line.startswith("{cell}") else "y")


@pytest.mark.parametrize(
    "names",
    [
        ["1st", "2nd", "3rd", *(f"{at}th" for at in range(4, 21))],
        [f"{row}{seat}" for row in range(1, 16) for seat in "AB"],
        [f"{year} Q{quarter}" for year in range(2005, 2025) for quarter in (1, 3)],
        ["1.5T", "2.0L", "1.6L"],
        ["3 months", "1 year", "2 weeks"],
    ],
)
def test_names_that_start_with_a_number_stay_categories(tmp_path, names):
    assert {feature["equals"] for feature in rules_of(tmp_path, names * 8)["encoding"]} == set(names)


@pytest.mark.parametrize(
    ("trained", "other", "same"),
    [("kW", "W", "[KW]"), ("mW", "MW", "mw"), ("degC", "°F", "℃"), ("MB/s", "Mb/s", "MB/s")],
)
def test_loggers_other_unit_is_refused(tmp_path, trained, other, same):
    rules = rules_of(tmp_path, np.arange(30) % 7, top=f"{trained},m\nAvg,Smp\n")
    with pytest.raises(Unreadable, match=f"the unit '{other}' for column 'a', but the training data had '{trained}'"):
        first_values(rules, f"a,y\n{other},m\nAvg,Smp\n3,\n")
    with pytest.raises(Unreadable, match=r"and correct the row of units$"):
        first_values(rules, f"a,y\n{other},m\nAvg,Smp\n3,\n", same_units="true")
    assert first_values(rules, "a,y\nunits,m\nAvg,Smp\n3,\n", same_units="true") == [3]
    assert first_values(rules, f"a,y\n{same},m\nSmp,Smp\n3,\n") == [3]


@pytest.mark.parametrize(
    "form", [lambda cells: "a\n" + "\n".join(map(str, cells)), lambda cells: [{"a": one} for one in cells]]
)
def test_number_without_its_percent_sign_must_evidently_be_a_share(tmp_path, form):
    small, whole = (rules_of(tmp_path, [f"{at * step}%" for at in range(21)] * 3) for step in (1, 5))
    for rules, cells in (small, [1]), (small, [0.5]), (small, [0.1, 2]), (whole, [0, 1]):
        with pytest.raises(Unreadable, match="percentage without its sign"):
            first_values(rules, form(cells))
    for rules, cells in (small, [0]), (small, [0.12, 0.05, 0.4]), (whole, [0.5, 1]):
        assert first_values(rules, form(cells)) == cells


def test_month_and_minute_have_their_own_units(tmp_path):
    content = "MM,mm,y\nmo,mn,m\n" + "".join(f"{at % 3 + 1},{at % 6 * 10},{at * 7 % 31}.5\n" for at in range(30))
    first_values(read(tmp_path, content)[0].rules, content, report := ReadingReport())
    assert "but the training data had" not in " ".join(report.text())


@pytest.mark.parametrize("formats", ["12s,12s", "3n,14n", "I4,F8.2", "%d,%6.1f"])
def test_row_of_formats_is_no_reading(tmp_path, formats):
    rules = rules_of(tmp_path, np.arange(30) % 7, top=f"{formats}\n")
    assert first_values(rules, f"a,y\n{formats}\n3,1\n") == [3]


@pytest.mark.parametrize("name", ["time/s", "Time / µs", "t [ms]", "Test Time (h)", "time in seconds"])
def test_time_is_found_under_its_unit(tmp_path, name):
    rows = "".join(f"{at * 0.7:.2f},{at * 7 % 31},{at * 11 % 53}.5\n" for at in range(200))
    assert read(tmp_path, f"{name},a,y\n{rows}")[0].rules["series"]["time"] == name


def test_texts_among_prepared_values_need_the_programs_codes(tmp_path):
    rules = rules_of(tmp_path, np.arange(50) % 7 + 0.5)
    with pytest.raises(
        Unreadable, match=r"Prepared values are numbers: encode this column as the training program does$"
    ):
        first_values(rules, "a\nred\nwhite\n", prepared="true")
    with pytest.raises(Unreadable, match="numbers=a"):
        first_values(rules, "a\nred\nwhite\n")


def test_share_can_exceed_one_if_those_of_the_training_did(tmp_path):
    rules = rules_of(tmp_path, [f"{5 * at}%" for at in range(50)])
    assert first_values(rules, "a\n1.25\n2.1\n") == [1.25, 2.1]
    for cells in ("1\n2", "12.5\n0.5"):
        with pytest.raises(Unreadable, match="percentage without its sign"):
            first_values(rules, f"a\n{cells}\n")
