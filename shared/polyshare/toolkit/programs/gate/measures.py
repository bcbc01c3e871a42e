"""Measures how far the answers of an ONNX model differ from those of the original (native) model.

The measures are counts and largest differences for each origin of the input rows, such as "test" or "random". A row is
*outside* if its difference exceeds the tolerance.
"""

from __future__ import annotations

from typing import Any

import numpy as np

ULPS = {"float16": np.int16, "float32": np.int32, "float64": np.int64}
LEAST_PROBABILITY = 0.05  # the least scale of probabilities: ONNX Runtime's own Sigmoid has errors of 2e-7
PIECE = 2**16  # numbers of a row that are compared at once
MAX_ULPS = 2**53 - 1  # the largest integer that JSON carries exactly


class OutputMeasures:
    """The measures of one output. Call `scale_from` once, `add` for each batch, then `report`.

    `classes` are those of a label. If it is None, the largest score of an output counts as its class.
    """

    def __init__(self, output: dict[str, Any], tolerances: dict[str, Any], classes: list[Any] | None) -> None:
        self.output = output
        self.classes = None if classes is None else [str(c) for c in classes]
        self.is_label = output["role"] == "label" or output["dtype"] == "string"
        self.has_classes = self.is_label
        exact = {"absolute": 0.0, "relative": 0.0}
        self.tolerance = tolerances[output["precision"]] if "float" in output["dtype"] else exact
        self.margin = tolerances[output["precision"]]  # scores closer than this are tied
        self.scale = np.zeros(1)  # of each column, or of all
        self.by_origin: dict[str, dict[str, Any]] = {}
        self.cast: dict[str, Any] | None = None

    def scale_from(self, pairs: list[tuple[np.ndarray, np.ndarray]]) -> None:
        """Set the scale of ordinary answers: the median over batches of the native answers' root mean square.

        A prediction of several targets has a scale for each: they can have different units.
        """
        if self.is_label:
            return
        shapes = {native.shape[1:] for native, _ in pairs}
        targets = self.output["method"] == "predict" and len(shapes) == 1 and len(min(shapes)) == 1
        sizes = []
        for whole, _ in pairs:
            native = whole if targets else whole.ravel()[:: whole.size // 2**22 | 1]  # a sample of millions
            numbers = native.astype(np.float64) if native.dtype.kind in "fiub" else np.zeros(native.shape)
            numbers = numbers if targets else numbers.reshape(-1, 1)
            finite = np.isfinite(numbers)
            with np.errstate(all="ignore"):
                sizes.append(np.sqrt(np.sum(np.where(finite, numbers, 0.0) ** 2, axis=0) / finite.sum(axis=0)))
        columns = [column[np.isfinite(column)] for column in np.array(sizes).T]
        medians = [np.median(column) if len(column) else 0.0 for column in columns]
        self.scale = np.array(medians or [0.0])
        if self.output["probability"]:
            self.scale = np.maximum(self.scale, LEAST_PROBABILITY)

    def add(self, origins: list[str], native: np.ndarray, onnx: np.ndarray, scores: np.ndarray | None) -> np.ndarray:
        """Compare the answers to one batch; `scores` are the native scores that belong to a label.

        Returns each row's largest difference as a multiple of the tolerance: above 1 it is outside; infinite means that
        something other than finite numbers differs. An output without a row per input row is compared as a whole.
        """
        count = len(origins)
        ratios = np.full(count, np.inf)
        by_row = native.ndim > 0 and native.shape[0] == count
        if scores is not None and scores.shape[:1] != (count,):
            scores = None
        comparable = _squeezed(native) == _squeezed(onnx) and (
            self.is_label or not (_is_text(native) or _is_text(onnx))
        )
        for origin in sorted(set(origins)):
            rows = np.array([i for i, one in enumerate(origins) if one == origin])
            into = self.by_origin.setdefault(origin, no_differences())
            into["rows"] += len(rows)
            if not comparable:
                into["rows_outside"] += len(rows)
                into["shape_differs"] += len(rows)
                continue
            a, b = native, onnx.reshape(native.shape)
            judge_nan = origin != "nan"  # a model that answers NaN to NaN does not support missing values
            if by_row:
                beside = None if scores is None else scores[rows]
                ratios[rows] = self._compare(into, a[rows], b[rows], beside, judge_nan=judge_nan)
            else:
                ratios[rows] = self._compare(
                    into, a[np.newaxis], b[np.newaxis], None, each=len(rows), judge_nan=judge_nan
                )
        return ratios

    def differs(self, before: np.ndarray, after: np.ndarray, scores: np.ndarray | None) -> np.ndarray:
        """The rows for which the native model's answers differ, although the inputs are the same."""
        return self._compare(no_differences(), before, after, scores) > 1

    def add_cast(self, cast: np.ndarray, uncast: np.ndarray) -> None:
        """Compare the native model's answers to cast inputs with those to the registered ones."""
        self.cast = self.cast or no_differences()
        self.cast["rows"] += len(cast)
        self._compare(self.cast, uncast, cast, None)

    def report(self) -> dict[str, Any]:
        keys = ("name", "role", "method", "dtype", "precision", "jumps", "nan_open", "probability")
        stated = self.classes if self.output["role"] == "label" else None
        return {
            **{key: self.output[key] for key in keys},
            "classes": stated or [],
            "has_classes": self.has_classes,
            "scale": float(self.scale.max()),
            "by_origin": self.by_origin,
            "cast": self.cast,
        }

    def _compare(
        self,
        into: dict[str, Any],
        native: np.ndarray,
        onnx: np.ndarray,
        scores: np.ndarray | None,
        *,
        each: int = 1,
        judge_nan: bool = True,
    ) -> np.ndarray:
        """Compare row by row; each row counts as `each` rows. Unless `judge_nan`, native NaNs are never outside."""
        if self.is_label:
            if not judge_nan and scores is not None and scores.dtype.kind == "f":
                lost = np.isnan(scores).reshape(len(scores), -1).any(axis=1)
                onnx = np.where(lost.reshape(-1, *[1] * (onnx.ndim - 1)), native, onnx)
            return self._compare_labels(into, native, onnx, scores, each)
        a, b = native.reshape(len(native), -1), onnx.reshape(len(onnx), -1)
        scale = self.scale if len(self.scale) == a.shape[1] else self.scale.max()
        small = np.broadcast_to(self.tolerance["absolute"] * scale, a.shape[1])
        worst, nonfinite = np.zeros(len(a)), np.zeros(len(a), dtype=bool)
        for piece in (slice(at, at + PIECE) for at in range(0, a.shape[1], PIECE)):
            ratios, odd = self._compare_numbers(into, a[:, piece], b[:, piece], small[piece], judge_nan=judge_nan)
            worst, nonfinite = np.maximum(worst, ratios), nonfinite | odd
        into["rows_outside"] += int((worst > 1).sum()) * each
        into["nonfinite_differs"] += int(nonfinite.sum()) * each
        if self.classes is None and self.output["role"] == "scores" and native.ndim > 1 and native.shape[-1] > 1:
            self.has_classes = True
            differ, tied = self._largest_scores(native, onnx)
            into["labels_differ"] += differ * each
            into["labels_tied"] += tied * each
        return worst

    def _compare_numbers(
        self, into: dict[str, Any], native: np.ndarray, onnx: np.ndarray, small: np.ndarray, *, judge_nan: bool
    ) -> tuple[np.ndarray, np.ndarray]:
        """For each row: its largest ratio, and whether NaN or infinities differ."""
        a, b = native.astype(np.float64), onnx.astype(np.float64)
        with np.errstate(all="ignore"):
            same = (a == b) | (np.isnan(a) & np.isnan(b))
            finite = np.isfinite(a) & np.isfinite(b)
            gap = np.where(same, 0.0, np.abs(a - b))
            allowed = small + self.tolerance["relative"] * np.abs(a)
            ratios = np.where(same, 0.0, np.where(finite, gap / allowed, np.inf))
            relative = np.where(finite & (gap > 0), gap / np.abs(a), 0.0)
            if not judge_nan:
                ratios[np.isnan(a)] = 0.0
        into["max_absolute"] = max(into["max_absolute"], _largest(gap[finite]))
        # Relative differences and ULP are meaningless near zero, so they count only above the absolute tolerance.
        ordinary = finite & (np.abs(a) > small)
        into["max_relative"] = max(into["max_relative"], _largest(relative[ordinary]))
        into["max_ulp"] = max(into["max_ulp"], _ulps(a[ordinary], onnx[ordinary]))
        return ratios.max(axis=1), np.asarray((~same & ~finite).any(axis=1))

    def _compare_labels(
        self, into: dict[str, Any], native: np.ndarray, onnx: np.ndarray, scores: np.ndarray | None, each: int
    ) -> np.ndarray:
        differ = (texts_of(native) != texts_of(onnx)).reshape(len(native), -1).any(axis=1)
        tied = self._tied(differ, native, onnx, scores)
        into["labels_differ"] += int(differ.sum()) * each
        into["labels_tied"] += int(tied.sum()) * each
        into["rows_outside"] += int((differ & ~tied).sum()) * each
        return np.where(differ & ~tied, np.inf, 0.0)

    def _tied(self, differ: np.ndarray, native: np.ndarray, onnx: np.ndarray, scores: np.ndarray | None) -> np.ndarray:
        """Rows whose labels differ, but whose native scores are tied within the tolerance."""
        tied = np.zeros(len(differ), dtype=bool)
        classes = self.classes or []
        if scores is None or scores.ndim != 2 or scores.shape[1] != len(classes) or onnx.size != len(onnx):
            return tied
        index = {label: i for i, label in enumerate(classes)}
        for row in np.flatnonzero(differ):
            both = [index.get(str(texts_of(one)[row].item())) for one in (native, onnx)]
            best = float(scores[row].max())
            if None not in both and np.isfinite(best):
                tied[row] = best - min(float(scores[row][one]) for one in both) <= self._gap_of_tie(best)
        return tied

    def _largest_scores(self, native: np.ndarray, onnx: np.ndarray) -> tuple[int, int]:
        """The number of rows whose largest score belongs to another class, and of those among them that are tied."""
        a = native.reshape(len(native), -1, native.shape[-1])
        b = onnx.reshape(a.shape)
        chosen = b.argmax(axis=-1)
        differ = a.argmax(axis=-1) != chosen
        best = a.max(axis=-1).astype(np.float64)
        with np.errstate(all="ignore"):
            tied = best - np.take_along_axis(a, chosen[..., np.newaxis], axis=-1)[..., 0] <= self._gap_of_tie(best)
        rows = differ.any(axis=1)
        return int(rows.sum()), int((rows & (tied | ~differ).all(axis=1)).sum())

    def _gap_of_tie(self, best: Any) -> Any:
        return 2 * (self.margin["relative"] + self.margin["absolute"]) * abs(best)


def no_differences() -> dict[str, Any]:
    counts = ("rows", "rows_outside", "nonfinite_differs", "shape_differs", "labels_differ", "labels_tied", "max_ulp")
    return {**dict.fromkeys(counts, 0), "max_absolute": 0.0, "max_relative": 0.0}


def _squeezed(array: np.ndarray) -> tuple[int, ...]:
    """The shape without axes of size 1, which converters add and drop."""
    return tuple(size for size in array.shape if size != 1)


def _is_text(array: np.ndarray) -> bool:
    return array.dtype.kind in "OSUT"


def texts_of(labels: np.ndarray) -> np.ndarray:
    """Labels as text: 3, 3.0 and "3" are the same label."""
    if labels.dtype.kind == "b":
        return labels.astype(np.int64).astype(str)
    if labels.dtype.kind == "f" and np.all(np.isfinite(labels)) and np.all(labels == np.rint(labels)):
        return labels.astype(np.int64).astype(str)
    return labels.astype(str)


def _largest(values: np.ndarray) -> float:
    values = values[np.isfinite(values)]
    return float(values.max()) if len(values) else 0.0


def _ulps(native: np.ndarray, onnx: np.ndarray) -> int:
    """The largest difference in ULP, in the type of the ONNX output."""
    kind = ULPS.get(onnx.dtype.name)
    if kind is None or not len(onnx):
        return 0
    with np.errstate(all="ignore"):
        narrow = native.astype(onnx.dtype)
    keep = np.isfinite(narrow) & np.isfinite(onnx)
    if not keep.any():
        return 0
    x, y = (_ordered(array[keep], kind) for array in (narrow, onnx))
    apart = np.maximum(x, y).view(np.uint64) - np.minimum(x, y).view(np.uint64)  # wraps to the right difference
    return min(int(apart.max()), MAX_ULPS)


def _ordered(array: np.ndarray, kind: type) -> np.ndarray:
    """Map floats to integers in the same order, so that neighbours differ by one."""
    bits = np.ascontiguousarray(array).view(kind).astype(np.int64)
    return np.where(bits < 0, np.int64(np.iinfo(kind).min) - bits, bits)
