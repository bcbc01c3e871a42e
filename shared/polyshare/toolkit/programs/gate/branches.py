"""Finds inputs for which each comparison in the ONNX graph is true, and inputs for which it is false.

A branch that no input takes is not tested. Only comparisons that depend on the values of the model's inputs count;
those inside trees are covered by the range of their thresholds.
"""

from __future__ import annotations

import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
from onnx import ModelProto, TensorProto, helper, numpy_helper

from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.canonical import canonical
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.gate.rows import Columns, InputSpace, generated
from polyshare.toolkit.programs.onnx_files.weights import Weights

COMPARISONS = {"Equal", "Greater", "GreaterOrEqual", "Less", "LessOrEqual"}
ORDINARY = {"test", "random", "edge"}  # origins of inputs that the model must answer
SHAPES = {"Shape", "Size"}  # their answers depend on sizes, not on values
FACTORS = (1, 10, 100, 1000, 10_000)  # by which the known range is widened, step by step
ROWS = 256
HALVINGS = 12  # steps from an outlier towards an ordinary row
MARGIN = 1.05  # how far beyond the change of the outcome a row goes, so that rounding can't undo it
MAX_COMPARISONS = 200


class Branches:
    """The comparisons of a model and their outcomes so far."""

    def __init__(self, model: ModelProto, weights: Weights) -> None:
        self.nodes = _comparisons(model)[:MAX_COMPARISONS]
        self.seen = {node.output[0]: {False: False, True: False} for node in self.nodes}
        self._constants = {one.name: one for one in model.graph.initializer if not one.external_data}
        self._inputs = [value.name for value in model.graph.input]
        if self.nodes:
            probe = ModelProto()
            probe.CopyFrom(model)
            del probe.graph.output[:]
            probe.graph.output.extend(helper.make_tensor_value_info(name, TensorProto.BOOL, None) for name in self.seen)
            options = onnxruntime.SessionOptions()
            options.intra_op_num_threads = options.inter_op_num_threads = 1
            options.log_severity_level = 3
            with tempfile.TemporaryDirectory() as folder:  # the canonical form has only the nodes before comparisons
                weights.save(ModelProto.FromString(canonical(probe)), path := Path(folder, "probe.onnx"))
                with suppress(Exception):  # then the whole model fails too, with a better message
                    self._session = onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])

    def cover(self, space: InputSpace | None, batches: Batches, seed: int) -> list[str]:
        """Add inputs that take further branches. Returns the comparisons that still have a single outcome, as text."""
        # A batch with `uncast_of` is a copy of another batch, with numbers that were not cast to the graph's types.
        for one in batches.plan:
            if self.missing() and ORDINARY.issuperset(one["origins"]) and one["origins"] and not one["uncast_of"]:
                self.watch({name: batches.arrays[f"{one['batch']}/{name}"] for name in self._inputs})
        if space and (rows := self.search(space, seed)):
            batches.add(rows, ["branch"] * len(next(iter(rows.values()))))
        return self.describe()

    def watch(self, columns: Columns) -> None:
        """Run a batch, and record which outcomes each comparison has."""
        for name, outcome in self._outcomes(columns).items():
            self.seen[name][True] |= bool(outcome.any())
            self.seen[name][False] |= not outcome.all()

    def search(self, space: InputSpace, seed: int) -> Columns | None:
        """Rows for which a comparison has an outcome that it did not have yet; None if there are none."""
        if space.batch is not None:  # the model fixes its batch size, but the search needs batches of other sizes
            return None
        random = np.random.Generator(np.random.PCG64(seed))
        found: list[Columns] = []
        for factor in FACTORS:
            missing = self.missing()
            if not missing:
                break
            ordinary = generated(space, space.at_once(ROWS), random)
            wide = {one["name"]: _widened(space, one, ordinary[one["name"]], factor, random) for one in space.inputs}
            outcomes = self._outcomes(wide)
            for name, wanted in missing:
                hits = _rows_with(outcomes.get(name), wanted)
                if len(hits):
                    found.append(self._nearest(space, name, wanted, ordinary, wide, int(hits[0])))
                    self.seen[name][wanted] = True
        if not found:
            return None
        return {name: np.concatenate([one[name] for one in found]) for name in found[0]}

    def missing(self) -> list[tuple[str, bool]]:
        """Comparisons with the outcome that they never had."""
        return [(name, outcome) for name, seen in self.seen.items() for outcome, was in seen.items() if not was]

    def describe(self) -> list[str]:
        """The comparisons with a single outcome, such as `Greater(…, 100) was never true`."""
        nodes = {node.output[0]: node for node in self.nodes}
        return [f"{self._text(nodes[name])} was never {str(outcome).lower()}" for name, outcome in self.missing()]

    def _text(self, node: onnx.NodeProto) -> str:
        shown = []
        for name in node.input:
            value = numpy_helper.to_array(self._constants[name]) if name in self._constants else np.zeros(2)
            is_number = value.size == 1 and value.dtype.kind in "fiu"
            shown.append(f"{value.item():.6g}" if is_number else "…")
        return f"{node.op_type}({', '.join(shown)})"

    def _outcomes(self, columns: Columns) -> dict[str, np.ndarray]:
        if not self.nodes:
            return {}
        try:
            return dict(zip(self.seen, self._session.run(list(self.seen), feed(columns)), strict=True))
        except Exception:  # ONNX Runtime's own errors have no common class; the comparison reports failures
            return {}

    def _nearest(
        self, space: InputSpace, name: str, wanted: bool, ordinary: Columns, wide: Columns, row: int
    ) -> Columns:
        """A row on the way from an ordinary one to an outlier, just beyond the point where the outcome changes."""
        floats = [one for one in space.inputs if "float" in one["dtype"]]
        start = {key: array[[row]] for key, array in ordinary.items()}
        end = best = {key: array[[row]] for key, array in wide.items()}
        low, high = 0.0, 1.0
        for step in range(HALVINGS + 1):
            share = (low + high) / 2 if step < HALVINGS else high * MARGIN
            between = {**end}
            for one in floats:
                a, b = (columns[one["name"]].astype(np.float64) for columns in (start, end))
                between[one["name"]] = space.typed(one, a + (b - a) * share)
            if len(_rows_with(self._outcomes(between).get(name), wanted)):
                best, high = between, share
            else:
                low = share
        return best


def _comparisons(model: ModelProto) -> list[Any]:
    """The comparisons whose operands depend on the values of the inputs, in the order of the graph."""
    reached = {value.name for value in model.graph.input}
    found = []
    for node in model.graph.node:
        if node.op_type in SHAPES or not reached & set(node.input):
            continue
        reached.update(node.output)
        if node.op_type in COMPARISONS:
            found.append(node)
    return found


def _rows_with(outcome: np.ndarray | None, wanted: bool) -> np.ndarray:
    if outcome is None or not outcome.ndim:
        return np.zeros(0, dtype=int)
    return np.flatnonzero((outcome == wanted).reshape(len(outcome), -1).any(axis=1))


def _widened(
    space: InputSpace, one: dict[str, Any], values: np.ndarray, factor: int, random: np.random.Generator
) -> np.ndarray:
    """Move a third of the numbers up to `factor` times as far from the middle of the known range."""
    if "float" not in one["dtype"]:
        return values
    low, high = space.bounds(one)
    middle = (low + high) / 2
    moved = middle + (values - middle) * factor * random.random(values.shape)
    return space.typed(one, np.where(random.random(values.shape) < 1 / 3, moved, values))
