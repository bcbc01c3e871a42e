"""Gives TensorFlow a global seed when a program imports it. The program's own seed replaces this one.

TF_DETERMINISTIC_OPS makes trainings repeatable, but then TensorFlow refuses random operations without a seed.
The launcher copies this module to the training's packages, and each Python process calls `install`.
"""

from __future__ import annotations

import importlib.util
import sys
from contextlib import suppress
from importlib.machinery import ModuleSpec
from types import ModuleType

_SEED = 87654321  # TensorFlow's own default for operations that have a seed, so their numbers don't change


def install() -> None:
    sys.meta_path.insert(0, _Finder())


class _Finder:
    """Lets the other finders find TensorFlow, and adds a step to its loader."""

    def __init__(self) -> None:
        self._is_searching = False

    def find_spec(self, name: str, _path: object = None, _target: object = None, /) -> ModuleSpec | None:
        if name != "tensorflow" or self._is_searching:
            return None
        self._is_searching = True
        try:
            spec = importlib.util.find_spec(name)
        finally:
            self._is_searching = False
        if spec is None or spec.loader is None:
            return spec
        execute = spec.loader.exec_module

        def execute_and_seed(module: ModuleType) -> None:
            execute(module)
            with suppress(AttributeError):  # a user's own module can have this name
                module.random.set_seed(_SEED)

        spec.loader.exec_module = execute_and_seed  # type: ignore[method-assign]
        return spec
