"""Functions and classes as their source states them. Unlike `repr`, the source is the same in every Python version."""

from __future__ import annotations

import ast
import importlib
import inspect
import re
import typing
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from typing import Any


@dataclass(frozen=True)
class Field:
    name: str
    type: ast.expr
    comment: str


@dataclass(frozen=True)
class Definition:
    module: str
    node: Any  # ast.FunctionDef or ast.ClassDef

    @classmethod
    def of(cls, thing: Any) -> Definition:
        node: Any = _parse(thing.__module__)[0]
        for name in thing.__qualname__.split("."):
            node = next(one for one in node.body if getattr(one, "name", None) == name)
        return cls(thing.__module__, node)

    @property
    def text(self) -> str:
        """The docstring before its section `Args:`."""
        return (ast.get_docstring(self.node) or "").partition("\n\nArgs:")[0]

    @property
    def described(self) -> dict[str, str]:
        """The descriptions in the section `Args:`, by argument."""
        section = (ast.get_docstring(self.node) or "").partition("\n\nArgs:")[2]
        entries = (" ".join(entry.split()).split(": ", 1) for entry in re.split(r"\n {4}(?=\S)", section)[1:])
        return {name: text for names, text in entries for name in names.split(", ")}

    @property
    def arguments(self) -> dict[str, ast.expr]:
        """A function's arguments with their types."""
        found = (*self.node.args.args, *self.node.args.kwonlyargs)
        return {one.arg: one.annotation for one in found if one.arg != "self"}

    @property
    def signature(self) -> str:
        """A function's arguments with their defaults."""
        copy: Any = ast.parse(ast.unparse(self.node)).body[0]
        for one in (*copy.args.args, *copy.args.kwonlyargs):
            one.annotation = None
        return re.sub(r"^self(, )?", "", ast.unparse(copy.args))

    def fields(self) -> Iterator[Field]:
        """A class's own public fields and properties, with their docstrings or trailing comments."""
        lines = _parse(self.module)[1]
        for node, following in pairwise([*self.node.body, None]):
            match node:
                case ast.AnnAssign(target=ast.Name(name)) if not name.startswith("_"):
                    comment = lines[(node.end_lineno or node.lineno) - 1].partition("  # ")[2]
                    if isinstance(following, ast.Expr):
                        comment = ast.literal_eval(following.value)
                    yield Field(name, node.annotation, " ".join(comment.split()))
                case ast.FunctionDef(decorator_list=[ast.Name("property" | "cached_property")]) if node.returns:
                    yield Field(node.name, node.returns, " ".join((ast.get_docstring(node) or "").split()))

    def spell(self, annotation: ast.expr) -> str:
        """A type without constraints, and with its aliases expanded."""
        match annotation:
            case ast.Subscript(ast.Name("Annotated"), ast.Tuple([first, *_])):
                return self.spell(first)
            case ast.Subscript(outer, inner):
                return f"{ast.unparse(outer)}[{self.spell(inner)}]"
            case ast.Tuple(items):
                return ", ".join(map(self.spell, items))
            case ast.BinOp(left, _, right):
                return f"{self.spell(left)} | {self.spell(right)}"
        found = self._resolve(annotation)
        if typing.get_origin(found) is typing.Annotated:
            return str(typing.get_args(found)[0].__name__)
        if typing.get_origin(found) is typing.Literal:
            return f"Literal{list(typing.get_args(found))}"
        return ast.unparse(annotation)

    def classes(self, annotation: ast.expr) -> list[type]:
        """The classes that a type mentions."""
        return [one for one in map(self._resolve, ast.walk(annotation)) if isinstance(one, type)]

    def _resolve(self, node: ast.AST) -> Any:
        match node:
            case ast.Attribute(owner, name):
                return getattr(self._resolve(owner), name, None)
            case ast.Name(name):
                return getattr(importlib.import_module(_imports(self.module).get(name, self.module)), name, None)
        return None


@cache
def _parse(module: str) -> tuple[ast.Module, list[str]]:
    source = inspect.getsource(importlib.import_module(module))
    return ast.parse(source), source.split("\n")


@cache
def _imports(module: str) -> dict[str, str]:
    """The module of each imported name, also of those that only type checkers import."""
    imports = (node for node in ast.walk(_parse(module)[0]) if isinstance(node, ast.ImportFrom))
    return {alias.name: node.module for node in imports if node.module for alias in node.names}
