"""Finds the texts for a pretrained model in a user's table, or in a file with a list of texts.

Texts need their own rules: a comma may belong to a sentence, and a header can't be recognised by the numbers below it.
"""

from __future__ import annotations

import itertools
import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files import blocks, charsets, delimited, formats, parts
from polyshare.toolkit.data.files.header import Expected, check_certain
from polyshare.toolkit.data.files.left_out import LeftOut
from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, listed
from polyshare.toolkit.data.table import Table, as_text, texts

_PAIRS = (
    ("question", "context"), ("text", "text_pair"), ("sentence1", "sentence2"), ("premise", "hypothesis"),
    ("question1", "question2"), ("query", "passage"), ("query", "document"), ("question", "passage"),
    ("query", "text"), ("query", "texts"), ("query", "passages"), ("query", "documents"),
)  # fmt: skip
_NAMES = ("text", "sentence", "review", "prompt")  # of a column of texts
_HALVES = tuple(dict.fromkeys(name for pair in _PAIRS for name in pair if name not in (*_NAMES, "texts")))
_TASKS_OF_PAIRS = ("question-answering", "score")
USUAL_NAMES = (*_NAMES, *itertools.chain(*_PAIRS))
_NAME = re.compile(r"(?!.{41})(\S+ ){0,2}\S*(?<![.!?。！？])")  # of any column: up to three words, and no sentence
_SEPARATOR = re.compile(r'\t|[;|,](?=\S| +")')  # in a sentence, a space follows
_OTHER_FORMAT = re.compile(rb'PAR1|PK\x03\x04|\xd0\xcf|version https|\W*\{\s*"|\W*<(?i:!doctype|html|\?xml)')
_NO_SEPARATOR = "\x1f"  # no text contains it, so each line is one cell
_HEAD_LINES = 20  # read to guess the layout
_SAMPLED_CELLS = 1000  # of each column
_BYTES_PER_WORD = 50  # some scripts have no spaces, so bytes count too
_SHORT_TEXT = 3  # words; such a column probably has labels


def read(
    source: Source, options: Options, report: ReadingReport, stated: str | None, most: int | None
) -> Iterator[Table]:
    """The table in a file, in parts; `stated` are the columns that the user named. Raises Unreadable."""
    known, expected = _known_names(stated), Expected()
    if not (options.separator or _OTHER_FORMAT.match(next(source.chunks(), b"")[:100])):
        text = charsets.Text.of(source, options.charset)
        if "json" in source.suffix and re.match(rb'\s*\[\s*"', text.beginning()[:100]):
            with text.open() as file:
                return _list(source, enumerate(map(as_text, json.load(file)), 1), most)
        head = [
            line for _, line in itertools.islice(_filled_lines(source, text, options, ReadingReport()), _HEAD_LINES)
        ]
        if not head:
            raise Unreadable(f"{source.name} is empty")
        if source.suffix in (".tsv", ".txt") and all("\t" in line for line in head):
            options = replace(options, separator="\t")  # the texts have commas
        if names := _known_header(head, known):
            expected = Expected(names=names)
        elif _is_list(source, options, head):
            return _list(source, _filled_lines(source, text, options, report), most)
        elif len(head) == 1 and options.separator and options.header is None:  # a header alone would be no input
            options = replace(options, header=False)
        elif not _has_columns(head):
            options, expected = replace(options, separator=_NO_SEPARATOR), Expected(texts=True)
    tables = _tables(source, options, report, expected, most)
    first = next(tables)
    if _is_header_guessed(first, source, options) and known.isdisjoint(map(key, first.columns)):
        if not all(map(_NAME.fullmatch, first.columns)):
            report.notice(f"{source.name} has no header (--param header=true)")
            return _tables(source, replace(options, header=False), report, expected, most)
        check_certain(first)
        report.notice(f"the first line of {source.name} is read as its header (--param header=false)")
    return itertools.chain([first], tables)


def columns(table: Table, stated: str | None, task: str, report: ReadingReport) -> list[str]:
    """The column with the texts, or the two with pairs. Raises Unreadable if other columns could be meant."""
    counts = _column_counts(task)
    if stated:
        return _stated_columns(table, stated, counts)
    sizes = _text_sizes(table)
    names = _usual_columns(table, sizes, counts) or _only_texts(table, sizes, task)
    others = [name for name in sizes if name not in names]
    if task == "score" and len(names) == 1:
        _check_single_texts(table, names[0], others, report)
    if len(table.columns) > len(names):
        report.notice(f"{table.file}: the texts are in column {' and '.join(map(repr, names))} (--param text=…)")
    if sentences := [repr(name) for name in others if sizes[name] > _SHORT_TEXT]:
        report.warn(f"{table.file}: column {listed(sentences)} has texts too, and is not used")
    return names


def _usual_columns(table: Table, sizes: dict[str, float], counts: tuple[int, ...]) -> list[str]:
    """The first pair of columns, or else single column, that has a usual name.

    Beside a column of sentences, a column such as `review` can number the rows. Only `text` never does.
    """
    has_sentences = any(size > _SHORT_TEXT for size in sizes.values())
    for usual in (*_PAIRS, *zip(_NAMES)):
        names = [name for name in map(table.find, usual) if name is not None]
        if has_sentences and len(usual) == 1 and usual != ("text",):
            names = [name for name in names if name in sizes]
        if len(names) == len(usual) and len(names) in counts:
            return names
    return []


def _only_texts(table: Table, sizes: dict[str, float], task: str) -> list[str]:
    """The only column that can have the texts: the others have numbers, or several identifiers or labels."""
    counts = _column_counts(task)
    if task in _TASKS_OF_PAIRS and not table.has_header and len(table.columns) == len(sizes) == 2:
        return list(table.columns)
    if 1 not in counts:
        raise Unreadable(f"{table.file} needs the columns question and context; it has {listed(table.columns)}")
    candidates = list(table.columns if len(table.columns) == 1 else sizes)
    if not candidates:
        raise Unreadable(f"{table.file} needs a column of texts; it has {listed(table.columns)}")
    if len(candidates) == 1:
        return candidates
    with_sentences = [name for name in candidates if sizes[name] > _SHORT_TEXT]
    if len(with_sentences) == 1 and len(table) > 1 and task not in _TASKS_OF_PAIRS:
        return with_sentences
    raise _undecided(table, candidates, counts)


def _check_single_texts(table: Table, name: str, others: list[str], report: ReadingReport) -> None:
    """Refuse a single column of texts if the column names suggest pairs, and otherwise add a notice.

    The certificate of a model with one score doesn't show whether it is a reranker, which needs pairs.
    """
    halves = [own for own in map(table.find, _HALVES) if own is not None]
    if halves and name not in halves:
        raise _undecided(table, [*halves, name], (1, 2))
    if halves:
        raise Unreadable(
            f"{table.file} has the column {name!r}, but not the other half of a pair, such as passage. Name the "
            "columns with --param text=FIRST,SECOND, or text=COLUMN for single texts"
        )
    unused = f", without column {listed(map(repr, others))}" if others else ""
    report.notice(f"{table.file}: each text is scored alone{unused}. A reranker needs pairs, such as query and passage")


def _undecided(table: Table, candidates: list[str], counts: tuple[int, ...]) -> Unreadable:
    pair = ", or text=FIRST,SECOND for pairs" if 2 in counts else ""
    return Unreadable(
        f"{table.file}: the texts can be in column {listed(map(repr, candidates))}. Call their column text, or choose "
        f"it with --param text=COLUMN{pair}"
    )


def _filled_lines(
    source: Source, text: charsets.Text, options: Options, report: ReadingReport
) -> Iterator[tuple[int, str]]:
    """The lines with their numbers. The report names the blank lines among them, which get no answer."""
    left_out, last = LeftOut(), 0
    for number, line in itertools.islice(enumerate(blocks.lines(source.name, text), 1), options.skip, None):
        if line.strip():
            last = number
            yield number, line.rstrip("\r\n")
        else:
            left_out.empty.append(number)
    left_out.tell(source.name, last, report, every_row=True)


def _known_names(stated: str | None) -> set[str]:
    """The usual names of columns of texts and the names that the user stated, in the form for comparing."""
    names = list(USUAL_NAMES)
    if stated:
        names += stated.split(",")
    return set(map(key, names))


def _cells(line: str) -> list[str]:
    return [cell.strip(' "') for cell in re.split(r"[\t;|,]", line)]


def _known_header(head: list[str], known: set[str]) -> list[str]:
    """The names in the first line that looks like a header and contains a known name; empty if there is none."""
    for position, row in enumerate(map(_cells, head)):
        can_be_header = len(row) > 1 or position == 0
        if can_be_header and all(map(_NAME.fullmatch, row)) and known & set(map(key, row)):
            return [name for name in row if name]
    return []


def _is_list(source: Source, options: Options, head: list[str]) -> bool:
    """Whether a file without a known header is plain text, with one sample on each line."""
    return source.suffix == ".txt" and not options.header and not all("\t" in line for line in head)


def _has_columns(head: list[str]) -> bool:
    """Whether most lines contain a separator, or the first line lists several identifiers."""
    separated = sum(bool(_SEPARATOR.search(line)) for line in head)
    if 2 * separated > len(head):
        return True
    first = _cells(head[0])
    return len(first) > 1 and all(map(str.isidentifier, first))


def _is_header_guessed(table: Table, source: Source, options: Options) -> bool:
    """Whether the parser took the first line as a header, although neither the format nor the user says so."""
    is_header_optional = bool(table.separator) or "xls" in source.suffix
    return table.has_header and options.header is None and is_header_optional


def _column_counts(task: str) -> tuple[int, ...]:
    """The numbers of texts that a sample of this task can have."""
    if task == "question-answering":
        return (2,)
    if task in ("classification", "score"):
        return (1, 2)
    return (1,)


def _stated_columns(table: Table, stated: str, counts: tuple[int, ...]) -> list[str]:
    wanted = [stated] if table.find(stated) else stated.split(",")  # a name can contain a comma
    names = [table.need(name.strip()) for name in wanted]
    if len(names) not in counts:
        raise Unreadable(f"text={stated}: the model takes {' or '.join(map(str, counts))} columns")
    return names


def _text_sizes(table: Table) -> dict[str, float]:
    """The mean number of words in each column that is not one of numbers."""
    sizes = {}
    for name, cells in table.columns.items():
        first = texts(cells[:_SAMPLED_CELLS]).to_pylist()
        if not any(first) or not all(numbers.looks_like(cell.strip()) for cell in first if cell):
            sizes[name] = sum(len(cell.split()) + len(cell.encode()) / _BYTES_PER_WORD for cell in first) / len(first)
    return sizes


def _tables(
    source: Source, options: Options, report: ReadingReport, expected: Expected, most: int | None
) -> Iterator[Table]:
    if most is None:
        return parts.read(source, options, report, replace(expected, every_row=True))
    return iter([formats.read(source, options, report, expected, most=most)])


def _list(source: Source, lines: Iterable[tuple[int, str]], most: int | None) -> Iterator[Table]:
    rest = itertools.islice(lines, most)
    while some := delimited.take(rest, parts.SIZE, lambda numbered: len(numbered[1]) + 1):
        positions, cells = zip(*some, strict=True)
        with naming(source.name):
            column = pa.chunked_array([cells], pa.string())
        yield Table(source.name, {"0": column}, np.array(positions), _NO_SEPARATOR, has_header=False)
