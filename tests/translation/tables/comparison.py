"""Compares the predictor's answers to a file of fresh rows with those of the native model."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from polyshare.runner.translation import agreement, certificate
from polyshare.runner.translation.pipeline import Translated
from polyshare.toolkit.data.report import Refused, Unreadable
from polyshare.toolkit.inference.predictor import Predictor
from tests.translation.tables import device

_THREADS = 1  # for both files, because threads change the order of a forest's sum, and so the label of a tie


def difference(made: Translated, fresh: Path, native: Path, *, has_names: bool = True) -> str:
    """Describe how the answers differ; empty if they agree. The file `native` has `numbers`, `label` or both."""
    document = certificate.decode_certificate(made.certificate.read_bytes())
    parameters = {"empty_rows": "true"} if has_names else {"empty_rows": "true", "by_position": "true"}
    try:
        outputs = dict(Predictor(made.model, document.rules(), threads=_THREADS).predict(fresh, parameters).outputs)
    except (Refused, Unreadable) as error:
        return f"the predictor refused the fresh rows: {error}"
    if has_names and (problem := of_standalone(made, fresh, outputs)):  # only named columns give that file
        return problem
    with np.load(native) as arrays:
        expected = dict(arrays)
    labels = outputs.pop("label", None)
    if "numbers" in expected:
        ((name, found),) = outputs.items()
        output = next(one for one in document.outputs if one.name == name)
        numbers = expected["numbers"].reshape(found.shape).astype(float)
        allowed = _allowed(numbers, output)
        is_close = np.abs(found - numbers) <= allowed
        if not is_close.all():
            first = tuple(np.argwhere(~is_close)[0])
            return f"{np.sum(~is_close)} fresh {name} differ, such as {found[first]!r} and {numbers[first]!r}"
    if "label" in expected:
        differs = np.ravel(labels).astype(str) != np.ravel(expected["label"]).astype(str)
        if differs.any():
            return f"{differs.sum()} fresh labels differ"
    return ""


def of_standalone(made: Translated, fresh: Path, outputs: dict[str, np.ndarray]) -> str:
    """Describe how the standalone file's answers to a CSV file differ from the predictor's `outputs`."""
    file = made.model.with_name("standalone.onnx")
    if not file.exists():
        return f"standalone.onnx: {made.metadata['standalone']}"
    device.check_in_oldest_runtime(file.parent)
    columns = device.columns_of(fresh.read_text("utf-8"))
    found = device.run(file, columns, _THREADS)
    compared = ~(device.empty_rows(file, columns) & found["refused"].ravel().astype(bool))  # no parameter reaches it
    if compared.all():
        return device.difference(found, outputs)
    return device.difference(*({name: rows[compared] for name, rows in one.items()} for one in (found, outputs)))


def _allowed(numbers: np.ndarray, output: agreement.Output) -> np.ndarray:
    """The differences that the certificate allows."""
    tolerance = agreement.TOLERANCES[output.precision]
    scale = max(output.scale, np.sqrt(np.mean(numbers**2)))
    return tolerance.absolute * scale + tolerance.relative * np.abs(numbers)
