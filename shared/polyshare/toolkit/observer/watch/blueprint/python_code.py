"""Inspects the functions and classes of a user's training program, so that they can be serialised with its model."""

from __future__ import annotations

import dis
import functools
import marshal
import os
import sys
from collections.abc import Container
from contextlib import suppress
from types import BuiltinFunctionType, CodeType, FunctionType, MemberDescriptorType, ModuleType
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.observer.watch import session

_BY_METACLASSES = ("_abc_impl", "_backward_cls")  # a class gets these again when it is built
_NAMED = (type, FunctionType, BuiltinFunctionType, np.ufunc, type(np.mean), type(functools.cache(len)))


def import_name(value: Any) -> str:
    """The name under which a translator can import a part of a library; empty for other values."""
    if value is Ellipsis:
        return "builtins:Ellipsis"
    if isinstance(value, torch.dtype | torch.memory_format):
        return str(value).replace(".", ":")
    if isinstance(value, ModuleType):
        return "" if is_own(value) else f"{value.__name__}:"
    module = sys.modules.get(getattr(value, "__module__", "")) if isinstance(value, _NAMED) else None
    if module is None or is_own(module):
        return ""
    for name in (value.__name__, getattr(value, "__qualname__", "")):
        with suppress(AttributeError):
            if functools.reduce(getattr, name.split("."), module) is value:
                return f"{module.__name__}:{name}"
    return ""


def is_own(module: ModuleType) -> bool:
    """Whether a module of Python belongs to the program."""
    variables = object.__getattribute__(module, "__dict__")  # a lazy module would load
    if variables.get("__name__") in ("__main__", "__mp_main__"):
        return True
    if file := variables.get("__file__"):
        return session.is_source(file)
    return any(session.is_source(f"{folder}/__init__.py") for folder in variables.get("__path__", ()))


def is_unused(function: FunctionType, executed: Container[CodeType]) -> bool:
    """Whether it is a function of the source that no prediction needs, such as a training step."""
    is_protocol = function.__name__.startswith("__") and function.__name__ != "__init__"
    return not is_protocol and function.__code__ not in executed and session.is_source(function.__code__.co_filename)


def compiled(function: FunctionType) -> bytes:
    """A function's code, with the same bytes in each run and in each sandbox."""
    return marshal.dumps(_relocated(function.__code__), 2)  # later marshal formats depend on reference counts


def _relocated(code: CodeType) -> CodeType:
    file = code.co_filename.replace(os.environ["SM_MODULE_DIR"], "/opt/ml/code")
    constants = tuple(_relocated(one) if isinstance(one, CodeType) else one for one in code.co_consts)
    return code.replace(
        co_filename=file.removeprefix(os.environ.get("POLYSHARE_SANDBOX_ROOT", "")), co_consts=constants
    )


def members(kind: type) -> dict[str, Any]:
    """The methods and variables of a class, without Python's own bookkeeping."""
    found = {}
    for name, value in vars(kind).items():
        is_bookkeeping = name.startswith("__") and not isinstance(value, FunctionType | staticmethod)
        if not (is_bookkeeping or name in _BY_METACLASSES or isinstance(value, MemberDescriptorType)):
            found[name] = property(value.func) if isinstance(value, functools.cached_property) else value
    return found


def globals_of(function: FunctionType) -> dict[str, Any]:
    names = names_in(function.__code__, "LOAD_GLOBAL")
    return {name: function.__globals__[name] for name in names if name in function.__globals__}


def closure_of(function: FunctionType) -> dict[str, Any]:
    found = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the variable was deleted
            found[name] = cell.cell_contents
    return found


def submodules(function: FunctionType) -> list[str]:
    """The modules that a function reaches through their packages, as in `torch.utils.checkpoint`."""
    attributes = names_in(function.__code__, "LOAD_ATTR")
    modules = [one for one in globals_of(function).values() if isinstance(one, ModuleType)]
    found = [module.__name__ for module in modules if not is_own(module)]
    for package in found:  # the list grows meanwhile
        found += [f"{package}.{name}" for name in attributes if f"{package}.{name}" in sys.modules]
    return found


@functools.cache
def names_in(code: CodeType, operation: str) -> list[str]:
    """The names that one kind of instruction uses in a function, and in those inside it."""
    names = {one.argval for one in dis.get_instructions(code) if one.opname == operation}
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            names.update(names_in(inner, operation))
    return sorted(names)
