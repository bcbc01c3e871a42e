"""Replaces the bytecode of another version of Python, by compiling the same function from its source.

Only the version that wrote some bytecode can load it safely. So this module reads just enough of it to find the source.
A stored model description (see blueprint.py) has a function's file and line only in its bytecode.
"""

from __future__ import annotations

import functools
import io
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import CodeType
from typing import Any

_SOURCE, _PACKAGES = "/opt/ml/code/", "/site-packages/"
_SINGLETONS = b"NFT.S"  # None, False, True, Ellipsis and StopIteration
_FIXED_SIZES = {b"g": 8, b"y": 16}  # of a float and a complex number


@dataclass(frozen=True)
class Definition:
    """Where a function is defined. `names` are the globals and attributes that it uses."""

    file: str
    name: str
    line: int
    names: frozenset[str]


def origin_of(marshalled: bytes) -> Definition:
    """Returns where a marshalled function is defined. Raises ValueError.

    The code object must be from Python 3.11 or later, in version 2 of marshal's format.
    """
    found = _read(io.BytesIO(marshalled))
    if not isinstance(found, Definition):
        raise ValueError("a function has no code")
    return found


def recompiled(origin: Definition, source: Path) -> CodeType:
    """Compile the function at `origin` again. `source` is the folder of the training's code. Raises ValueError."""
    file = next(filter(Path.is_file, _places(origin.file, source)), None)
    if file is None:
        raise ValueError(f"it was trained with another Python, and its source lacks {origin.file}")
    found = [code for code in _functions(file) if (code.co_name, code.co_firstlineno) == (origin.name, origin.line)]
    if len(found) > 1:  # lambdas in one line
        found = [code for code in found if set(code.co_names) == origin.names]
    if len({(code.co_code, code.co_consts) for code in found}) != 1:
        place = f"{file.name}, line {origin.line}"
        raise ValueError(f"it was trained with another Python, and {place} has no unique function {origin.name}")
    return found[0]


def _places(file: str, source: Path) -> Iterable[Path]:
    if _PACKAGES in file:
        return (Path(folder, file.rpartition(_PACKAGES)[2]) for folder in sys.path)
    return [source / file.removeprefix(_SOURCE)]


@functools.cache
def _functions(file: Path) -> list[CodeType]:
    return list(_nested(compile(file.read_bytes(), file, "exec", dont_inherit=True)))


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)


def _read(stream: io.BytesIO) -> Any:
    """The next object. Only texts, tuples and code keep their values."""
    kind = stream.read(1)
    if kind == b"c":
        return _read_code(stream)
    if kind in (b"u", b"t", b"s"):
        return stream.read(_read_integer(stream)).decode(errors="replace")
    if kind in (b"(", b">"):
        return tuple(_read(stream) for _ in range(_read_integer(stream)))
    if kind == b":":  # a slice
        return tuple(_read(stream) for _ in range(3))
    if kind == b"i":
        return _read_integer(stream)
    if kind == b"l":
        return stream.read(2 * abs(_read_integer(stream)))
    if kind in _FIXED_SIZES:
        return stream.read(_FIXED_SIZES[kind])
    if not kind or kind not in _SINGLETONS:
        raise ValueError("a function's code has an unknown format")
    return None


def _read_code(stream: io.BytesIO) -> Definition:
    stream.read(5 * 4)  # the numbers of arguments, the size of the stack and the flags
    _bytecode, _constants, names, _variables, _kinds, file, name, _qualified = (_read(stream) for _ in range(8))
    line = _read_integer(stream)
    _lines, _exceptions = _read(stream), _read(stream)
    return Definition(file, name, line, frozenset(names))


def _read_integer(stream: io.BytesIO) -> int:
    return int.from_bytes(stream.read(4), "little", signed=True)
