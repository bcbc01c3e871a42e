"""Tensors of the Open Inference Protocol: as JSON, and in the binary form that Triton's client sends."""

from __future__ import annotations

import math
from io import BytesIO
from typing import Annotated, Any

import msgspec
import numpy as np

from polyshare.errors import Invalid

TEXT = "BYTES"
DTYPES = {
    "BOOL": "bool",
    **{f"INT{bits}": f"int{bits}" for bits in (8, 16, 32, 64)},
    **{f"UINT{bits}": f"uint{bits}" for bits in (8, 16, 32, 64)},
    **{f"FP{bits}": f"float{bits}" for bits in (16, 32, 64)},
    TEXT: "object",
}
_DATATYPES = {dtype: datatype for datatype, dtype in DTYPES.items()}
_LENGTH_BYTES = 4  # before each binary text
_Size = Annotated[int, msgspec.Meta(ge=0, le=2**31)]


class _Parameters(msgspec.Struct):
    binary_data_size: _Size | None = None


class RequestTensor(msgspec.Struct):
    name: str
    shape: Annotated[list[_Size], msgspec.Meta(max_length=8)]
    datatype: str
    data: list[Any] | None = None
    parameters: _Parameters | None = None


def datatype_of(dtype: str) -> str:
    """The protocol's name for one of numpy's types, or for `string`."""
    return _DATATYPES.get(dtype, TEXT)


def read(tensor: RequestTensor, binary: BytesIO) -> np.ndarray:
    """The values of an input, from its JSON or from the next bytes of `binary`. Raises Invalid."""
    name = f"input {tensor.name[:100]!r}"
    if tensor.datatype not in DTYPES:
        raise Invalid(f"{name} has the datatype {tensor.datatype[:20]!r}; supported: {', '.join(DTYPES)}")
    size = tensor.parameters.binary_data_size if tensor.parameters else None
    try:
        if size is None:
            values = _of_json(tensor.data or [], tensor.datatype)
        else:
            values = _of_bytes(_exactly(binary, size), tensor.datatype)
        if values.size != math.prod(tensor.shape):
            raise Invalid(f"{name} has {values.size} values, but the shape {tensor.shape}")
        return values.reshape(tensor.shape)
    except (ValueError, TypeError, OverflowError) as error:
        raise Invalid(f"{name} has data that are not {tensor.datatype}: {str(error)[:200]}") from error


def write(name: str, array: np.ndarray) -> dict[str, Any]:
    datatype = datatype_of(array.dtype.name)
    return {"name": name, "shape": array.shape, "datatype": datatype, "data": array.ravel().tolist()}


def _of_json(data: list[Any], datatype: str) -> np.ndarray:
    """Convert JSON values to an array, in which a null is a missing number. Raises ValueError."""
    with np.errstate(all="ignore"):
        values = np.array(data, DTYPES[datatype])
    if datatype == TEXT and not all(isinstance(one, str | None) for one in values.flat):
        raise ValueError("some are not texts")
    if values.dtype.kind in "iub" and not np.array_equal(values, np.array(data, object)):
        raise ValueError("some would be rounded")
    return values


def _of_bytes(data: bytes, datatype: str) -> np.ndarray:
    if datatype != TEXT:
        return np.frombuffer(data, np.dtype(DTYPES[datatype]).newbyteorder("<"))
    stream, items = BytesIO(data), []
    while stream.tell() < len(data):
        length = int.from_bytes(_exactly(stream, _LENGTH_BYTES), "little")
        items.append(_exactly(stream, length))
    return np.array(items, object)


def _exactly(stream: BytesIO, size: int) -> bytes:
    data = stream.read(size)
    if len(data) != size:
        raise ValueError("the binary data end too early")
    return data
