"""Rows for a trained model are read by the model's rules."""

import datetime

import pytest

from harness.samples.parcels import (
    HEADER,
    changed,
    features,
    filtered,
    from_german_excel,
    parcels,
    parquet,
    read,
    text,
    waves,
    write,
    xlsx,
)
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.report import ReadingReport, Unreadable

ROWS = [["Ashby", datetime.date(2024, 3, 14), 3.5, 1200], ["Köln", datetime.date(2024, 9, 2), 36.5, 1500]]
NAMES = HEADER[:4]
X = [{"name": "X", "dtype": "float64", "shape": [None, 16]}]


@pytest.fixture(scope="module", params=[text, from_german_excel])
def signature(request, tmp_path_factory):
    return {"inputs": X, **read(tmp_path_factory.mktemp("data"), request.param(parcels()))[0].rules}


def values(folder, signature, data, name="rows.csv", **parameters):
    report = ReadingReport()
    found = Reader.of(signature, report, parameters).read(Source(name, write(folder, {name: data}) / name))
    return found.arrays["X"].tolist(), "\n".join(report.text())


FILES = {
    "capitals.csv": lambda rows: text([row[::-1] for row in rows], map(str.title, NAMES[::-1])),
    "excel.csv": lambda rows: from_german_excel(rows, NAMES),
    "american.csv": lambda rows: text(changed(rows, "shipped", lambda day: f"{day:%m/%d/%Y}"), NAMES),
    "bare.csv": lambda rows: text(rows, None),
    "labelled.csv": lambda rows: text([[*row, "no"] for row in rows], None),
    "title.csv": lambda rows: "New parcels\n\n" + text(rows, NAMES),
    "encoded.csv": lambda rows: text(features(rows), None),
    "encoded.json": lambda rows: str(features(rows)),
    "rows.json": lambda rows: str(
        [dict(zip(NAMES, row, strict=True)) for row in changed(rows, "shipped", str)]
    ).replace("'", '"'),
    "rows.parquet": lambda rows: parquet(rows, NAMES),
    "rows.xlsx": lambda rows: xlsx(New=[NAMES, *rows]),
}


@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("name", FILES)
def test_rows_in_any_form_give_the_same_input(name, count, signature, tmp_path):
    assert values(tmp_path, signature, FILES[name](ROWS[:count]), name)[0] == features(ROWS[:count])


def test_gaps_get_the_training_median_and_unknown_texts_a_notice(signature, tmp_path):
    x, report = values(tmp_path, signature, "town,shipped,weight,price\nParis,2024-03-14,3.125,\n")
    prices = sorted(row[3] for row in parcels())
    assert x == [[0, 0, 0, 19796, *waves(ROWS[0][1]), 3.125, (prices[74] + prices[75]) / 2]]
    assert "median; first in rows.csv, line 2, column 'price'" in report
    assert "in no category; first in rows.csv, line 2, column 'town'" in report


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (text(ROWS, ["town", "shipped", "mass", "price"]), "has no column 'weight'; it has town, shipped, mass"),
        (text([row[:3] for row in ROWS], None), "has no header and 3 columns, not 4 or 5"),
        (text(changed(ROWS, "weight", "heavy", {0}), NAMES), "line 2, column 'weight' is not a number"),
        (text(changed(ROWS, "weight", "8 lb"), NAMES), "has the unit lb"),
        (text(changed(ROWS, "shipped", 45365), NAMES), "line 2, column 'shipped' is not a date"),
        (text(changed(ROWS, "shipped", "3/4/2024"), NAMES), "dates=dmy or dates=mdy"),
    ],
    ids=range(6),
)
def test_rows_that_do_not_fit_are_an_error(data, message, signature, tmp_path):
    with pytest.raises(Unreadable, match=message):
        values(tmp_path, signature, data)


def test_ambiguous_date_has_the_order_of_the_training_data(tmp_path):
    rules = read(tmp_path, text(changed(parcels(), "shipped", lambda day: f"{day:%m/%d/%Y}")))[0].rules
    data = text(changed(ROWS, "shipped", "3/4/2024"), NAMES)
    assert values(tmp_path, {"inputs": X, **rules}, data)[0][0][3] == 19786  # 4 March
    assert values(tmp_path, {"inputs": X, **rules}, data, dates="dmy")[0][0][3] == 19816  # 3 April


def test_encoding_of_format_2_keeps_its_meaning(tmp_path):
    encoding = [*({"column": "a", "equals": one} for one in ("?", "Red", "red")), {"column": "b", "part": "days"}]
    x, _ = values(tmp_path, {"inputs": X, "encoding": encoding}, "a,b\n?,1970-01-03\nred,\nRed,19700102\n")
    assert x == [[1, 0, 0, 2], [0, 0, 1, 0], [0, 1, 0, 1]]


def test_dates_of_format_3_keep_their_parts_without_the_time_of_day(tmp_path):
    encoding = [{"column": "a", "part": part, "missing": 1.0} for part in ("days", "month", "weekday")]
    x, _ = values(tmp_path, {"inputs": X, "encoding": encoding}, "a,b\n2024-03-14 17:30,1\n,2\n", empty_rows="true")
    assert x == [[19796, 3, 3], [1, 1, 1]]


def model(*features, dtype="float64", width=2):
    encoding = [{"column": one} if isinstance(one, str) else {"column": one[0], "equals": one[1]} for one in features]
    return {"inputs": [{"name": "X", "dtype": dtype, "shape": [None, len(features) or width]}], "encoding": encoding}


@pytest.mark.parametrize(
    ("signature", "data", "rows"),
    [
        (model("", "a"), ",a,y\n0,1.5,0\n", [[0, 1.5]]),
        (model("# a", "'b'"), "# a,'b'\n1,2\n3,4\n", [[1, 2], [3, 4]]),
        ({**model("400", "410"), "target": "y"}, "410,400\n0.1,0.2\n", [[0.2, 0.1]]),
        (model(("grade", "Average"), "area"), "grade,area\nGood,80\nAverage,60\n", [[0, 80], [1, 60]]),
        (model(("a", "more"), ("b", "more")), "a,b\nmore,more\n2,4\n3,2\n", [[1, 1], [0, 0], [0, 0]]),
        (model(("0", "more"), ("1", "low")), "more,low\n2,high\n", [[1, 1], [0, 0]]),
        (model(("0", "red"), "1"), "red,\nblue,2\n", [[1, pytest.approx(float("nan"), nan_ok=True)], [0, 2]]),
        (model(), "a,b\ntrue,false\n", [[1, 0]]),
        (model("x"), "x\n1,5\n", [[1.5]]),
        (model("0", "1"), "0,1\n0.5,0.2\n", [[0, 1], [0.5, 0.2]]),
        (model(), "0,1\n0.5,0.2\n", [[0, 1], [0.5, 0.2]]),
        (model(dtype="string"), "red,small\nblue,big\n", [["red", "small"], ["blue", "big"]]),
        (model(dtype="string", width=1), "#win a prize\nhello, you\n", [["#win a prize"], ["hello, you"]]),
        (model(dtype="string", width=1), "X\ngood; cheap\nbad; slow\n", [["good; cheap"], ["bad; slow"]]),
        (model(dtype="string", width=1), "X,a,b\nfine,1,2\nthis is bad,,\n", [["fine"], ["this is bad"]]),
    ],
)
def test_few_rows_are_not_taken_for_headers_units_or_totals(signature, data, rows, tmp_path):
    assert values(tmp_path, signature, data, by_position="true")[0] == rows


def test_surplus_cell_is_no_row_number(tmp_path):
    with pytest.raises(Unreadable, match="line 2 has 3 cells"):
        values(tmp_path, model("a", "b"), "a,b\n1,200,7\n")


def test_pandas_names_the_columns_of_a_table_without_a_header_by_their_positions(tmp_path):
    signature = {"inputs": [{"name": "X", "dtype": "float64", "shape": [None, 4]}]}
    signature["encoding"] = [{"column": name} for name in "1234"]  # the target was the first column
    assert values(tmp_path, signature, "1,2,3,4\n0.5,1.5,0.1,0.2\n")[0] == [[0.5, 1.5, 0.1, 0.2]]


def test_hidden_rows_get_their_answers_whatever_the_training_did(tmp_path):
    trained, _ = read(tmp_path, {"a.xlsx": filtered(parcels(), [9])}, hidden_rows="skip")
    assert values(tmp_path, {"inputs": X, **trained.rules}, filtered(ROWS, [0]), "rows.xlsx")[0] == features(ROWS)
