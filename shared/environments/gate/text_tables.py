"""Finds the texts in a table or a list. Sentences have commas, and no number below a header shows that it is one."""

from __future__ import annotations

import itertools
import json
import re
from collections.abc import Iterable
from dataclasses import replace

import numpy as np
import pyarrow as pa

from polyshare.data.files import charsets, delimited, formats
from polyshare.data.files.header import Expected
from polyshare.data.files.sources import Source, naming
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, listed
from polyshare.data.table import Table, key, texts

_PAIRS = (
    ("question", "context"), ("text", "text_pair"), ("sentence1", "sentence2"), ("premise", "hypothesis"),
    ("question1", "question2"), ("query", "passage"), ("query", "document"), ("question", "passage"),
)  # fmt: skip
_NAMES = ("text", "sentence", "review", "prompt")  # of a column of texts
_NAME = re.compile(r"(?!.{41})(\S+ ){0,2}\S*(?<![.!?。！？])")  # of any column: up to three words, and no sentence
_SEPARATOR = re.compile(r'\t|[;|,](?=\S| +")')  # in a sentence, a space follows
_OTHER_FORMAT = re.compile(rb'PAR1|PK\x03\x04|\xd0\xcf|version https|\W*\{\s*"|\W*<(?i:!doctype|html|\?xml)')


def read(source: Source, options: Options, report: Report, stated: str | None, most: int | None) -> Table:
    """The table in a file; `stated` are the columns that the user named. Raises Unreadable."""
    known = set(map(key, (*_NAMES, *itertools.chain(*_PAIRS), *(stated.split(",") if stated else ()))))
    data, expected = source.read(), Expected()
    if not (options.separator or _OTHER_FORMAT.match(bytes(data[:100]))):
        with naming(source.name):
            text = charsets.utf8(source.name, data, options.charset, report, partial=False)
            if "json" in source.suffix and re.match(rb'\s*\[\s*"', bytes(text[:100])):
                return _list(source, enumerate(json.loads(bytes(text)), 1), most)
        numbered = itertools.islice(enumerate(delimited.lines(source.name, text), 1), options.skip, None)
        lines = ((number, line.rstrip("\r\n")) for number, line in numbered if line.strip())
        if not (head := list(itertools.islice(lines, 20))):
            raise Unreadable(f"{source.name} is empty")
        rows = [[cell.strip(' "') for cell in re.split(r"[\t;|,]", line)] for _, line in head]
        named = (row for row in rows if all(map(_NAME.fullmatch, row)) and (len(row) > 1 or row is rows[0]))
        has_columns = 2 * sum(bool(_SEPARATOR.search(line)) for _, line in head) > len(head)
        if names := next((row for row in named if known & set(map(key, row))), None):
            expected = Expected(names=[name for name in names if name])
        elif source.suffix == ".txt" and not options.header and not all("\t" in line for _, line in head):
            return _list(source, itertools.chain(head, lines), most)
        elif not has_columns and not (len(rows[0]) > 1 and all(map(str.isidentifier, rows[0]))):
            options, expected = replace(options, separator="\x1f"), Expected(texts=True)
    table = formats.read(source, options, report, expected, most=most)
    is_guessed = table.has_header and options.header is None and (table.separator or "xls" in source.suffix)
    if is_guessed and not known & set(map(key, table.columns)):
        if not all(map(_NAME.fullmatch, table.columns)):
            report.notice(f"{source.name} has no header (--param header=true)")
            return formats.read(source, replace(options, header=False), report, expected, most=most)
        report.notice(f"the first line of {source.name} is read as its header (--param header=false)")
    return table


def columns(table: Table, stated: str | None, task: str, report: Report) -> list[str]:
    """The column with the texts, or the two with pairs."""
    least, most = (2, 2) if task == "question-answering" else (1, 2 if task in ("classification", "score") else 1)
    if stated:
        names = [table.need(name.strip()) for name in ([stated] if table.find(stated) else stated.split(","))]
        if not least <= len(names) <= most:
            raise Unreadable(f"text={stated}: the model takes {' or '.join(map(str, {least, most}))} columns")
        return names
    sizes = {}
    for name, cells in table.columns.items():
        first = texts(cells[:1000]).to_pylist()
        if not any(first) or any(character.isalpha() for cell in first for character in cell):
            sizes[name] = sum(len(cell.split()) + len(cell.encode()) / 50 for cell in first) / len(first)
    usual = ([table.find(name) or "" for name in names] for names in (*_PAIRS, *zip(_NAMES)))
    names = next((one for one in usual if least <= len(one) <= most and sizes.keys() >= set(one)), [])
    if not names and (least == 2 or not sizes):
        wanted = "the columns question and context" if least == 2 else "a column of texts"
        raise Unreadable(f"{table.file} needs {wanted}; it has {listed(table.columns)}")
    names = names or [max(sizes, key=sizes.__getitem__)]
    if len(table.columns) > 1:
        report.notice(f"{table.file}: the texts are in column {' and '.join(map(repr, names))} (--param text=…)")
    if others := [repr(name) for name, size in sizes.items() if name not in names and (size > 3 or task == "score")]:
        report.warn(f"{table.file}: column {listed(others)} has texts too, and is not used")
    return names


def _list(source: Source, lines: Iterable[tuple[int, str]], most: int | None) -> Table:
    numbers, cells = zip(*itertools.islice(lines, most), strict=True)
    return Table(source.name, {"0": pa.chunked_array([cells], pa.string())}, np.array(numbers), has_header=False)
