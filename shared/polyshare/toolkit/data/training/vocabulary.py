"""Finds the columns of free text, and chooses the words that become features."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Sequence

import numpy as np
import pyarrow.compute as pc

from polyshare.toolkit.data import converters, encoding
from polyshare.toolkit.data.cells import prose, words
from polyshare.toolkit.data.encoding import Encoding
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.data.training import inference

MAX_WORDS = 10_000  # of all columns together
_MAX_DENSE_CELLS = 50_000_000  # rows × words, for models that take no sparse matrix
_MIN_ROWS_OF_WORD = 2  # a word of one row teaches nothing, and the model's readers would see it
_SAMPLE = 500  # rows that show whether a column has free text
_MAY_BE_PROSE = r"\S\s+\S|[^\x00-\x7f]"  # a quick test that rules out columns of numbers
_WORD = re.compile(r"[\u3040-\u9fff]|(?<!\S)\S*[^\W\d]\S*")  # without the parts of codes such as AB-12-C
_MIN_WORDS, _MIN_WORDS_IF_PERSONAL = 3, 10  # in an average text
_PERSONAL = re.compile(r"name|address|mail|street|author")


def is_free_text(tables: Sequence[Table], name: str, options: Options) -> bool:
    """Whether a column has many different texts of several words. Names and addresses don't count."""
    first = tables[0]
    if name in map(first.find, options.texts):
        return True
    if name in map(first.find, (*options.numbers, *options.categories)) or name in first.unnamed | first.nominal:
        return False
    heads = [table.columns[name][: _SAMPLE // len(tables) + 1] for table in tables]
    if not any(pc.any(pc.match_substring_regex(texts(head), _MAY_BE_PROSE)).as_py() for head in heads):
        return False
    different = list(words.count(tables, name, options))
    if len(different) <= inference.MAX_CATEGORIES:
        return False
    lengths = [len(_WORD.findall(text[:200])) for text in different[:: len(different) // _SAMPLE + 1]]
    needed = _MIN_WORDS_IF_PERSONAL if _PERSONAL.search(key(name)) else _MIN_WORDS
    return bool(np.mean(lengths) >= needed) and not inference.has_dates(tables, name, options)


def infer(tables: Sequence[Table], names: Sequence[str], report: ReadingReport, *, sparse: bool) -> Encoding:
    """A feature for each of the most frequent words of these columns."""
    rows = sum(map(len, tables))
    room = MAX_WORDS if sparse else min(MAX_WORDS, _MAX_DENSE_CELLS // rows)
    found: Encoding = []
    for name in names:
        counts = _rows_by_word(tables, name)
        repeated = [word for word, count in counts.items() if count >= _MIN_ROWS_OF_WORD]
        chosen = sorted(repeated, key=lambda word: (-counts[word], word))[: room // len(names)]
        if not chosen:
            report.add(Topic.LEFT_OUT, f"column {name!r} has no word that two rows share")
        elif len(chosen) < len(repeated):
            report.notice(f"column {name!r}: the {len(chosen):,} most frequent of {len(repeated):,} words are used")
        for word in sorted(chosen):
            idf = 1 + math.log((1 + rows) / (1 + counts[word]))
            found.append({"column": name, "word": word, "idf": round(idf, 4)})
    return found


def weights(tables: Sequence[Table], features: Encoding, report: ReadingReport) -> prose.SparseWeights:
    """The values of these features, which are words, in the tables one below the other."""
    rows, columns, values = [], [], []
    first_row = 0
    for table in tables:
        for name in encoding.columns_of(features):
            places = [at for at, one in enumerate(features) if one["column"] == name]
            column = converters.Words([features[at] for at in places], [0], Options())
            found = column.read(converters.ConvertedRows(table, [table.need(name)], report))
            rows.append(first_row + found.rows)
            columns.append(np.array(places)[found.columns])
            values.append(found.values)
        first_row += len(table)
    return prose.SparseWeights(np.concatenate(rows), np.concatenate(columns), np.concatenate(values))


def _rows_by_word(tables: Sequence[Table], name: str) -> Counter[str]:
    counts: Counter[str] = Counter()
    for table in tables:
        for text in prose.each_text(table.columns[name]):
            counts.update(dict.fromkeys(prose.words(text)).keys())
    return counts
