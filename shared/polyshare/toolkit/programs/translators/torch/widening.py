"""Makes a loaded module of half precision compute in float32 (polyshare.toolkit.precision)."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import torch

from polyshare.toolkit.precision import pytorch

Function = Callable[..., list[torch.Tensor]]


class Widened(torch.nn.Module):
    def __init__(self, function: Function) -> None:
        super().__init__()
        self.function = function

    def forward(self, *values: torch.Tensor) -> list[torch.Tensor]:
        with pytorch.in_float32():
            return self.function(*values)


def widened(module: torch.nn.Module, example: Sequence[torch.Tensor]) -> tuple[torch.nn.Module, str]:
    """The module in float32, and the 16-bit float type that it used. A module that uses none stays as it is."""
    weights = [tensor.dtype for tensor in (*module.parameters(), *module.buffers())]
    pytorch.widen_weights(module)
    has_run = True
    with pytorch.NotedTypes() as noted:
        try:
            module(*example)
        except Exception:  # such as after its own cast to a half type. Any other error occurs again
            has_run = False
    half_type = pytorch.half_type([*weights, *noted.dtypes])
    return (module if has_run and not half_type else Widened(module)), half_type
