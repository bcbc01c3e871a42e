"""Calls a function after a module's import. A training uses this to seed libraries, and to observe their calls.

A training's processes load a copy of this file at their start. It can import only the standard library, so not wrapt.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection
from contextlib import suppress
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

Step = Callable[[ModuleType], None]


def after_import(names: Collection[str], step: Step) -> None:
    """Call `step` with each of these modules that is imported from now on. Earlier hooks run first."""
    sys.meta_path.insert(0, _Finder(names, step))


class _Finder:
    """Lets the other finders find a module, and adds the step to its loader."""

    def __init__(self, names: Collection[str], step: Step) -> None:
        self._names = names
        self._step = step
        self._searching: set[str] = set()  # the names that are being searched: another finder can call this one back

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in self._names or name in self._searching:
            return None
        self._searching.add(name)
        try:
            specs = (finder.find_spec(name, path, target) for finder in sys.meta_path if hasattr(finder, "find_spec"))
            spec = next(filter(None, specs), None)
        finally:
            self._searching.discard(name)
        if spec is not None and hasattr(spec.loader, "exec_module"):  # a folder of the same name has no loader
            self._extend(spec.loader, name)
        return spec

    def _extend(self, loader: Any, name: str) -> None:
        execute = loader.exec_module

        def execute_with_step(module: ModuleType) -> None:
            execute(module)
            if module.__name__ == name:  # a zip file has one loader for all its modules
                self._step(module)

        with suppress(AttributeError):  # another library's loader can be read-only
            loader.exec_module = execute_with_step
