"""Runs the ONNX model, and measures how far its answers differ from those of the original (native) model.

The inputs come in *rounds*: first the batches of batches.py, then those of each step of the search in search.py. A
*ratio* is a difference as a multiple of its tolerance, so a row with a ratio above 1 is *outside* the tolerance. This
module only measures; its caller decides whether the translation passes.
"""

from __future__ import annotations

import os
import re
from typing import Any

import numpy as np
import onnxruntime

from polyshare.toolkit.programs.gate import measures
from polyshare.toolkit.programs.gate.file_rows import MISREAD
from polyshare.toolkit.programs.gate.rows import Columns
from polyshare.toolkit.programs.signature import Signature

# The origins of the rows on which both models must agree. Rows that a model may refuse have other origins.
JUDGED = ("test", "file", "resized", "random", "edge", "branch", "searched")
MAX_ERRORS, MAX_NAMED = 5, 8
KEPT = 16  # rows with the largest differences, where the search continues


class GateComparison:
    """All rounds of one translation: `add` each of them, `report` the measures so far."""

    def __init__(
        self,
        session: onnxruntime.InferenceSession,
        signature: Signature,
        output_facts: list[dict[str, Any]],
        tolerances: dict[str, Any],
    ) -> None:
        self.session = session
        self.outputs = [{**one, **fact} for one, fact in zip(signature.outputs, output_facts, strict=True)]
        first_scores = next((one["name"] for one in self.outputs if one["role"] == "scores"), None)
        self.scores_of = {  # label → the output with its scores
            one["name"]: one.get("scores") or first_scores for one in self.outputs if one["role"] == "label"
        }
        self.measures: dict[str, measures.OutputMeasures] = {}
        for one in self.outputs:
            has_classes = one["role"] == "label" or one["name"] in self.scores_of.values()
            classes = one.get("classes", signature.classes) if has_classes else None
            self.measures[one["name"]] = measures.OutputMeasures(one, tolerances, classes)
        self.answered: dict[str, dict[str, int]] = {}
        self.errors: dict[str, list[str]] = {"native": [], "onnx": []}
        # The number of rows sent again, and of those that the native model then answered differently: in the same batch
        # ("repeated"), or in a larger one ("regrouped").
        self.stability = {"rows": 0, "repeated": 0, "regrouped": 0}
        self.ratios: list[float] = []  # per round, the largest difference as a multiple of the tolerance
        self.settled = False  # a row of a continuous output is outside, so the search can end
        self.worst: list[tuple[float, Columns]] = []  # rows with the largest differences, in descending order
        # Some rows outside the tolerance: ordinary ones in the first list, and edge cases in the second.
        self._outside: tuple[list[Columns], list[Columns]] = [], []
        self._ahead: list[ComparedBatch] = []
        self._differing: dict[str, bool] = {}  # the names of rows without agreement, and whether they are generated

    def ahead(self, plan: list[dict[str, Any]], inputs: Any) -> None:
        """Run the ONNX model on the next round's batches now, while the native model answers them too."""
        self._ahead = [ComparedBatch(one, inputs, self.session, self.outputs) for one in plan]

    def add(self, plan: list[dict[str, Any]], inputs: Any, native: Any, errors: dict[str, str]) -> None:
        """Add a round: inputs by `batch/input`, native answers by `batch/output`, native errors by batch.

        Raises ValueError if the native answers are malformed.
        """
        if not self._ahead:
            self.ahead(plan, inputs)
        batches, self._ahead = self._ahead, []
        by_name = {batch.name: batch for batch in batches}
        for batch in batches:
            batch.add_native(native, errors, list(self.measures))
            batch.count(self.answered, self.errors)
            if not batch.both:
                self._note_differing(batch, np.flatnonzero(np.isin(batch.origins, JUDGED)))
        if not self.ratios:
            self._set_scales(batches)
        largest = 0.0
        for batch in batches:
            if batch.uncast_of:
                self._compare_cast(by_name[batch.uncast_of], batch)
            elif batch.is_comparable:
                largest = max(largest, self._add(batch))
            earlier = [by_name[name] for name in batch.again_of]
            if earlier and all(one.native is not None for one in (batch, *earlier)):
                self._compare_again(batch, earlier)
        self.ratios.append(largest)

    @property
    def outside(self) -> list[Columns]:
        """Some rows outside the tolerance; edge cases come last, since they explain least."""
        return [*self._outside[0], *self._outside[1]]

    def report(self) -> dict[str, Any]:
        """The measures of all rounds so far."""
        errors = self.errors
        if "test" in self.answered:  # messages can quote a cell, and generated rows are made from registered ones
            errors = {side: [": ".join(one.split(": ")[:2]) for one in found] for side, found in errors.items()}
        return {
            "answered": self.answered,
            "native_refusals": errors["native"],
            "onnx_failures": errors["onnx"],
            "ratios": self.ratios,
            "differing": sorted(self._differing, key=self._differing.__getitem__)[:MAX_NAMED],
            "stability": self.stability,
            "outputs": [one.report() for one in self.measures.values()],
        }

    def _set_scales(self, batches: list[ComparedBatch]) -> None:
        for name, one in self.measures.items():
            one.scale_from([batch.pair(name) for batch in batches if batch.is_comparable])

    def _compare_cast(self, cast: ComparedBatch, uncast: ComparedBatch) -> None:
        """Measure how much the cast of the test rows to the inputs' types changes the native answers."""
        if cast.native is None or uncast.native is None:
            return
        rows = [i for i, origin in enumerate(uncast.origins) if origin == "uncast"]
        for name, one in self.measures.items():
            if len(cast.native[name]) == len(uncast.native[name]) == len(uncast.origins):
                one.add_cast(cast.native[name][rows], uncast.native[name][rows])

    def _note_differing(self, batch: ComparedBatch, rows: np.ndarray) -> None:
        first, array = next(iter(batch.inputs.items()))
        for row in rows:
            name = batch.names[row] if row < len(batch.names) else ""
            origin = batch.origins[row]
            self._differing[name or f"{origin} {first} of shape {list(array.shape)}"] = origin not in ("test", "file")

    def _compare_again(self, batch: ComparedBatch, earlier: list[ComparedBatch]) -> None:
        """Count the repeated rows whose native answers differ from those in the `earlier` batches."""
        count = len(batch.origins)
        before = {name: [one.native[name] for one in earlier if one.native] for name in self.measures}
        rows = {name for name, answers in before.items() if all(one.ndim for one in answers)}
        joined = {name: np.concatenate(before[name]) for name in rows if len({a.shape[1:] for a in before[name]}) == 1}
        differ = np.zeros(count, dtype=bool)
        for name, answers in joined.items():
            after = batch.native[name]  # type: ignore[index]
            if answers.shape == after.shape and len(after) == count:
                differ |= self.measures[name].differs(answers, after, joined.get(self.scores_of.get(name) or ""))
        self.stability["rows"] += count
        self.stability["regrouped" if len(earlier) > 1 else "repeated"] += int(differ.sum())

    def _add(self, batch: ComparedBatch) -> float:
        """Measure a batch and keep its worst rows. Returns its largest ratio over continuous outputs."""
        count = len(batch.origins)
        smooth, any_of = np.zeros(count), np.zeros(count)
        judged = np.isin(batch.origins, JUDGED)
        for name, one in self.measures.items():
            scores = self.scores_of.get(name)
            native_scores = None
            if scores is not None and batch.native is not None:
                native_scores = batch.native[scores]
            ratios = one.add(batch.origins, *batch.pair(name), native_scores)
            any_of = np.maximum(any_of, ratios)
            jumps = one.output["jumps"] and not (scores and not self.measures[scores].output["jumps"])
            self.settled |= bool(not jumps and ((ratios > 1) & judged).any())
            if not one.is_label and not one.output["jumps"]:
                smooth = np.maximum(smooth, np.where(np.isfinite(ratios), ratios, 0.0))
        if not judged.any():
            return 0.0
        for row in np.argsort(-smooth * judged, kind="stable")[:KEPT]:
            if judged[row] and smooth[row] > 0:
                self.worst.append((float(smooth[row]), batch.row(row)))
        self.worst.sort(key=lambda one: -one[0])
        del self.worst[KEPT:]
        self._note_differing(batch, np.flatnonzero((any_of > 1) & judged))
        for row in np.flatnonzero((any_of > 1) & judged):
            pile = self._outside[batch.origins[row] == "edge"]
            if len(pile) < KEPT:
                pile.append(batch.row(int(row)))
        return float(smooth[judged].max(initial=0.0))


class ComparedBatch:
    """One batch with the answers of both models."""

    def __init__(
        self,
        plan: dict[str, Any],
        inputs: Any,
        session: Any,
        outputs: list[dict[str, Any]],
    ) -> None:
        self.name, self.origins, self.names = plan["batch"], plan["origins"], list(plan["names"])
        self.columns = plan.get("columns", [])  # of a file whose cells the native model reads
        self.uncast_of, self.again_of = plan["uncast_of"], plan["again_of"]
        self.two_sided = {one["name"] for one in outputs if one["method"] == "decision_function"}
        self.inputs = {one.name: inputs[f"{self.name}/{one.name}"] for one in session.get_inputs()}
        self.native: dict[str, np.ndarray] | None = None
        self.onnx: dict[str, np.ndarray] | None = None
        self.error_native = self.error_onnx = ""
        if not self.origins:
            self.error_onnx = _error_in_own_process(session, self.inputs)
            self.onnx = None if self.error_onnx else {}
        elif not self.uncast_of:
            try:
                answers = session.run([one["name"] for one in outputs], feed(self.inputs))
                self.onnx = {one["name"]: np.asarray(a) for one, a in zip(outputs, answers, strict=True)}
            except Exception as error:  # ONNX Runtime's own errors have no common class
                self.error_onnx = f"{type(error).__name__}: {error}"[:300]

    def add_native(self, native: Any, errors: dict[str, str], outputs: list[str]) -> None:
        self.error_native = str(errors[self.name])[:300] if self.name in errors else ""
        if not self.error_native:
            self.native = {name: self._native(native, name) for name in outputs}
        if f"{self.name}/{MISREAD}" in native.files:
            self._name_misread(native[f"{self.name}/{MISREAD}"])

    def _name_misread(self, columns: np.ndarray) -> None:
        """Add to the name of each row the column that pandas reads differently, if there is one."""
        for row, at in enumerate(columns.ravel().tolist()[: len(self.names)]):
            if at in range(len(self.columns)):
                self.names[row] += f", column {self.columns[int(at)][:80]!r}, which pandas reads as another value"

    @property
    def both(self) -> bool:
        return self.native is not None and self.onnx is not None

    @property
    def is_comparable(self) -> bool:
        """Whether the batch has rows, and both models answered them."""
        return bool(self.origins) and self.both and not self.uncast_of

    def pair(self, name: str) -> tuple[np.ndarray, np.ndarray]:
        native, onnx = self.native[name], self.onnx[name]  # type: ignore[index]
        if name in self.two_sided and native.ndim == 1 and onnx.ndim == 2 and onnx.shape[1] == 2:
            # scikit-learn gives the decision for the second of two classes; ONNX a column for each.
            native = np.stack([-native, native], axis=1)
        return native, onnx

    def row(self, index: int) -> Columns:
        """A row of the inputs, as a batch of one."""
        return {name: array[[index]] for name, array in self.inputs.items()}

    def count(self, answered: dict[str, dict[str, int]], errors: dict[str, list[str]]) -> None:
        if self.uncast_of:
            return
        for origin in self.origins or ["empty"]:
            one = answered.setdefault(origin, {"rows": 0, "both": 0, "native_refused": 0, "onnx_failed": 0})
            one["rows"] += 1
            one["both"] += self.both
            one["native_refused"] += self.native is None
            one["onnx_failed"] += self.native is not None and self.onnx is None
        origins = ",".join(sorted(set(self.origins))) or "empty"
        for side, error in (("native", self.error_native), ("onnx", self.error_onnx)):
            if error and len(errors[side]) < MAX_ERRORS:
                errors[side].append(f"{origins}: {_reproducible(error)}")

    def _native(self, native: Any, output: str) -> np.ndarray:
        if f"{self.name}/{output}" not in native.files:
            raise ValueError(f"the native model gave neither output {output!r} nor an error")
        array = native[f"{self.name}/{output}"]
        if array.dtype.kind not in "fiubU":
            raise ValueError(f"the native model gave {array.dtype} for the output {output!r}")
        return array


def _reproducible(error: str) -> str:
    """The first line of an error message, without times and addresses."""
    first = error.strip().partition("\n")[0]
    return re.sub(r"0x[0-9a-fA-F]+", "0x…", re.sub(r"\d\d:\d\d:\d\d", "…", first))


def _error_in_own_process(session: Any, columns: Columns) -> str:
    """Run an empty batch in a child process and return its error: ONNX Runtime 1.31 aborts on some models."""
    readable, writable = os.pipe()
    child = os.fork()
    if not child:
        try:
            session.run(None, feed(columns))
        except Exception as error:
            os.write(writable, f"{type(error).__name__}: {error}"[:300].encode())
        os._exit(0)
    os.close(writable)
    with os.fdopen(readable, "rb") as pipe:
        message = pipe.read().decode("utf-8", "replace")
    _, status = os.waitpid(child, 0)
    return message if os.WIFEXITED(status) else f"ONNX Runtime ended with signal {os.WTERMSIG(status)}"


def feed(columns: Columns) -> dict[str, np.ndarray]:
    """A batch in the types that ONNX Runtime expects."""
    return {name: array.astype(object) if array.dtype.kind == "U" else array for name, array in columns.items()}
