"""Loads evaluation data that are not tables: .npz files with X and y, and single samples in class folders."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator, Sequence

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.ahead import map_ahead, usable_cores
from polyshare.toolkit.data.files import charsets, formats
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Line, ReadingReport, Topic, Unreadable, listed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import samples
from polyshare.toolkit.inference.evaluation import labels
from polyshare.toolkit.inference.evaluation.classes import FOLDERS
from polyshare.toolkit.inference.evaluation.failure import Failure, reported_as
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.evaluation.rows import LabelledRows, Piece
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.network import BATCH_CELLS
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.pretrained.media import SUFFIXES
from polyshare.toolkit.inference.tensors import describe

_FILES = 256  # that the model answers at a time
_EVERY_NAME = Options(missing=("\0",))  # a folder named NA is a class


def of_folders(
    files: Sequence[Source], predictor: Predictor, request: ScoringRequest, report: ReadingReport
) -> LabelledRows:
    """Images, sounds, texts or arrays, whose labels are the names of their folders. Raises Failure or Unreadable."""
    usable = []
    for source, damage in zip(files, map_ahead(_damage_of, files, usable_cores()), strict=True):
        if damage:  # as in a training
            report.omit(f"an image is left out: {damage}")
        else:
            usable.append(source)
    if not usable:
        raise Failure("data", f"none of the images can be read, such as {files[0].name}: use JPEG or PNG files")
    # In the order of their names, a batch would show the model which samples have the same class.
    shuffled = [usable[at] for at in np.random.default_rng(0).permutation(len(usable))]
    names = [unicodedata.normalize("NFC", one.folders[-1]).encode(errors="replace").decode() for one in shuffled]
    found = Labels.read([labels.table_of("the folders", names)], FOLDERS, _EVERY_NAME, report, set(names))
    labelled = [one for one, has_label in zip(shuffled, found.is_present, strict=True) if has_label]
    return LabelledRows(
        [found],
        lambda: _answer_files(labelled, predictor, request, report),
        [one.name for one in files],
        samples=[one.name for one in labelled],
    )


def of_arrays(
    files: Sequence[Source], predictor: Predictor, request: ScoringRequest, report: ReadingReport
) -> LabelledRows:
    """The rows of .npz files. Raises Failure or Unreadable."""
    arrays = [_x_and_y(source)[1] for source in files]
    if len({y.shape[1] for y in arrays}) > 1:
        raise Failure("labels", "the files have different numbers of targets in y: correct them")
    targets = []
    for at, name in enumerate(_target_names(arrays[0].shape[1], predictor)):
        tables = [labels.table_of(source.name, y[:, at], name) for source, y in zip(files, arrays, strict=True)]
        targets.append(Labels.read(tables, name, Options(), report))
    found = labels.of_common_rows(targets)
    masks = np.split(found[0].is_present, np.cumsum([len(y) for y in arrays])[:-1])

    def answer() -> Iterator[Piece]:
        for source, is_present in zip(files, masks, strict=True):
            yield from _answer_array(source, _x_and_y(source)[0][is_present], predictor, request, report)

    return LabelledRows(found, answer, [one.name for one in files])


def _target_names(count: int, predictor: Predictor) -> list[str]:
    """The names of the columns of y, which are in the order of the model's targets."""
    if count == len(predictor.targets):
        return predictor.targets
    return ["y"] if count == 1 else [f"y_{at}" for at in range(count)]


def _damage_of(source: Source) -> str:
    """Why an image can't be read; empty for other files."""
    if source.suffix not in SUFFIXES["image"]:
        return ""
    from polyshare.toolkit.data.files import images  # late: only the models of images need Pillow

    try:
        images.check(source)
    except Unreadable as error:
        return str(error)
    return ""


def _answer_files(
    files: Sequence[Source], predictor: Predictor, request: ScoringRequest, report: ReadingReport
) -> Iterator[Piece]:
    for start in range(0, len(files), _FILES):
        some = files[start : start + _FILES]
        if some[0].suffix in (*layout.ARRAYS, ".csv"):
            yield from _answer_array(some[0], _stacked(some, report), predictor, request, report)
            continue
        if some[0].suffix == ".txt":
            texts = _texts(some, start, request.parameters.get("charset"))
            batches = predictor.stream_table(texts, report, request.declaration)
        else:
            batches = predictor.stream([Given("the data", some)], report, request.declaration)
        yield len(some), [batch.outputs for batch in batches]


def _texts(files: Sequence[Source], start: int, charset: str | None) -> Table:
    """Files of one text each, as a table whose rows are numbered after `start`."""
    with reported_as("data"):
        contents = [charsets.utf8(one.name, one.read(), charset) for one in files]
    cells = pa.chunked_array([[bytes(content).decode() for content in contents]], pa.string())
    return Table("the texts", {"text": cells}, start + 1 + np.arange(len(files)))


def _stacked(files: Sequence[Source], report: ReadingReport) -> np.ndarray:
    """Files of one sample each, as the rows of one array."""
    with reported_as("data"):
        rows = [x for _, x, _ in samples.read(files, Options(), report)]
    for source, row in zip(files, rows, strict=True):
        if row.size != rows[0].size:
            raise Failure(
                "data", f"{source.name} has {row.size} numbers and {files[0].name} {rows[0].size}: correct it"
            )
    return np.concatenate(rows)


def _x_and_y(source: Source) -> tuple[np.ndarray, np.ndarray]:
    """The inputs and the labels in an .npz file. The labels have a column for each target."""
    arrays = formats.arrays(source)
    if "y" not in arrays:
        raise Failure("labels", f"{source.name} has {listed(arrays)}: save the labels as y")
    if "X" not in arrays:
        raise Failure("inputs", f"{source.name} has {listed(arrays)}: save the model's input as X")
    x, y = np.atleast_1d(arrays["X"], arrays["y"])
    if len(x) not in (y.size, len(y)) or not y.size or not len(x):
        raise Failure("labels", f"{source.name}: X has {len(x)} rows and y {y.size} labels; each row needs one label")
    return x, y.reshape(len(x), -1).astype(np.float64 if y.dtype.kind in "fiu" else str)


def _answer_array(
    source: Source, x: np.ndarray, predictor: Predictor, request: ScoringRequest, report: ReadingReport
) -> Iterator[Piece]:
    if not len(x):
        return
    if x.ndim == 1:
        x = x[:, np.newaxis]
    _check_shape(source, x, predictor)
    size = max(1, BATCH_CELLS // max(1, x[0].size))
    for start in range(0, len(x), size):
        rows = x[start : start + size]
        answers = predictor.predict(rows, request.declaration)
        for topic, text in map(Line.parse, answers.notices):
            report.add(Topic(topic), text)
        yield len(rows), [answers.outputs]


def _check_shape(source: Source, x: np.ndarray, predictor: Predictor) -> None:
    """Refuse an array of other sizes here, because ONNX Runtime would report it as a failure of the model."""
    wanted = predictor.inputs[0].shape
    if predictor.columns or predictor.has_preprocessor or len(wanted) != x.ndim:
        return
    if any(size not in (None, own) for size, own in zip(wanted[1:], x.shape[1:], strict=True)):
        takes = describe(predictor.inputs)
        raise Failure("inputs", f"{source.name} has rows of {list(x.shape[1:])}, which don't fit the model: {takes}")
