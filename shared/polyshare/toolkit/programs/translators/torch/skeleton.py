"""Rebuilds a PyTorch module from its skeleton and the registered weights. This runs user code, so use a sandbox.

A skeleton is the module's structure without its weights, which the observer recorded during the training. The
description's `skeleton` names its file: a blueprint (polyshare.toolkit.pickles.blueprint), or a pickle in a model of
release 0.6.0.
"""

from __future__ import annotations

import json
import marshal
import pickle
import sys
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import CodeType
from typing import IO, Any

import numpy as np
import torch
from torch.utils import _pytree as pytree

from polyshare.toolkit.pickles import blueprint, foreign_code
from polyshare.toolkit.pickles.torch_weights import State, marks_of
from polyshare.toolkit.precision import pytorch
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import training_source

_WAY_OUT = 'Describe the model with "source", "class" and "arguments", and translate it with --signature'
_TOLERANCE = 5e-3  # a GPU may have given the recorded answers


class TemplateCall(torch.nn.Module):
    """Calls a module as its training did. `template` has its arguments, as for `blueprint.argument`."""

    def __init__(self, module: torch.nn.Module, template: Any) -> None:
        super().__init__()
        self.module = module
        self.template = template
        self.swapped: list[int] = []  # the outputs whose batch is their second axis

    def forward(self, *values: torch.Tensor) -> list[torch.Tensor]:
        waiting = iter(values)
        args, kwargs = pytree.tree_map(lambda leaf: blueprint.argument(leaf, waiting), self.template)
        leaves = pytree.tree_leaves(self.module(*args, **kwargs))
        outputs = [leaf for leaf in leaves if isinstance(leaf, torch.Tensor) and leaf.ndim]
        return [output.transpose(0, 1) if at in self.swapped else output for at, output in enumerate(outputs)]


def build(path: Path, state: State) -> TemplateCall:
    """Build the module from the skeleton at `path`, with the weights in `state`. Raises Unsupported.

    If these are the weights with which answers were recorded, the module must repeat those answers.
    """
    try:
        content = _of_blueprint(path, state) if path.suffix == ".json" else _of_pickle(path, state)
        called = TemplateCall(content["module"], content["template"])
        was_probed_in_float16 = any(dtype == torch.float16 for _, dtype in content["inputs"])
        with nullcontext() if was_probed_in_float16 else pytorch.in_float32():
            is_recorded_checkpoint = content["marks"] == sorted(marks_of(state.values()))
            if is_recorded_checkpoint and content["answers"]:
                _check(called, content)
            if any(leaf is blueprint.BATCH_SECOND for leaf in pytree.tree_leaves(called.template)):
                called.swapped = _with_batch_second(called, content["inputs"])
    except Exception as error:  # the user's code can raise anything
        raise Unsupported(f"the observed module can't be built: {type(error).__name__}: {error}. {_WAY_OUT}") from error
    return called


def _of_blueprint(path: Path, state: State) -> dict[str, Any]:
    content = json.loads(path.read_bytes())
    load = marshal.loads if _is_this_python(content["python"]) else _from_source
    module, *template = blueprint.BlueprintBuilder(content["nodes"], state, load).build([0])
    inputs = [(shape, getattr(torch, dtype)) for shape, dtype in content["inputs"]]
    return {**content, "module": module, "template": template, "inputs": inputs}


def _of_pickle(path: Path, state: State) -> dict[str, Any]:
    with path.open("rb") as file:
        python = pickle.load(file)
        return _Unpickler(file, state, is_foreign=not _is_this_python(python)).load()


def _with_batch_second(called: TemplateCall, inputs: list[tuple[list[int], torch.dtype]]) -> list[int]:
    def answers(rows: int) -> Any:
        return called(*(blueprint.made_up([rows, *shape[1:]], dtype) for shape, dtype in inputs))

    pairs = enumerate(zip(answers(2), answers(3), strict=True))
    return [at for at, (two, three) in pairs if (two.shape[1:2], three.shape[1:2]) == ((2,), (3,))]


def _is_this_python(version: Sequence[int]) -> bool:
    return tuple(version) == sys.version_info[:2]


def _from_source(marshalled: bytes) -> CodeType:
    return foreign_code.recompiled(foreign_code.origin_of(marshalled), training_source.FOLDER)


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


def _check(called: TemplateCall, content: dict[str, Any]) -> None:
    """Raises ValueError unless the module answers as it did at the end of its training."""
    inputs = [blueprint.made_up(shape, dtype) for shape, dtype in content["inputs"]]
    for answer, recorded in zip(called(*inputs), content["answers"], strict=True):
        margin = _TOLERANCE * np.nan_to_num(np.abs(recorded), posinf=0).max(initial=0)
        if not np.allclose(answer.flatten()[: len(recorded)].tolist(), recorded, atol=margin, equal_nan=True):
            raise ValueError("it answers differently than in its training, as with random numbers or other packages")


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: IO[bytes], state: State, *, is_foreign: bool) -> None:
        super().__init__(file)
        self._is_foreign = is_foreign
        self._state = state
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
                return _unused(name)
            case "value", value:
                return value
        raise pickle.UnpicklingError("it is from a later release")


def _unused(name: str) -> Callable[..., None]:
    def refuse(*_: object, **__: object) -> None:
        raise Unsupported(f"the model calls {name} only for some inputs, so that was not observed. {_WAY_OUT}")

    return refuse
