"""Writes answers to a file, batch by batch: as CSV, JSON, JSON Lines, Parquet or arrays."""

from __future__ import annotations

import itertools
import json
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.ahead import map_ahead
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference import csv_lines
from polyshare.toolkit.inference.answers import Answers, joined, unused_name
from polyshare.toolkit.inference.csv_lines import as_text, values_of

_JSON_TYPES = {frozenset([int]): pa.int64(), frozenset([bool]): pa.bool_()} | dict.fromkeys(
    (frozenset([float]), frozenset([int, float])), pa.float64()
)


@dataclass(frozen=True)
class AnswerRows:
    """Answers, and the columns that go before them: the file and line of each row, and cells of the input.

    Such a column is an array of Arrow, or one of numpy with values of JSON.
    """

    answers: Answers
    leading: dict[str, Any]

    def columns(self) -> dict[str, Any]:
        columns = self.answers.columns()
        if not self.answers.has_objects:
            return self.before(columns)
        images = self.answers.images_of_boxes()
        leading = {name: column.take(images) for name, column in self.leading.items()}
        cells = {name: pa.array(column, mask=np.isnan(columns["score"])) for name, column in columns.items()}
        return replace(self, leading=leading).before(cells)

    def before(self, others: dict[str, Any]) -> dict[str, Any]:
        """The leading columns and then `others`. A column whose name is in use gets underscores after its name."""
        found = dict(self.leading)
        for name, column in others.items():
            found[unused_name(name, found)] = column
        return found


def save(path: Path, batches: Iterable[AnswerRows]) -> None:
    """The suffix chooses the format. Raises Refused if the outputs don't fit in it."""
    of_json = {".json": _json, ".jsonl": _json_lines, ".ndjson": _json_lines}
    {".csv": _csv, **of_json, ".parquet": _parquet, ".npz": _arrays}[path.suffix](path, batches)


def _csv(path: Path, batches: Iterable[AnswerRows]) -> None:
    tables = _tables(batches)
    with path.open("wb") as file:
        for first in itertools.islice(tables, 1):
            file.write(csv_lines.header(first))
            file.writelines(map_ahead(csv_lines.rows, itertools.chain([first], tables)))


def _json(path: Path, batches: Iterable[AnswerRows]) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        file.write("[")
        separator = "\n"
        for text in _objects(batches):
            file.write(separator + text)
            separator = ",\n"
        file.write("\n]\n")


def _json_lines(path: Path, batches: Iterable[AnswerRows]) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        file.writelines(text + "\n" for text in _objects(batches))


def _objects(batches: Iterable[AnswerRows]) -> Iterator[str]:
    """Each row as JSON."""
    encode = json.JSONEncoder(ensure_ascii=False, default=str).encode
    for rows in batches:
        records = rows.answers.records()
        names = list(rows.before(records[0])) if records else []
        leading = [list(map(_finite, values_of(column))) for column in rows.leading.values()]
        for record, *cells in zip(records, *leading, strict=True):
            yield encode(dict(zip(names, [*cells, *record.values()], strict=True)))


def _parquet(path: Path, batches: Iterable[AnswerRows]) -> None:
    import pyarrow.parquet  # late: it is slow to import, and only this format needs it

    tables = _tables(batches)
    first = pa.table({name: _arrow(name, column, None) for name, column in next(tables).items()})
    with pyarrow.parquet.ParquetWriter(path, first.schema) as writer:
        writer.write_table(first)
        for columns in tables:
            arrays = [_arrow(one.name, columns[one.name], one.type) for one in first.schema]
            writer.write_table(pa.table(arrays, schema=first.schema))


def _arrays(path: Path, batches: Iterable[AnswerRows]) -> None:
    rest = iter(batches)
    first = next(rest)
    batches = itertools.chain([first], rest)
    if first.answers.has_objects:
        _arrays_by_image(path, batches)
        return
    arrays: dict[str, Any] = joined([rows.answers.outputs for rows in batches])
    with path.open("wb") as file:
        np.savez(file, **arrays)


def _arrays_by_image(path: Path, batches: Iterable[AnswerRows]) -> None:
    """Write an array for each image and output, named like `a.jpg/mask`, or like `0/mask` without a file name."""
    positions = itertools.count()
    with ZipFile(path, "w") as archive:
        for rows in batches:
            for at in range(len(rows.answers)):
                image = rows.leading["file"][at] if "file" in rows.leading else next(positions)
                for name, arrays in rows.answers.outputs.items():
                    with archive.open(f"{image}/{name}.npy", "w", force_zip64=True) as file:
                        np.save(file, arrays[at])


def _tables(batches: Iterable[AnswerRows]) -> Iterator[dict[str, Any]]:
    """The columns of each batch, which must be the same."""
    names = None
    for rows in batches:
        columns = rows.columns()
        names = names or list(columns)
        if list(columns) != names:
            raise Refused("the rows have outputs of different sizes: use --output FILE.jsonl or FILE.npz")
        yield columns


def _finite(value: Any) -> Any:
    return None if isinstance(value, float) and not math.isfinite(value) else value


def _arrow(name: str, column: Any, kind: Any) -> Any:
    """A column for Parquet. `kind` is its type in the earlier batches, if there were any."""
    try:
        if not isinstance(column, np.ndarray):
            return column if kind is None else column.cast(kind)
        return _of_json(column.tolist(), kind) if column.dtype == object else pa.array(column, kind)
    except (pa.ArrowException, OverflowError) as error:
        raise Refused(
            f"column {name[:80]!r} has no single type, which Parquet needs: use --output FILE.jsonl"
        ) from error


def _of_json(values: Sequence[Any], kind: Any) -> Any:
    """Numbers and booleans keep their type, and mixed values become texts."""
    own = _JSON_TYPES.get(frozenset(type(value) for value in values if value is not None), pa.string())
    kind = own if kind is None else kind
    if kind == pa.string():
        return pa.array([None if value is None else as_text(value) for value in values], kind)
    found = pa.array(values)
    if pa.types.is_string(found.type):  # a cast would turn "007" into 7
        raise pa.ArrowTypeError("texts follow numbers")
    return found.cast(kind)
