"""Decides from a program's imports whether its author starts it as a script, or as a module with `python -m`."""

from __future__ import annotations

import ast
import importlib.util
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

_SOURCE_PACKAGE = "polyshare_source"  # the name of a source that is a package, if its imports don't show another


@dataclass(frozen=True)
class Start:
    """How a program starts. Its imports search `first`, then the installed packages, then `last`."""

    module: str | None  # None for a script
    first: list[Path]
    last: list[Path]


def prepare(code: Path, program: Path, links: Path) -> Start:
    """Choose the start of a program. If the source itself is a package, link it under its name in `links`."""
    tree = _parse(program)
    above = [folder for folder in reversed(program.parents) if folder.is_relative_to(code)]  # starts with `code`
    last = [path for folder in above for path in (folder, folder / "src")]
    level = _relative_level(tree)
    own_name = _own_name(code, program)
    if own_name or level >= len(above):
        name = own_name or _SOURCE_PACKAGE
        links.mkdir(parents=True)
        (links / name).symlink_to(code)
        last.append(links)
        module = f"{name}.{_module(code, program)}" if level else None
        return Start(module, [], last)
    root = _root(above, level)
    if level or _script_hides_modules(tree, root, program):
        return Start(_module(root, program), [root], last)
    return Start(None, [], last)


def _root(above: list[Path], level: int) -> Path:
    """The folder that has the program's top package, among the folders `above` the program."""
    code, *inner = above
    possible = above[: len(above) - level]  # relative imports must stay inside the package
    for folder in inner:
        if (folder / "__init__.py").is_file() and folder.parent in possible:
            return folder.parent
    return code / "src" if code / "src" in possible else code


def _module(root: Path, program: Path) -> str:
    return ".".join(program.relative_to(root).with_suffix("").parts)


def _relative_level(tree: ast.Module) -> int:
    """Returns the number of packages that the program's relative imports need above it.

    An import doesn't count if it has a fallback for scripts, as in a `try`.
    """
    nodes = list(ast.walk(tree))
    guarded = {inner for node in nodes if _has_fallback(node) for inner in ast.walk(node)}
    return max((node.level for node in nodes if isinstance(node, ast.ImportFrom) and node not in guarded), default=0)


def _has_fallback(node: ast.AST) -> bool:
    if isinstance(node, ast.If):
        return "__package__" in ast.unparse(node.test) or "TYPE_CHECKING" in ast.unparse(node.test)
    return isinstance(node, ast.Try) and any(isinstance(one, ast.Import | ast.ImportFrom) for one in _handling(node))


def _handling(node: ast.Try) -> Iterator[ast.AST]:
    for handler in node.handlers:
        yield from ast.walk(handler)


def _script_hides_modules(tree: ast.Module, root: Path, program: Path) -> bool:
    """Whether a program imports its own package, and would get wrong modules as a script.

    A script's folder comes first in the search, and the source last. So pkg/types.py would hide the standard library's
    module, and pkg/pkg.py or an installed pkg would hide the package.
    """
    package = program.relative_to(root).parts[0]
    imported = {name.partition(".")[0] for name in _imports(tree)}
    if package not in imported or not (root / package / "__init__.py").is_file():
        return False
    siblings = {file.stem for file in program.parent.glob("*.py")}
    return package in siblings or bool(siblings & sys.stdlib_module_names) or _is_installed(package)


def _own_name(code: Path, program: Path) -> str | None:
    """The name under which a source that is a package imports itself. A registered folder doesn't keep its name."""
    if not (code / "__init__.py").is_file():
        return None
    inside = {path.stem for path in code.iterdir()}
    beside = {path.stem for folder in (code, code / "src", program.parent) for path in folder.glob("*")}
    for file in (program, *sorted(code.glob("*.py"))):
        for name in _imports(_parse(file)):
            package, _, rest = name.partition(".")
            if rest.partition(".")[0] in inside and package not in beside and not _is_installed(package):
                return package
    return None


def _imports(tree: ast.Module) -> Iterator[str]:
    """The dotted names that a module always imports, without relative ones."""
    for node in tree.body:
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def _is_installed(package: str) -> bool:
    return package in sys.modules or importlib.util.find_spec(package) is not None


def _parse(file: Path) -> ast.Module:
    try:
        return ast.parse(file.read_bytes())
    except (SyntaxError, ValueError, RecursionError):
        return ast.Module([], [])  # Python reports it
