"""A file that is read in parts gives the rows, lines and errors of the whole file."""

import gzip
import json

import numpy as np
import pytest

from harness.samples.parcels import HEADER, changed, from_german_excel, parcels, parquet, text
from polyshare.toolkit.data import encoding
from polyshare.toolkit.data.files import formats, parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Totals, Unreadable

ROWS = parcels(1100)
SIZE = 2000  # so each part has 200 rows
ENCODING = [
    {"column": "town", "equals": "Ashby"},
    {"column": "shipped", "time": "days", "order": "mdy"},
    {"column": "weight", "missing": 1.0},
    {"column": "price"},
]


def lines_of(rows):
    fields = ({name: cell for name, cell in zip(HEADER, row, strict=True) if cell != ""} for row in rows)
    return "\n".join(json.dumps(row, default=str) for row in fields)


def inserted(line, at):
    found = text(ROWS).splitlines()
    return "\n".join([*found[:at], line, *found[at:]])


def ambiguous(rows, only):
    return changed(rows, "shipped", "01/02/2024", only)


DAY_FIRST = changed(ROWS, "shipped", lambda day: f"{day:%d/%m/%Y}")
WHOLE = changed(ROWS, "weight", 5)
FILES = {
    "plain.csv": text(ROWS),
    "german.csv": from_german_excel(ROWS),
    "utf-16.csv": text(ROWS, delimiter="\t").encode("utf-16"),
    "packed.csv.gz": gzip.compress(text(ROWS).encode("utf-8-sig")),
    "late-accent.csv": text(changed(ROWS, "town", "Ashby", range(1000))),
    "titled.csv": "Parcels\n\n" + text(ROWS, lineterminator="\r"),
    "line-breaks.csv": text(changed(ROWS, "town", "Ash\nby", {399, 700})),
    "header-again.csv": inserted(",".join(HEADER), 601),
    "comment.csv": inserted("# a comment", 500),
    "total.csv": text(ROWS[:1000]) + "Total,,1,2,\n" + ",,,,\n" * 500,
    "footnote.csv": text(ROWS) + "Source: our own records\n",
    "ragged.csv": inserted("a,b,c,d,e,f", 900),
    "wrong-cell.csv": text(changed(ROWS, "price", "much", {950})),
    "gaps.csv": text(changed(ROWS, "weight", "", {3, 450, 1099})),
    "order-shown-early.csv": text(ambiguous(DAY_FIRST, range(200, 1100))),
    "comma-shown-early.csv": text(changed(changed(WHOLE, "weight", "3,5", {250}), "weight", "1.234", {900})),
    "typed.parquet": parquet(ROWS),
    "field-comes-late.jsonl": lines_of(changed(ROWS, "weight", "", range(700))),
    "broken.jsonl": lines_of(ROWS) + "\n{",
}


def read(name, content, *, in_parts, **parameters):
    source = Source.in_memory(name, content.encode() if isinstance(content, str) else content)
    options, report = Options.of(parameters), Totals()
    try:
        if in_parts:
            tables = list(parts.read(source, options, report, Expected(), SIZE))
            assert len(tables) > 2
        else:
            tables = [formats.read(source, options, report)]
        x = np.concatenate([encoding.apply(ENCODING, table, options, report) for table in tables])
    except Unreadable as error:
        return str(error)
    notices = sorted(line for line in report.text() if " other " not in line)  # only a model's reader has those
    return x.tolist(), [line for table in tables for line in table.lines], notices


@pytest.mark.parametrize("name", FILES)
def test_parts_are_read_like_the_whole(name):
    assert read(name, FILES[name], in_parts=True) == read(name, FILES[name], in_parts=False)


@pytest.mark.parametrize(
    ("rows", "parameters", "message"),
    [
        (ambiguous(DAY_FIRST, range(600)), {"dates": "dmy"}, "line 2, column 'shipped' was read with 'mdy'"),
        (
            changed(changed(WHOLE, "weight", "1.234", {1}), "weight", "3,5", {900}),
            {"decimal": "comma"},
            "line 3, column 'weight' was read with '.'",
        ),
    ],
)
def test_later_part_that_contradicts_an_earlier_reading_is_an_error(rows, parameters, message):
    assert message in read("a.csv", text(rows), in_parts=True)
    assert read("a.csv", text(rows), in_parts=True, **parameters)[0] == read("a.csv", text(rows), in_parts=False)[0]
