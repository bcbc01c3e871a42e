"""Shows that a constant array of a PyTorch module contains no training data, by computing it again without any data.

The constructors of modules and the program's top-level assignments run once more, as copies. Their arrays are zeros,
their other containers are withheld, and they can't open a file.
"""

from __future__ import annotations

import ast
import functools
import hashlib
import io
import math
import os
import resource
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.observer.watch import session, torch_constructions, torch_modules
from polyshare.toolkit.observer.watch.blueprint import python_code
from polyshare.toolkit.observer.watch.blueprint.draft import SCALARS, BlueprintDraft, Needs, is_numbers
from polyshare.toolkit.observer.watch.blueprint.probing import Prober
from polyshare.toolkit.observer.watch.torch_internals import leaves
from polyshare.toolkit.observer.watch.torch_modules import Called
from polyshare.toolkit.pickles.blueprint import StandIn, Term, Terms, Withheld

_MAX_ZEROS = 1_000_000  # a larger array keeps only its shape, because the job's memory is limited
_MAX_ITEMS = 8  # of a list that counts as a setting
_MAX_TEXT = 200
_GENERATORS = (np.random.Generator, np.random.RandomState, torch.Generator)


def computed(arrays: Mapping[str, Any], draft: BlueprintDraft, called: Called) -> set[str]:
    """The paths of those arrays that the program's code computes without data."""
    digests = {path: _digest(array) for path, array in arrays.items()}
    lacking = set(digests.values())
    for rehearse in _rehearsals(draft, called):
        made: list[Any] = []
        with _without_files(), suppress(Exception, SystemExit):
            made = rehearse()
        for value in filter(_is_array, [*made, *leaves(made)]):
            with suppress(Exception):  # it has only a shape, or no numbers
                lacking.discard(_digest(value))
        if not lacking:
            break
    return {path for path, digest in digests.items() if digest not in lacking}


def _rehearsals(draft: BlueprintDraft, called: Called) -> Iterator[Callable[[], list[Any]]]:
    kinds = set(map(type, draft.values))
    for construction in reversed(torch_constructions.recent):  # the parts of a module come before the whole
        if construction.kind in kinds:
            yield functools.partial(_construct, construction, called)
    for file, variables in _source_files(draft).items():
        yield functools.partial(_assign, ast.parse(Path(file).read_bytes()), variables)


def _construct(construction: torch_constructions.Construction, called: Called) -> list[Any]:
    """Repeat a module's construction without data, and return the values of its attributes.

    A constructor that needs the data fails, but can have set some attributes before.
    """
    blank = _Blanks().of
    kind = blank(construction.kind)
    module = kind.__new__(kind)
    arguments = {name: blank(value) for name, value in construction.arguments.items()}
    construction.restore_generators()
    with suppress(Exception):
        module.__init__(**arguments)
        if construction.kind is type(called.module):  # its first call can fill a cache
            torch_modules.run(module, called.calls.template, called.example())
    return [value for part in module.modules() for value in vars(part).values()]


def _source_files(draft: BlueprintDraft) -> dict[str, dict[str, Any]]:
    """The global variables of each file of the program."""
    modules = [one for one in list(sys.modules.values()) if isinstance(one, ModuleType) and python_code.is_own(one)]
    found = {vars(module).get("__file__", ""): vars(module) for module in modules}
    found |= {one.__code__.co_filename: one.__globals__ for one in draft.values if isinstance(one, FunctionType)}
    return {file: variables for file, variables in found.items() if session.is_source(file)}


def _assign(source: ast.Module, variables: dict[str, Any]) -> list[Any]:
    """The global variables of a file, after the statements that compute its arrays."""
    blanks = _Blanks()
    own: dict[str, Any] = {}
    for name in variables.keys() & _names(source):
        with suppress(Exception):
            own[name] = blanks.of(variables[name])
    arrays = {name for name, value in variables.items() if _is_array(value) or isinstance(value, _GENERATORS)}
    torch.manual_seed(torch.initial_seed())
    np.random.seed(int(os.environ.get("POLYSHARE_SEED", "0")))
    for statement in _top_level(source.body):
        if _computes(statement, arrays):
            with suppress(Exception):
                exec(compile(ast.Module([statement], []), "<rehearsal>", "exec"), own)  # noqa: S102
    return list(own.values())


def _top_level(statements: list[ast.stmt]) -> Iterator[ast.stmt]:
    for statement in statements:
        if isinstance(statement, ast.If | ast.With):
            yield from _top_level(statement.body)
        else:
            yield statement


def _computes(statement: ast.stmt, arrays: set[str]) -> bool:
    """Whether a statement only assigns to these arrays, or seeds a generator."""
    match statement:
        case ast.Assign(targets=[target]) | ast.AugAssign(target=target) | ast.AnnAssign(target=target):
            return not arrays.isdisjoint(_names(target))
        case ast.For(body=body):
            return all(_computes(inner, arrays) for inner in body)
        case ast.Expr(value=ast.Call(func=function)):
            return "seed" in ast.unparse(function)
    return False


def _names(tree: ast.AST) -> set[str]:
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}


class _OnlyCode(BlueprintDraft):
    def code_or_variable(self, value: Any, path: str) -> Term:
        is_trained = isinstance(value, torch.nn.Module)
        return self.variable(value, path) if is_trained else super().code_or_variable(value, path)


class _Blanks(Prober):
    """Copies code and settings, but no data."""

    def __init__(self) -> None:
        super().__init__(_OnlyCode(Needs()))

    def of(self, value: Any) -> Any:
        return self.build(self._draft.code_or_variable(value, ""))

    def _withheld(self, at: int, answers: Terms) -> Any:
        value = self._draft.values[at]
        if _is_setting(value):
            return value[:] if isinstance(value, list) else value
        if isinstance(value, torch.Tensor | np.ndarray):
            return _zeros_like(value)

        def answer(question: str, ask: Callable[[Any], Any]) -> Any:
            is_by_name = question.startswith((".", "['")) or getattr(value, "__name__", "") == "get"
            if question.startswith(".__") or not is_by_name:
                raise Withheld(question)
            return self.of(ask(value))

        return StandIn(answer)


def _is_setting(value: Any) -> bool:
    if isinstance(value, list | tuple):
        return len(value) <= _MAX_ITEMS and all(isinstance(item, SCALARS) for item in value)
    return isinstance(value, (*SCALARS, np.number)) and len(str(value)) <= _MAX_TEXT


def _zeros_like(array: Any) -> Any:
    if math.prod(array.shape) > _MAX_ZEROS:
        return torch.empty(array.shape, device="meta")
    return np.zeros_like(array) if isinstance(array, np.ndarray) else torch.zeros(array.shape, dtype=array.dtype)


def _is_array(value: Any) -> bool:
    return isinstance(value, torch.Tensor | np.ndarray) or is_numbers(value)


def _digest(array: Any) -> bytes:
    """A hash of an array's numbers, which doesn't depend on its type, shape or device."""
    tensor = array.detach().cpu() if isinstance(array, torch.Tensor) else torch.tensor(np.array(array))
    numbers = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return hashlib.sha256(numbers.float().numpy().tobytes()).digest()


@contextmanager
def _without_files() -> Iterator[None]:
    """Allow no new file descriptors in the block. Even compiled code then can't open the dataset or the model."""
    _forbid_changes_of_files()
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
    try:
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)


@functools.cache
def _forbid_changes_of_files() -> None:
    """Make calls such as os.remove fail inside `_without_files`. They need no descriptor, so its limit misses them."""

    def audit(event: str, _: object) -> None:
        if event.startswith("os.") and resource.getrlimit(resource.RLIMIT_NOFILE)[0] == 0:
            raise PermissionError(event)

    sys.addaudithook(audit)
