"""Notes the arguments and random states with which a training program constructs its PyTorch modules.

`blueprint.rehearsal` repeats the constructions without data, to show that a module's constants contain none.
"""

from __future__ import annotations

import inspect
from collections import deque
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch

_MAX_KEPT = 256
_MAX_ITEMS = 256  # of a container among the arguments


@dataclass(frozen=True)
class Construction:
    kind: type
    arguments: dict[str, Any]
    torch_generator: torch.Tensor
    numpy_generator: Any

    def restore_generators(self) -> None:
        torch.set_rng_state(self.torch_generator)
        np.random.set_state(self.numpy_generator)


recent: deque[Construction] = deque(maxlen=_MAX_KEPT)


def note(module: torch.nn.Module, /, *_: object, **__: object) -> None:
    """A hook for `Module.__init__`. The arguments are in the frame of the subclass's constructor."""
    kind: Any = type(module)
    if kind.__module__.startswith("torch."):
        return
    frame = inspect.currentframe()
    while frame and frame.f_code is not kind.__init__.__code__:
        frame = frame.f_back
    if frame:
        found = inspect.getargvalues(frame)
        arguments = {name: found.locals[name] for name in found.args[1:]}
        arguments |= found.locals.get(found.keywords or "", {})
        recent.append(Construction(kind, _light(arguments), torch.get_rng_state(), np.random.get_state()))


def _light(value: Any) -> Any:
    """An argument without its arrays and modules, whose memory the program may need again."""
    if isinstance(value, torch.Tensor):
        return torch.empty_like(value, device="meta")
    if isinstance(value, np.ndarray):
        return np.broadcast_to(np.zeros((), value.dtype), value.shape)
    if type(value) not in (list, tuple, dict):
        return None if isinstance(value, torch.nn.Module) else value
    if len(value) > _MAX_ITEMS:
        return range(len(value))
    if isinstance(value, dict):
        return {name: _light(item) for name, item in value.items()}
    return type(value)(map(_light, value))
