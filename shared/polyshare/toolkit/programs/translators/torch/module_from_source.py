"""Builds a PyTorch module from a user's source file and state dict. This runs the source, so use a sandbox."""

from __future__ import annotations

import importlib.util
import random
import sys
from pathlib import Path
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import purity, training_source


def build(
    folder: Path, source: str, kind: str, arguments: dict[str, Any], state: dict[str, torch.Tensor]
) -> torch.nn.Module:
    """The module with the weights in `state`. Each call imports the source again, with new random seeds."""
    for seed in (torch.seed, random.seed, np.random.seed):
        seed()
    for name in purity.sources(folder):
        del sys.modules[name]
    made = _class(folder, source, kind)
    try:
        module: torch.nn.Module = made(**arguments)
    except TypeError as error:
        raise harness.Unsupported(
            f'{kind} can\'t be made with "arguments": {arguments} of signature.json: {error}'
        ) from error
    try:
        module.load_state_dict(_without_prefix(state, module), assign=True)  # keeps the precision of the state
    except RuntimeError as error:
        raise harness.Unsupported(f"the state dict does not fit {kind} of {source}: {error}") from error
    return module.eval()


def _without_prefix(state: dict[str, torch.Tensor], module: torch.nn.Module) -> dict[str, torch.Tensor]:
    """The state without the prefix that DataParallel, torch.compile or Lightning put before the weights' names."""
    prefix = next(iter(state)).partition(".")[0] + "."
    stripped = {name.removeprefix(prefix): one for name, one in state.items()}
    return stripped if stripped.keys() == module.state_dict().keys() else state


def _class(folder: Path, source: str, name: str) -> Any:
    if folder == training_source.FOLDER:
        if callable(made := training_source.definition(name, source)):
            return made
        raise harness.Unsupported(f'{source} has no class or function {name!r}: correct "class" in the signature')
    path = folder / source
    if ".." in Path(source).parts or not path.is_file():
        raise harness.Unsupported(f'signature.json names the "source" {source!r}, which is not there')
    sys.path.insert(0, str(path.parent))  # it may import its neighbours
    spec = importlib.util.spec_from_file_location(path.stem, path)
    if spec is None or spec.loader is None:
        raise harness.Unsupported(f"the source {source!r} is not a Python file")
    code = importlib.util.module_from_spec(spec)
    sys.modules[path.stem] = code
    spec.loader.exec_module(code)
    made = getattr(code, name, None)
    if not (isinstance(made, type) and issubclass(made, torch.nn.Module)):
        raise harness.Unsupported(f'{source} has no torch.nn.Module {name!r}: name it as "class" in signature.json')
    return made
