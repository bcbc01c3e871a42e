"""Reads the weights in a file of PyTorch, without running the file's code and without needing its classes."""

from __future__ import annotations

import pickle
import re
from collections.abc import Iterable
from pathlib import Path
from types import SimpleNamespace
from typing import Any, ClassVar

import torch

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.pickles.nested import walk

State = dict[str, torch.Tensor]
_NEEDED = re.compile(
    r"collections\.OrderedDict|torch\.(Size|Tensor|device)|torch\._utils\._rebuild_(tensor|parameter)(_v\d|_with_state)?"
    r"|torch\._tensor\._rebuild_from_type_v2|(builtins|__builtin__)\.set"
)


def read(path: Path) -> Any:
    """The content of a file of torch.save or safetensors. Objects of other classes become inert placeholders."""
    saved_as = format_of(path)
    if saved_as is Format.SAFETENSORS:
        from safetensors.torch import load_file

        return load_file(path)
    reader = SimpleNamespace(__name__=__name__, Unpickler=_Unpickler, load=lambda file, **_: _Unpickler(file).load())
    return torch.load(path, "cpu", reader, weights_only=False, mmap=saved_as is Format.TORCH_SAVE)


def states(content: Any) -> dict[tuple[str | int, ...], State]:
    """The state dicts and the modules in a file's content, each by the keys that lead to it."""
    found = {}
    for key, part in walk(content):
        values = _of_module(part) if is_module(part) else part
        if isinstance(values, dict) and (state := _tensors(values)):
            found[key] = state
    return found


def marks_of(tensors: Iterable[torch.Tensor]) -> frozenset[float]:
    """The last number of each tensor. These tell the weights of different modules and epochs apart."""
    return frozenset(float(one.detach()[(-1,) * one.ndim]) for one in tensors if one.numel())


def is_module(part: Any) -> bool:
    return isinstance(part, _Placeholder) and "_parameters" in part.attributes


def _tensors(values: dict[Any, Any]) -> State:
    tensors = {name: one for name, one in values.items() if isinstance(name, str) and isinstance(one, torch.Tensor)}
    # A state dict is not copied, because an attribute of it has its layers' versions.
    return values if len(tensors) == len(values) else tensors


def _of_module(module: _Placeholder) -> dict[str, Any]:
    own = module.attributes
    unsaved = own.get("_non_persistent_buffers_set", ())
    state = {name: one for name, one in (own["_parameters"] | own["_buffers"]).items() if name not in unsaved}
    for prefix, child in own["_modules"].items():
        if is_module(child):
            state |= {f"{prefix}.{name}": one for name, one in _of_module(child).items()}
    return state


class _Placeholder(dict[Any, Any]):
    """Replaces an object of any class. It accepts every operation of a pickle, and runs none of the class's code."""

    attributes: dict[str, Any] = {}
    __hash__: ClassVar[Any] = object.__hash__

    def __init__(self, /, *_: object, **__: object) -> None: ...

    def __call__(self, *_: object) -> _Placeholder:
        return _Placeholder()

    def __setstate__(self, state: object) -> None:
        if isinstance(state, dict):
            self.attributes = state

    def append(self, _: object) -> None: ...

    add = extend = append


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        is_dtype = module == "torch" and isinstance(vars(torch).get(name), torch.dtype)
        if is_dtype or _NEEDED.fullmatch(f"{module}.{name}"):
            return super().find_class(module, name)
        return _Placeholder
