"""Reads a module's skeleton from a pickle, as release 0.6.0 stored it. This runs user code, so use a sandbox."""

from __future__ import annotations

import pickle
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO, Any

import torch

from polyshare.toolkit.pickles import blueprint, foreign_code
from polyshare.toolkit.pickles.torch_weights import State
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import training_source


def read(path: Path, state: State, way_out: str) -> dict[str, Any]:
    """The same fields as a built blueprint has. `way_out` is the advice if the module calls code that is missing."""
    with path.open("rb") as file:
        python = pickle.load(file)
        return _Unpickler(file, state, way_out, is_foreign=tuple(python) != sys.version_info[:2]).load()


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: IO[bytes], state: State, way_out: str, *, is_foreign: bool) -> None:
        super().__init__(file)
        self._is_foreign = is_foreign
        self._state = state
        self._way_out = way_out
        self._weights: State = {}  # tied layers share theirs

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if self._is_foreign and name == "_builtin_type":  # cloudpickle's way to name CodeType
            return lambda kind: _pickled_origin if kind == "CodeType" else found(kind)
        if self._is_foreign and name == "_make_function":
            return partial(_pickled_function, found)
        return found

    def persistent_load(self, reference: Any) -> Any:
        match reference:
            case "weight", name, dtype, is_parameter:
                if name not in self._weights:
                    self._weights[name] = blueprint.as_tensor(self._state[name].to(dtype, copy=True), is_parameter)
                return self._weights[name]
            case "constant", data, shape, dtype, is_parameter:
                return blueprint.as_tensor(blueprint.from_bytes(data, shape, dtype), is_parameter)
            case ("device",):
                return torch.device("cpu")
            case "unused", name:
                return _unused(name, self._way_out)
            case "value", value:
                return value
        raise pickle.UnpicklingError("it is from a later release")


def _unused(name: str, way_out: str) -> Callable[..., None]:
    def refuse(*_: object, **__: object) -> None:
        raise Unsupported(f"the model calls {name} only for some inputs, so that was not observed. {way_out}")

    return refuse


def _pickled_origin(*fields: Any) -> foreign_code.Definition:
    """Replaces CodeType in a pickle of another Python version: returns where the function is defined, not its code."""
    names, _variables, file, name, _qualified, line = fields[8:14]
    return foreign_code.Definition(file, name, line, frozenset(names))


def _pickled_function(make: Callable[..., Any], origin: foreign_code.Definition, variables: Any, *rest: Any) -> Any:
    """Build a pickled function from its recompiled source.

    cloudpickle hides the file of a function's code. The function's global variables name the file, except in the main
    module. In that case, all files of the source are searched.
    """
    source = training_source.FOLDER
    found = []
    for file in [variables["__file__"]] if "__file__" in variables else map(str, source.rglob("*.py")):
        with suppress(ValueError, SyntaxError):  # the function is in another file
            found.append(foreign_code.recompiled(replace(origin, file=file), source))
    if len({(code.co_code, code.co_consts, code.co_names) for code in found}) != 1:
        function = f"{origin.name} in line {origin.line}"
        raise ValueError(f"it was trained with another Python, and its source has no unique function {function}")
    return make(found[0], variables, *rest)
