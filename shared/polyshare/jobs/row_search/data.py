"""A training's data: the number of rows that have a value, and the copies of its files."""

from __future__ import annotations

import codecs
import csv
import hashlib
import io
import itertools
import mimetypes
import os
import re
import unicodedata
import zipfile
from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path, PurePath
from typing import IO, Any, NamedTuple

import webencodings

from polyshare.domain.channels import PACKAGES
from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_WEIGHTS
from polyshare.toolkit.reports import encoding_of

_BRIEF_READ, _LONG_READ = 4_000_000, 64_000_000  # characters
_BATCH = 1000  # rows
_TELLING_LINES = 100
_LARGEST_TABLE = 128 * 1024**2  # bytes, of a format that is read whole
_DELIMITED = re.compile(r"(\.(csv|tsv|tab|psv|txt|data?|train|test|md)|^[^.]*)(\.(gz|bz2|xz))?$", re.IGNORECASE)
_TABLE = re.compile(r"\.(csv|tsv|parquet|jsonl|xlsx)(\.\w+)?$", re.IGNORECASE)
_WITHOUT_CELLS = ("image/", "audio/", "video/", "application/zip")  # an archive's members are listed too
_MODEL_MARKS = ("signature.json", "tokenizer_config.json", "modules.json")
_WORD = re.compile(r"[^\W_]+")


class Word(NamedTuple):
    """A word of a cell, unlike a whole cell."""

    text: str


Value = str | float | Word


class _File(NamedTuple):
    name: str
    size: int
    open: Callable[[], IO[bytes]]


class Data:
    """The inputs in the folder `channels`, without packages and base models."""

    def __init__(self, channels: Path, charset: str | None = None) -> None:
        self._charset = charset
        self._files: list[_File] = []
        for channel in sorted(channels.iterdir()):
            is_model = channel.name not in ("train", "test") and _has_model(str(channel))
            self._files += _data_files(str(channel), is_of_model=is_model or channel.name in ("base", PACKAGES))
        self.rows: Counter[Value] = Counter()
        self.names: set[Value] = set()  # the cells and words of each table's first row
        self.width = 0
        self.is_complete = True  # whether all rows were counted

    def count(self, values: set[Value], needed: set[Value], enough: int) -> None:
        """Count the rows with these values, in the data's beginning. Read on while `needed` ones have too few."""
        if not values:
            return
        has_words = any(isinstance(value, Word) for value in values)
        rows = self._rows()
        size = 0
        while batch := list(itertools.islice(rows, _BATCH)):
            for cell, count in Counter(itertools.chain.from_iterable(map(set, batch))).items():
                if (value := value_of(cell)) in values:
                    self.rows[value] += count
            if has_words:
                words = Counter(itertools.chain.from_iterable(map(words_of, batch)))
                self.rows.update({Word(word): count for word, count in words.items() if Word(word) in values})
            text = ",".join(itertools.chain.from_iterable(batch))
            if "\N{REPLACEMENT CHARACTER}" in text:  # another character set: only the values in ASCII are counted
                self.is_complete = False
            size += len(text)
            is_settled = size > _BRIEF_READ and all(self.rows[value] >= enough for value in needed)
            if is_settled or size > _LONG_READ:
                self.is_complete = False
                return

    def copies_among(self, files: Iterable[Path]) -> list[Path]:
        """Those that have the bytes of an input's file, and are not empty."""
        sizes = {file: size for file in files if (size := file.stat().st_size)}
        shared = set(sizes.values()).intersection(file.size for file in self._files)
        digests = {_digest(file.open) for file in self._files if file.size in shared}
        return [file for file, size in sizes.items() if size in shared and _digest(partial(_open, file)) in digests]

    def _rows(self) -> Iterator[Sequence[str]]:
        for file in self._files:
            if (mimetypes.guess_type(file.name)[0] or "").startswith(_WITHOUT_CELLS):
                continue
            try:
                for number, row in enumerate(_rows_of(file, self._charset)):
                    if number == 0 and len(row) > 1:
                        self.names.update(map(value_of, row), map(Word, words_of(row)))
                    self.width = max(self.width, len(row))
                    yield row
            except Exception:  # a file of any format, or a runner without the reader of tables
                self.is_complete = False


def value_of(cell: str | float) -> str | float:
    """The form in which values are compared: a number in float32, or a text without its letter case."""
    try:
        return array("f", [float(cell)])[0]
    except (ValueError, OverflowError):
        return _folded(str(cell).strip())


def words_of(texts: Iterable[str]) -> set[str]:
    return set(_WORD.findall(_folded(" ".join(texts))))


def _folded(text: str) -> str:
    return unicodedata.normalize("NFKC", text).casefold()


def _data_files(folder: str, *, is_of_model: bool) -> Iterator[_File]:
    """A model's tokenizer and configuration have no rows, but a table in its folder has. There can be millions."""
    for entry in sorted(os.scandir(folder), key=lambda entry: entry.name):
        if entry.is_dir(follow_symlinks=False):
            yield from _data_files(entry.path, is_of_model=is_of_model or _has_model(entry.path))
        elif not is_of_model or _TABLE.search(entry.name):
            yield _File(entry.name, entry.stat().st_size, partial(_open, entry.path))
            if entry.name.lower().endswith(".zip"):
                yield from _members(Path(entry.path))


def _has_model(folder: str) -> bool:
    return any(name in _MODEL_MARKS or PRETRAINED_WEIGHTS.fullmatch(name) for name in os.listdir(folder))


def _members(path: Path) -> Iterator[_File]:
    if content.members(path):
        archive = zipfile.ZipFile(path)  # open until the process ends
        for member in archive.infolist():
            yield _File(PurePath(member.filename).name, member.file_size, partial(archive.open, member))


def _rows_of(file: _File, charset: str | None) -> Iterator[Sequence[str]]:
    """A cluster's runner has no Arrow, so the standard library reads the usual tables."""
    with file.open() as opened:
        if not _DELIMITED.search(file.name):
            from polyshare.toolkit.data import text_rows

            yield from text_rows.read(file.name, _whole(opened), charset)
            return
        unpacked = content.unpacked(opened)
        _, encoding = webencodings.decode(unpacked.read(len(codecs.BOM_UTF8)), encoding_of(charset), "replace")
        unpacked.seek(0)
        lines = io.TextIOWrapper(unpacked, encoding.codec_info.name, "replace", newline="")
        beginning = [line.removeprefix("\N{BYTE ORDER MARK}") for line in itertools.islice(lines, _TELLING_LINES)]
        yield from csv.reader(itertools.chain(beginning, lines), delimiter=_separator(beginning))


def _separator(lines: Sequence[str]) -> str:
    """The one that most lines have, since a title can come first. A comma can be a decimal mark, so it loses a tie."""
    counts = {separator: sum(separator in line for line in lines) for separator in "\t;|,"}
    return max(counts, key=counts.__getitem__) if any(counts.values()) else " "


def _whole(file: IO[bytes]) -> bytes:
    data = file.read(_LARGEST_TABLE + 1)
    if len(data) > _LARGEST_TABLE:
        raise ValueError("the table is too large")
    return data


def _open(path: str | Path) -> IO[bytes]:
    return open(path, "rb")


def _digest(opener: Callable[[], Any]) -> bytes:
    with opener() as file:
        return hashlib.file_digest(file, "sha256").digest()
