"""The loader with which `mlflow.pyfunc` runs polyshare's ONNX models.

Unlike mlflow.onnx, it converts the cells of a table to the types of the model's inputs.
"""

from __future__ import annotations

import json
import warnings
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from polyshare.client.calls.plain_values import parameter_texts
from polyshare.errors import Invalid
from polyshare.runner.translation import decode_certificate
from polyshare.toolkit.inference import CUDA, Predictor, Refused, available_providers
from polyshare.toolkit.reports import respelled
from polyshare.toolkit.rules import Rules


class OnnxModel:
    """An ONNX file. If a certificate is beside it, tables can have text, dates and gaps, like the training data."""

    def __init__(self, path: str) -> None:
        beside = Path(path).with_name("certificate.json")
        rules = decode_certificate(beside.read_bytes()).rules() if beside.is_file() else {}
        try:
            self._predictor = _open(Path(path), rules)
        except Refused as error:
            raise Invalid(str(error)) from error

    def predict(self, data: Any, params: Mapping[str, Any] | None = None) -> Any:
        """The outputs by name, as a table if `data` is one. The predictor's notices become warnings.

        `params` say how to read the data, such as {"dates": "dmy"}. MLflow passes None for those that are not set.
        """
        try:
            answers = self._predictor.predict(data, parameter_texts(params))
        except Refused as error:
            raise Invalid(respelled(str(error), _as_params)) from None  # the cause would advise --param
        for line in answers.notices:
            warnings.warn(respelled(line, _as_params), stacklevel=2)
        outputs = {name: _native(array) for name, array in answers.outputs.items()}
        if isinstance(data, pd.DataFrame):
            index = data.index if answers.index is None else answers.index
            return pd.DataFrame({name: _cells(output) for name, output in outputs.items()}, index=index)
        return outputs


_load_pyfunc = OnnxModel  # MLflow calls it with the path


def _open(path: Path, rules: Rules) -> Predictor:
    """Open the model on a GPU if one can run it, or else on the CPU. MLflow has no option to choose the provider."""
    if CUDA in available_providers():
        try:
            return Predictor(path, rules, provider=CUDA, allow_cpu=True)
        except Refused as error:
            warnings.warn(f"the model runs on the CPU: {error}", stacklevel=3)
    return Predictor(path, rules)


def _as_params(name: str, value: str) -> str:
    return f"params={json.dumps({name: value}, ensure_ascii=False)}"


def _native(output: np.ndarray) -> Any:
    """An output as ONNX Runtime returns it: texts are objects, and a sequence is a list."""
    if output.dtype == object:
        return output.tolist()
    return output.astype(object) if output.dtype.kind == "U" else output


def _cells(output: Any) -> list[Any]:
    is_column = isinstance(output, np.ndarray) and output.shape[1:] == (1,)
    return list(output[:, 0] if is_column else output)
