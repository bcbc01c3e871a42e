"""Takes classes and functions from a training's registered source. This runs its code, so use a sandbox.

Many scripts train when they are imported. So only the statements that a definition depends on are run.
"""

from __future__ import annotations

import ast
import symtable
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from types import ModuleType
from typing import Any

from polyshare.toolkit.programs.paths import ROOT
from polyshare.toolkit.programs.translators.common.harness import Unsupported

FOLDER = (ROOT / "code").resolve()
_DEFINITIONS = (ast.ClassDef, ast.FunctionDef)
_IMPORTS = (ast.Import, ast.ImportFrom)
_ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.AugAssign)


def has(file: str) -> bool:
    return ".." not in Path(file).parts and not Path(file).is_absolute() and (FOLDER / file).is_file()


def definition(name: str, file: str | None = None) -> Any:
    """A class or function in `file`, or else in the only file that defines it; None if there is none."""
    paths = [FOLDER / file] if file else sorted(FOLDER.rglob("*.py"))
    defining = [path for path in paths if any(_defines(node, name, is_stated=bool(file)) for node in _parse(path))]
    if len(defining) > 1:
        files = ", ".join(str(path.relative_to(FOLDER)) for path in defining[:5])
        raise Unsupported(f"several files of the training's source define {name}: {files}")
    return getattr(_run(defining[0], name), name, None) if defining else None


def _defines(node: ast.stmt, name: str, *, is_stated: bool) -> bool:
    return (is_stated or isinstance(node, _DEFINITIONS)) and name in _bound(node)


def _parse(path: Path) -> list[ast.stmt]:
    with suppress(SyntaxError, ValueError):
        return ast.parse(path.read_bytes()).body
    return []


def _run(path: Path, name: str) -> ModuleType:
    sys.path += [str(folder) for folder in (path.parent, FOLDER, FOLDER / "src") if str(folder) not in sys.path]
    module = ModuleType(f"training_source_{path.stem}")
    module.__file__ = str(path)
    module.__package__ = ".".join(path.parent.relative_to(FOLDER).parts)
    sys.modules[module.__name__] = module
    try:
        exec(compile(ast.Module(_needed(_parse(path), name), []), path, "exec"), vars(module))  # noqa: S102
    except (Exception, SystemExit) as error:
        raise Unsupported(
            f"{name} of {path.name} depends on code that fails outside the training ({type(error).__name__}: {error}): "
            "pass such values as arguments, and not as global variables"
        ) from error
    return module


def _needed(statements: list[ast.stmt], name: str) -> list[ast.stmt]:
    """The statements that bind a name, and the names that those read, in their order."""
    names = {name, "*"}
    while True:
        needed = [node for node in statements if not names.isdisjoint(_bound(node))]
        table = symtable.symtable(ast.unparse(ast.Module(needed, [])), "source", "exec")
        if names >= (read := set(_globals_read(table))):
            return needed
        names |= read


def _bound(node: ast.AST) -> Iterator[str]:
    """The global names that a statement sets or changes."""
    if isinstance(node, _DEFINITIONS):
        yield node.name
    elif isinstance(node, _IMPORTS):
        yield from ((alias.asname or alias.name).partition(".")[0] for alias in node.names)
    elif isinstance(node, _ASSIGNMENTS):
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        yield from (one.id for target in targets for one in ast.walk(target) if isinstance(one, ast.Name))
    elif isinstance(node, ast.If | ast.Try | ast.With):
        yield from (name for child in ast.iter_child_nodes(node) for name in _bound(child))


def _globals_read(table: symtable.SymbolTable) -> Iterator[str]:
    yield from (one.get_name() for one in table.get_symbols() if one.is_referenced() and one.is_global())
    for child in table.get_children():
        yield from _globals_read(child)
