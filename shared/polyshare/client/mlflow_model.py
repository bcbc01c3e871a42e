"""ONNX models in MLflow. Unlike mlflow.onnx, this converts the cells of a table to the types of the model's inputs."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
import pandas as pd

from polyshare.data.files import records
from polyshare.data.inputs import Reader, first_nan
from polyshare.data.report import Report, Unreadable
from polyshare.domain.selection import few
from polyshare.errors import Invalid
from polyshare.translation import certificate

_TYPES = {"float": "float32", "double": "float64", "string": "object"}  # numpy has the same names for the others


class OnnxModel:
    """An ONNX file. If a certificate is beside it, tables can have text, dates and gaps, like the training data."""

    def __init__(self, path: str) -> None:
        there = onnxruntime.get_available_providers()
        providers = [one for one in ("CUDAExecutionProvider", "CPUExecutionProvider") if one in there]
        self._session = onnxruntime.InferenceSession(path, providers=providers)
        self._inputs = self._session.get_inputs()
        beside = Path(path).with_name("certificate.json")
        self._rules = certificate.decode(beside.read_bytes()).rules() if beside.is_file() else {}

    def predict(self, data: Any, params: Mapping[str, Any] | None = None) -> Any:
        """The outputs by name, as a table if `data` is one. `data` can also be an array, or arrays by input."""
        names = [one.name for one in self._session.get_outputs()]
        outputs = dict(zip(names, self._session.run(None, self._feed(data)), strict=True))
        if isinstance(data, pd.DataFrame):
            columns = {
                name: list(output[:, 0] if output.shape[1:] == (1,) else output) for name, output in outputs.items()
            }
            return pd.DataFrame(columns, index=data.index)
        return outputs

    def _feed(self, data: Any) -> dict[str, Any]:
        only = self._inputs[0].name if len(self._inputs) == 1 else None
        if (self._rules.get("encoding") or self._rules.get("texts")) and isinstance(data, pd.DataFrame):
            data = self._encode(data)
        elif only and (isinstance(data, np.ndarray) or only not in data):
            data = {only: data}
        missing = [one.name for one in self._inputs if one.name not in data]
        if missing:
            raise Invalid(f"the data have no {few(missing)}: the model has {len(self._inputs)} inputs")
        return {one.name: _convert(data[one.name], one) for one in self._inputs}

    def _encode(self, frame: pd.DataFrame) -> dict[str, Any]:
        """As `polyshare run` reads a table; its notices become warnings."""
        inputs = [{"name": one.name, "dtype": _type_of(one), "shape": one.shape} for one in self._inputs]
        report = Report()
        try:
            table = records.of_frame("the table", frame, report)
            table = replace(table, has_header=list(frame.columns) != list(range(frame.shape[1])))
            values = Reader.of({**self._rules, "inputs": inputs}, report).of_table(table)
        except Unreadable as error:
            raise Invalid(str(error)) from error
        if self._rules["refuses_nan"] and (row := first_nan(values.arrays.values())) is not None:
            raise Invalid(f"{values.gap(row, table.file)} has no value, and this model needs one")
        for line in report.text():
            warnings.warn(line, stacklevel=4)
        for one in self._inputs:
            takes_no_gaps = _type_of(one) in ("int64", "bool")
            if takes_no_gaps and (row := first_nan([values.arrays[one.name]])) is not None:
                raise Invalid(f"{table.where(row)} has no value for {one.name}, and this model needs one")
        return values.arrays


_load_pyfunc = OnnxModel  # MLflow calls it with the path


def _type_of(one: Any) -> str:
    """The name of an input's type in ONNX."""
    return str(one.type).removeprefix("tensor(").removesuffix(")")


def _convert(values: Any, wanted: Any) -> Any:
    """An array with the type of an input, and its shape if the sizes are fixed."""
    name = _type_of(wanted)
    array = np.asarray(values, dtype=_TYPES.get(name, name))
    if name == "string":
        array = np.where(pd.isna(array), "", array)  # the models' form of a missing text
    inner = wanted.shape[1:]
    return array.reshape(-1, *inner) if all(isinstance(size, int) for size in inner) else array
