"""Starts a program. An environment has a small file for each of its top-level modules, which calls `enter`."""

from __future__ import annotations

import importlib
import sys

from polyshare.toolkit.starting import lasting_imports


def enter(name: str, module: str) -> None:
    """Run the `main` of `module` if the small file was started as a program.

    `name` is that file's `__name__`. If the file was imported, make `name` an alias of `module` instead.
    """
    if name != "__main__":
        sys.modules[name] = importlib.import_module(module)
        return
    with lasting_imports():
        program = importlib.import_module(module)
    program.main()
