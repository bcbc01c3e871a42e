"""A table as people save it gives the same rows as a clean one, or an error that names the place and the parameter."""

import csv
import gzip
import json
import random

import numpy as np
import pandas as pd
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
    xlsx,
    zipped,
)
from polyshare.toolkit.data.report import Unreadable

ROWS = parcels()
CLEAN = text(ROWS)
FRAME = pd.DataFrame(changed(ROWS, "shipped", str), columns=HEADER)
AMBIGUOUS = changed(ROWS, "shipped", lambda day: day.replace(day=day.day % 12 + 1))


def with_line(line, at=71):
    lines = CLEAN.splitlines(keepends=True)
    return "".join([*lines[:at], line + "\n", *lines[at:]])


# Each file has the text that its report must contain, or None if it needs no notice.
SAME = {
    "German Excel": (from_german_excel(ROWS), "marks of thousands"),
    "UTF-16": (CLEAN.encode("utf-16"), None),
    "separator for Excel": ("sep=;\n" + text(ROWS, delimiter=";"), None),
    "aligned": (text(ROWS, delimiter=" ").replace(" 2024", "    2024"), None),
    "space after separator": (text(ROWS, quoting=csv.QUOTE_ALL).replace(",", ", "), None),
    "title": ("Parcels 2024,,,,\n,,,,\nExported,2024-12-01,,,\n" + CLEAN, "skipped 2 lines"),
    "many comments": ("# about, the data\n" * 400 + CLEAN, "skipped 400 lines"),
    "header as comment": ("# " + CLEAN, "categories (town)"),
    "comment between rows": (with_line("# checked, up to here"), "1 comment in a.csv, line 72"),
    "group names": ("Where,,Measures,,Result\n" + CLEAN, "skipped 1 line"),
    "units": (with_line(",,kg,EUR,", 1), "skipped line 2"),
    "no header": (text(ROWS, None), "has no header"),
    "numbered header": (text(ROWS, range(5)), "line 1 is read as the header"),
    "header numbered from 1": (text(ROWS, range(1, 6)), "line 1 is read as the header"),
    "repeated header": (with_line("\ufeff" + ",".join(HEADER)), "1 repeated header in a.csv, line 72"),
    "empty row": (with_line(",,,,"), "1 empty row in a.csv, line 72"),
    "separator after rows only": (CLEAN.replace("\n", ",\n").replace(",\n", "\n", 1), None),
    "total": (CLEAN + "Total,,3054.19,359299,\n", "1 total in a.csv, line 152"),
    "footnote": (CLEAN + "\nSource: the post office\n", "1 footnote in a.csv, line 153"),
    "footnotes below a rule": (CLEAN + "__________\nProvisional\n", "2 footnotes"),
    "JSON with an index of texts": ({"a.json": FRAME.rename(index="parcel {}".format).to_json()}, None),
    "index of pandas": (FRAME.to_csv(), "is a row number"),
    "row names of R": (text([[n, *row] for n, row in enumerate(ROWS, 1)]), "is a row number"),
    "identifier": (text([[7 * n, *row] for n, row in enumerate(ROWS)], ["ParcelID", *HEADER]), "numbers=ParcelID"),
    "currency": (text(changed(ROWS, "price", lambda price: f"${price:,}.00")), None),
    "unit": (text(changed(ROWS, "weight", lambda weight: f"{weight} kg")), None),
    "category in capitals": (text(changed(ROWS, "town", str.upper, {3})), "merged with another spelling"),
    "label in capitals": (text(changed(ROWS, "late", str.title, range(20))), "'yes' = 'Yes'"),
    "tsv in gzip": ({"a.TSV.gz": gzip.compress(text(ROWS, delimiter="\t").encode())}, None),
    "zip of macOS": ({"a.zip": zipped({"a/a.csv": CLEAN, "__MACOSX/a/._a.csv": "\0"})}, "a.zip/a/a.csv"),
    "Parquet": ({"a.parquet": parquet(ROWS)}, None),
    "Parquet with index": ({"a.parquet": FRAME.set_axis([n * n for n in range(150)]).to_parquet()}, "row number"),
    "JSON Lines": ({"a.jsonl": "\ufeff" + FRAME.to_json(orient="records", lines=True)}, None),
    "xlsx": ({"a.xlsx": xlsx(Notes=[["Read me"]], Data=[["Parcels"], [], HEADER, *ROWS])}, "sheet 'Notes'"),
    "xlsx from B1": ({"a.xlsx": xlsx(Data=[[None, *row] for row in [HEADER, *ROWS]])}, None),
    "xlsx named csv": (xlsx(Data=[HEADER, *ROWS]), None),
    **{
        f"JSON {form}": ({"a.json": FRAME.to_json(orient=form, indent=1)}, None)
        for form in ("records", "columns", "split", "index")
    },
    "JSON table": ({"a.json": FRAME.to_json(orient="table", indent=1)}, "'index' is a row number"),
}


def findings(report):
    """The lines of a report, without the names of the files."""
    return [line for line in report.splitlines() if not line.startswith("files: ")]


@pytest.mark.parametrize("name", SAME)
def test_ordinary_file_gives_the_rows_of_a_clean_one(name, tmp_path):
    files, notice = SAME[name]
    found, report = read(tmp_path, files)
    assert found.train.x.tolist() == features(ROWS)
    assert found.train.y.tolist() == [row[-1] for row in ROWS]
    if notice is None:
        _, clean_report = read(tmp_path, CLEAN)
        assert findings(report) == findings(clean_report)
    else:
        assert notice in report


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [*range(30), *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(30, 200))]
)
def test_table_in_a_random_dialect_is_read_back(seed, tmp_path):
    chance = random.Random(seed)
    rows = parcels(chance.choice([40, 250]), seed)
    point, group = chance.choice([(".", ""), (".", ","), (".", "'"), (",", ""), (",", "."), (",", "\xa0")])
    spelling = chance.choice(["%Y-%m-%d", "%m/%d/%Y", "%d/%m/%y", "%d.%m.%Y", "%d-%b-%Y", "%B %d, %Y", "%Y/%m/%d 0:00"])
    cells = changed(rows, "shipped", lambda day: day.strftime(spelling))
    for column in ("weight", "price"):
        cells = changed(cells, column, lambda value: f"{value:,}".translate({ord("."): point, ord(","): group}))
    gap = chance.randrange(len(rows))
    cells = changed(cells, "weight", chance.choice(["", "?", "NA", "#N/A", "null", "-", "n/a", " "]), {gap})
    rows = changed(rows, "weight", np.median([row[2] for row in rows if row is not rows[gap]]), {gap})
    header = chance.choice([HEADER, [f" {name.upper()} " for name in HEADER], None])
    for extra in chance.sample([[], [""] * 5, header or [], ["# a comment"]], chance.randrange(3)):
        cells.insert(chance.randrange(1, len(cells)), extra)
    above = chance.choice([[], [["Parcels of 2024"], []], [["Parcels", "", "", "", ""]], [["# made on 2024-12-01"]]])
    margin = chance.choice([[], [""], ["", ""]])
    lines = [row + margin if len(row) > 1 else row for row in [*above, *([header] if header else []), *cells]]
    dialect = {"delimiter": chance.choice(",;\t|"), "lineterminator": chance.choice(["\n", "\r\n", "\r"])}
    data = text(lines, None, quoting=chance.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), **dialect)
    charset = chance.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"])
    data = data.encode(charset)
    files = chance.choice([{"a.csv": data}, {"a.txt.gz": gzip.compress(data)}, {"a.zip": zipped({"a.csv": data})}])
    found, report = read(tmp_path, files, **({"charset": charset} if charset == "cp1252" else {}))
    assert found.train.x.tolist() == features(rows)
    assert found.train.y.tolist() == [row[-1] for row in rows]
    assert "1 missing value" in report


@pytest.mark.parametrize(
    ("files", "message", "parameters", "rows"),
    [
        (
            text(changed(AMBIGUOUS, "shipped", lambda day: f"{day:%d/%m/%Y}")),
            "line 2, column 'shipped'.*dates=dmy or dates=mdy",
            {"dates": "dmy"},
            features(AMBIGUOUS),
        ),
        ("a;y\n950;no\n1.250;yes\n", "line 3, column 'a'.*decimal=comma", {"decimal": "comma"}, [[950], [1250]]),
        ("a\ty\n1,500\tno\n1,250\tyes\n", "line 2, column 'a'.*decimal=", {"decimal": "comma"}, [[1.5], [1.25]]),
        (
            "a,y\n1.5,no\nabout 2,yes\n2.5,no\n",
            "line 3, column 'a' is not a number",
            {"numbers": "A"},
            [[1.5], [2], [2.5]],
        ),
        ("a,y\n1,no\ninf,yes\n3,no\n", "line 3, column 'a' is infinite", {"missing": "inf"}, [[1], [2], [3]]),
        (
            {"a.xlsx": xlsx(May=[HEADER, *ROWS[:99]], June=[HEADER, *ROWS])},
            "'May', 'June'.*sheet=",
            {"sheet": "june"},
            features(ROWS),
        ),
        (
            text([[*row, f"parcel {n}"] for n, row in enumerate(ROWS)], [*HEADER, "note"]),
            "150 different texts.*target=",
            {"target": "Late"},
            features(ROWS),
        ),
        ("150,4,no,yes\n" + CLEAN.partition("\n")[2], "line 2 has 5 cells.*skip=N", {"skip": "1"}, features(ROWS)),
    ],
    ids=range(8),
)
def test_ambiguous_file_is_an_error_that_a_parameter_decides(files, message, parameters, rows, tmp_path):
    with pytest.raises(Unreadable, match=message):
        read(tmp_path, files)
    assert read(tmp_path, files, **parameters)[0].train.x.tolist() == rows


BROKEN = {
    "line 72 has 4 cells": with_line("Ashby,2024-01-01,3.5,no"),
    "line 152 has 1 cell": CLEAN + "Ash",
    "line 2 has 6 cells": CLEAN.replace(".", ","),
    "line 72, column 'shipped' is not a date": with_line("Ashby,2024-02-30,3.5,900,no"),
    "line 73, column 'price' is not a number": with_line(
        '"Ash\nby",2024-01-01,3.5,900,no\nAshby,2024-01-01,3,5k,no', 70
    ),
    "line 152 is not UTF-8": CLEAN.encode() + "Köln,2024-01-01,3.5,900,no\n".encode("cp1252"),
    "is empty": "\n\n",
    "has a header and no rows": ",".join(HEADER),
    "pointer of Git LFS": "version https://git-lfs.github.com/spec/v1\noid sha256:00\n",
    "is HTML": "<!DOCTYPE html>\n<html>",
    "a.csv.gz can't be read": {"a.csv.gz": gzip.compress(CLEAN.encode())[:-50]},
    "a.parquet can't be read": {"a.parquet": parquet(ROWS)[:-50]},
    "line 2, column 7 is not JSON": {"a.jsonl": '{"a": 1}\n{"a": }\n'},
    "no training data among a.sav": {"a.sav": b"$FL2\2\3\4"},
}


@pytest.mark.parametrize("message", BROKEN)
def test_broken_file_is_an_error_that_names_the_cause(message, tmp_path):
    with pytest.raises(Unreadable, match=message):
        read(tmp_path, BROKEN[message])


def test_unclosed_quotation_mark_swallows_no_rows(tmp_path):
    found, report = read(tmp_path, with_line('"Ashby,2024-01-01,3.5,900,no') + '"Ashby",2024-01-01,3.5,900,no\n')
    assert len(found.train.y) == 152
    assert "line 72: a quotation mark is not closed" in report


def test_quotation_marks_in_different_rows_do_not_merge_them(tmp_path):
    found, _ = read(tmp_path, {"a.tsv": 'text\ty\n"So it began\t0\nwent on\t1\nand ended."\t0\n'})
    assert found.train.y.tolist() == [0, 1, 0]


def test_seasons_are_no_months(tmp_path):
    rows = [[f"20{year:02}-{year + 1:02}", year % 2] for year in range(5, 15)]
    assert "categories (season)" in read(tmp_path, text(rows, ["season", "y"]))[1]


def test_missing_target_leaves_out_its_row_and_keeps_the_task(tmp_path):
    rows = [[row[0], "NA" if n == 70 else row[2]] for n, row in enumerate(ROWS)]
    found, report = read(tmp_path, text(rows, ["town", "cost"]))
    assert found.train.y.tolist() == [cost for _, cost in rows if cost != "NA"]
    assert "regression" in report
    assert "1 row without 'cost'; first in a.csv, line 72" in report


@pytest.mark.parametrize(
    ("classes", "parameters"),
    [
        (["+", "-"], {}),
        (["hard", "none"], {}),
        (["A", "a"], {}),
        (["3G", "4G"], {}),
        (["1", "1.5", "2+"], {}),
        (["None", "1", "2"], {}),
        (["1", "2", "3+"], {}),
        (["EU", "NA"], {"missing": ""}),
    ],
)
def test_classes_that_look_like_something_else_stay_classes(classes, parameters, tmp_path):
    labels = classes * 20
    assert read(tmp_path, text(enumerate(labels), ["x", "y"]), **parameters)[0].train.y.tolist() == labels


def test_typed_numbers_keep_their_value_beside_texts_with_decimal_commas(tmp_path):
    rows = [{"a": 1.125, "b": "1,5", "y": 0}, {"a": 2.375, "b": "2,25", "y": 1}]
    assert read(tmp_path, {"a.json": json.dumps(rows)})[0].train.x.tolist() == [[1.125, 1.5], [2.375, 2.25]]


def test_report_and_errors_have_no_cells(tmp_path):
    rows = [[f"secret {n}", "Secret" if n else "SECRET", *row] for n, row in enumerate(ROWS)]
    data = "secret title\n" + text(rows, ["name", "kind", *HEADER]) + "Source: a secret\n"
    _, report = read(tmp_path, data)
    with pytest.raises(Unreadable) as error:
        read(tmp_path, text(changed(ROWS, "weight", "secret", {9})))
    assert "column 'name' has texts that hardly repeat" in report
    assert "secret" not in f"{report} {error.value}".lower()


def test_hidden_rows_are_learnt_only_as_stated(tmp_path):
    files = {"a.xlsx": filtered(ROWS, range(100, 150))}
    with pytest.raises(Unreadable, match=r"50 hidden rows, first row 102.*hidden_rows=use.*hidden_rows=skip"):
        read(tmp_path, files)
    assert read(tmp_path, files, hidden_rows="use")[0].train.x.tolist() == features(ROWS)
    data, report = read(tmp_path, files, hidden_rows="skip")
    assert data.train.x.tolist() == features(ROWS[:100])
    assert "50 hidden rows in a.xlsx" in report
    with pytest.raises(Unreadable, match="no rows"):
        read(tmp_path, {"a.xlsx": filtered(ROWS, range(150))}, hidden_rows="skip")


def test_hidden_empty_rows_need_no_statement(tmp_path):
    files = {"a.xlsx": filtered([*ROWS[:9], [], *ROWS[9:]], [9, 200])}
    assert read(tmp_path, files)[0].train.x.tolist() == features(ROWS)


def tickets(topics, count=150):
    """Rows of a sentence and a topic, with this number of different topics."""
    chance = random.Random(0)
    words = ["parcel", "never", "arrived", "box", "damaged", "driver", "rude", "invoice", "wrong", "again"]
    names = [first + second for first in words for second in words]
    return [[" ".join(chance.choices(words, k=chance.randrange(5, 12))), names[at % topics]] for at in range(count)]


COLOURS = [[town, colour, late] for town in ("Ashby", "Graz") for colour in ("red", "blue") for late in ("yes", "no")]
ONLY_TEXTS = {
    "rare label": [["my parcel never arrived and the box was open", "theft"], *tickets(3)],
    "rare categories": [["Linz", "green", "yes"], *COLOURS * 10, ["Wels", "red", "no"], ["Graz", "pink", "no"]],
    "three rows": tickets(2, 4)[:3],
}


@pytest.mark.parametrize("name", ONLY_TEXTS)
def test_first_row_of_texts_is_never_taken_for_the_header(name, tmp_path):
    rows = ONLY_TEXTS[name]
    with pytest.raises(Unreadable, match=r"can be a header or a row.*header=true or false"):
        read(tmp_path, text(rows, None))
    assert len(read(tmp_path, text(rows, None), header="false", split="none")[0].train.y) == len(rows)


@pytest.mark.parametrize(
    ("header", "rows"),
    [
        (["text", "topic"], tickets(3)),
        (["text", "topic"], tickets(60)),
        (["What went wrong?", "Topic"], tickets(2, 4)),
        (["town", "colour", "late"], ONLY_TEXTS["rare categories"]),
        (["Where do you live now?", "Which colour do you like?", "Was your parcel late?"], COLOURS * 3),
    ],
)
def test_header_above_texts_needs_no_statement(header, rows, tmp_path):
    data, _ = read(tmp_path, text(rows, header), split="none")
    assert (data.rules["target"], len(data.train.y)) == (header[-1], len(rows))
