"""Keeps the toolkit's paths of release 0.7.0, such as `polyshare.data`. Users' pickles and programs can name them."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from types import ModuleType

_MOVED = ("data", "import_hook", "inference", "model_files", "observer", "pickles", "programs", "starting")


def keep() -> None:
    """From now on, importing an old path gives the same module as its present path."""
    if _OldPaths not in sys.meta_path:
        sys.meta_path.insert(0, _OldPaths)


class _OldPaths:
    """A finder and a loader."""

    @classmethod
    def find_spec(cls, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        library, _, inner = name.partition(".")
        package = inner.partition(".")[0]
        if library != "polyshare" or package not in _MOVED:
            return None
        if PathFinder.find_spec(package, sys.modules[library].__path__):  # a job's packages have an earlier release
            return None
        return ModuleSpec(name, cls) if find_spec(_present(name)) else None  # type: ignore[arg-type]

    @staticmethod
    def create_module(spec: ModuleSpec) -> None:
        return None

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(_present(module.__name__))


def _present(name: str) -> str:
    return name.replace("polyshare.", "polyshare.toolkit.", 1)
