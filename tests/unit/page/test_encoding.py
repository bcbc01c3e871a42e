"""The page's encoding.js turns the same cells into the same features as polyshare.toolkit.data."""

import json
import math
import subprocess
from pathlib import Path

import numpy as np
import pytest

from harness.paths import ROOT
from harness.samples.measurements import csv, meter, notes, ordinary
from harness.samples.parcels import read, text
from polyshare.toolkit.data import bounds
from polyshare.toolkit.data.cells.spelling import BY_MARK
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.report import ReadingReport, Unreadable

PROGRAM = Path(__file__).with_name("encode_rows.mjs")
ENCODING_JS = ROOT / "shared/polyshare/page/static/encoding.js"
CODES = ["-999", "unknown"]  # for a missing value

NUMBER = [{"column": "cell", "missing": 7.5}]
PERCENTAGE = [{"column": "cell", "unit": "%"}]
CATEGORY = [{"column": "cell", "equals": name} for name in ("Graz", "Linz")]
WORDS = [
    {"column": "cell", "word": word, "idf": 1 + position / 4}
    for position, word in enumerate(("pump", "cold", "izmir", "οδοσ", "水", "ね", "naïve", "42"))
]
WAVES = [
    {"column": "cell", "time": time, "wave": wave, "cycles": cycles}
    for time in ("hour", "weekday", "month")
    for wave in ("sin", "cos")
    for cycles in (1, 2)
]
DAYS = ["2024-02-29", "2023-12-31", "1969-12-28", "1970-01-01"]

VECTORS = {
    "numbers": (
        NUMBER,
        ["3", " -0.25 ", "+.5", "1e-3", "2E3", "−4", "１２", "0,5", "1,234.5", "1.234,5", "1 234", "1’234"],
    ),
    "gaps": (NUMBER, ["", "unknown", "-999", "-999.0"]),
    "gap without a median": ([{"column": "cell"}], ["", "1"]),
    "units": ([{"column": "cell", "unit": "kg"}], ["3 kg", "4,5KG"]),
    "percentages": (PERCENTAGE, ["12%", "150 %", "0.3"]),
    "categories": (CATEGORY, ["Graz", "Linz", "Oslo", ""]),
    "category for gaps": ([*CATEGORY, {"column": "cell", "equals": "None", "missing": 1.0}], ["None", "", "Linz"]),
    "texts": (WORDS, ["Pump, PUMP: ｃｏｌｄ", "İZMIR ΟΔΟΣ", "水泵ですね", "nai\u0308ve pump_42", "nothing known", ""]),
    "times": (
        [{"column": "cell", "time": "days", "missing": 19754.0}, *WAVES],
        [*(f"{day}T{time}" for day in DAYS for time in ("00:00", "17:45:30")), ""],
    ),
    "times of day": ([{"column": "cell", "time": "hour", "missing": 12.0}, *WAVES[:4]], ["00:00", "23:59:59", ""]),
    "dates of older models": ([{"column": "cell", "part": part} for part in ("days", "month", "weekday")], DAYS),
}


@pytest.mark.parametrize(("encoding", "cells"), VECTORS.values(), ids=VECTORS)
def test_cells_get_the_same_features(encoding, cells, tmp_path):
    check_rows(encoding, [{"cell": cell} for cell in cells], tmp_path)


def test_rows_of_a_training_get_the_same_features(tmp_path):
    frame = ordinary(240).assign(at=meter(10)["at"].dt.strftime("%Y-%m-%dT%H:%M"), note=notes(240)["note"])
    trained, _ = read(tmp_path, csv(frame), target="y")
    encoding = trained.rules["encoding"]
    assert {"equals", "word", "wave"} <= {key for feature in encoding for key in feature}
    check_rows(encoding, frame.astype(str).to_dict("records")[::20], tmp_path)


@pytest.mark.parametrize(
    ("encoding", "cell", "message"),
    [
        (NUMBER, "1e", "cell is not a number."),
        (NUMBER, "1,2,3", "cell is not a number."),
        (PERCENTAGE, "12", "cell is a percentage: write 12%."),
    ],
)
def test_both_refuse_a_cell(encoding, cell, message, tmp_path):
    assert in_javascript(encoding, [{"cell": cell}]) == [{"error": message}]
    with pytest.raises(Unreadable):
        in_python(encoding, {"cell": cell}, tmp_path, ReadingReport())


def test_page_asks_about_a_comma_that_could_mark_thousands():
    (found,) = in_javascript(NUMBER, [{"cell": "1,234"}])
    assert found == {"error": "cell: the comma can mark decimals or thousands. Write 1.234 or 1234."}


@pytest.mark.parametrize(("cell", "is_far"), [("130", False), ("131", True), ("-80", False), ("-81", True)])
def test_both_notice_a_far_value(cell, is_far, tmp_path):
    encoding = [{"column": "cell", "bounds": [10, 40]}]
    report = ReadingReport()
    in_python(encoding, {"cell": cell}, tmp_path, report)
    (found,) = in_javascript(encoding, [{"cell": cell}])
    far = "far outside the training's range of 10 to 40"
    assert (far in " ".join(found["notices"]), far in " ".join(report.text())) == (is_far, is_far)


def check_rows(encoding, rows, folder):
    for row, found in zip(rows, in_javascript(encoding, rows), strict=True):
        expected = in_python(encoding, row, folder, ReadingReport())
        assert "values" in found, (row, found)
        values = np.array(found["values"], float)  # JSON has null for NaN
        assert values == pytest.approx(expected, rel=1e-12, abs=1e-9, nan_ok=True), row


def in_python(encoding, row, folder, report):
    """The features that `polyshare run` computes for a file with one row."""
    row = {**row, "unused": "x"}  # so that an empty cell is no empty line
    (folder / "row.csv").write_text(text([row.values()], list(row)), "utf-8")
    signature = {
        "inputs": [{"name": "X", "dtype": "float64", "shape": [None, len(encoding)]}],
        "encoding": encoding,
        "reading": {"columns": list(row), "header": True, "parameters": {"missing": ",".join(CODES)}},
    }
    (features,) = Reader.of(signature, report).read(Source("row.csv", folder / "row.csv")).arrays["X"]
    return features


def in_javascript(encoding, rows):
    limits = [bounds.limits(feature) for feature in encoding]
    trial = {
        "encoding": encoding,
        "refuses_nan": False,
        "numbers": BY_MARK,
        "error_codes": bounds.CODES,
        "missing": {feature["column"]: CODES for feature in encoding},
        "limits": [pair if all(map(math.isfinite, pair)) else None for pair in limits],
    }
    request = json.dumps({"trial": trial, "rows": rows}).encode()
    return json.loads(subprocess.check_output(["node", PROGRAM, ENCODING_JS], input=request, timeout=60))
