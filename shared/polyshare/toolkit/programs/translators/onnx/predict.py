"""Runs the original ONNX file as its users do, for the comparison with its translation (see harness.predict)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime

from polyshare.toolkit.programs.onnx_files.weights import Weights
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import first_step, last_step
from polyshare.toolkit.programs.translators.onnx import onnx_file


def load(folder: Path, file: str) -> harness.Ready:
    operators = {node.op_type for node in onnx_file.load(folder / file, Weights()).graph.node}
    session, aborts = onnx_file.session_of(folder / file), bool({"GRU", "LSTM"} & operators)
    return lambda signature: _answer(session, signature, aborts=aborts)


def _answer(session: onnxruntime.InferenceSession, signature: ConvertedModel, *, aborts: bool) -> harness.Answer:
    names = [one["name"] for one in signature.outputs]
    maps = signature.native["maps"]
    dtypes = {one["name"]: one["dtype"] for one in signature.inputs}
    values = {name: _typed(np.array(one["value"]), one["dtype"]) for name, one in signature.native["values"].items()}

    def answer(arrays: harness.Arrays) -> dict[str, Any]:
        if aborts and any(not len(array) for array in arrays.values()):
            raise ValueError("ONNX Runtime 1.31 aborts on an empty batch for GRU and LSTM")
        feed = values | {name: _typed(array, dtypes[name]) for name, array in arrays.items()}
        answers = dict(zip(names, session.run(names, feed), strict=True))
        for name, keys in maps.items():
            answers[name] = np.array([[row[key] for key in keys] for row in answers[name]], dtype=np.float32)
            answers[name] = answers[name].reshape(-1, len(keys))
        return answers

    return answer


def _typed(array: np.ndarray, dtype: str) -> np.ndarray:
    return array.astype(object) if dtype == "string" else array.astype(dtype)


def main() -> None:
    harness.predict(last_step.loader(first_step.loader(load)))
