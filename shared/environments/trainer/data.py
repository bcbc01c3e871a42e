"""The common part of all trainers: parameters, rows of data, signature and metrics.

A trainer's train.py ends in `data.main(train)`.
"""

from __future__ import annotations

import ast
import json
import math
import os
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.data.options import PARAMETERS
from polyshare.data.report import Unreadable
from polyshare.data.training.dataset import Dataset, Encoded, Rows

ROOT = Path("/opt/ml")
BASE = ROOT / "input/data/base"
MOST_CLASSES = 30  # of a confusion matrix


class Refused(Exception):
    """The data or the parameters can't be used; the message says why, and what to do."""


def main(train: Callable[[], None]) -> None:
    """Train. The message of a Refused goes to /opt/ml/output/failure."""
    os.umask(0o022)
    try:
        train()
    except (Refused, Unreadable) as error:
        (ROOT / "output" / "failure").write_text(str(error), "utf-8")
        sys.exit(str(error))


def parameters() -> dict[str, Any]:
    """The job's parameters without those of the reader. Texts that are JSON or Python values are parsed."""
    found: dict[str, Any] = {}
    for name, text in _texts().items():
        if name not in PARAMETERS:
            found[name] = text
            for parse in (json.loads, ast.literal_eval):
                with suppress(ValueError, SyntaxError, TypeError):
                    value = parse(text)
                    found[name] = list(value) if isinstance(value, tuple) else value
                    break
    return found


def dataset(*, images: bool = False, **defaults: str) -> Dataset:
    """The job's data, to be encoded. `images` says whether the trainer takes images."""
    stated = {
        name: text for name, text in _texts().items() if name in PARAMETERS and (name, text) != ("target", "null")
    }
    return Dataset(ROOT / "input/data", defaults | stated, images=images)


def encode(dataset: Dataset, *, classifies: bool, fill: bool) -> Encoded:
    """The rows, with the features of the base model if there is one. Prints and saves how they were read."""
    try:
        return dataset.encode(classifies=classifies, fill=fill, like=base().get("encoding"))
    finally:
        text = "".join(f"{line}\n" for line in dataset.report.text())
        (ROOT / "output/data-report.txt").write_text(text, "utf-8")
        print(text, end="")


def description(rows: Encoded, dtype: str) -> dict[str, Any]:
    """The part of signature.json about the input X and the columns that it is made from."""
    x = rows.train.x
    ranges: list[Any] = [0, 1]  # of pixels
    if x.ndim == 2:
        known = x if np.isfinite(x).all() else np.where(np.isfinite(x), x, 0.0)
        ranges = np.stack([known.min(0), known.max(0)], axis=1).tolist()
    return {"inputs": [{"name": "X", "dtype": dtype, "shape": [None, *x.shape[1:]], "range": ranges}], **rows.rules}


def with_validation(rows: Encoded, *, classifies: bool, seed: int, hold_out: bool) -> tuple[Rows, np.ndarray]:
    """All rows of a training, and which of them only measure it: the validation split, else with `hold_out` a tenth."""
    train, validation = rows.train, rows.validation
    if validation is None:
        return train, validation_rows(train.y, classifies=classifies, seed=seed) & hold_out
    known = np.isin(validation.y, train.y) | (not classifies)  # a loss needs a class for each row
    both = Rows(np.concatenate([train.x, validation.x[known]]), np.concatenate([train.y, validation.y[known]]))
    return both, np.arange(len(both.y)) >= len(train.y)


def all_scores(predict: Callable[[np.ndarray], np.ndarray], rows: Encoded, *, classifies: bool) -> dict[str, float]:
    """The metrics on each split of the dataset. `predict` answers with labels or numbers."""
    own = scores(predict(rows.train.x), rows.train.y, classifies=classifies)
    found = {"train_rows": len(rows.train.y), "train_score": own["accuracy" if classifies else "r2"]}
    if rows.validation is not None:
        found |= evaluate(predict(rows.validation.x), rows.validation.y, rows, classifies=classifies)
    if rows.test is not None:
        found["test_rows"] = len(rows.test.y)
        found |= evaluate(predict(rows.test.x), rows.test.y, rows, classifies=classifies, split="test")
    return found


def evaluate(
    answers: np.ndarray, y: np.ndarray, rows: Encoded, *, classifies: bool, split: str = "validation"
) -> dict[str, float]:
    """The metrics on rows that the model did not learn from. Writes evaluation.json, of the test rows if there are any.

    It has only counts, because the readers of a model need not be readers of its dataset.
    """
    if split == "test" or rows.test is None:
        counts = _confusion(answers, y, np.unique(rows.train.y)) if classifies else _residuals(answers, y)
        (ROOT / "output/evaluation.json").write_text(json.dumps({"split": split, **counts}) + "\n", "utf-8")
    return scores(answers, y, classifies=classifies, prefix="" if split == "test" else f"{split}_")


def save_report(signature: dict[str, Any], metrics: dict[str, Any]) -> None:
    """Write signature.json and metrics.json, and print the metrics."""
    for path, document in (("model/signature.json", signature), ("output/metrics.json", metrics)):
        (ROOT / path).write_text(json.dumps(document, sort_keys=True, indent=1) + "\n", "utf-8")
    print(json.dumps(metrics, sort_keys=True))


def base() -> dict[str, Any]:
    """The signature of the model in the channel `base`, to continue its training; empty if there is no such channel."""
    if not BASE.is_dir():
        return {}
    try:
        return dict(json.loads((BASE / "signature.json").read_bytes()))
    except (OSError, ValueError, TypeError) as error:
        raise Refused(
            f"the model in the channel base has no readable signature.json ({error}): this trainer continues the "
            "training of its own models. For others bring your own trainer (--source)"
        ) from error


def validation_rows(y: np.ndarray, *, classifies: bool, seed: int, fraction: float = 0.1) -> np.ndarray:
    """Which rows measure the training: a random part, of each class if there are classes; none of fewer than 50."""
    chosen = np.zeros(len(y), dtype=bool)
    if len(y) < 50:
        return chosen
    random = np.random.default_rng(seed)
    groups = [np.flatnonzero(y == one) for one in np.unique(y)] if classifies else [np.arange(len(y))]
    for rows in groups:
        chosen[random.permutation(rows)[: int(len(rows) * fraction + 0.5)]] = True
    return chosen


def class_weights(y: np.ndarray, wanted: Any) -> np.ndarray:
    """A weight for each row. With "balanced" all classes have the same total."""
    if wanted not in ("balanced", None):
        raise Refused(f'class_weight is "balanced" or null, not {wanted!r}')
    _, positions, counts = np.unique(y, return_inverse=True, return_counts=True)
    return (len(y) / (len(counts) * counts))[positions] if wanted else np.ones(len(y))


def scores(answers: np.ndarray, y: np.ndarray, *, classifies: bool, prefix: str = "") -> dict[str, float]:
    """The metrics of a model's answers."""
    if classifies:
        recalls, f1 = [], []
        for one in np.unique(y):
            hits = float(np.sum((answers == one) & (y == one)))
            recalls.append(hits / float(np.sum(y == one)))
            f1.append(2 * hits / float(np.sum(answers == one) + np.sum(y == one)))
        found = {"accuracy": np.mean(answers == y), "balanced_accuracy": np.mean(recalls), "f1": np.mean(f1)}
    else:
        errors = np.asarray(answers, np.float64) - y
        spread = math.fsum((y - np.mean(y, dtype=np.float64)) ** 2) or 1.0
        found = {
            "r2": 1 - math.fsum(errors**2) / spread,
            "mae": np.mean(np.abs(errors)),
            "rmse": np.sqrt(np.mean(errors**2)),
        }
    return {prefix + name: float(value) for name, value in found.items()}


def _confusion(answers: np.ndarray, y: np.ndarray, classes: np.ndarray) -> dict[str, Any]:
    """Rows by true and predicted class. Classes beyond the most frequent ones, and unknown labels, count as one."""
    frequency = Counter(y.tolist())
    kept = sorted(sorted(classes.tolist(), key=lambda one: -frequency[one])[:MOST_CLASSES])
    places = {one: at for at, one in enumerate(kept)}
    matrix = np.zeros((len(kept) + 1, len(kept) + 1), int)
    for (true, predicted), count in Counter(zip(y.tolist(), np.ravel(answers).tolist(), strict=True)).items():
        matrix[places.get(true, -1), places.get(predicted, -1)] += count
    names = [str(one) for one in kept]
    if matrix[-1].any() or matrix[:, -1].any():
        names.append("(other)")
    return {"classes": names, "confusion": matrix[: len(names), : len(names)].tolist()}


def _residuals(answers: np.ndarray, y: np.ndarray) -> dict[str, Any]:
    """A histogram of true minus predicted values, with zero in its middle."""
    residuals = y - np.ravel(answers).astype(np.float64)
    residuals = residuals[np.abs(residuals) < 1e300]  # without NaN, and with a finite range
    largest = float(np.abs(residuals).max(initial=0.0)) or 1.0
    counts, edges = np.histogram(residuals, 21, (-largest, largest))
    return {"edges": edges.tolist(), "residuals": counts.tolist()}


def _texts() -> dict[str, str]:
    """The job's hyperparameters.json, in which all values are strings, as in SageMaker."""
    return dict(json.loads((ROOT / "input/config/hyperparameters.json").read_text("utf-8")))
