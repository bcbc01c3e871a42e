"""Builds standalone.onnx for a model of tables, and compares its answers with those of polyshare's predictor.

The file includes the preprocessing of raw columns. Its description gets a few made-up rows with their answers, with
which a user can test the file in another runtime.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
import pyarrow as pa

from polyshare.toolkit.data import layout, raw_columns
from polyshare.toolkit.data.raw_columns import Cells
from polyshare.toolkit.data.report import ReadingReport, Refused, Unreadable
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference.answers import joined
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import RuntimeSession
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate import gate, test_data
from polyshare.toolkit.programs.gate.standalone import model, rows
from polyshare.toolkit.programs.gate.standalone.assembly import Impossible, Made, description_of

TOLERANCE = 1e-4  # of a number's size, or of its output's usual size if that is larger
_REAL_ROWS, _REAL_VALUES = 2048, 2_000_000
_TEST_ROWS = 5
_FATAL = 4  # the level of ONNX Runtime's log

Arrays = dict[str, np.ndarray]


def make(session: RuntimeSession, rules: Rules, data: Path | None, reading: dict[str, str]) -> Made:
    """Build and check the file. Raises Impossible if the model can have none, or if the answers differ."""
    predictor = Predictor.of_session(session, rules)
    if rules.get("sound"):
        raise Impossible("the model takes sounds")
    if predictor.takes != "rows":
        raise Impossible("the model doesn't know its inputs as named columns")
    if any(tensor.shape[:1] != (None,) or not tensor.is_array for tensor in (*predictor.inputs, *predictor.outputs)):
        raise Impossible("the model doesn't answer any number of rows, each on its own")

    plan, real = _plan_and_rows(predictor, rules, data, reading)
    built = model.build(onnx.load(session.path), plan)
    content = built.SerializeToString(deterministic=True)
    try:
        pair = _Pair(gate.open_session(content), Predictor.of_session(session, _for_numbers(rules)), plan)
    except OperatorRefused as error:
        raise Impossible(str(error)) from error

    length = plan.conversion.window.rows if plan.conversion.window else 1
    tested = rows.ordinary(plan, length + _TEST_ROWS - 1)
    if pair.compare(tested, "made-up") < _TEST_ROWS:
        raise Impossible("it doesn't answer the made-up rows of its test")
    made_up = _TEST_ROWS + sum(pair.compare(rows.at_edges(plan, unknown=one), "unusual") for one in (False, True))
    real_rows = max(_length(real) - length + 1, 0)
    answered = pair.compare(real, "real") if real_rows else 0
    flags_most = 2 * answered < real_rows
    if flags_most and 2 * answered < _length(pair.predicted(real, np.arange(_length(real)))):
        raise Impossible("it flags most of the real rows that the predictor answers")

    test = {"inputs": _as_json(tested), "outputs": _as_json(pair.run(tested)), "tolerance": TOLERANCE}
    figures = {"real_rows": answered, "flagged_real_rows": real_rows - answered, "made_up_rows": made_up}
    return Made(content, description_of(built) | {"test": test}, figures)


def _for_numbers(rules: Rules) -> Rules:
    """The rules for a caller who has read the numbers already, as the file's caller has."""
    encoding = [{key: value for key, value in one.items() if key != "unit"} for one in rules.get("encoding", [])]
    return {**rules, "encoding": encoding, "reading": {**(rules.get("reading") or {}), "durations": {}}}


def _plan_and_rows(
    predictor: Predictor, rules: Rules, data: Path | None, reading: dict[str, str]
) -> tuple[model.StandalonePlan, Cells]:
    """The plan of the file, and real rows for its comparison.

    These are the first rows of the registered data. For a model of windows, they belong to the first series.
    """
    conversion = predictor.reader(ReadingReport(), {}).conversion
    columns, real = raw_columns.of_model(conversion, None), {}
    with suppress(Unreadable):
        reader = test_data.reader_of({**rules, "inputs": conversion.inputs}, reading)
        tables = [file for file in test_data.files(data, reader) if file.suffix not in layout.ARRAYS] if data else []
        if tables:
            width = len(conversion.encoding or columns) * (reader.window.rows if reader.window else 1)
            table = reader.table(tables[0], min(_REAL_ROWS, _REAL_VALUES // width + 1))
            columns = raw_columns.of_model(conversion, table)
            real = raw_columns.cells_of(table, columns, reader.conversion)
    return model.StandalonePlan(columns, conversion, predictor.outputs, rules), real


@dataclass(frozen=True)
class _Pair:
    session: onnxruntime.InferenceSession
    predictor: Predictor
    plan: model.StandalonePlan

    def run(self, cells: Cells) -> Arrays:
        """The file's outputs; none if its run fails."""
        quiet = onnxruntime.RunOptions()
        quiet.log_severity_level = _FATAL
        try:
            found = self.session.run(None, cells, quiet)
        except Exception:  # ONNX Runtime's own errors have no common class
            return {}
        return {output.name: array for output, array in zip(self.session.get_outputs(), found, strict=True)}

    def compare(self, cells: Cells, origin: str) -> int:
        """The number of rows that the file answers. Raises Impossible unless the predictor gives the same answers."""
        found = self.run(cells)
        if not found:
            if self.predicted(cells, np.arange(_length(cells))):
                raise Impossible(f"it fails on {origin} rows that the predictor answers")
            return 0
        answered = np.flatnonzero(~found[self.plan.name_of("refused")])
        for chosen, readings in self._groups(answered):
            expected = self.predicted(cells, readings)
            if not expected:
                raise Impossible(f"it answers {origin} rows that the predictor refuses")
            for output in self.plan.outputs:
                if not _are_same(found[self.plan.name_of(output.name)][chosen], expected[output.name]):
                    raise Impossible(f"it answers {origin} rows differently from the predictor")
        return len(answered)

    def _groups(self, answered: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Group the `answered` positions by call of the predictor.

        Yields each group, and the input rows of its call.
        """
        window = self.plan.conversion.window
        if not len(answered):
            return
        if window is None:
            yield answered, answered
            return
        for consecutive in np.split(answered, np.flatnonzero(np.diff(answered) > 1) + 1):
            yield consecutive, np.arange(consecutive[0], consecutive[-1] + window.rows)

    def predicted(self, cells: Cells, chosen: np.ndarray) -> Arrays:
        """The predictor's outputs; none if it refuses a row."""
        columns = {name: pa.chunked_array([array[chosen]]) for name, array in cells.items()}
        table = Table("rows", columns, chosen + 1)
        try:
            batches = self.predictor.stream_table(table, ReadingReport(), {})
            return joined([batch.outputs for batch in batches])
        except Refused:
            return {}


def _are_same(found: np.ndarray, expected: np.ndarray) -> bool:
    if found.shape != expected.shape or expected.dtype.kind != "f":
        return found.tolist() == expected.tolist()
    return bool(np.allclose(found, expected, TOLERANCE, TOLERANCE * np.median(np.abs(expected)) + 1e-7))


def _length(cells: Cells) -> int:
    return len(next(iter(cells.values()), ()))


def _as_json(arrays: Arrays) -> dict[str, list[Any]]:
    """Each array as a flat list, which is how most runtimes take and give it."""
    return {name: array.ravel().tolist() for name, array in arrays.items()}
