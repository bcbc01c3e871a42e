"""Loads the registered data of a training with polyshare's own loader, to compare them with a model's inputs."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

import numpy as np

from polyshare.toolkit.data import encoding, layout, sounds
from polyshare.toolkit.data.files import formats, parts, sources
from polyshare.toolkit.data.files.header import ROWS, Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.observer.check.matching import RegisteredColumn
from polyshare.toolkit.observer.sample import column_of
from polyshare.toolkit.precision import arrays

_MAX_CELLS = 5_000_000  # of all tables; with a time limit, the result would not be repeatable
_MAX_FILES, _MAX_TEXTS = 200, 10_000
_MAX_FILE_BYTES, _MAX_ARRAY_BYTES = 2 * 1024**3, 128 * 1024**2
_PART_BYTES = 8 * 1024**2


@dataclass
class RawTable:
    """The rows of all files that have the same columns."""

    columns: list[RegisteredColumn]
    has_header: bool = False
    is_array: bool = False  # such files have no columns that a description could name
    parts: Sequence[Table] = ()  # as they were read

    def units(self, names: Sequence[str]) -> list[dict[str, str]]:
        """The rows of units below the header, for these columns."""
        rows = self.parts[0].below_header if self.parts else ()
        return [{name: row[name] for name in names if name in row} for row in rows]


class RegisteredData:
    """The images, sounds and tables of a training. Each kind is read when it is first needed.

    `known_text` has the names that the program knows, such as those in its source. If the program has rounded its data
    to a `half_type` (float16 or bfloat16), numbers are compared in that type.
    """

    def __init__(self, charset: str | None, known_text: str, half_type: str = "") -> None:
        self._half_type = half_type
        self.charset = charset
        self._known_text = known_text
        self.is_complete = True  # whether `tables` has all rows
        self.has_unread_table = False
        self._cells = 0

    @cached_property
    def images(self) -> list[Source]:
        return [file for file in self._files if file.suffix in layout.IMAGES]

    @cached_property
    def sounds(self) -> list[Source]:
        return [file for file in self._files if file.suffix in sounds.SUFFIXES]

    @cached_property
    def tables(self) -> list[RawTable]:
        """The tables and arrays, those of the training first."""
        documents = [file for file in self._files if file.suffix == ".txt" and file.folders]
        found = [*self._of_tables(), *self._of_arrays()]
        if len(documents) > 2:
            found.append(self._of_documents(documents))
        if self._half_type:
            for column in (column for table in found for column in table.columns):
                column.rounding = partial(arrays.rounded, half_type=self._half_type)
        return found

    @cached_property
    def columns(self) -> list[RegisteredColumn]:
        return [column for table in self.tables for column in table.columns]

    @cached_property
    def _files(self) -> list[Source]:
        channels = sorted(json.loads(os.environ["SM_CHANNELS"]), key=lambda name: name != "train")
        folders = [Path(os.environ["SM_INPUT_DIR"], "data", name) for name in channels]
        data = [folder for folder in folders if folder.name != "base" and not any(folder.glob("*.safetensors"))]
        return [file for folder in data for file in sources.find_sources(folder)]

    def _of_tables(self) -> Iterator[RawTable]:
        files = [file for file in self._files if layout.rank_table(file) < len(layout.TABLES)]
        # Sensor recordings are often named by their time, without a suffix.
        if not files and not self.images and not self.sounds:
            files = [file for file in self._files if file.suffix not in layout.ARRAYS]
        splits = layout.splits_of(files)
        files.sort(key=lambda file: (layout.rank_table(file), splits[file] not in (None, "train")))
        by_header: dict[tuple[str, ...], list[Table]] = {}
        for file in files[:_MAX_FILES]:
            try:
                for part in self._parts(file):
                    by_header.setdefault(tuple(part.columns), []).append(part)
            except Unreadable:
                self.has_unread_table |= file.suffix not in (".txt", ".json")  # these can be anything
        if any(file.suffix != ".txt" for file in files[_MAX_FILES:]):
            self.is_complete = False
        for names, own in by_header.items():
            columns = [
                RegisteredColumn(name, partial(_values, own, name), partial(_texts, own, name)) for name in names
            ]
            yield RawTable(columns, own[0].has_header, parts=own)

    def _parts(self, file: Source) -> Iterator[Table]:
        if self._has_room(file, _MAX_FILE_BYTES):
            options = Options(charset=self.charset)
            if self._has_doubtful_header(formats.read(file, options, ReadingReport(), most=ROWS)):
                options = replace(options, header=False)
            for part in parts.read(file, options, ReadingReport(), Expected(), _PART_BYTES):
                if not self._has_room(file, _MAX_FILE_BYTES):
                    return
                self._cells += len(part) * len(part.columns)
                yield part

    def _has_doubtful_header(self, head: Table) -> bool:
        """Whether the first line may be a row: all columns have texts, and the program knows none of the names.

        A row must not be published as the columns' names.
        """
        if not (head.has_header and head.separator):
            return False
        for name in head.columns:
            values = _values([head], name)
            is_known = re.search(rf"(?<!\w){re.escape(name)}(?!\w)", self._known_text, re.IGNORECASE)
            if values.dtype != object or (is_known and name not in values):
                return False
        return True

    def _of_arrays(self) -> Iterator[RawTable]:
        by_shape: dict[tuple[int, ...], list[np.ndarray]] = {}
        for file in self._files:
            if file.suffix in layout.ARRAYS and self._has_room(file, _MAX_ARRAY_BYTES):
                with suppress(Unreadable):
                    for array in formats.arrays(file).values():
                        self._cells += array.size
                        if array.ndim > 1 and array.size:
                            by_shape.setdefault(array.shape[1:], []).append(array.reshape(len(array), -1))
        for alike in by_shape.values():
            rows = np.concatenate(alike)
            columns = [RegisteredColumn(str(at), partial(column_of, rows, at)) for at in range(rows.shape[1])]
            yield RawTable(columns, is_array=True)

    def _of_documents(self, files: list[Source]) -> RawTable:
        """Files of one text each."""
        self.is_complete &= len(files) <= _MAX_TEXTS

        def read() -> np.ndarray:
            contents = (next(file.chunks(), b"") for file in files[:_MAX_TEXTS])
            return np.array([content.decode(errors="replace") for content in contents], object)

        return RawTable([RegisteredColumn("text", read)], is_array=True)

    def _has_room(self, file: Source, most_bytes: int) -> bool:
        has_room = self._cells < _MAX_CELLS and file.path.stat().st_size <= most_bytes
        self.is_complete &= has_room
        return has_room


def _values(own: list[Table], name: str) -> np.ndarray:
    """A column of these parts, as numbers if the first file has numbers in it, and otherwise as texts.

    A bad cell in a later file becomes NaN, because it is no evidence about the program.
    """
    numbers = []
    for part in own:
        try:
            numbers.append(encoding.apply([{"column": name}], part, Options(), ReadingReport())[:, 0])
        except Unreadable:
            if part.file == own[0].file:
                return _texts(own, name)
            numbers.append(np.array(list(map(_number, _texts([part], name)))))
    return np.concatenate(numbers)


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return np.nan


def _texts(own: list[Table], name: str) -> np.ndarray:
    return np.concatenate([texts(part.columns[name]).to_numpy() for part in own])
