"""The private names of PyTorch that the observer uses.

The lock of trainer-torch pins the version, but a user's requirements can replace it. If a name is missing there, the
observer notes nothing about the call, and the program runs on.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

import torch

_WRAPPERS = {"DataParallel": "module", "DistributedDataParallel": "module", "OptimizedModule": "_orig_mod"}
_SCALINGS = ("MulBackward", "DivBackward")  # of a loss, by a GradScaler or for several batches
_OF_DIFFERENCES = ("PowBackward0", "AbsBackward", "LinalgVectorNormBackward")
_LAST_STEPS = 16


def unwrapped(module: torch.nn.Module) -> torch.nn.Module:
    """The program's own module, inside the wrappers of `torch.compile` and of parallel training."""
    while inner := _WRAPPERS.get(type(module).__name__):
        module = getattr(module, inner)
    return module


def is_wrapped_by_compiler(caller: FrameType) -> bool:
    """Whether `torch.compile` takes a module's method in order to compile it. It must get the original."""
    is_compiler = caller.f_globals.get("__name__", "").startswith("torch._dynamo")
    return is_compiler and caller.f_code.co_name != "__call__"


def is_fake(tensor: torch.Tensor) -> bool:
    """Whether an exporter made this tensor, which has no values."""
    return type(tensor).__module__.startswith("torch._")


def leaves(tree: object) -> list[Any]:
    """The values in nested containers."""
    return list(_pytree().tree_leaves(tree))


def map_leaves(change: Callable[[Any], object], tree: object) -> Any:
    """The same containers, with `change(value)` in place of each value."""
    return _pytree().tree_map(change, tree)


def map_leaves_with_path(change: Callable[[Any, Any], object], tree: object) -> Any:
    """The same containers, with `change(keys, value)` in place of each value."""
    return _pytree().tree_map_with_path(change, tree)


def _pytree() -> Any:
    """PyTorch's private pytree module. Only it knows the containers that libraries such as transformers register."""
    from torch.utils import _pytree

    return _pytree


def operands_of(loss: torch.Tensor) -> tuple[object, list[torch.Tensor]]:
    """The autograd node of a loss such as mse_loss, and a list with its answers and targets, or an empty list.

    The attributes have the names from PyTorch's notes on autograd.
    """
    node: Any = loss.grad_fn
    while type(node).__name__.startswith(_SCALINGS) and len(inputs := _inputs_of(node)) == 1:
        (node,) = inputs
    return node, [node._saved_self, node._saved_target] if hasattr(node, "_saved_target") else []


def compared_in(loss: torch.Tensor) -> Iterator[tuple[torch.Tensor, bool]]:
    """Yield the tensors that the last steps of a loss compare, each with a flag.

    The flag is false for the targets of a built-in loss, and true for a difference in a hand-written loss.
    """
    nodes: list[Any] = [loss.grad_fn]
    for node in itertools.islice(nodes, _LAST_STEPS):
        if hasattr(type(node), "_saved_target"):
            yield node._saved_target, False
        elif type(node).__name__.startswith(_OF_DIFFERENCES):
            yield node._saved_self, True
        else:
            nodes += _inputs_of(node)


def _inputs_of(node: Any) -> list[Any]:
    return [earlier for earlier, _ in node.next_functions if earlier is not None]
