"""The structure of a saved file: its containers, the shapes of its arrays, and the classes of its objects.

No code of the file runs. But a pickle can take much memory, so use a sandbox.
"""

from __future__ import annotations

import ast
import io
import json
import math
import pickle
import zipfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, Self

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import Format, format_of

_MAX_TEXT = 32 * 1024**2
_MAX_PICKLE = 1024**3  # bytes of memory; the arrays of joblib and PyTorch are skipped
_LARGEST_FRAME = 128 * 1024  # of a pickle; a longer piece is the content of one array or text
_MEMORY_FACTOR = 32  # bytes of memory for each byte of small objects
_OLD_TORCH = 0x1950A86A20F9469CFC6C  # the first of four pickles in a file of PyTorch before 1.6


@dataclass(frozen=True)
class Array:
    shape: tuple[int, ...]
    has_texts: bool = False


class Instance:
    """An object of a pickle. `name` is that of its class, or of the function that makes it."""

    name = ""
    arguments: tuple[Any, ...]
    state: Any = None
    items: dict[Any, Any]

    def __new__(cls, *arguments: Any, **_: Any) -> Self:
        made = super().__new__(cls)
        made.arguments = arguments
        made.items = {}
        return made

    def __call__(self, *arguments: Any) -> Instance:
        return Instance(*self.arguments, *arguments)

    def __setstate__(self, state: Any) -> None:
        self.state = state

    def __setitem__(self, key: Any, value: Any) -> None:
        self.items[key] = value

    def extend(self, values: Iterable[Any]) -> None:
        self.items.update(enumerate(values, len(self.items)))


@dataclass(frozen=True)
class Unread:
    """A file of an unknown format, or one that is too large. `names` are those of the objects in its first part."""

    names: tuple[str, ...] = ()


def outline(path: Path) -> Any:
    """A file's content, of plain values, Array and Instance. A text that is not JSON is one string."""
    names: list[str] = []
    try:
        with path.open("rb") as file:
            return _read(file, format_of(path), names)
    except Exception:  # a damaged pickle can raise anything
        return Unread(tuple(names))


def unwrapped(value: Instance) -> Any:
    """The array, the number or the list that an object of numpy, PyTorch or JAX stands for; else the object."""
    match value.name.rpartition(".")[2], value.arguments, value.state:
        case "_reconstruct", _, (_, shape, _, _, list(objects)) if len(shape) < 2:
            return objects
        case (
            ("_reconstruct", _, (_, shape, dtype, *_))
            | ("_reconstruct_array", (_, _, (_, shape, dtype, *_), _), _)
            | ("_frombuffer", (_, dtype, shape, *_), _)
            | ("NumpyArrayWrapper", _, {"shape": shape, "dtype": dtype})
        ):
            return _array(shape, _code_of(dtype))
        case "_rebuild_tensor_v2" | "_rebuild_tensor_v3", (_, _, shape, *_), _:
            return Array(tuple(shape))
        case "_rebuild_parameter", (tensor, *_), _:
            return unwrapped(tensor)
        case "scalar", (Instance(arguments=(str(dtype), *_)), _), _:
            return {"f": 0.0, "U": ""}.get(dtype[0], 0)
    return value


def _read(file: IO[bytes], saved_as: Format | None, names: list[str]) -> Any:
    match saved_as:
        case Format.PICKLE:
            unpacked = content.unpacked(file)
            first = _unpickled(unpacked, names)
            return [_unpickled(unpacked, names) for _ in range(3)][-1] if first == _OLD_TORCH else first
        case Format.TORCH_SAVE:
            archive = zipfile.ZipFile(file)
            member = next(name for name in archive.namelist() if name.endswith("data.pkl"))
            return _unpickled(archive.open(member), names)
        case Format.SAFETENSORS:
            header = json.loads(file.read(int.from_bytes(file.read(8), "little")))
            return {name: Array(tuple(one["shape"])) for name, one in header.items() if name != "__metadata__"}
        case Format.NPZ:
            archive = zipfile.ZipFile(file)
            return {name.removesuffix(".npy"): _of_npy(archive.open(name), names) for name in archive.namelist()}
        case Format.NPY:
            return _of_npy(file, names)
    return _of_text(content.unpacked(file).read(_MAX_TEXT))


def _of_text(data: bytes) -> Any:
    try:
        return json.loads(data)
    except ValueError:
        return Unread() if b"\0" in data else data.decode("utf-8-sig")


def _of_npy(file: IO[bytes], names: list[str]) -> Any:
    version = file.read(8)[6]
    length = int.from_bytes(file.read(2 if version == 1 else 4), "little")
    header = ast.literal_eval(file.read(length).decode())
    if header["descr"] == "|O":
        return _unpickled(file, names)
    return _array(header["shape"], header["descr"][1:] if isinstance(header["descr"], str) else "V")


def _code_of(dtype: Instance) -> str:
    """The kind and the size of a pickled dtype, such as f8. That of a record has a class in its place."""
    code = dtype.arguments[0]
    return code if isinstance(code, str) else f"V{dtype.state[5]}"


def _array(shape: Iterable[int], dtype: str) -> Array:
    has_fields = dtype.startswith("V")  # they count as a further axis
    return Array((*shape, 2) if has_fields else tuple(shape), has_texts=dtype[0] in "USO")


def _unpickled(file: IO[bytes], names: list[str]) -> Any:
    class JoblibArray(Instance):
        def __setstate__(self, state: dict[str, Any]) -> None:
            self.state = state
            _skip_array(file, state, names)

    class Unpickler(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> type:
            names.append(f"{module}.{name}")
            return type(name, (JoblibArray if name == "NumpyArrayWrapper" else Instance,), {"name": names[-1]})

        def persistent_load(self, _: object) -> None:
            """The numbers of PyTorch's tensors are outside the pickle."""

    return Unpickler(_Limited(file)).load()


def _skip_array(file: IO[bytes], wrapper: dict[str, Any], names: list[str]) -> None:
    """joblib writes an array's content into the middle of the pickle."""
    dtype = _code_of(wrapper["dtype"])
    if dtype.startswith("O"):
        _unpickled(file, names)
        return
    if wrapper.get("numpy_array_alignment_bytes"):
        file.read(file.read(1)[0])
    item_size = int(dtype[1:]) * (4 if dtype.startswith("U") else 1)
    left = item_size * math.prod(wrapper["shape"])
    while left and (piece := file.read(min(left, content.HEAD))):
        left -= len(piece)


class _Limited(io.RawIOBase):
    """It has no `peek`, so an unpickler doesn't read ahead."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._left = _MAX_PICKLE

    def readinto(self, buffer: Any) -> int:
        self._left -= len(buffer) * (_MEMORY_FACTOR if len(buffer) <= _LARGEST_FRAME else 1)
        data = self._file.read(len(buffer)) if self._left > 0 else b""
        buffer[: len(data)] = data
        return len(data)
