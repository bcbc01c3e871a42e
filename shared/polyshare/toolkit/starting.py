"""Makes processes start faster, by importing fewer modules and by importing them with less work.

This file is copied into every `uv:` environment, in which jobs run. So any edit changes the digests that identify them.
"""

from __future__ import annotations

import ast
import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from importlib import import_module
from pathlib import Path


def import_on_use(file: str) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Return the `__getattr__` and the `__dir__` of a module that only exports the names of other modules.

    That module imports the names under `if TYPE_CHECKING:`, and passes its `__file__`. Each name is then imported when
    it is first used. So a user of one name loads neither the other modules nor their optional dependencies.
    """

    @cache
    def modules_by_name() -> dict[str, str]:
        statements = ast.walk(ast.parse(Path(file).read_bytes()))
        imports = [statement for statement in statements if isinstance(statement, ast.ImportFrom)]
        return {alias.name: str(statement.module) for statement in imports for alias in statement.names}

    def get(name: str) -> object:
        if name not in modules_by_name():
            raise AttributeError(f"{file} doesn't export {name!r}", name=name)
        return getattr(import_module(modules_by_name()[name]), name)

    return get, lambda: list(modules_by_name())


@contextmanager
def lasting_imports() -> Iterator[None]:
    """Keep Python's garbage collector away from the modules that are imported in this block.

    Modules live as long as their process, so the collector would search their objects again and again, and free
    nothing. That takes a fifth of a function's start. Objects that are created after the block are collected as usual.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if was_enabled:
            gc.enable()
