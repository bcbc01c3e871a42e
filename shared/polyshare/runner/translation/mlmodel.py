"""Reads MLflow's MLmodel file as a model's description (mlflow.org, "MLflow Models")."""

from __future__ import annotations

from typing import Any

import msgspec

from polyshare.core.domain import decoding
from polyshare.core.domain.documents import yaml_mapping
from polyshare.errors import Invalid

NAME = "MLmodel"

# flavor → the framework that translates it, and the fields that may name its file or folder
FLAVORS: dict[str, tuple[str, tuple[str, ...]]] = {
    "xgboost": ("xgboost", ("data",)),
    "lightgbm": ("lightgbm", ("data",)),
    "catboost": ("catboost", ("data",)),
    "keras": ("keras", ("data",)),
    "tensorflow": ("tensorflow", ("saved_model_dir", "data")),
    "pytorch": ("pytorch", ("model_data",)),
    "onnx": ("onnx", ("data",)),
    "sklearn": ("sklearn", ("pickled_model",)),
}
_TYPES = {
    "boolean": "bool",
    "integer": "int32",
    "long": "int64",
    "float": "float32",
    "double": "float64",
    "string": "string",
}


class _Tensor(msgspec.Struct):
    dtype: str
    shape: list[int]


class _Spec(msgspec.Struct):
    """A column, or a tensor, of a signature."""

    type: str
    name: str = ""
    tensor: _Tensor | None = msgspec.field(default=None, name="tensor-spec")


def read(data: bytes) -> dict[str, Any]:
    """Its content in the form of signature.json: framework, model, inputs. Raises Invalid saying what to add."""
    document = _document(data)
    flavors = document.get("flavors")
    if not isinstance(flavors, dict) or not flavors:
        raise Invalid("the MLmodel file has no flavors: save the model with MLflow, or add a signature.json")
    flavor = next((name for name in FLAVORS if isinstance(flavors.get(name), dict)), None)
    if flavor is None:
        raise Invalid(
            f"the MLmodel file has the flavors {', '.join(map(str, flavors))[:200]}; supported: "
            f'{", ".join(FLAVORS)}. Add a signature.json with "framework" and "model"'
        )
    framework, fields = FLAVORS[flavor]
    model = next((flavors[flavor][field] for field in fields if flavors[flavor].get(field)), None)
    if not isinstance(model, str):
        raise Invalid(f"the flavor {flavor} of the MLmodel file does not name the model's file ({' or '.join(fields)})")
    signature = document.get("signature")
    stated = signature.get("inputs") if isinstance(signature, dict) else None
    return {"framework": framework, "model": model, "inputs": _inputs(stated) if stated else []}


def _document(data: bytes) -> dict[Any, Any]:
    try:
        return yaml_mapping(data, typed=True)
    except ValueError as error:
        raise Invalid(f"the model's MLmodel file can't be read: {error}") from error


def _inputs(text: Any) -> list[dict[str, Any]]:
    """The signature's inputs, which MLflow writes as JSON in a string."""
    try:
        specs = decoding.decode(text if isinstance(text, str) else b"", list[_Spec])
    except (msgspec.MsgspecError, RecursionError) as error:
        raise Invalid(f"the inputs in the MLmodel file's signature can't be read: {error}") from error
    found: list[dict[str, Any]] = []
    for spec in specs:
        if spec.tensor is not None:
            shape = [size if size >= 0 else None for size in spec.tensor.shape]
            dtype = "string" if spec.tensor.dtype in ("str", "object") else spec.tensor.dtype
            found.append({"name": spec.name, "dtype": dtype, "shape": shape})
        elif spec.type in _TYPES:
            found.append({"name": spec.name, "dtype": _TYPES[spec.type], "shape": [None, 1]})
        else:
            raise Invalid(
                f"the input {spec.name[:100]!r} in the MLmodel file's signature has the type {spec.type[:50]!r}; "
                f"supported: {', '.join(_TYPES)} and tensors"
            )
    return found
