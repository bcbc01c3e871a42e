"""Parses ARFF, the format of Weka and OpenML: a header that declares each column's name and type, then the rows.

The package liac-arff refuses dates, ranges and weights, and cuts 1.7 to 1 in a column that is declared as integer.
"""

from __future__ import annotations

import datetime
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, Literal

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.files import blocks, grid
from polyshare.toolkit.data.report import ReadingReport, Unreadable, counted
from polyshare.toolkit.data.table import Cells, Row, Table, as_text, check_size, columns_of, distinct

START = re.compile(rb"(?i)(?:\s|%[^\r\n]*+)*+@relation\s")
_QUOTED = r"'(?:[^'\\]|\\.)*+'" + r'|"(?:[^"\\]|\\.)*+"'
_TOKEN = re.compile(rf"{_QUOTED}|%.*|[,{{}}]|[^\s,{{}}]+")
_SPECIAL = re.compile(r"""['"%{}]""")
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t"}
_MISSING = ("?", "")
_NUMERIC = ("numeric", "real", "integer")
_DEFAULT_DATE_FORMAT = "yyyy-MM-dd'T'HH:mm:ss"
# The fields of Java's SimpleDateFormat, as directives of strptime. Other runs of a letter are like the single letter.
_DATE_FIELDS = {
    "y": "%Y", "yy": "%y", "M": "%m", "MMM": "%b", "MMMM": "%B", "d": "%d", "D": "%j", "E": "%a", "EEEE": "%A",
    "H": "%H", "h": "%I", "a": "%p", "m": "%M", "s": "%S", "S": "%f", "X": "%z", "Z": "%z", "z": "%z",
}  # fmt: skip
_NAMED_ZONE = re.compile(r"\b(?!OCT|DEC)[A-Z]{2,4}[CT]\b(?:[-+][\d:]+)?")  # such as CET or GMT+01:00


@dataclass(frozen=True)
class _Attribute:
    name: str
    kind: Literal["numeric", "nominal", "string", "date"]
    values: tuple[str, ...] = ()  # of a nominal attribute
    date_format: str = ""  # for strptime

    @property
    def zero(self) -> str:
        """The value that a sparse row leaves out."""
        if self.kind == "numeric":
            return "0"
        return self.values[0] if self.values else ""


def read(file: str, text: Any, report: ReadingReport, most: int | None) -> Table:
    """The table in an Arrow buffer of UTF-8; see `formats.read`."""
    stripped = enumerate((line.strip().strip("\x1a") for line in blocks.lines(file, text)), 1)
    lines = ((number, line) for number, line in stripped if line and not line.startswith("%"))
    attributes = _header(file, lines)
    rows = _rows(file, itertools.islice(lines, most), attributes, report)
    cells, numbers = columns_of(rows, len(attributes))
    if not len(numbers):
        raise Unreadable(f"{file} has a header and no rows")
    columns = [_Column(file, *pair, numbers).typed(report) for pair in zip(attributes, cells, strict=True)]
    names = [one.name for one in attributes]
    table = grid.named(file, names, columns, np.arange(1, len(numbers) + 1), "", report)
    return replace(table, nominal=frozenset(one.name for one in attributes if one.kind == "nominal"))


def _header(file: str, lines: Iterator[tuple[int, str]]) -> list[_Attribute]:
    """Take the lines up to @data."""
    attributes: list[_Attribute] = []
    for number, line in lines:
        where = f"{file}, line {number}"
        keyword = line.split()[0].lower()
        if keyword.partition("%")[0] == "@data":
            break
        if keyword == "@attribute":
            tokens = _tokens(where, line)
            while tokens[-1] in ("{", ",") and (following := next(lines, None)):  # a long list of values
                tokens += _tokens(where, following[1])
            attributes.append(_attribute(where, tokens[1:]))
            check_size(file, 1, len(attributes))
        elif keyword not in ("@relation", "@inputs", "@outputs", "@output"):  # KEEL adds the last three
            raise Unreadable(f"{where} is not part of an ARFF header: expected @relation, @attribute or @data")
    if not attributes:
        raise Unreadable(f"{file} is not ARFF: it has no line @attribute")
    return attributes


def _attribute(where: str, tokens: list[str]) -> _Attribute:
    if len(tokens) < 2:
        raise Unreadable(f"{where}: an ARFF attribute needs a name and a type")
    name, kind, rest = _unquoted(tokens[0]).strip(), tokens[1].lower(), tokens[2:]
    if kind == "{":
        if "}" not in rest:
            raise Unreadable(f"{where}: the list of values is not closed with }}")
        listed = rest[: rest.index("}")]
        values = _between_commas(listed) if "," in listed else map(_unquoted, listed)
        return _Attribute(name, "nominal", values=tuple(value.strip() for value in values))
    if kind.partition("[")[0] in _NUMERIC:  # a range can follow
        return _Attribute(name, "numeric")
    if kind == "string":
        return _Attribute(name, "string")
    if kind == "date":
        pattern = " ".join(map(_unquoted, rest)) or _DEFAULT_DATE_FORMAT
        return _Attribute(name, "date", date_format=_strptime_format(where, pattern))
    if kind == "relational":
        raise Unreadable(
            f"{where}: the ARFF attribute {name[:80]!r} is relational, so each of its cells is a table. Flatten it, "
            "for example with Weka's filter MultiInstanceToPropositional, or use your own trainer (--source)"
        )
    raise Unreadable(
        f"{where}: the ARFF attribute {name[:80]!r} has the unknown type {kind[:80]!r}. The types are numeric, string, "
        "date and {a,b}; a name with spaces needs quotation marks"
    )


def _strptime_format(where: str, pattern: str) -> str:
    def directive(match: re.Match[str]) -> str:
        text = match[0]
        if text.startswith("'"):
            return text.strip("'") or "'"
        found = _DATE_FIELDS.get(text) or _DATE_FIELDS.get(text[0])
        if found is None:
            raise Unreadable(f"{where}: {text[:20]!r} in the date format is not supported: declare the type string")
        return found

    converted = re.sub(r"'[^']*'|([a-zA-Z])\1*", directive, pattern.replace("%", "%%"))
    fields = re.findall("%[a-zA-Z]", converted)
    if len(fields) != len(set(fields)):
        raise Unreadable(f"{where}: the date format has a field twice. MM is the month, and mm the minute")
    return converted


def _rows(
    file: str, lines: Iterator[tuple[int, str]], attributes: list[_Attribute], report: ReadingReport
) -> Iterator[Row]:
    width, zeros = len(attributes), [one.zero for one in attributes]
    for count, (number, line) in enumerate(lines, 1):
        check_size(file, count, width)
        if line.count(",") == width - 1 and not _SPECIAL.search(line):  # most rows, and several times faster
            yield number, line.split(",")
            continue
        where = f"{file}, line {number}"
        tokens = _tokens(where, line)
        if tokens[-4:-2] == [",", "{"] and tokens[-1] == "}":
            report.warn(f"{file} has weights for its rows, which are not used")
            tokens = tokens[:-4]
        if tokens[:1] == ["{"]:
            yield number, _sparse(where, tokens, zeros)
        else:
            yield number, _dense(where, tokens, width)


def _dense(where: str, tokens: list[str], width: int) -> list[str]:
    cells = _between_commas(tokens)
    if len(cells) == width:
        return cells
    words = [_unquoted(word) for word in tokens if word != ","]  # for Weka, any run of commas and spaces separates
    if len(words) == width and ("," not in tokens or len(cells) > width):
        return words
    raise Unreadable(
        f"{where} has {counted(len(cells), 'cell')}, but the ARFF header has {counted(width, 'attribute')}: "
        "correct the line"
    )


def _sparse(where: str, tokens: list[str], zeros: list[str]) -> list[str]:
    """The cells of a row such as {1 0.5, 4 yes}."""
    words = [word for word in tokens[1:-1] if word != ","]
    positions, values = words[::2], words[1::2]
    are_columns = all(position.isdecimal() and int(position) < len(zeros) for position in positions)
    if tokens[-1] != "}" or len(positions) != len(values) or not are_columns:
        raise Unreadable(f"{where} is not a sparse ARFF row {{INDEX VALUE, …}} with indexes from 0 to {len(zeros) - 1}")
    cells = zeros.copy()
    for position, value in zip(positions, values, strict=True):
        cells[int(position)] = _unquoted(value)
    return cells


def _tokens(where: str, line: str) -> list[str]:
    """The words, quoted texts, commas and braces of a line, without its comment."""
    tokens = [word for word in _TOKEN.findall(line) if not word.startswith("%")]
    if any(word[0] in "'\"" and not re.fullmatch(_QUOTED, word) for word in tokens):
        raise Unreadable(f"{where}: a quotation mark is not closed")
    return tokens


def _between_commas(tokens: list[str]) -> list[str]:
    cells: list[list[str]] = [[]]
    for word in tokens:
        if word == ",":
            cells.append([])
        else:
            cells[-1].append(_unquoted(word))
    return [" ".join(words) for words in cells]


def _unquoted(word: str) -> str:
    if word[0] not in "'\"":
        return word
    return re.sub(r"\\(.)", lambda match: _ESCAPES.get(match[1], match[1]), word[1:-1])


class _Column:
    """The cells of an attribute, with the number of each cell's line."""

    def __init__(self, file: str, attribute: _Attribute, cells: Cells, lines: np.ndarray) -> None:
        self._file, self._attribute, self._lines = file, attribute, lines
        trimmed = pc.utf8_trim_whitespace(cells)
        self._cells = pc.if_else(pc.is_in(trimmed, pa.array(_MISSING)), "", trimmed)

    def typed(self, report: ReadingReport) -> Cells:
        """Numbers, dates in ISO 8601, or texts. Raises Unreadable at a cell that doesn't have the declared type."""
        if self._attribute.kind == "numeric":
            return self._numbers()
        if self._attribute.kind == "date":
            return self._dates()
        if self._attribute.kind == "nominal":
            declared = {"", *self._attribute.values}
            if others := [text for text in self._cells.unique().to_pylist() if text not in declared]:
                report.warn(f"{self._where(others[0])} has a value that the ARFF header doesn't list")
        return self._cells

    def _numbers(self) -> Cells:
        try:
            return pc.if_else(pc.equal(self._cells, ""), None, self._cells).cast(pa.float64())
        except pa.ArrowInvalid:
            return self._cells  # `cells.numbers` knows more spellings, and names a cell that is no number

    def _dates(self) -> Cells:
        texts, codes = distinct(self._cells)
        return pa.chunked_array([pa.array(map(self._date, texts.to_pylist()), pa.string()).take(codes)])

    def _date(self, text: str) -> str:
        """The date and the local time, without the time zone."""
        if not text:
            return ""
        date_format, parsed = self._attribute.date_format, text
        if "%z" in date_format:  # strptime knows offsets, but no names
            parsed = _NAMED_ZONE.sub("Z", text)
        try:
            moment = datetime.datetime.strptime(parsed, date_format).replace(tzinfo=None)
        except ValueError as error:
            raise Unreadable(f"{self._where(text)} is not a date in the format of its ARFF attribute") from error
        return as_text(moment if "%H" in date_format or "%I" in date_format else moment.date())

    def _where(self, text: str) -> str:
        line = self._lines[pc.index(self._cells, text).as_py()]
        return f"{self._file}, line {line}, column {self._attribute.name[:80]!r}"
