"""Loads the registered rows on which a model and its translation are compared: test data, else training data.

The data come from the model's own dataset, or from an *example*: files that the user chose for the translation.
"""

from __future__ import annotations

import math
import typing
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from polyshare.toolkit.data import layout, sounds, windows
from polyshare.toolkit.data.conversion import Input, Values
from polyshare.toolkit.data.files import formats, sources
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.data.inputs import Reader, RulesWithInputs
from polyshare.toolkit.data.options import AS_GIVEN
from polyshare.toolkit.data.report import ReadingReport, Unreadable, listed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.programs.gate.file_rows import FileRows
from polyshare.toolkit.programs.gate.rows import cast
from polyshare.toolkit.programs.gate.task import GateTask

MAX_ROWS = 200_000
MAX_IMAGES = 256  # or sounds, drawn evenly
MAX_WINDOWS, MAX_WINDOW_VALUES = 4096, 20_000_000  # windows of a time series, and the numbers in them
MAX_BYTES = 512 * 1024 * 1024  # of a file of arrays, which is read whole
MAX_VALUES = 200_000_000  # of a table
MAX_WHOLE = 64 * 1024 * 1024  # bytes of a table that is read whole, exactly as `run` reads it
_MAX_MESSAGES = 100
UNREADABLE = "none that the model can take"


@dataclass(frozen=True)
class RealRows:
    """The rows of each input, and a summary of counts for the certificate.

    The rows are not yet cast to the inputs' types. They are None if nothing can be read.
    """

    rows: dict[str, np.ndarray] | None = None
    summary: str = "none"
    file: FileRows | None = None  # the first file's raw table, if the original model parses its cells itself


@dataclass(frozen=True)
class _Piece:
    """The rows of one file."""

    arrays: dict[str, np.ndarray]
    file: FileRows | None

    def __len__(self) -> int:
        return len(next(iter(self.arrays.values())))


def read(folder: Path, task: GateTask) -> RealRows:
    """The registered rows in a folder.

    Raises Unreadable if the user chose these data as an `example`, and a file of them can't be read.
    """
    inputs, is_example = task.inputs, task.example
    try:
        reader = reader_of(typing.cast(RulesWithInputs, task.rules), task.reading)
        pieces, ignored = _read_files(files(folder, reader), reader, is_example=is_example, with_cells=task.reads_cells)
        if any(column.get("filled") for column in (task.rules.get("preprocessing") or {}).get("columns", ())):
            pieces = list(map(_without_gaps, pieces))
        count = sum(map(len, pieces))
        if not count:
            raise Unreadable(ignored[0] if ignored else "there are no rows")
    except Unreadable as error:
        if is_example:
            raise
        task.messages.append(str(error))
        return RealRows(summary=UNREADABLE)
    rows = {one["name"]: np.concatenate([piece.arrays[one["name"]] for piece in pieces]) for one in inputs}
    summary = f"{count} rows of {len(pieces)} files"
    if ignored:
        summary += f"; {len(ignored)} files not used"
        task.messages += ignored[:_MAX_MESSAGES]
    return RealRows(rows, summary, pieces[0].file)


def reader_of(rules: RulesWithInputs, reading: dict[str, str]) -> Reader:
    """The loader of registered rows. `reading` has parsing parameters of the translation request, such as the charset.

    The training's parameters for layout, charset and decimal mark apply only to the model's own dataset (`own`), and
    not to an example. A further last column is taken for the target (`labelled`).
    """
    reader = Reader.of(rules, ReadingReport(), AS_GIVEN | reading, own=not rules.get("example"))
    return replace(reader, labelled=True)


def _without_gaps(piece: _Piece) -> _Piece:
    """Remove the rows with missing values.

    The training program filled or dropped them, so the model may refuse them.
    """
    gaps = [rows == "" if rows.dtype.kind == "U" else np.isnan(rows) for rows in piece.arrays.values()]
    has_gap = np.any([cells.any(tuple(range(1, cells.ndim))) for cells in gaps], axis=0)
    return _Piece({name: rows[~has_gap] for name, rows in piece.arrays.items()}, None) if has_gap.any() else piece


def _read_files(
    files: list[sources.Source], reader: Reader, *, is_example: bool, with_cells: bool
) -> tuple[list[_Piece], list[str]]:
    """The rows of each readable file until there are enough, and an error message for each unreadable file.

    `with_cells` also keeps each file's raw table, for an original model that parses the cells itself.
    """
    pieces: list[_Piece] = []
    ignored: list[str] = []
    count = 0
    for source in files:
        if count >= (_most_windows(reader) if reader.window else MAX_ROWS):
            break
        try:
            piece = _read(source, reader, with_cells=with_cells)
            first = (pieces[0] if pieces else piece).arrays
            if any(piece.arrays[name].shape[1:] != rows.shape[1:] for name, rows in first.items()):
                raise Unreadable(f"{source.name} has rows of another size than earlier files")
        except Unreadable as error:
            # An example must be readable. Only a .txt, .dat or .json file among other files may be skipped, because it
            # need not be a table.
            if is_example and (layout.rank_table(source) != layout.DOUBTFUL_RANK or len(files) == 1):
                raise
            ignored.append(str(error)[:400])
            continue
        pieces.append(piece)
        count += len(piece)
    return pieces, ignored


def files(folder: Path, reader: Reader) -> list[sources.Source]:
    """The files with the test data, or else with the training data. Raises Unreadable."""
    found = sources.find_sources(folder)
    takes_sounds = reader.takes_sounds and not reader.refuses_sounds
    for suffixes, is_taken in ((layout.IMAGES, takes_images(reader.inputs)), (sounds.SUFFIXES, takes_sounds)):
        samples = [one for one in found if one.suffix in suffixes]
        if samples and is_taken:
            samples = layout.samples(samples, suffixes).get("test") or samples
            return samples[:: math.ceil(len(samples) / MAX_IMAGES)]
    is_stated = len(found) == 1  # an only file, or one that the parameter `files` selects, is used whatever its name
    # The training's parameter `files` may match nothing in a folder of test data. Then all files remain candidates.
    with suppress(Unreadable):
        found, is_stated = layout.chosen(found, reader.options), is_stated or bool(reader.options.files)
    splits = layout.find_tables(found, ReadingReport(), stated=is_stated)
    tables = set(splits.get("test") or splits.get("train") or ())
    chosen = [one for one in found if one in tables or one.suffix == ".npy"]
    if not chosen:
        raise Unreadable(f"there are no tables or arrays among {listed(one.name for one in found)}")
    return chosen


def _values(source: sources.Source, reader: Reader, *, with_cells: bool) -> Values:
    size = source.path.stat().st_size
    if source.suffix in layout.ARRAYS and size > MAX_BYTES:
        raise Unreadable(f"{source.name} has over {MAX_BYTES >> 20} MiB")
    width = sum(math.prod(_inner(one, 1)) for one in reader.inputs)
    # A CSV file in a subfolder can be one whole sample, such as an image's pixels, unless the model encodes columns.
    can_be_sample = source.folders and source.suffix == ".csv" and len(reader.inputs) == 1 and not reader.encoding
    if (
        can_be_sample
        and (sample := formats.sample(source, reader.options.charset)) is not None
        and sample.size == width
    ):
        return Values({reader.inputs[0]["name"]: sample.reshape(1, -1)})
    if reader.window:
        return _cut(reader.read(source, MAX_ROWS), reader.window, _most_windows(reader))
    if with_cells and source.suffix in (".csv", ".tsv") and size <= MAX_WHOLE:
        return reader.read(source)
    return reader.read(source, min(MAX_ROWS, MAX_VALUES // max(1, width)))


def _most_windows(reader: Reader) -> int:
    return min(MAX_WINDOWS, MAX_WINDOW_VALUES // math.prod(_inner(reader.inputs[0], 1)) + 1)


def _cut(values: Values, window: windows.WindowRule, most: int) -> Values:
    """Cut at most `most` windows out of a table's rows. A file of arrays is not cut: it has whole windows already."""
    if not isinstance(values.table, Table):
        return values
    return Values({name: windows.sample(values.table, x, window, most) for name, x in values.arrays.items()})


def _read(source: sources.Source, reader: Reader, *, with_cells: bool) -> _Piece:
    values = _values(source, reader, with_cells=with_cells)
    arrays = values.arrays
    with sources.naming(source.name):
        if lacking := [one["name"] for one in reader.inputs if one["name"] not in arrays]:
            raise ValueError(f"it has nothing for the input {listed(lacking)}")
        piece = {one["name"]: _shaped(arrays[one["name"]], one) for one in reader.inputs}
        if len({len(rows) for rows in piece.values()}) != 1:
            raise ValueError("it has different numbers of rows for its inputs")
    if not with_cells or not isinstance(values.table, Table):
        return _Piece(piece, None)
    _check_whole_numbers(values, values.table, reader)
    columns = [name for one in reader.inputs for name in values.columns[one["name"]]]
    return _Piece(piece, FileRows(source, values.table, columns))


def _check_whole_numbers(values: Values, table: Table, reader: Reader) -> None:
    """Raises Unreadable for a cell that `run` refuses, because its input takes integers or booleans."""
    for one in reader.inputs:
        if one["dtype"] not in ("int64", "bool"):
            continue
        array = values.arrays[one["name"]]
        for row, column in np.argwhere(cast(array, one["dtype"]) != array)[:1]:
            raise Unreadable(
                f"{table.where(row, values.columns[one['name']][column])} is missing or no {one['dtype']}, unlike all "
                "values of that column in training: remove such rows, or train again with some of them"
            )


def _shaped(array: np.ndarray, one: Input) -> np.ndarray:
    """The array with a batch axis and the input's inner shape; a single sample becomes a batch of one."""
    array = array.astype(str) if array.dtype == object else array
    if array.dtype.kind not in "fiubU":
        raise ValueError(f"it has dtype {array.dtype}, which is neither numbers nor text")
    if (array.dtype.kind == "U") != (one["dtype"] == "string"):
        raise ValueError(f"it has dtype {array.dtype} where the model takes {one['dtype']}")
    wanted = one["shape"][1:]
    for whole in (array, array[np.newaxis]):  # several samples, or one
        if whole.ndim == len(wanted) + 1 and all(
            size == found or not isinstance(size, int) for size, found in zip(wanted, whole.shape[1:], strict=True)
        ):
            return whole
    inner = _inner(one, array.shape[-1] if array.ndim else 1)
    size = math.prod(inner)
    if array.size == size:
        return array.reshape(1, *inner)
    if array.ndim and array.size == array.shape[0] * size:
        return array.reshape(array.shape[0], *inner)
    raise ValueError(f"it has shape {array.shape} where the model takes rows of {inner}")


def _inner(one: Input, free: int) -> list[int]:
    return [size if isinstance(size, int) else free for size in one["shape"][1:]]
