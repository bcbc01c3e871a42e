"""Finds what a model in Python depends on besides its inputs, so that the translation's certificate can say so.

An ONNX file can't read the clock, files or the environment, and keeps no state between calls.
"""

from __future__ import annotations

import inspect
import os
import sys
import sysconfig
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Any

import numpy as np

MEMORY = "The model changes {} when it runs; the ONNX file has no memory of earlier calls."
# Functions by the module or class that has them. The rest, such as datetime.strptime, depends only on its arguments.
_CLOCK = {"time", "time_ns", "perf_counter", "perf_counter_ns", "monotonic", "localtime", "gmtime", "strftime", "now",
          "today", "utcnow"}  # fmt: skip
_READ = {
    "time": ("the clock", _CLOCK),
    "datetime": ("the clock", _CLOCK),
    "random": ("random numbers", {"random", "getrandbits"}),
    "_io": ("a file", {"open"}),
}
_ENVIRON = type(os.environ).__getitem__.__code__
# Python's own code that reads for its caller; not <frozen importlib…>, since an import reads many files.
_LIBRARY = (sysconfig.get_path("stdlib") + "/", "<frozen os", "<frozen _coll")
_TABLES = ("_buffers", "_modules", "_parameters")  # of PyTorch's modules


class Watch:
    """Records the clock, environment variables, files and Python's random numbers that a model's source reads.

    `folder` has the source. What other packages read on their own account, such as PyTorch, is not recorded.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = str(folder)
        self.found: dict[str, str] = {}  # what is read, and where

    def __enter__(self) -> Watch:
        sys.setprofile(self._called)
        return self

    def __exit__(self, *_: object) -> None:
        sys.setprofile(None)

    @property
    def limits(self) -> list[str]:
        return [
            f"The model reads {what} ({where}): the ONNX file keeps what it was at the translation."
            for what, where in self.found.items()
        ]

    def _called(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "c_call":
            owner = getattr(function, "__self__", None)
            home = owner if inspect.ismodule(owner) or inspect.isclass(owner) else type(owner)
            name = home.__name__ if inspect.ismodule(home) else home.__module__
            what, names = _READ.get(name, ("", ()))
            if function.__name__ in names:
                self._record(what, frame)
        elif event == "call" and frame.f_code is _ENVIRON:
            self._record("an environment variable", frame)

    def _record(self, what: str, frame: FrameType | None) -> None:
        while frame is not None and frame.f_code.co_filename.startswith(_LIBRARY):
            frame = frame.f_back
        if frame is not None and frame.f_code.co_filename.startswith(self.folder):
            self.found.setdefault(what, f"{Path(frame.f_code.co_filename).name}, line {frame.f_lineno}")


def sources(folder: Path) -> set[str]:
    """The imported modules whose files are in this folder."""
    files = {name: str(getattr(module, "__file__", None)) for name, module in list(sys.modules.items())}
    return {name for name, file in files.items() if file.startswith(str(folder))}


def state(folder: Path, model: Any) -> dict[str, Any]:
    """The attributes of a model and the global variables of its source, by name, to be compared with `changes`."""
    modules = sources(folder)
    found: dict[str, Any] = {}
    seen: set[int] = set()
    _collect("", model, found, seen, modules)
    for name in modules:
        _collect(name, dict(vars(sys.modules[name])), found, seen, modules)
    return found


def changes(before: dict[str, Any], after: dict[str, Any]) -> list[str]:
    """A sentence if a call of the model changed its state."""
    names = sorted(name.strip(".") for name in after if name not in before or before[name] != after[name])
    if not names:
        return []
    return [MEMORY.format(", ".join(names)[:200])]


@dataclass(frozen=True, eq=False)
class _Same:
    """Stands for an object that is compared by identity. `version` is PyTorch's count of the changes of a tensor."""

    value: Any
    version: int

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Same) and other.value is self.value and other.version == self.version


def _collect(name: str, value: Any, found: dict[str, Any], seen: set[int], sources: set[str]) -> None:
    """Add a value's parts by their path. Objects of other packages have no parts, except PyTorch's layers."""
    if inspect.ismodule(value) or inspect.isroutine(value):
        return
    if isinstance(value, str | int | float | None):
        found[name] = repr(value)
        return
    if id(value) in seen:
        return
    seen.add(id(value))
    home = getattr(value, "__module__", None)
    if isinstance(value, Mapping):
        parts = {str(key): one for key, one in value.items()}
    elif isinstance(value, list | tuple | set | deque):
        parts = {str(number): one for number, one in enumerate(value)}
    elif home in sources:
        parts = dict(vars(value))
    elif hasattr(value, "_modules"):  # a layer of PyTorch; its other attributes are its own business
        parts = {table: vars(value)[table] for table in _TABLES}
    else:
        found[name] = value.tobytes() if isinstance(value, np.ndarray) else _Same(value, getattr(value, "_version", 0))
        return
    for key, one in parts.items():
        _collect(name if key in _TABLES else f"{name}.{key}", one, found, seen, sources)
