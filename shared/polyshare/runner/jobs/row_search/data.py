"""Looks up a model's values and files in its training data, to find out whether the model reveals rows.

A value is *common* if at least COMMON_ROWS rows have it, and *rare* if some rows have it, but fewer.
"""

from __future__ import annotations

import hashlib
import math
import os
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.row_values import is_named_as_table
from polyshare.runner.jobs.row_search import files
from polyshare.runner.jobs.row_search.values import COMMON_ROWS, Value, Word, folded, value_of, words_of
from polyshare.toolkit.model_files.formats import PRETRAINED_WEIGHTS
from polyshare.toolkit.reports import Unreadable
from polyshare.toolkit.tables import Source, is_about_data, is_clutter

if TYPE_CHECKING:
    from polyshare.toolkit.tables import Arrays, TablePart

_CPU_SECONDS = 60  # after which the rest of the data stays unread
_LEAST_FOUND = 0.9  # the share of a collection's values that the data must have, if its origin is unknown
_DOCUMENT_BYTES = 64 * 1024
_DOCUMENTS = 500  # that are counted at once
_MODEL_MARKS = ("signature.json", "tokenizer_config.json", "modules.json")


class Data:
    """The inputs in the folder `channels`, without packages and base models. `parameters` are the training's."""

    def __init__(self, channels: Path, parameters: Mapping[str, str]) -> None:
        self._parameters = parameters
        self._files: list[Source] = []
        for channel in sorted(channels.iterdir()):
            is_model = channel.name not in ("train", "test") and _has_model(str(channel))
            self._files += _data_files(str(channel), "", is_of_model=is_model or channel.name in ("base", PACKAGES))
        self.rows: Counter[Value] = Counter()  # counting stops for a value that is common
        self.names: set[Value] = set()  # of the tables' columns, and the words in them
        self.width = 0
        self._rows_read = 0
        self.is_complete = True  # whether a value that is not common was counted in all rows

    def count(self, values: set[Value], needed: set[Value]) -> None:
        """Count the rows with these values, until each is common. A column's name needs no count, unless `needed`."""
        if not values:
            return
        deadline = time.process_time() + _CPU_SECONDS
        for part in self._parts():
            self.width = max(self.width, part.width)
            self._rows_read += len(part)
            self.is_complete &= part.is_whole
            self.names.update(map(value_of, part.names), map(Word, words_of(part.names)))
            try:
                self._add(part, self._uncommon(values))
            except Unreadable:  # a column's decimal mark contradicts its earlier rows
                self.is_complete = False
            if not self._uncommon(values) - (self.names - needed):
                return
            if time.process_time() > deadline:
                self.is_complete = False
                return

    def are_common(self, values: Iterable[Value]) -> bool:
        return all(self.rows[value] >= COMMON_ROWS for value in values)

    def has_rare(self, values: Iterable[Value]) -> bool:
        return any(0 < self.rows[value] < COMMON_ROWS for value in values)

    def has_given(self, values: frozenset[Value]) -> bool:
        """Whether a collection of unknown origin comes from the data, and has rare values."""
        cells = [value for value in values - self.names if not self._may_number_row(value)]
        return self.has_rare(cells) and sum(self.rows[cell] > 0 for cell in cells) >= _LEAST_FOUND * len(cells)

    def may_have_given(self, values: frozenset[Value]) -> bool:
        """Like `has_given`. If some data were not read, any value that is not known to be common may come from them."""
        return self.has_given(values) if self.is_complete else not self.are_common(values - self.names)

    def copies_among(self, model_files: Iterable[Path]) -> list[Path]:
        """Returns the model's files that have the same bytes as a file of the inputs, and are not empty."""
        sizes = {file: size for file in model_files if (size := file.stat().st_size)}
        wanted = set(sizes.values())
        archives = {Source("archive", source.path) for source in self._files if source.member}
        candidates = [source for source in (*self._files, *archives) if files.size_of(source) in wanted]
        shared = set(map(files.size_of, candidates))
        digests = set(map(_digest, candidates))
        return [file for file, size in sizes.items() if size in shared and _digest(Source(file.name, file)) in digests]

    def _may_number_row(self, value: Value) -> bool:
        """Whether a value could be a row's number. A size, a count or a code then equals a cell by chance."""
        return isinstance(value, float) and value.is_integer() and 0 <= value <= self._rows_read

    def _uncommon(self, values: set[Value]) -> set[Value]:
        return {value for value in values if self.rows[value] < COMMON_ROWS}

    def _add(self, part: TablePart | Arrays, values: set[Value]) -> None:
        from polyshare.toolkit.tables import WantedValues

        texts = [value for value in values if isinstance(value, str)]
        numbers = [value for value in values if isinstance(value, float) and not math.isnan(value)]
        words = [value.text for value in values if isinstance(value, Word)]
        found = part.count(WantedValues(texts, numbers, words, folded))
        self.rows.update(found.texts)
        self.rows.update(found.numbers)
        self.rows.update({Word(word): count for word, count in found.words.items()})

    def _parts(self) -> Iterator[TablePart | Arrays]:
        """Yields the data in parts. A file that can't be parsed clears `is_complete`, unless it is a README or such."""
        documents: list[bytes] = []
        for source in filter(files.has_cells, self._files):
            try:
                yield from self._of_file(source, documents)
            except Exception:  # a file can have any format
                self.is_complete &= _is_no_data(source)
            if len(documents) >= _DOCUMENTS:
                yield from self._of_documents(documents)
                documents = []
        if documents:
            yield from self._of_documents(documents)

    def _of_file(self, source: Source, documents: list[bytes]) -> Iterator[TablePart | Arrays]:
        """Yields the parts of a file's table.

        A short .txt file is added to `documents` instead if it has one line, or if it lies in a subfolder and is no
        table.
        """
        from polyshare.toolkit.tables import read_text_rows  # late: it is slow, and an image can lack Arrow

        text = _short_text(source)
        if len(text.strip().splitlines()) == 1:  # a dataset can have too many to read each as a table
            documents.append(text)
            return
        try:
            yield from read_text_rows(files.unpacked(source), self._parameters)
        except Unreadable:
            if not (text and source.folders):
                raise
            documents.append(text)

    def _of_documents(self, documents: list[bytes]) -> Iterator[TablePart]:
        from polyshare.toolkit.tables import OtherCharset, rows_of_documents

        try:
            yield rows_of_documents(documents, self._parameters)
        except OtherCharset:
            self.is_complete = False


def _short_text(source: Source) -> bytes:
    """Returns the content of a short .txt file, and nothing for any other file."""
    if not source.name.lower().endswith(".txt") or files.size_of(source) > _DOCUMENT_BYTES:
        return b""
    with source.open() as file:
        return file.read()


def _is_no_data(source: Source) -> bool:
    return not is_named_as_table(source.name) and (is_about_data(source) or is_clutter(source.name))


def _data_files(folder: str, prefix: str, *, is_of_model: bool) -> Iterator[Source]:
    """Yields the files below a folder that can have rows. There can be millions.

    In the folder of a model, only tables count: a tokenizer or a configuration has no rows.
    """
    for entry in sorted(os.scandir(folder), key=lambda entry: entry.name):
        name = prefix + entry.name
        if entry.is_dir(follow_symlinks=False):
            yield from _data_files(entry.path, f"{name}/", is_of_model=is_of_model or _has_model(entry.path))
            continue
        source = Source(name, Path(entry.path))
        if not is_of_model or is_named_as_table(source.name):
            yield from files.members_or_itself(source)


def _has_model(folder: str) -> bool:
    return any(name in _MODEL_MARKS or PRETRAINED_WEIGHTS.fullmatch(name) for name in os.listdir(folder))


def _digest(source: Source) -> bytes:
    with source.open() as file:
        return hashlib.file_digest(file, "sha256").digest()  # type: ignore[arg-type]
