"""Serialises a PyTorch module and its code as the *nodes* of a blueprint, from which a translator rebuilds the module.

Code is written at once. A variable may hold training data, so its value is *withheld* until it is known to be needed. A
*term* is a plain value, or a list with the position of a node. A *path* says how the code reaches a value, such as
`self.head.scale` or `Net.forward:X.shape`.
"""

from __future__ import annotations

import base64
import collections
import copyreg
import dataclasses
import enum
import functools
import re
import typing
from collections.abc import Callable, Container, Iterable, Mapping, MappingView
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.observer.watch.blueprint import python_code
from polyshare.toolkit.observer.watch.torch_modules import Called, Undescribed
from polyshare.toolkit.pickles.blueprint import Node, Term, Terms

SCALARS = (int, float, str)
_MAX_SIZE = 4096  # a module's integer attribute up to this counts as a size, which an exporter may read
_MAX_ITEMS = 1000  # of a container of other things than numbers
_WITH_SETTINGS = ("torch.nn.", "torchvision.models.detection.", "torchvision.ops.")
_GPU = re.compile(r"cuda(:\d+)?")
_CODE = (type, FunctionType, property, staticmethod, classmethod, enum.Enum, torch.nn.Module, torch.device)

Write = Callable[[Any, str], Term]  # gets a value and its path


@dataclasses.dataclass
class Needs:
    """The parts of a program that a prediction needs."""

    code: Container[CodeType] | None = None  # the functions that ran in a prediction; None stands for all
    saved: Mapping[int, str] = dataclasses.field(default_factory=dict)  # names in the model's file, by a tensor's id
    frozen: Container[int] = ()  # the ids of the weights of called layers, which that file may lack
    paths: set[str] = dataclasses.field(default_factory=set)  # of the other needed values


class BlueprintDraft:
    """One attempt at a blueprint, which has only the values that `needs` lists."""

    def __init__(self, needs: Needs) -> None:
        self._needs = needs
        self._positions: dict[object, int] = {}
        self.nodes: list[Node] = []
        self.values: list[Any] = []  # of each node
        self.paths: list[str] = []
        self.groups: dict[str, str] = {}  # maps an attribute's path to a path for it in all modules of that class
        self.scalars: set[object] = set()  # the numbers and texts that were written, apart from settings
        self.arrays: dict[str, Any] = {}  # and likewise the arrays, by their paths

    def call_of(self, called: Called) -> Term:
        """Write the module with its arguments. Numbers among these may be data, so they are withheld unless needed."""

        def argument(value: Any, path: str) -> Term:
            if isinstance(value, torch.nn.Module):
                return self.whole(value, "self")
            if type(value) in (list, tuple, dict):
                return self._add(value, path, functools.partial(self._container, write=argument))
            return self.whole(value, path) if isinstance(value, tuple) else self.code_or_variable(value, path)

        return argument((called.module, *called.calls.template), "arguments")

    def variable(self, value: Any, path: str) -> Term:
        """Write a value if it is needed, and otherwise a node that withholds it."""
        if value is None or isinstance(value, bool):
            return value
        is_weight = id(value) in self._needs.saved or id(value) in self._needs.frozen
        if is_weight or path in self._needs.paths:
            return self.whole(value, path)
        return self._add(value, path, lambda *_: ["withheld", {}])

    def code_or_variable(self, value: Any, path: str) -> Term:
        is_code = isinstance(value, _CODE) or python_code.import_name(value)
        return self.whole(value, path) if is_code else self.variable(value, path)

    def whole(self, value: Any, path: str) -> Term:
        """Write a value itself. The parts of a container or an object can still be withheld. Raises Undescribed."""
        term = self._add(value, path, self._node)
        (at,) = term
        if self.nodes[at][:1] == ["withheld"]:  # another path has led to it first
            self.nodes[at] = []
            self.nodes[at] = self._node(value, path)
        return term

    def needed_for(self, at: int) -> str:
        """The path to add to the needs if the withheld node `at` is used.

        For a compiled method, such as `mask.repeat`, this is the path of its whole object.
        """
        value = self.values[at]
        owner = self._positions.get(id(value.__self__), at) if isinstance(value, BuiltinMethodType) else at
        return self.paths[owner if self.nodes[owner][0] == "withheld" else at]

    def _add(self, value: Any, path: str, node_of: Callable[[Any, str], Node]) -> Term:
        identity = (type(value), value) if type(value) in SCALARS else id(value)
        if identity not in self._positions:
            at = self._positions[identity] = len(self.nodes)
            self.nodes.append([])
            self.values.append(value)
            self.paths.append(path)
            self.nodes[at] = node_of(value, path)
        return [self._positions[identity]]

    def _node(self, value: Any, path: str) -> Node:
        if name := python_code.import_name(value):
            return ["import", name]
        if isinstance(value, torch.device) or (isinstance(value, str) and _GPU.fullmatch(value)):
            return ["device", isinstance(value, str)]
        if type(value) in (*SCALARS, complex) or isinstance(value, np.generic):
            return self._scalar(value, path)
        if isinstance(value, torch.Tensor | np.ndarray):
            return self._array(value, path)
        if type(value) in (list, tuple) or isinstance(value, MappingView):
            return self._sequence(value, path)
        if any(base.__module__.startswith("torchmetrics.") for base in type(value).__mro__):
            return self._call(torch.nn.Module, [], {}, path)  # a metric keeps targets, which even its hash reads
        return self._code(value, path) or self._object(value, path, self.variable)

    def _scalar(self, value: Any, path: str) -> Node:
        self.scalars.add(value)
        plain = value.item() if isinstance(value, np.generic) else value
        return ["call", self.whole(type(value), path), [str(plain) if isinstance(plain, complex) else plain], {}]

    def _array(self, value: Any, path: str) -> Node:
        """The node of a tensor or an array. A constant can be large, so `with_numbers` adds its numbers later."""
        dtype = str(value.dtype).removeprefix("torch.")
        is_parameter = isinstance(value, torch.nn.Parameter)
        if id(value) in self._needs.saved:
            return ["weight", self._needs.saved[id(value)], dtype, is_parameter]
        self.arrays[path] = value
        if isinstance(value, torch.Tensor):
            return ["tensor", "", list(value.shape), dtype, is_parameter]
        if value.dtype.kind not in "biufc":
            raise reads_table(path)
        return ["array", "", list(value.shape), dtype]

    def _sequence(self, items: Any, path: str) -> Node:
        if is_numbers(items):
            self.arrays[path] = items
            return self._container(items, path, self._setting)
        if len(items) > _MAX_ITEMS:
            raise reads_table(path)
        return self._container(items, path, self.code_or_variable)

    def _container(self, items: Any, path: str, write: Write) -> Node:
        if isinstance(items, dict):
            return self._object(items, path, write)
        if isinstance(items, set):
            return ["call", self.whole(set, path), [write(sorted(items), path)], {}]
        return ["tuple" if isinstance(items, tuple) else "list", _listed(items, path, write)]

    def _setting(self, value: Any, path: str) -> Term:
        """A value whose numbers and texts need no further check, such as the size of a layer's kernel."""
        if type(value) in SCALARS:
            return value
        if type(value) in (list, tuple, set, dict, collections.OrderedDict):
            return self._add(value, path, functools.partial(self._container, write=self._setting))
        return self.code_or_variable(value, path)

    def _object(self, value: Any, path: str, write_item: Write) -> Node:
        """An object in the form that `copy` uses: a constructor, attributes and items."""
        if isinstance(value, bytes | bytearray) or (isinstance(value, dict) and len(value) > _MAX_ITEMS):
            raise reads_table(path)
        if isinstance(value, list | collections.deque | set | frozenset):
            return self._call(type(value), [list(value)], {}, path)
        reducer: Any = copyreg.dispatch_table.get(type(value))
        reduced = reducer(value) if reducer else value.__reduce_ex__(2)
        make, args, state, _, items = (*reduced, None, None, None)[:5]
        attributes = self._state(value, state or {}, path)
        write_key = self._setting if write_item == self._setting else self.whole
        pairs = [[write_key(key, f"{path}<{key}>"), write_item(one, f"{path}[{key}]")] for key, one in items or ()]
        return ["object", self.whole(make, f"{path}()"), _listed(args, path, self.code_or_variable), attributes, pairs]

    def _state(self, owner: object, state: Any, path: str) -> Terms | Term:
        if not isinstance(state, dict):
            if hasattr(owner, "__setstate__"):
                return self.whole(state, f"{path}.__getstate__()")
            attributes, slots = state
            state = {**(attributes or {}), **slots}
        return {name: self._attribute(owner, name, value, f"{path}.{name}") for name, value in state.items()}

    def _attribute(self, owner: object, name: str, value: Any, path: str) -> Term:
        if not isinstance(owner, torch.nn.Module):
            return self.variable(value, path)
        kind: type = type(owner)
        is_size = type(value) is int and abs(value) <= _MAX_SIZE
        if is_size or name in _settings_of(kind):
            return self._setting(value, path)
        group = self.groups[path] = f"{kind.__qualname__}().{name}"
        if group not in self._needs.paths or value is None:
            return self.variable(value, path)
        is_of_library = type(value) is float and python_code.import_name(kind)
        return value if is_of_library or isinstance(value, bool) else self.whole(value, path)

    def _call(self, function: Any, args: Iterable[Any], kwargs: Mapping[str, Any], path: str) -> Node:
        arguments = _listed(args, path, self.code_or_variable)
        return ["call", self.whole(function, path), arguments, self._named(kwargs, f"{path}.")]

    def _named(self, values: Mapping[str, Any], prefix: str) -> Terms:
        return {name: self.code_or_variable(value, prefix + name) for name, value in values.items()}

    def _code(self, value: Any, path: str) -> Node | None:
        match value:
            case type():
                return self._class(value)
            case FunctionType():
                return self._function(value)
            case MethodType():
                owner = self.code_or_variable(value.__self__, f"{path}.__self__")
                return ["method", self.whole(value.__func__, path), owner]
            case property():
                return self._call(property, [value.fget, value.fset], {}, path)
            case staticmethod() | classmethod():
                return self._call(type(value), [value.__func__], {}, path)
            case functools.partial():
                return self._call(functools.partial, [value.func, *value.args], value.keywords, path)
            case ModuleType():
                raise Undescribed(f"its forward changes the module {value.__name__}")
        if hasattr(type(value), "cache_info"):  # the cache of functools stays in the job
            return self._function(value.__wrapped__)
        return None

    def _class(self, kind: Any) -> Node:
        name = kind.__name__
        if issubclass(kind, enum.Enum):
            members = self._setting({one.name: one.value for one in kind}, name)
            base = next((one for one in SCALARS if issubclass(kind, one)), None)
            return ["call", self.whole(enum.Enum, name), [name, members], self._named({"type": base}, name)]
        if "_fields" in vars(kind):
            defaults = self._named({"defaults": list(kind._field_defaults.values())}, name)
            return ["call", self.whole(collections.namedtuple, name), [name, " ".join(kind._fields)], defaults]
        bases = [self.whole(base, name) for base in kind.__bases__ if base is not typing.Generic]
        fields = [field.name for field in dataclasses.fields(kind)] if dataclasses.is_dataclass(kind) else []
        return ["class", name, bases, self._named(python_code.members(kind), f"{name}."), fields]

    def _function(self, function: FunctionType) -> Node:
        name = function.__qualname__
        is_unused = self._needs.code is not None and python_code.is_unused(function, self._needs.code)
        if is_unused and name not in self._needs.paths:
            return ["unused", name]
        parts = {
            "code": _text(python_code.compiled(function)),
            "module": function.__globals__.get("__name__", ""),
            "imports": python_code.submodules(function),
            "globals": self._named(python_code.globals_of(function), f"{name}:"),
            "closure": self._named(python_code.closure_of(function), f"{name}:"),
            "defaults": _listed(function.__defaults__ or (), f"{name}:defaults", self.code_or_variable),
            "keywords": self._named(function.__kwdefaults__ or {}, f"{name}:"),
            "attributes": self._named(vars(function), f"{name}."),
        }
        return ["function", parts]

    def with_numbers(self) -> list[Node]:
        """The nodes, with the numbers of their constants."""
        for node, value in zip(self.nodes, self.values, strict=True):
            if node[0] == "tensor":
                node[1] = _text(value.detach().cpu().contiguous().flatten().view(torch.uint8).numpy().tobytes())
            elif node[0] == "array":
                node[1] = _text(value.tobytes())
        return self.nodes


def reads_table(path: str) -> Undescribed:
    """The error for a module that needs a value which may be training data.

    The message names the variable without its keys, because these can be values of the data too.
    """
    dotted = re.sub(r"_(?:modules|buffers|parameters)\[(\w+)\]", r"\1", path)
    name = re.split(r"[\[(]|<(?!locals|lambda)", dotted)[0].rpartition(":")[2]
    return Undescribed(
        f"its forward reads {name}, which may contain training data and is not in the saved weights. To publish these "
        "values with the model, keep them with register_buffer(name, values.clone()), and train again"
    )


def is_numbers(value: Any) -> bool:
    """Whether a value is a list of numbers, or a matrix of such lists."""
    if type(value) not in (list, tuple) or not value:
        return False
    if all(isinstance(item, int | float | np.number) for item in value):
        return True
    return all(map(is_numbers, value)) and len({np.shape(item) for item in value}) == 1


@functools.cache
def _settings_of(kind: type) -> frozenset[str]:
    """The attributes that PyTorch's own constructors set. A detector reads some only if it finds an object."""
    names = {*vars(torch.nn.Module()), "_flat_weights"}
    for base in kind.__mro__:
        if base.__module__.startswith(_WITH_SETTINGS) and "__init__" in vars(base):
            names.update(python_code.names_in(vars(base)["__init__"].__code__, "STORE_ATTR"))
    return frozenset(names)


def _listed(items: Iterable[Any], path: str, write: Write) -> list[Term]:
    return [write(item, f"{path}[{at}]") for at, item in enumerate(items)]


def _text(data: bytes) -> str:
    return base64.b64encode(data).decode()
