"""The common part of all trainers: parameters, rows of data, and the files that describe the model.

A trainer's train.py ends in `data.main(train)`.
"""

from __future__ import annotations

import ast
import json
import math
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import numpy as np

from polyshare.toolkit.data.options import PARAMETERS
from polyshare.toolkit.data.report import MESSAGES, Line, ReadingReport, Topic, Unreadable
from polyshare.toolkit.data.training.dataset import Dataset
from polyshare.toolkit.data.training.ranges import rounded_bounds
from polyshare.toolkit.data.training.rows import Encoded
from polyshare.toolkit.programs import exchange, paths

ROOT = paths.ROOT
BASE = ROOT / "input/data/base"
LARGEST_FLOAT32 = float(np.finfo(np.float32).max)
LARGEST_SQUARED = 1e154  # a larger number has no square in float64
_ROWS_FOR_RANGES = 10_000
_UNREADABLE = "the data can't be used with these parameters"


class Refused(Exception):
    """The data or the parameters can't be used; the message says why, and what to do."""


def main(train: Callable[[], None]) -> None:
    """Run a trainer. The message of a Refused goes to /opt/ml/output/failure.

    The message of an Unreadable can quote the data, so it goes to the file MESSAGES, which only readers of the data
    see.
    """
    os.umask(0o022)
    try:
        train()
    except Refused as error:
        print(error, file=sys.stderr)
        exchange.fail(ROOT / "output", str(error))
    except Unreadable as error:
        with (ROOT / "output" / MESSAGES).open("a", encoding="utf-8") as messages:
            print(Line(Topic.ERROR, " ".join(str(error).splitlines())), file=messages)
        print(f"{_UNREADABLE}; readers of the data find the error in the work file {MESSAGES}", file=sys.stderr)
        exchange.fail(ROOT / "output", _UNREADABLE)


def parameters() -> dict[str, Any]:
    """The job's parameters without those for parsing the data. Texts that are JSON or Python values are parsed."""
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


@contextmanager
def _reading() -> Iterator[None]:
    """Turn unexpected errors of the data loader into Unreadable: they can quote the data, so none may reach the log."""
    try:
        yield
    except (Refused, Unreadable, MemoryError):
        raise
    except Exception as error:
        raise Unreadable(f"the reader failed with {error!r}") from error


@_reading()
def dataset(*, images: bool = False, **defaults: str) -> Dataset:
    """The job's data, to be encoded. `images` says whether the trainer takes images."""
    stated = {
        name: text for name, text in _texts().items() if name in PARAMETERS and (name, text) != ("target", "null")
    }
    return Dataset(ROOT / "input/data", defaults | stated, images=images, base=base().get("reading"))


@_reading()
def encode(dataset: Dataset, *, classifies: bool, fill: bool, sparse: bool = False) -> Encoded:
    """The rows, with the features of the base model if there is one. Prints and saves how they were read."""
    try:
        return dataset.encode(classifies=classifies, fill=fill, like=base().get("encoding"), sparse=sparse)
    finally:
        _save_report(dataset.report)


def save(signature: dict[str, Any], metrics: dict[str, float], rows: Encoded, dtype: str) -> None:
    """Write the report, metrics.json, and signature.json with the input X of this `dtype`. Prints the metrics."""
    _save_report(rows.report)
    described = {"name": "X", "dtype": dtype, "shape": [None, *rows.train.x.shape[1:]], "range": _public_ranges(rows)}
    signature = {**signature, "inputs": [described], **rows.rules}
    if rows.positive is not None:
        signature["positive_class"] = str(rows.positive)
    documents = {
        "model/signature.json": signature,
        "output/metrics.json": metrics,
        "output/scored-on.json": rows.report.scored_on,
    }
    for path, document in documents.items():
        (ROOT / path).write_text(json.dumps(document, sort_keys=True, indent=1) + "\n", "utf-8")
    print(json.dumps(metrics, sort_keys=True))


def base() -> dict[str, Any]:
    """The signature of the model in the job's input `base`, whose training continues; empty without that input."""
    if not BASE.is_dir():
        return {}
    try:
        return dict(json.loads((BASE / "signature.json").read_bytes()))
    except (OSError, ValueError, TypeError) as error:
        raise Refused(
            f"the model in the channel base has no readable signature.json ({error}): this trainer continues the "
            "training of its own models. For others bring your own trainer (--source)"
        ) from error


def class_weights(y: np.ndarray, wanted: Any) -> np.ndarray:
    """A weight for each row. With "balanced" all classes have the same total."""
    if wanted not in ("balanced", None):
        raise Refused(f'class_weight is "balanced" or null, not {wanted!r}')
    _, positions, counts = np.unique(y, return_inverse=True, return_counts=True)
    return (len(y) / (len(counts) * counts))[positions] if wanted else np.ones(len(y))


def check_variation(estimator: str, x: np.ndarray) -> None:
    """Raises Refused if all rows are the same, for an estimator that can't be trained on such rows."""
    is_same = (x == x[0]) | (np.isnan(x) & np.isnan(x[0]))
    if is_same.all():
        raise Refused(f"every feature has the same value in all rows, so {estimator} can't learn: add other columns")


def check_magnitude(estimator: str, rows: Encoded, largest: float) -> None:
    """Raises Refused naming a column with a number that is too large for the estimator's arithmetic."""
    sizes = np.abs(_ranges(rows.train.x)).reshape(-1, 2).max(axis=1)
    at = int(sizes.argmax())
    encoding = rows.rules.get("encoding")
    feature = f"column {encoding[at]['column']!r}" if encoding else f"feature {at + 1}"
    found = {feature: sizes[at]}
    if not rows.classifies:
        found["the target"] = np.abs(rows.train.y).max()
    for where, size in found.items():
        if size > largest:
            raise Refused(
                f"{where} has a number of the size {size:.3g}, but {estimator} takes at most {largest:.3g}: use a "
                "larger unit, or name a code for missing values with --param missing=NUMBER"
            )


def _save_report(report: ReadingReport) -> None:
    """Write the whole report for the readers of the data. Write its public lines too, and print the new ones."""
    (ROOT / "output" / MESSAGES).write_text("".join(f"{line}\n" for line in report.text()), "utf-8")
    path = ROOT / "output/data-report.txt"
    printed = path.read_text("utf-8").splitlines() if path.exists() else []
    lines = report.public().text()
    path.write_text("".join(f"{line}\n" for line in lines), "utf-8")
    for line in lines:
        if line not in printed:
            print(line)


def _public_ranges(rows: Encoded) -> Any:
    """The range of each feature for the model's readers, without the exact extremes of numbers and dates."""
    x = rows.train.x
    found = _ranges(x)
    if x.ndim > 2:
        return found
    sample = x[:: x.shape[0] // _ROWS_FOR_RANGES + 1]
    for at, feature in enumerate(rows.rules.get("encoding") or [{}] * x.shape[1]):
        if "bounds" in feature:
            found[at] = feature["bounds"]
        elif not feature.keys() & {"equals", "word", "wave"}:
            column = sample[:, at] if isinstance(sample, np.ndarray) else sample[:, [at]].toarray()[:, 0]
            found[at] = rounded_bounds(column[np.isfinite(column)]) or _order_of_magnitude(*found[at])
    return found


def _order_of_magnitude(low: float, high: float) -> list[float]:
    """The range of a column that has too few values for bounds."""
    size = 10.0 ** min(math.ceil(math.log10(max(-low, high) or 1)), sys.float_info.max_10_exp)
    return [-size if low < 0 else 0.0, size]


def _ranges(x: Any) -> Any:
    """The smallest and the largest value of each feature."""
    if x.ndim > 2:
        return [0, 1]  # of pixels
    if not isinstance(x, np.ndarray):  # sparse
        return np.vstack([x.min(0).toarray(), x.max(0).toarray()]).T.tolist()
    known = x if np.isfinite(x).all() else np.where(np.isfinite(x), x, 0.0)
    return np.stack([known.min(0), known.max(0)], axis=1).tolist()


def _texts() -> dict[str, str]:
    """The job's hyperparameters.json, in which all values are strings, as in SageMaker."""
    return dict(json.loads((ROOT / "input/config/hyperparameters.json").read_text("utf-8")))
