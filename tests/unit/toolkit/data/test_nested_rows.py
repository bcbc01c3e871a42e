"""The rows of nested JSON documents, and of InfluxDB's exports with several blocks."""

import json

import pandas as pd
import pytest

from harness.samples.parcels import read
from polyshare.toolkit.data.files import parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable

ROWS = [{"x": at % 7 + 0.5, "y": at / 4} for at in range(40)]
TARGETS = [row["y"] for row in ROWS]
HEADER = ",result,table,x,y\n"
ANNOTATIONS = "#group,false,false,false,false\n#datatype,string,long,double,double\n#default,_result,,,\n"


def targets(folder, document, **parameters):
    return read(folder, {"a.json": json.dumps(document)}, **parameters)[0].train.y.tolist()


@pytest.mark.parametrize(
    "document",
    [
        {"energy": {"unit": "Wh", "values": ROWS}},
        {"data": ROWS, "meta": {"links": [{"rel": "next"}]}},
        {"latitude": 47.1, "hourly": pd.DataFrame(ROWS).to_dict("list"), "units": {"x": "m", "y": "s"}},
        {f"id-{at}x": row for at, row in enumerate(ROWS)},
        [row | {"tags": [{"name": "a"}, {"name": "b"}]} for row in ROWS],
    ],
    ids=["two keys deep", "links", "columns", "named rows", "short inner lists"],
)
def test_rows_are_found(document, tmp_path):
    assert targets(tmp_path, document) == TARGETS


@pytest.mark.parametrize(
    "document",
    [
        {"energy": {"values": ROWS}, "power": {"values": ROWS[:5]}},
        {"links": [{"rel": "next"}], "energy": {"values": ROWS}},
        {"energy": [{"meter": 1, "values": ROWS[:20]}, {"meter": 2, "values": ROWS[20:]}]},
    ],
)
def test_refusal_names_the_field_of_the_rows_and_its_advice_works(document, tmp_path):
    with pytest.raises(Unreadable, match=r"'energy\.values'.*json_normalize\(document, \['energy', 'values'\]\)$"):
        targets(tmp_path, document)
    saved = pd.json_normalize(document, ["energy", "values"]).to_csv(index=False)
    assert read(tmp_path, saved)[0].train.y.tolist() == TARGETS


def test_each_file_of_nested_readings_is_one_row(tmp_path):
    def message(row):
        return {name: {"quality": 1, "value": value} for name, value in {"z": 2 * row["x"], **row}.items()}

    files = {f"{at:02}.json": json.dumps(message(row)) for at, row in enumerate(ROWS)}
    assert read(tmp_path, files, target="y.value")[0].train.y.tolist() == TARGETS
    with pytest.raises(Unreadable, match=r"'y' is an object with the fields 'y.quality', 'y.value'"):
        read(tmp_path, files, target="y")


@pytest.mark.parametrize("size", [2000, parts.SIZE])
def test_annotations_of_later_blocks_are_no_rows_in_any_part(size):
    block = ANNOTATIONS + HEADER + ",,0,1.5,2.5\n" * 333 + "\n"
    report = ReadingReport()
    found = list(parts.read(Source.in_memory("a.csv", (block * 5).encode()), Options(), report, Expected(), size))
    assert {tuple(part.columns) for part in found} == {("result", "table", "x", "y")}
    assert sum(map(len, found)) == 5 * 333
    assert "12 annotations" in "".join(report.text())


def test_export_whose_query_failed_is_refused(tmp_path):
    rows = "".join(f",,0,{row['x']},{row['y']}\n" for row in ROWS)
    failure = "\n#datatype,string,long\n,error,reference\n,query terminated: out of memory,576\n"
    assert read(tmp_path, ANNOTATIONS + HEADER + rows)[0].train.y.tolist() == TARGETS
    with pytest.raises(Unreadable, match="query ended with an error"):
        read(tmp_path, ANNOTATIONS + HEADER + rows + failure)


def test_results_of_an_export_are_not_mixed(tmp_path):
    rows = "".join(f",,0,{row['x']},{row['y']}\n" for row in ROWS)
    export = "\n".join(ANNOTATIONS.replace("_result", result) + HEADER + rows for result in ("mean", "max"))
    with pytest.raises(Unreadable, match="several results"):
        read(tmp_path, export)
