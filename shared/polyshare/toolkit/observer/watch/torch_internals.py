"""The private names of PyTorch that the observer uses.

The lock of trainer-torch pins the version, but a user's requirements can replace it. If a name is missing there, the
observer notes nothing about the call, and the program runs on.
"""

from __future__ import annotations

from collections.abc import Callable
from types import FrameType
from typing import Any

import torch

_WRAPPERS = {"DataParallel": "module", "DistributedDataParallel": "module", "OptimizedModule": "_orig_mod"}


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
    """Only this module knows the containers that libraries register with PyTorch, such as those of transformers."""
    from torch.utils import _pytree

    return _pytree


def operands_of(loss: torch.Tensor) -> list[torch.Tensor]:
    """The answers and the targets of a loss such as mse_loss, by the names in PyTorch's notes on autograd."""
    node: Any = loss.grad_fn
    return [node._saved_self, node._saved_target] if hasattr(node, "_saved_target") else []
