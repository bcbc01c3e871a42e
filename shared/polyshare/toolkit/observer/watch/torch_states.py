"""Recognises the state of a recurrent layer among a module's arguments. Its first axis is the layer, not the batch."""

from __future__ import annotations

from collections.abc import Sequence

import torch


def with_batch_second(module: torch.nn.Module, arguments: Sequence[object]) -> set[int]:
    """The ids of the arguments whose second axis is the batch: the states, and the series unless it is batch-first."""
    tensors = [one for one in arguments if isinstance(one, torch.Tensor) and one.ndim > 1]
    if len(tensors) < 2:
        return set()
    series, *others = tensors
    layers = [one for one in module.modules() if isinstance(one, torch.nn.RNNBase)]
    states = [one for one in others if any(_is_state(one, layer) for layer in layers)]
    if not states:
        return set()
    axes = [axis for axis in (0, 1) if series.shape[axis] == states[0].shape[1]]
    if not axes:
        return set()
    has_batch_first = axes == [0] or (len(axes) == 2 and layers[0].batch_first)
    return set(map(id, states if has_batch_first else [series, *states]))


def _is_state(tensor: torch.Tensor, layer: torch.nn.RNNBase) -> bool:
    depth = layer.num_layers * (2 if layer.bidirectional else 1)
    return tensor.ndim == 3 and len(tensor) == depth and tensor.shape[2] in (layer.hidden_size, layer.proj_size)
