"""R's write.table writes no name for its first column. Other rows with a surplus cell are not taken for its rows."""

import csv

import pytest

from harness.samples.parcels import HEADER, features, parcels, read, text
from polyshare.toolkit.data.report import Unreadable

ROWS = parcels()
NAMES = {
    "subset": range(140, 290),
    "sample": [n * 37 % 151 for n in range(150)],
    "texts": map("p{}".format, range(150)),
}
NAMES = {kind: list(map(str, names)) for kind, names in NAMES.items()}


@pytest.mark.parametrize("quoting", [csv.QUOTE_NONNUMERIC, csv.QUOTE_MINIMAL])
@pytest.mark.parametrize("separator", " ,\t")
@pytest.mark.parametrize("kind", NAMES)
def test_row_names_are_no_feature(tmp_path, kind, separator, quoting):
    rows = [[name, *row] for name, row in zip(NAMES[kind], ROWS, strict=True)]
    found, report = read(tmp_path, text(rows, delimiter=separator, quoting=quoting))
    assert (found.train.x.tolist(), found.train.y.tolist()) == (features(ROWS), [row[-1] for row in ROWS])
    assert "read as its row name" in report


def test_separator_after_each_line_does_not_shift_the_names(tmp_path):
    content = text([[number, *row, ""] for number, row in enumerate(ROWS, 140)], [*HEADER, ""])
    found, _ = read(tmp_path, content)
    assert (found.rules["target"], found.train.x.tolist()) == ("late", features(ROWS))


def test_quoted_row_names_are_found_in_a_test_file_of_one_row(tmp_path):
    test = text([["77", *ROWS[0]]], delimiter=" ", quoting=csv.QUOTE_NONNUMERIC)
    found, _ = read(tmp_path, {"train.csv": text(ROWS), "test.txt": test})
    assert found.test.x.tolist() == features(ROWS)[:1]


@pytest.mark.parametrize(
    ("header", "line"),
    [
        ("a,b", "{repeats},{n},1"),
        ("a,b", "{n}.5,{n},1"),
        ("id,b", "{n},{repeats},1"),
        ("a,b", "{n},1,{once}"),
        ("year,temp", "20{n},{n},{repeats}"),
    ],
    ids=["repeated", "measured", "named by the header", "separator at the end", "decimal comma"],
)
def test_other_surplus_cells_are_an_error(tmp_path, header, line):
    lines = [line.format(n=n, repeats=n % 3, once="x" * (n == 15)) for n in range(10, 30)]
    with pytest.raises(Unreadable, match=r"has 3 cells.* If all rows start with row names"):
        read(tmp_path, "\n".join([header, *lines]))
