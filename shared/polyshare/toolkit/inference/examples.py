"""Compares a translated model's answers with the expected answers in a user's example files (docs/answers.md)."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from decimal import Decimal
from itertools import islice
from pathlib import Path, PurePosixPath

import numpy as np

from polyshare.toolkit.data import encoding, layout
from polyshare.toolkit.data.examples import ANSWER, answer_names, without_answers
from polyshare.toolkit.data.files import formats, sources
from polyshare.toolkit.data.files.charsets import OtherCharset
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import AS_GIVEN, Options
from polyshare.toolkit.data.report import ReadingReport, Refused, Unreadable, counted
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.inference import readings
from polyshare.toolkit.inference.answers import Answers, joined
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.predictor import Predictor

MAX_EXAMPLES = 1000  # of a file
_MAX_FILES = 200  # that are searched for answers
_FILE = "file"  # the column that names an image or a sound
_OF_SPREAD, _OF_LARGEST = 5e-3, 1e-5  # a number's tolerance: shares of the answers' deviation and of the largest one
_OF_OWN_LARGEST, _NEGLIGIBLE = 1e-3, 1e-6  # limit the second share, for a small output beside a large one
_OF_ROUNDING = 2  # a safety factor: there can be many more examples than rows on which the rounding was measured
_IN_NUMBERS = set("0123456789+-.,eE \N{MINUS SIGN}\N{NO-BREAK SPACE}\N{NARROW NO-BREAK SPACE}")
_TRUTH = {"true": "1", "false": "0"}


@dataclass(frozen=True)
class ExampleComparison:
    """The result for one file of examples.

    `compared` names the part of the model's answers that was compared. The `differences` quote the examples.
    """

    examples: int
    compared: str
    differences: list[str]
    is_whole_answer: bool = False  # whether the numbers are the only output, which rules out a missing later step
    are_numbers: bool = False
    labels: frozenset[str] = frozenset()  # the different ones, if labels are compared
    scores: Sequence[float] = ()  # beside such labels: the probabilities of the second of two classes
    columns: Sequence[str] = ()  # the header of the inputs, if the model took them by their position


def files_with_answers(folder: Path, charset: str | None = None) -> list[Source]:
    """The tables and .npz files in a folder that have expected answers.

    Raises Unreadable if such a file has another character set, so that its answers don't go unchecked.
    """
    found = []
    files = (
        file
        for file in sources.find_sources(folder)
        if file.suffix == ".npz" or layout.rank_table(file) < len(layout.TABLES)
    )
    for file in islice(files, _MAX_FILES):
        try:
            names = formats.arrays(file) if file.suffix == ".npz" else _table(file, charset).columns
        except Unreadable as error:
            if isinstance(error, OtherCharset) and ANSWER.encode() in next(file.chunks()):
                raise
            continue
        if answer_names(names):
            found.append(file)
    return found


def compare(
    predictor: Predictor, file: Source, folder: Path, charset: str | None = None, rounding: float = 0
) -> ExampleComparison:
    """Run the model on one of the folder's `files_with_answers`, and compare the answers. Raises Refused.

    `rounding` widens the tolerance. It is the largest error that float16 or bfloat16 caused in the original model's
    answers to other rows.
    """
    columns = []
    if file.suffix == ".npz":
        arrays = {name: np.atleast_1d(array)[:MAX_EXAMPLES] for name, array in formats.arrays(file).items()}
        expected = np.column_stack([arrays.pop(name) for name in answer_names(arrays)])
        answers = predictor.predict(next(iter(arrays.values())) if len(arrays) == 1 else arrays, AS_GIVEN)
        places = [f"{file.name}, row {row + 1}" for row in range(len(expected))]
    else:
        table = _table(file, charset, MAX_EXAMPLES + (predictor.window or 1) - 1)
        if predictor.window:
            table, answers = _of_windows(predictor, table)
        else:
            answers = _answers(predictor, without_answers(table), folder)
            if predictor.takes == "tensors" and [len(one.shape) for one in predictor.inputs] == [2]:
                conversion = predictor.reader(ReadingReport(), AS_GIVEN).conversion
                columns = conversion.input_columns(without_answers(table))
        expected = np.column_stack([_cells(table, name) for name in answer_names(table.columns)])
        places = list(map(table.where, range(len(table))))
    if not places or len(answers) != len(places):
        raise Refused(f"{file.name} expects {counted(len(places), 'answer')}, and the model gives {len(answers)}")
    return replace(
        against(answers, expected.reshape(len(places), -1), places, _OF_ROUNDING * rounding), columns=columns
    )


def against(answers: Answers, expected: np.ndarray, places: Sequence[str], margin: float = 0) -> ExampleComparison:
    """The comparison with the part of the answers that fits best. Raises Refused if no part has the expected form."""
    answers = replace(answers, outputs=answers.tensors())
    found = []
    for name, own in _parts(answers, expected).items():
        are_numbers = own.dtype.kind == "f" and expected.dtype.kind in "fiub" and name != "label"
        if are_numbers:
            agrees = _are_close(own, expected, margin)
        else:
            agrees = (_as_labels(own) == _as_labels(expected)) | _are_tied(answers, margin)
        differences = [
            f"{places[row]}: expected {_shown(expected[row])}, but got {_shown(own[row])}"
            for row in np.flatnonzero(~agrees.all(1)).tolist()
        ]
        is_whole_answer = are_numbers and list(answers.outputs) == [name]
        labels = frozenset(() if are_numbers else _as_labels(own).flat)
        scores = answers.outputs.get("probabilities", np.zeros(0))
        seconds = scores[:, 1].tolist() if labels and scores.shape[1:] == (2,) else []
        found.append(ExampleComparison(len(places), name, differences, is_whole_answer, are_numbers, labels, seconds))
    if not found:
        shapes = ", ".join(f"{name} {list(output.shape[1:])}" for name, output in answers.outputs.items())
        raise Refused(
            f"{places[0]}: expected {_shown(expected[0])}, but the outputs are {shapes}. For labels, describe the "
            'model\'s "classes"'
        )
    return min(found, key=lambda one: len(one.differences))


def _parts(answers: Answers, expected: np.ndarray) -> dict[str, np.ndarray]:
    """The parts of the answers that have the form of the expected ones, by name."""
    outputs = {name: output.reshape(len(expected), -1) for name, output in answers.outputs.items()}
    parts = {name: output for name, output in outputs.items() if output.shape == expected.shape}
    has_fractions = expected.dtype.kind == "f" and bool((np.nan_to_num(expected) % 1).any())
    if "label" in parts and not has_fractions:  # the probabilities of a tree can be 0 and 1 too
        return {"label": parts["label"]}
    if expected.shape[1] == 1 and expected.dtype.kind in "fiub":
        for name, output in outputs.items():
            if has_fractions and output.shape[1] == 2:
                parts[f"the second value of {name}"] = output[:, 1:]
            elif not has_fractions and output.shape[1] > 1:
                parts[f"the position of the highest value of {name}"] = output.argmax(1, keepdims=True)
    return parts


def _are_tied(answers: Answers, margin: float) -> np.ndarray:
    """For each row of a network's scores, whether the two highest can change places within the margin."""
    scores = next(iter(answers.outputs.values()))
    if not margin or scores.dtype.kind != "f" or scores.ndim != 2 or scores.shape[1] < 2:
        return np.array(False)
    return np.asarray(np.diff(np.sort(scores)[:, -2:]) <= margin)


def _are_close(own: np.ndarray, expected: np.ndarray, margin: float) -> np.ndarray:
    """Whether each number is within the tolerance of the expected one.

    The tolerance includes a share of the answers' spread. One that is relative to the values alone would hide a shift
    of large values.
    """
    own = own.astype(np.float64)
    largest = np.abs(own).max(0)
    rounding = np.minimum(_OF_LARGEST * largest.max(), _OF_OWN_LARGEST * largest + _NEGLIGIBLE)
    return np.asarray(np.abs(own - expected) <= _OF_SPREAD * own.std(0) + rounding + margin)


def _as_labels(cells: np.ndarray) -> np.ndarray:
    """The cells as texts in a normal form, in which 1, 1.0 and True are equal."""

    def plain(cell: object) -> str:
        text = str(cell).strip()
        with suppress(ArithmeticError):
            return str(Decimal(_TRUTH.get(text.lower(), text)).normalize())
        return text

    return np.reshape([plain(cell) for cell in cells.flat], cells.shape)


def _shown(row: np.ndarray) -> str:
    return ", ".join(f"{cell:.7g}" if isinstance(cell, float) else repr(cell) for cell in row[:10].tolist())


def _table(file: Source, charset: str | None, rows: int = MAX_EXAMPLES) -> Table:
    return formats.read(file, Options(header=True, charset=charset), ReadingReport(), most=rows)


def _cells(table: Table, name: str) -> np.ndarray:
    """A column as numbers, parsed in the file's notation, or else as texts. A label such as "3 stars" stays a text."""
    cells = np.array(texts(table.columns[name]).to_pylist(), object)
    if set("".join(cells)) <= _IN_NUMBERS:
        with suppress(Unreadable):
            return encoding.apply([{"column": name}], table, Options(), ReadingReport())[:, 0]
    return cells


def _answers(predictor: Predictor, table: Table, folder: Path) -> Answers:
    report = ReadingReport()
    if predictor.takes in ("images", "sounds") and (column := table.find(_FILE)):
        files = _named_files(table, column, folder)
        batches = [batch for file in files for batch in predictor.stream([Given(file.name, [file])], report, {})]
    else:
        batches = list(predictor.stream_table(table, report, AS_GIVEN))
    return Answers(joined([batch.outputs for batch in batches]))


def _of_windows(predictor: Predictor, table: Table) -> tuple[Table, Answers]:
    """The rows that have an expected answer, and the answers to the windows that end with them."""
    batches = list(predictor.stream_table(without_answers(table), ReadingReport(), AS_GIVEN))
    ends = readings.last_rows(batches)
    assert ends is not None
    rows = np.flatnonzero(texts(table.columns[answer_names(table.columns)[0]]).to_numpy() != "")
    for row in np.setdiff1d(rows, ends)[:1]:
        raise Refused(f"{table.where(row)} ends no window of {predictor.window} rows: leave its answer empty")
    outputs = joined([batch.outputs for batch in batches])
    return table.take(rows), Answers({name: output[np.isin(ends, rows)] for name, output in outputs.items()})


def _named_files(table: Table, column: str, folder: Path) -> list[Source]:
    """The paths are relative to the table, or to the folder of all examples."""
    present = {PurePosixPath(file.name): file for file in sources.find_sources(folder)}
    found = []
    for row, cell in enumerate(texts(table.columns[column]).to_pylist()):
        path = PurePosixPath(cell.replace("\\", "/"))
        file = present.get(PurePosixPath(table.file).parent / path) or present.get(path)
        if file is None:
            raise Refused(f"{table.where(row, column)} names {cell!r}: copy that file to the examples' folder")
        found.append(file)
    return found
