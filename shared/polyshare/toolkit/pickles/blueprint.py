"""Builds a module of PyTorch from its blueprint, which polyshare.toolkit.observer.watch.blueprint writes.

A blueprint is JSON. It has the module's code, and only those values that a prediction reads. Building runs that code,
so use a sandbox.

Each object is a *node*: a list of a kind and its fields, as in the methods of `BlueprintBuilder`. Inside a node, a
*term* is a plain value, or `[N]` for the node at position N.
"""

from __future__ import annotations

import base64
import builtins
import dataclasses
import functools
import importlib
import marshal
import math
import operator
import pkgutil
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
import torch

Term = Any
Terms = dict[str, Term]
Node = list[Any]

# In the template of a call, this marks an input whose second axis is the batch. `is` can find the mark: == would use
# the call's other arguments, and so publish them.
BATCH_SECOND = reversed


def argument(leaf: object, inputs: Iterator[torch.Tensor]) -> object:
    """Returns the argument for one leaf of a call's template.

    `...` takes the next input, and BATCH_SECOND takes it with its first two axes swapped. Other leaves stay as they
    are.
    """
    if leaf is ...:
        return next(inputs)
    return next(inputs).transpose(0, 1).contiguous() if leaf is BATCH_SECOND else leaf


def made_up(shape: Sequence[int], dtype: torch.dtype) -> torch.Tensor:
    """An input of ordinary numbers. Integers are 1, because 0 may be padding."""
    count = math.prod(shape)
    numbers = torch.linspace(0.1, 1, count, dtype=torch.float32) if dtype.is_floating_point else torch.ones(count)
    return numbers.reshape(shape).to(dtype)


class Withheld(AttributeError):
    """The code needs a value that its blueprint lacks."""

    def __init__(self, use: str) -> None:
        super().__init__(f"the model uses {use} only for some inputs, so that was not observed")


class StandIn:
    """Replaces a value that the blueprint leaves out. It repeats the recorded results of uses such as `.shape`."""

    __slots__ = ("_answer",)

    def __init__(self, answer: Callable[[str, Callable[[Any], Any]], Any]) -> None:
        """`answer` gets each use twice: as a text such as `.shape`, and as a function to apply to the real value."""
        self._answer = answer

    def __getattr__(self, name: str) -> Any:
        return self._answer(f".{name}", operator.attrgetter(name))

    def __getitem__(self, key: Any) -> Any:
        return self._answer(f"[{key!r}]", operator.itemgetter(key))

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return self._answer(f"(*{args}, **{kwargs})", lambda value: value(*args, **kwargs))

    def __contains__(self, key: Any) -> Any:
        return self._answer(f".contains({key!r})", lambda value: key in value)

    def __len__(self) -> Any:
        return self._answer(".len()", len)

    def __bool__(self) -> Any:
        return self._answer(".bool()", bool)

    def __deepcopy__(self, _: object) -> StandIn:
        return self


class BlueprintBuilder:
    """Builds the nodes of one blueprint. `weights` are those of the model's own file, and `load` reads marshalled code.

    Objects can refer to each other in a circle. So a method stores its object before it builds the object's parts.
    """

    def __init__(
        self,
        nodes: list[Node],
        weights: Mapping[str, torch.Tensor],
        load: Callable[[bytes], types.CodeType] = marshal.loads,
    ) -> None:
        self._load = load
        self._nodes = nodes
        self._weights = weights
        self._built: dict[int, Any] = {}
        self._globals: dict[str, dict[str, Any]] = {}  # by the name of a module of Python

    def build(self, term: Term) -> Any:
        if not isinstance(term, list):
            return term
        (at,) = term
        if at not in self._built:
            kind, *fields = self._nodes[at]
            self._built.setdefault(at, getattr(self, f"_{kind}")(at, *fields))
        return self._built[at]

    def _each(self, terms: Terms) -> dict[str, Any]:
        return {name: self.build(term) for name, term in terms.items()}

    def _import(self, _: int, name: str) -> Any:
        return pkgutil.resolve_name(name)

    def _device(self, _: int, is_text: bool) -> Any:
        return "cpu" if is_text else torch.device("cpu")

    def _weight(self, _: int, name: str, dtype: str, is_parameter: bool) -> Any:
        return as_tensor(self._weights[name].to(getattr(torch, dtype), copy=True), is_parameter)

    def _tensor(self, _: int, numbers: str, shape: list[int], dtype: str, is_parameter: bool) -> Any:
        return as_tensor(from_bytes(base64.b64decode(numbers), shape, getattr(torch, dtype)), is_parameter)

    def _array(self, _: int, numbers: str, shape: list[int], dtype: str) -> Any:
        return np.frombuffer(base64.b64decode(numbers), dtype).reshape(shape).copy()

    def _tuple(self, _: int, items: list[Term]) -> Any:
        return tuple(map(self.build, items))

    def _list(self, at: int, items: list[Term]) -> None:
        self._built[at] = []
        self._built[at].extend(map(self.build, items))

    def _call(self, _: int, function: Term, args: list[Term], kwargs: Terms) -> Any:
        return self.build(function)(*map(self.build, args), **self._each(kwargs))

    def _method(self, _: int, function: Term, owner: Term) -> Any:
        return types.MethodType(self.build(function), self.build(owner))

    def _object(self, at: int, make: Term, args: list[Term], attributes: Terms | Term, items: list[list[Term]]) -> None:
        made = self._built.setdefault(at, self._call(at, make, args, {}))
        for key, value in items:
            made[self.build(key)] = self.build(value)
        if not isinstance(attributes, dict):  # the class has its own form of state
            made.__setstate__(self.build(attributes))
            return
        state = self._each(attributes)
        if isinstance(made, torch.nn.Module):
            _unregister_stand_ins(state)
        if state and hasattr(type(made), "__setstate__"):
            made.__setstate__(state)
            return
        for name, value in state.items():
            object.__setattr__(made, name, value)

    def _class(self, at: int, name: str, bases: list[Term], members: Terms, fields: list[str]) -> None:
        made = types.new_class(name, tuple(map(self.build, bases)))
        if fields:
            made.__annotations__ = dict.fromkeys(fields, Any)
            made = dataclasses.dataclass(made, init=False)
        made = self._built.setdefault(at, made)
        for member, value in self._each(members).items():
            setattr(made, member, value)

    def _function(self, at: int, parts: dict[str, Any]) -> None:
        for library in parts["imports"]:
            importlib.import_module(library)
        code = self._load(base64.b64decode(parts["code"]))
        variables = self._globals.setdefault(parts["module"], {"__name__": parts["module"], "__builtins__": builtins})
        cells = {name: types.CellType() for name in code.co_freevars}
        made = self._built[at] = types.FunctionType(code, variables, closure=tuple(cells.values()))
        for name, value in self._each(parts["closure"]).items():
            cells[name].cell_contents = value
        variables.update(self._each(parts["globals"]))
        made.__defaults__ = tuple(map(self.build, parts["defaults"]))
        made.__kwdefaults__ = self._each(parts["keywords"])
        vars(made).update(self._each(parts["attributes"]))

    def _unused(self, _: int, name: str) -> Any:
        """A replacement for a function that the blueprint leaves out. A call of it raises Withheld."""

        def refuse(*_: object, **__: object) -> None:
            raise Withheld(name)

        return refuse

    def _withheld(self, at: int, answers: Terms) -> Any:
        """A StandIn with the recorded result of each use of a value."""
        built: dict[str, Any] = {}
        self._built[at] = StandIn(functools.partial(_repeat, built))
        built.update(self._each(answers))


def from_bytes(data: bytes, shape: Sequence[int], dtype: torch.dtype) -> torch.Tensor:
    numbers = torch.frombuffer(bytearray(data), dtype=dtype) if data else torch.empty(0, dtype=dtype)
    return numbers.reshape(shape)


def as_tensor(numbers: torch.Tensor, is_parameter: bool) -> torch.Tensor:
    return torch.nn.Parameter(numbers, requires_grad=False) if is_parameter else numbers.detach()


def _repeat(answers: dict[str, Any], question: str, _: object) -> Any:
    if question not in answers:
        raise Withheld(f"{question} of a variable")
    return answers[question]


def _unregister_stand_ins(state: dict[str, Any]) -> None:
    """PyTorch expects tensors as a module's buffers and parameters, so their stand-ins become plain attributes."""
    for registered in (state.get("_buffers", {}), state.get("_parameters", {})):
        for name, value in list(registered.items()):
            if isinstance(value, StandIn):
                state[name] = registered.pop(name)
