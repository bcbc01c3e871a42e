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
    default: str = ""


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
        own = {name: text for names, text in entries for name in names.split(", ")}
        return own | {field.name: field.comment for _, field in self._keywords() if field.comment}

    @property
    def arguments(self) -> dict[str, str]:
        """A function's arguments with their types."""
        if keywords := self._keywords():
            return {field.name: owner.spell(field.type) for owner, field in keywords}
        found = (*self.node.args.args, *self.node.args.kwonlyargs)
        return {one.arg: self.spell(one.annotation) for one in found if one.arg != "self"}

    @property
    def signature(self) -> str:
        """A function's arguments with their defaults."""
        if keywords := self._keywords():
            return ", ".join(["*", *(f"{field.name}={field.default}" for _, field in keywords)])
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
                    default = ast.unparse(node.value) if node.value else ""
                    yield Field(name, node.annotation, " ".join(comment.split()) or _about(node.annotation), default)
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
        if typing.get_origin(found) is typing.Union:
            return " | ".join(typing.get_args(member)[0].__name__ for member in typing.get_args(found))
        if typing.get_origin(found) is typing.Annotated:
            return str(typing.get_args(found)[0].__name__)
        if typing.get_origin(found) is typing.Literal:
            return f"Literal{list(typing.get_args(found))}"
        return ast.unparse(annotation)

    def classes(self, annotation: ast.expr) -> list[type]:
        """The classes that a type mentions."""
        return [one for one in map(self._resolve, ast.walk(annotation)) if isinstance(one, type)]

    def _keywords(self) -> list[tuple[Definition, Field]]:
        """For a method with `keywords_of`: the fields that are its keywords, each with the class that defines it."""
        match self.node.decorator_list:
            case [ast.Call(ast.Name("keywords_of"), [kind])]:
                owners = [Definition.of(base) for base in self._resolve(kind).__mro__ if "polyshare" in base.__module__]
                by_name = {field.name: (owner, field) for owner in reversed(owners) for field in owner.fields()}
                return list(by_name.values())  # a subclass can redefine a field
        return []

    def _resolve(self, node: ast.AST) -> Any:
        match node:
            case ast.Attribute(owner, name):
                return getattr(self._resolve(owner), name, None)
            case ast.Name(name):
                return getattr(importlib.import_module(_imports(self.module).get(name, self.module)), name, None)
        return None


def _about(annotation: ast.expr) -> str:
    """The description in the type of a training's option."""
    match annotation:
        case ast.Subscript(_, ast.Tuple([*_, ast.Call(ast.Name("_about"), [ast.Constant(str(text)), *_])])):
            return text
    return ""


@cache
def _parse(module: str) -> tuple[ast.Module, list[str]]:
    source = inspect.getsource(importlib.import_module(module))
    return ast.parse(source), source.split("\n")


@cache
def _imports(module: str) -> dict[str, str]:
    """The module of each imported name, also of those that only type checkers import."""
    imports = (node for node in ast.walk(_parse(module)[0]) if isinstance(node, ast.ImportFrom))
    return {alias.name: node.module for node in imports if node.module for alias in node.names}
