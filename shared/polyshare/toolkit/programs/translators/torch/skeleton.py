"""Rebuilds a PyTorch module from its skeleton and the registered weights. This runs user code, so use a sandbox.

A skeleton is the module's structure without its weights, which the observer recorded during the training. The
description's `skeleton` names its file: a blueprint (polyshare.toolkit.pickles.blueprint), or a pickle
(see the package `earlier`).
"""

from __future__ import annotations

import json
import marshal
import sys
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path
from types import CodeType
from typing import Any

import numpy as np
import torch
from torch.utils import _pytree as pytree

from polyshare.toolkit.pickles import blueprint, foreign_code
from polyshare.toolkit.pickles.torch_weights import State, marks_of
from polyshare.toolkit.precision import pytorch
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import training_source
from polyshare.toolkit.programs.translators.torch.earlier import pickled_skeleton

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
        content = _of_blueprint(path, state) if path.suffix == ".json" else pickled_skeleton.read(path, state, _WAY_OUT)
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


def _with_batch_second(called: TemplateCall, inputs: list[tuple[list[int], torch.dtype]]) -> list[int]:
    def answers(rows: int) -> Any:
        return called(*(blueprint.made_up([rows, *shape[1:]], dtype) for shape, dtype in inputs))

    pairs = enumerate(zip(answers(2), answers(3), strict=True))
    return [at for at, (two, three) in pairs if (two.shape[1:2], three.shape[1:2]) == ((2,), (3,))]


def _is_this_python(version: Sequence[int]) -> bool:
    return tuple(version) == sys.version_info[:2]


def _from_source(marshalled: bytes) -> CodeType:
    return foreign_code.recompiled(foreign_code.origin_of(marshalled), training_source.FOLDER)


def _check(called: TemplateCall, content: dict[str, Any]) -> None:
    """Raises ValueError unless the module answers as it did at the end of its training."""
    inputs = [blueprint.made_up(shape, dtype) for shape, dtype in content["inputs"]]
    for answer, recorded in zip(called(*inputs), content["answers"], strict=True):
        margin = _TOLERANCE * np.nan_to_num(np.abs(recorded), posinf=0).max(initial=0)
        if not np.allclose(answer.flatten()[: len(recorded)].tolist(), recorded, atol=margin, equal_nan=True):
            raise ValueError("it answers differently than in its training, as with random numbers or other packages")
