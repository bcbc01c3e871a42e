"""Reads the structure of a saved model file: its containers, the shapes of its arrays, and its objects' classes.

No code of the file runs, so the file can be untrusted. But a pickle can take much memory, so use a sandbox.
"""

from __future__ import annotations

import ast
import io
import json
import math
import pickle
import struct
import zipfile
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import IO, Any, Self

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import Format, format_of

_MAX_TEXT = 32 * 1024**2
_MAX_PICKLE = 1024**3  # bytes of memory; the arrays of joblib and PyTorch are skipped
_LARGEST_FRAME = 128 * 1024  # of a pickle; a longer piece is the content of one array or text
_MEMORY_FACTOR = 32  # bytes of memory for each byte of small objects
_OLD_TORCH = 0x1950A86A20F9469CFC6C  # the first of four pickles in a file of PyTorch before 1.6
_FIRST_BYTES = 64 * 1024  # only so many bytes of an array are kept
_NUMBERS = {"f8": "d", "f4": "f", "i8": "q", "i4": "i", "u8": "Q", "u4": "I"}  # the codes of numpy, and of struct

Unpickle = Callable[[IO[bytes]], Any]


@dataclass(frozen=True)
class Array:
    shape: tuple[int, ...]
    has_texts: bool = False
    dtype: str = field(default="", compare=False)  # such as f8
    data: Any = field(default=None, compare=False)  # the array's first bytes, or all its objects; None for a tensor
    # For a tensor: the key and the length of its storage.
    storage: tuple[str, int] | None = field(default=None, compare=False)

    @property
    def has_records(self) -> bool:
        """Whether it is a structured array with several items. numpy also saves bfloat16 and float8 as V2 and V1."""
        is_structured = self.dtype.startswith("V") and self.dtype not in ("V1", "V2")
        return is_structured and len(self.shape) > 1 and self.shape[0] > 1

    def values(self) -> list[Any]:
        """The array's objects, or its first numbers or texts. The list is empty if they were not read."""
        if not isinstance(self.data, bytes | bytearray):
            return self.data if isinstance(self.data, list) else []
        is_text = self.dtype.startswith("U")
        code = f"{4 * int(self.dtype[1:])}s" if is_text else _NUMBERS.get(self.dtype, "")
        size = struct.calcsize(code)
        if not size:
            return []
        items = [item for (item,) in struct.iter_unpack(code, self.data[: len(self.data) // size * size])]
        return [item.decode("utf-32-le", "replace").rstrip("\0") for item in items] if is_text else items


class Instance:
    """A stub for an object of a pickle. `name` is that of the object's class, or of the function that makes it."""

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
    """A file that is damaged, too large or of an unknown format. `names` are the classes found before the failure."""

    names: tuple[str, ...] = ()


def outline(path: Path, max_memory: int = _MAX_PICKLE) -> Any:
    """Returns a file's content as plain values, Array and Instance, or else Unread.

    A text that is not JSON is one string.
    """
    names: list[str] = []
    try:
        with path.open("rb") as file:
            return _read(file, format_of(path), partial(_unpickled, names=names, max_memory=max_memory))
    except Exception:  # a damaged pickle can raise anything
        return Unread(tuple(names))


def unwrapped(value: Instance) -> Any:
    """The array, the number or the list that an object of numpy, PyTorch or JAX stands for; else the object."""
    match value.name.rpartition(".")[2], value.arguments, value.state:
        case "_reconstruct", _, (_, shape, _, _, list(objects)) if len(shape) < 2:
            return objects
        case (
            ("_reconstruct", _, (_, shape, dtype, _, data))
            | ("_reconstruct_array", (_, _, (_, shape, dtype, _, data), _), _)
            | ("_frombuffer", (data, dtype, shape, *_), _)
            | ("NumpyArrayWrapper", _, {"shape": shape, "dtype": dtype, "data": data})
        ):
            return _array(shape, _code_of(dtype), data)
        case "_rebuild_tensor_v2" | "_rebuild_tensor_v3", (("storage", _, key, _, length, *_), _, shape, *_), _:
            return Array(tuple(shape), storage=(key, length))
        case "_rebuild_parameter", (tensor, *_), _:
            return unwrapped(tensor)
        case "scalar", (Instance(arguments=(str(), *_)) as dtype, data), _:
            return next(iter(_array((), _code_of(dtype), data).values()), 0)
    return value


def _read(file: IO[bytes], saved_as: Format | None, unpickle: Unpickle) -> Any:
    match saved_as:
        case Format.PICKLE:
            unpacked = content.unpacked(file)
            first = unpickle(unpacked)
            return [unpickle(unpacked) for _ in range(3)][-1] if first == _OLD_TORCH else first
        case Format.TORCH_SAVE:
            archive = zipfile.ZipFile(file)
            member = next(name for name in archive.namelist() if name.endswith("data.pkl"))
            return unpickle(archive.open(member))
        case Format.SKOPS:
            archive = zipfile.ZipFile(file)
            return _of_skops(json.loads(archive.read("schema.json")), archive, unpickle)
        case Format.SAFETENSORS:
            header = json.loads(file.read(int.from_bytes(file.read(8), "little")))
            return {name: Array(tuple(one["shape"])) for name, one in header.items() if name != "__metadata__"}
        case Format.NPZ:
            archive = zipfile.ZipFile(file)
            return {name.removesuffix(".npy"): _of_npy(archive.open(name), unpickle) for name in archive.namelist()}
        case Format.NPY:
            return _of_npy(file, unpickle)
    return _of_text(content.unpacked(file).read(_MAX_TEXT))


def _of_text(data: bytes) -> Any:
    try:
        return json.loads(data)
    except ValueError:
        return Unread() if b"\0" in data else data.decode("utf-8-sig")


def _of_skops(node: dict[str, Any], archive: zipfile.ZipFile, unpickle: Unpickle) -> Any:
    """The outline of one node of a skops archive's schema.json."""
    inner = partial(_of_skops, archive=archive, unpickle=unpickle)
    match node:
        case {"is_json": True, "content": text}:
            return json.loads(text)
        case {"__loader__": "NdArrayNode", "file": member}:
            return _of_npy(archive.open(member), unpickle)
        case {"__loader__": "BytearrayNode", "file": member}:
            return archive.read(member)
        case {"__loader__": "DictNode", "content": mapping}:
            return {name: inner(part) for name, part in mapping.items()}
        case {"content": [*parts]}:
            return list(map(inner, parts))
    instance = Instance()
    instance.name = f"{node['__module__']}.{node['__class__']}"
    if "__loader__" in node.get("content", ()) and isinstance(node["content"], dict):
        instance.state = inner(node["content"])
    return instance


def _of_npy(file: IO[bytes], unpickle: Unpickle) -> Any:
    version = file.read(8)[6]
    length = int.from_bytes(file.read(2 if version == 1 else 4), "little")
    header = ast.literal_eval(file.read(length).decode())
    if header["descr"] == "|O":
        return unpickle(file)
    dtype = header["descr"][1:] if isinstance(header["descr"], str) else "V"
    return _array(header["shape"], dtype, file.read(_FIRST_BYTES))


def _code_of(dtype: Instance) -> str:
    """The kind and the size of a pickled dtype, such as f8.

    The first argument of a pickled dtype is usually this code. For a record array, it is the class `numpy.record`
    instead. The code is then V with the item size, which is `state[5]`.
    """
    code = dtype.arguments[0]
    return code if isinstance(code, str) else f"V{dtype.state[5]}"


def _array(shape: Iterable[int], dtype: str, data: Any) -> Array:
    """Make an Array that keeps only the first bytes of `data`.

    A structured array (dtype V) has several fields in each item, like the columns of a table. So it gets a further
    axis. The fields are not counted: the length 2 stands for "several".
    """
    match data:
        case Instance(name="_codecs.encode", arguments=(str(text), _)):  # bytes in protocol 2
            data = text[:_FIRST_BYTES].encode("latin-1")
        case bytes() | bytearray() | memoryview():
            data = bytes(data[:_FIRST_BYTES])
    has_fields = dtype.startswith("V")
    return Array((*shape, 2) if has_fields else tuple(shape), dtype[0] in "USO", dtype, data)


def _unpickled(file: IO[bytes], names: list[str], max_memory: int) -> Any:
    class JoblibArray(Instance):
        def __setstate__(self, state: dict[str, Any]) -> None:
            data = _read_array(file, state, partial(_unpickled, names=names, max_memory=max_memory))
            self.state = {**state, "data": data}

    class Unpickler(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> type:
            names.append(f"{module}.{name}")
            return type(name, (JoblibArray if name == "NumpyArrayWrapper" else Instance,), {"name": names[-1]})

        def persistent_load(self, storage: object) -> object:
            """The numbers of PyTorch's tensors are outside the pickle."""
            return storage

    return Unpickler(_Limited(file, max_memory)).load()


def _read_array(file: IO[bytes], wrapper: dict[str, Any], unpickle: Unpickle) -> Any:
    """Read an array's content, which joblib writes into the middle of the pickle.

    Returns its objects, or its first bytes.
    """
    dtype = _code_of(wrapper["dtype"])
    if dtype.startswith("O"):
        return unpickle(file).state[-1]
    if wrapper.get("numpy_array_alignment_bytes"):
        file.read(file.read(1)[0])
    item_size = int(dtype[1:]) * (4 if dtype.startswith("U") else 1)
    size = item_size * math.prod(wrapper["shape"])
    first = file.read(min(size, _FIRST_BYTES))
    left = size - len(first)
    while left and (piece := file.read(min(left, content.HEAD))):
        left -= len(piece)
    return first


class _Limited(io.RawIOBase):
    """A file that ends early once the unpickled objects would take more than about `max_memory` bytes.

    The class has no `peek`, so an unpickler doesn't read ahead.
    """

    def __init__(self, file: IO[bytes], max_memory: int) -> None:
        self._file = file
        self._left = max_memory

    def readinto(self, buffer: Any) -> int:
        self._left -= len(buffer) * (_MEMORY_FACTOR if len(buffer) <= _LARGEST_FRAME else 1)
        data = self._file.read(len(buffer)) if self._left > 0 else b""
        buffer[: len(data)] = data
        return len(data)
