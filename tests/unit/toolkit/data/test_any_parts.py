"""Any delimited file has the same cells, lines and notices in parts of any size, and with either parser."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from polyshare.toolkit.data.files import formats, parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable

# In these, a comma stands for the file's separator.
CELLS = [
    "",
    " ",
    " x",
    "x ",
    '" x"',
    '"a,b"',
    '""',
    '"a""b"',
    '"a, ""b"""',
    "Total",
    "# x",
    "\ufeffx",
    "é",
    "a\0",
    'a"b',
]
ODD_CELLS = [' "a"', ' "a,b"', '"a" ', '"a"b', '"open', 'shut"', '"a\\"b"', '"a\\""b"', "a,b"]
TALL_CELLS = ['"a\nb"', '"a\r\n\r\nb,""c"""', '"\n"', '"a\r"', '"a,\n1,2,3,4\n,b"', '"1,2\n1,2"']
LINES = ["", " ", "\x1a", "# a comment", "Source: our own records"]
PLACES = st.one_of(st.integers(0, 900), st.sampled_from([0, 1, 199, 200, 201, 399, 400, 401, -1, -2]))


@st.composite
def files(draw):
    """Ordinary rows with a few odd cells and lines, often at the edges of parts."""
    width, chance = draw(st.integers(1, 4)), random.Random(draw(st.integers(0, 9)))
    count = draw(st.sampled_from([3, 400, 401, 700, 900]))
    rows = [[chance.choice(["1", "2.5", " 30"]) for _ in range(width)] for _ in range(count)]
    names = [f"c{at}" for at in range(width)]
    if draw(st.booleans()):
        names.append("")
        rows = [[*row, ""] for row in rows]
    for row in rows[:: draw(st.sampled_from([2, 7, 150]))] * draw(st.booleans()):  # so some span two blocks
        row[chance.randrange(width)] = chance.choice(TALL_CELLS[:4])
    odd_cells = st.sampled_from(CELLS + ODD_CELLS + TALL_CELLS)
    for place, column, cell in draw(st.lists(st.tuples(PLACES, st.integers(0, 4), odd_cells))):
        rows[place % count][column % len(names)] = cell
    lines = list(map(",".join, rows))
    empty, total = "," * (len(names) - 1), ",".join(["Total", *["7"] * (len(names) - 1)])
    odd_lines = st.sampled_from([*LINES, empty, f"South{empty}", total, ",".join(names)])
    for place, line, copies in draw(st.lists(st.tuples(PLACES, odd_lines, st.sampled_from([1, 1, 450])), max_size=3)):
        lines[place:place] = [line] * copies
    lines = [",".join(names)] * draw(st.booleans()) + lines + draw(st.lists(odd_lines, max_size=3))
    separator, end = draw(st.sampled_from(",\t;")), draw(st.sampled_from(["\n", "\r\n", "\r"]))
    charset = draw(st.sampled_from(["utf-8", "utf-8", "utf-8-sig", "utf-16"]))
    return (end.join(lines) + end * draw(st.booleans())).replace(",", separator).encode(charset)


def outcome(read):
    report = ReadingReport()
    try:
        tables = list(read(report))
    except Unreadable as error:
        return str(error)
    cells = {name: [cell for table in tables for cell in table.columns[name].to_pylist()] for name in tables[0].columns}
    return cells, [line for table in tables for line in table.lines], sorted(report.text(1000))


def outcomes(content, size, expected):
    """Of the whole file, of its parts, and of the csv module alone, which reads a file if the rows are limited."""
    source, options = Source.in_memory("a.csv", content), Options()
    return [
        outcome(lambda report: [formats.read(source, options, report, expected)]),
        outcome(lambda report: parts.read(source, options, report, expected, size)),
        outcome(lambda report: [formats.read(source, options, report, expected, most=10**9)]),
    ]


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(files(), st.sampled_from([7, 61, 1500, 4000]), st.booleans())
def test_any_file_is_the_same_whole_and_in_parts(content, size, every_row):
    whole, in_parts, by_csv_module = outcomes(content, size, Expected(every_row=every_row))
    assert whole == in_parts
    assert whole == by_csv_module


@pytest.mark.parametrize("last", ["z\t3", '"z\nz"\t3'])
def test_leading_space_is_kept_by_both_parsers(last):
    content = "a\tb\n" + " x\t1\n" * 900 + last
    for cells, _, _ in outcomes(content.encode(), 1, Expected()):
        assert cells["a"][:900] == [" x"] * 900
