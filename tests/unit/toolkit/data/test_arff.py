"""An ARFF file gives the values and types that its header declares, or an error that names the line."""

import gzip

import pytest

from harness.samples.parcels import features, parcels, read, text
from polyshare.toolkit.data.files import formats, sources
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable

ROWS = parcels()
HEAD = "% Pumps, in halls 1, 2\n@RELATION 'my pumps'\n@attribute 'flow, l/min' REAL % a comment\n"
STATE = HEAD + "@attribute state{ok, 'worn out', \"it's, 5%\"}\n@data\n"


def table(tmp_path, content, name="a.arff"):
    (tmp_path / name).write_text(content)
    report = ReadingReport()
    found = formats.read(sources.Source(name, tmp_path / name), Options(), report)
    return {name: cells.to_pylist() for name, cells in found.columns.items()}, "\n".join(report.text())


@pytest.mark.parametrize(
    ("line", "flow", "state"),
    [
        ("1.234,ok", 1.234, "ok"),
        ("1e3 , 'worn out' % checked, twice", 1000, "worn out"),
        ("2,worn out", 2, "worn out"),
        ("2,'it\\'s, 5%'", 2, "it's, 5%"),
        ("?,?", None, ""),
        ("2\tok", 2, "ok"),
        ("2,,ok,", 2, "ok"),
        ("{1 'worn out'}", 0, "worn out"),
        ("{0 3}", 3, "ok"),
        ("{0 ?, 1 ?}", None, ""),
        ("{}", 0, "ok"),
    ],
)
def test_row_has_its_values(tmp_path, line, flow, state):
    assert table(tmp_path, f"{STATE}\n% a comment\n{line}\n") == ({"flow, l/min": [flow], "state": [state]}, "")


@pytest.mark.parametrize(
    ("pattern", "cell", "expected"),
    [
        ("", "2024-02-01T09:30:00", "2024-02-01 09:30:00"),
        ("dd/MM/yyyy", "01/02/2024", "2024-02-01"),
        ("MM/dd/yy", "01/02/24", "2024-01-02"),
        ("yyyyMMdd", "20240201", "2024-02-01"),
        ('"d MMM yyyy h:mm a z"', "'1 OCT 2024 9:30 PM CEST'", "2024-10-01 21:30:00"),
        ("\"yyyy-MM-dd'T'HH:mmXXX\"", "2024-02-01T09:30+01:00", "2024-02-01 09:30:00"),
    ],
)
def test_date_is_read_in_its_declared_format(tmp_path, pattern, cell, expected):
    assert table(tmp_path, f"{HEAD}@attribute at date {pattern}\n@data\n1,{cell}\n2,?")[0]["at"] == [expected, ""]


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (HEAD + "@attribute bag relational\n@attribute x real\n@end bag\n", "line 4: .* 'bag' is relational"),
        (HEAD + "@attribute flow rate real\n", "line 4: .* a name with spaces needs quotation marks"),
        (HEAD + "@attribute at date yyyy-mm-dd-HH-mm\n", "line 4: the date format has a field twice"),
        (HEAD + "@attribute at date yyyy\n@data\n1,2024\n2,May", "line 7, column 'at' is not a date"),
        (HEAD + "1\n", "line 4 is not part of an ARFF header"),
        (STATE, "has a header and no rows"),
        (STATE + "1,ok\n2\n", "line 7 has 1 cell, but the ARFF header has 2"),
        (STATE + "1,5,ok\n", "line 6 has 3 cells"),
        (STATE + "1,'worn out\n", "line 6: a quotation mark is not closed"),
        (STATE + "{2 1}\n", "line 6 is not a sparse ARFF row"),
    ],
)
def test_error_names_the_line_and_the_cause(tmp_path, content, problem):
    with pytest.raises(Unreadable, match=problem):
        table(tmp_path, content)


def test_weights_and_undeclared_values_are_warnings(tmp_path):
    columns, report = table(tmp_path, STATE + "1,ok,{5}\n{0 2},{0.5}\n3,new\n")
    assert columns == {"flow, l/min": [1, 2, 3], "state": ["ok", "ok", "new"]}
    assert "weights for its rows, which are not used" in report
    assert "line 8, column 'state' has a value that the ARFF header doesn't list" in report


@pytest.mark.parametrize("name", ["a.arff", "a.ARFF.gz", "a.txt"])
def test_file_is_found_and_gives_the_rows_of_a_csv_file(tmp_path, name):
    types = {"town": "string", "shipped": "date yyyy-MM-dd", "weight": "real", "price": "integer", "late": "{no,yes}"}
    header = "".join(f"@attribute {column} {kind}\n" for column, kind in types.items())
    data = f"% Parcels, of 2024\n@relation parcels\n{header}@data\n{text(ROWS, None)}".encode()
    found, _ = read(tmp_path, {name: gzip.compress(data) if name.endswith("gz") else data})
    assert (found.train.x.tolist(), found.train.y.tolist()) == (features(ROWS), [row[-1] for row in ROWS])


def test_nominal_numbers_are_categories_and_classes(tmp_path):
    plants = ",".join(map(str, range(60)))
    rows = "".join(f"{n % 3},{n % 60}\n" for n in range(240))
    content = f"@relation leaves\n@attribute site {{0,1,2}}\n@attribute plant {{{plants}}}\n@data\n{rows}"
    _, report = read(tmp_path, {"a.arff": content})
    assert "3 from categories (site)" in report
    assert "classification with 60 classes" in report
