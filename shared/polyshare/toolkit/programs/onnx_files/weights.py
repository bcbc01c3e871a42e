"""Keeps the large tensors of an ONNX model outside its protobuf, which holds 2 GiB and is copied by most tools.

In the graph, such a tensor has the location `#<its SHA-256>`. ONNX's checker accepts that as data in memory.
"""

from __future__ import annotations

import hashlib
import math
import mmap
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
from onnx import GraphProto, ModelProto, TensorProto, helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import DTYPES, tensors

DATA = "model.onnx.data"  # the only file that a translation's tensors can refer to
LARGE = 256 * 1024  # bytes
MAX_BYTES = 2**31 - 1  # of a protobuf
_ALIGNMENT = 65_536  # ONNX Runtime maps tensors at such offsets on every system
_GRAPH, _INITIALIZER, _RAW_DATA = 7, 5, 9  # fields in onnx.proto
Pieces = list[bytes | memoryview]


@dataclass
class Weights:
    """The bytes of tensors, by location."""

    data: dict[str, memoryview] = field(default_factory=dict)

    def detach(self, model: ModelProto, folder: Path, prefix: str = "") -> None:
        """Take the large initializers out of a model, and load its other external tensors into it.

        External data must be in files of `folder`, whose names have this `prefix`. Raises ValueError.
        """
        files: dict[str, memoryview] = {}
        for number, tensor in enumerate(tensors(model.graph)):
            is_plain = number < len(model.graph.initializer) and DTYPES.get(tensor.data_type, "string") != "string"
            size = math.prod(tensor.dims) * np.dtype(DTYPES[tensor.data_type]).itemsize if is_plain else 0
            if tensor.data_location == TensorProto.EXTERNAL:
                data = _external(tensor, folder, prefix, files, size)
            elif size >= LARGE:
                data = memoryview(tensor.raw_data or numpy_helper.to_array(tensor).tobytes())
            else:
                continue
            if is_plain and len(data) != size:
                raise ValueError(f"the tensor {tensor.name[:100]!r} has {len(data)} bytes; its shape needs {size}")
            tensor.CopyFrom(self._holding(tensor, data, outside=size >= LARGE))

    def array(self, tensor: TensorProto) -> np.ndarray:
        if not tensor.external_data:
            return numpy_helper.to_array(tensor)
        return np.frombuffer(self._of(tensor), DTYPES[tensor.data_type]).reshape(tensor.dims)

    def tensor(self, name: str, array: np.ndarray) -> TensorProto:
        """A new initializer."""
        about = TensorProto(name=name, dims=array.shape, data_type=helper.np_dtype_to_tensor_dtype(array.dtype))
        return self._holding(about, memoryview(array.tobytes()), outside=array.nbytes >= LARGE)

    def save(self, model: ModelProto, path: Path, limit: int = MAX_BYTES) -> None:
        """Write a model. Above `limit` bytes, its large tensors go to the file DATA beside it."""
        pieces = self._inline(model)
        if sum(map(len, pieces)) > limit:
            pieces = [self.beside(model, path.parent)]
        with path.open("wb") as file:
            file.writelines(pieces)

    def beside(self, model: ModelProto, folder: Path) -> bytes:
        """Write the large tensors to the file DATA in `folder`; returns the model that refers to it."""
        model = ModelProto.FromString(model.SerializeToString())
        if large := [tensor for tensor in model.graph.initializer if tensor.external_data]:
            with (folder / DATA).open("wb") as file:
                for tensor in large:
                    file.write(bytes(-file.tell() % _ALIGNMENT))
                    where = {"location": DATA, "offset": file.tell(), "length": file.write(self._of(tensor))}
                    del tensor.external_data[:]
                    for key, value in where.items():
                        tensor.external_data.add(key=key, value=str(value))
        return model.SerializeToString(deterministic=True)

    def _inline(self, model: ModelProto) -> Pieces:
        """The bytes that protobuf would write for a canonical model with all its tensors, without copying these."""
        rest = ModelProto.FromString(model.SerializeToString())
        graph: Pieces = [GraphProto(node=model.graph.node, name=model.graph.name).SerializeToString()]
        for tensor in model.graph.initializer:
            pieces: Pieces = [tensor.SerializeToString()]
            if tensor.external_data:
                pieces = [_empty(tensor).SerializeToString(), *_field(_RAW_DATA, [self._of(tensor)])]
            graph += _field(_INITIALIZER, pieces)
        for name in ("node", "name", "initializer"):
            rest.graph.ClearField(name)
        graph.append(rest.graph.SerializeToString())
        first, last = ModelProto(ir_version=model.ir_version), ModelProto(opset_import=model.opset_import)
        return [first.SerializeToString(), *_field(_GRAPH, graph), last.SerializeToString()]

    def _holding(self, about: TensorProto, data: memoryview, *, outside: bool) -> TensorProto:
        tensor = _empty(about)
        if outside:
            location = f"#{hashlib.sha256(data).hexdigest()}"
            self.data[location] = data
            tensor.data_location = TensorProto.EXTERNAL
            tensor.external_data.add(key="location", value=location)
        else:
            tensor.raw_data = bytes(data)
        return tensor

    def _of(self, tensor: TensorProto) -> memoryview:
        return self.data[tensor.external_data[0].value]


def _external(tensor: TensorProto, folder: Path, prefix: str, files: dict[str, memoryview], size: int) -> memoryview:
    where = {entry.key: entry.value for entry in tensor.external_data}
    name, start = where.get("location", ""), f"the tensor {tensor.name[:100]!r} keeps its data"
    if name not in files:
        path = (folder / f"{prefix}{name}").resolve()
        if not path.is_relative_to(folder.resolve()) or not path.is_file():
            raise ValueError(f"{start} in {name[:200]!r}, which is not a file of the model")
        with path.open("rb") as file:
            files[name] = memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) if file.read(1) else b"")
    offset = int(where.get("offset", 0))
    length = int(where.get("length", size or len(files[name]) - offset))
    if min(offset, length) < 0 or offset + length > len(files[name]):
        raise ValueError(f"{start} beyond the end of {name!r}")
    return files[name][offset : offset + length]


def _empty(tensor: TensorProto) -> TensorProto:
    return TensorProto(name=tensor.name, dims=tensor.dims, data_type=tensor.data_type)


def _field(number: int, pieces: Pieces) -> Pieces:
    """A length-delimited field of a protobuf."""
    head, size = [number << 3 | 2], sum(map(len, pieces))
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return [bytes([*head, size]), *pieces]
