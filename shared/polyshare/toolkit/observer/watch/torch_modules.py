"""Finds the PyTorch module that some saved weights belong to, and calls it as the training program did.

This runs in the program's process, after its end.
"""

from __future__ import annotations

from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.observer.notes import LiveAnswers
from polyshare.toolkit.observer.sample import Sample, few_rows
from polyshare.toolkit.observer.watch import rounding, session, torch_calls, torch_detectors
from polyshare.toolkit.observer.watch.torch_calls import Calls, ModuleNotes
from polyshare.toolkit.observer.watch.torch_internals import leaves, map_leaves
from polyshare.toolkit.pickles.blueprint import argument, made_up
from polyshare.toolkit.pickles.torch_weights import State, marks_of
from polyshare.toolkit.precision import arrays, pytorch


class Undescribed(Exception):
    """A module can't be described. The message is for the user."""


@dataclass(frozen=True)
class Called:
    """A module, and the notes that show its inputs."""

    module: torch.nn.Module
    notes: ModuleNotes

    @property
    def calls(self) -> Calls:
        """The calls in evaluation mode, or those in training mode if there are no others or these have more axes.

        An evaluation can pass single rows without a batch axis.
        """
        both = [self.notes.calls[trains] for trains in sorted(self.notes.calls)]
        return max(both, key=lambda calls: len(calls.shapes[0][0]))

    @property
    def dtypes(self) -> list[torch.dtype]:
        """The types of the translation's inputs, in which float32 replaces the half types."""
        return list(map(pytorch.widened_type, self.calls.dtypes))

    def check_rows(self) -> None:
        """Raises Undescribed if the module takes a whole batch as one sequence, or answers with its own boxes."""
        if self.notes.is_detector and self._detected(self.example(1)[0]) is None:
            raise Undescribed("it changes the answers of its detector: save the detector itself, and train again")
        has_bags = any(isinstance(part, torch.nn.EmbeddingBag) for part in self.module.modules())
        shapes = self.calls.shapes[0]
        if has_bags and any(len(shape) == 1 for shape in shapes) and len({shape[0] for shape in shapes}) > 1:
            raise Undescribed(
                "its EmbeddingBag takes offsets, and a translation needs one row for each answer: pad the texts to a "
                "matrix, set padding_idx, and train again"
            )

    def inputs(self) -> list[dict[str, Any]]:
        """The inputs as in signature.json. Axes whose sizes have varied together share a name."""
        if self.notes.is_detector:
            return torch_detectors.inputs(self.calls.shapes[0][0])
        ranks = list(map(len, self.calls.shapes[0]))
        shapes = [one for calls in self.notes.calls.values() for one in calls.shapes if list(map(len, one)) == ranks]
        free: dict[tuple[int, ...], str] = {}
        found = []
        for at, (name, dtype) in enumerate(zip(self.calls.names, self.dtypes, strict=True)):
            one: dict[str, Any] = {"name": name, "dtype": str(dtype).removeprefix("torch."), "shape": [None]}
            for sizes in zip(*(call[at][1:] for call in shapes), strict=True):
                different = sorted(set(sizes))
                if len(different) == 1:
                    one["shape"].append(sizes[0])
                    continue
                axis = free.setdefault(sizes, f"size_{len(free)}")
                one["shape"].append(axis)
                one.setdefault("sizes", {})[axis] = [different[len(different) // 2], different[0], different[-1]]
            found.append(one)
        return found

    def example(self, rows: int = 2, shapes: list[tuple[int, ...]] | None = None) -> list[torch.Tensor]:
        """Made-up inputs, by default with the shapes of the first call."""
        inputs = zip(shapes or self.calls.shapes[0], self.dtypes, self.calls.devices, strict=True)
        return [made_up((rows, *shape[1:]), dtype).to(device) for shape, dtype, device in inputs]

    def run(self, inputs: list[torch.Tensor]) -> list[torch.Tensor]:
        return run(self._ready(), self.calls.template, inputs)

    def _ready(self) -> torch.nn.Module:
        if torch_calls.device_of(self.module) != self.calls.module_device:  # Lightning ends with `cpu()`
            self.module.to(self.calls.module_device)
        self.module.eval()
        return self.module

    def _detected(self, image: torch.Tensor) -> list[torch.Tensor] | None:
        with pytorch.in_float32():
            return torch_detectors.answer(self._ready(), image)

    def answered(self) -> list[LiveAnswers]:
        """The answers of the module's present weights to some rows that it has received."""
        found = []
        for trains, calls in sorted(self.notes.calls.items()):
            with session.asking_live_model():  # it can fail for another size of the batch
                inputs = few_rows(calls.samples(), sum(one.numel() for one in self.module.parameters()))
                found.append(self._answered(inputs, calls, is_of_training=trains))
        return found

    def _answered(self, inputs: list[Sample], calls: Calls, *, is_of_training: bool) -> LiveAnswers:
        """The answers in the precision of these calls, with their rounding."""
        if self.notes.is_detector:
            first = inputs[0].take(np.arange(1))
            (image,) = self._tensors([first.as_array()], self.dtypes)
            return LiveAnswers([first], _arrays(self._detected(image) or []), "forward", is_of_training)
        rows = [one.as_array() for one in inputs]
        wide = [_arrays(self.run(self._tensors(rows, self.dtypes)))]
        answered = LiveAnswers(inputs, wide[0], "forward", is_of_training)
        half_type = pytorch.half_type(calls.dtypes)
        if half_type:  # the translation gets the rows before their rounding
            moved = [arrays.moved(one, half_type) for one in rows]
            wide.append(_arrays(self.run(self._tensors(moved, self.dtypes))))
        autocast = calls.autocast
        if half_type and not pytorch.half_type(weight.dtype for weight in self.module.parameters()):
            autocast = getattr(torch, half_type)  # the program may have widened the weights before it saved them
        block = torch.autocast(calls.module_device.type, autocast) if autocast else nullcontext()
        with suppress(RuntimeError):  # the program may have cast the weights to a half type after these calls
            with block, pytorch.NotedTypes() as noted:
                own = _call(self.module, self.calls.template, self._tensors(rows, calls.dtypes))
            if computed_in := pytorch.half_type(noted.dtypes):
                answered, half_type = replace(answered, outputs=_arrays(own)), computed_in
        return rounding.measured(answered, half_type, wide) if half_type else answered

    def _tensors(self, rows: list[np.ndarray], dtypes: list[torch.dtype]) -> list[torch.Tensor]:
        kinds = zip(rows, self.calls.devices, dtypes, strict=True)
        return [torch.tensor(one).to(device, dtype) for one, device, dtype in kinds]


def run(module: torch.nn.Module, template: Any, inputs: list[torch.Tensor]) -> list[torch.Tensor]:
    """Call a module in float32. `template` has its arguments, as for polyshare.toolkit.pickles.blueprint.argument."""
    with pytorch.in_float32():
        return _call(module, template, inputs)


def _call(module: torch.nn.Module, template: Any, inputs: list[torch.Tensor]) -> list[torch.Tensor]:
    waiting = (one.clone() for one in inputs)
    args, kwargs = map_leaves(lambda leaf: argument(leaf, waiting), template)
    return tensors_in(module(*args, **kwargs))


def _arrays(outputs: list[torch.Tensor]) -> list[np.ndarray]:
    return [pytorch.widened(one).cpu().numpy() for one in outputs]


def tensors_in(values: object) -> list[torch.Tensor]:
    return [leaf for leaf in leaves(values) if isinstance(leaf, torch.Tensor) and leaf.ndim]


def are_close(first: list[torch.Tensor], second: list[torch.Tensor]) -> bool:
    """Whether two lists of tensors are nearly equal. `torch.testing` can't be imported while Python exits."""
    if [(one.shape, one.dtype) for one in first] != [(one.shape, one.dtype) for one in second]:
        return False
    pairs = zip(first, second, strict=True)
    return all(torch.allclose(one.cpu(), other.cpu(), rtol=1e-4, atol=1e-5, equal_nan=True) for one, other in pairs)


def owner(state: State) -> tuple[torch.nn.Module, int]:
    """The module that had these weights, and the time at which it had them, or 0 if unknown. Raises Undescribed."""
    fitting = [(module, notes) for module, notes in _known() if names_in(module, state)]
    marks = marks_of(state.values()) if fitting else frozenset()
    taken = [(module, order) for module, notes in fitting for own, order in notes.marks.items() if own <= marks]
    if taken:
        return max(taken, key=lambda pair: pair[1])
    for module, _ in fitting:
        if len(fitting) == 1 or marks_of(module.parameters()) <= marks:
            return module, 0
    raise Undescribed


def names_in(module: torch.nn.Module, state: State) -> dict[str, str]:
    """For each of a module's tensors in `state`, its name there; empty if the state is not of such a module.

    The names in the state can have a common prefix, and the state can lack frozen weights.
    """
    own = module.state_dict(keep_vars=True)
    first = next(iter(state))
    for prefix in (first.removesuffix(name) for name in own if first.endswith(name)):
        names = {saved.removeprefix(prefix): saved for saved in state}
        if all(name in own and own[name].shape == state[saved].shape for name, saved in names.items()):
            covered = {id(own[name]) for name in names}
            if all(id(one) in covered for one in module.parameters() if one.requires_grad):
                return names
    return {}


def load(module: torch.nn.Module, state: State) -> dict[int, str]:
    """Give a module the saved weights. Returns the name in `state` for the id of each of its tensors."""
    whole = next(outer for outer, _ in _known() if module in outer.modules() and names_in(outer, state))
    own = whole.state_dict(keep_vars=True)
    names = names_in(whole, state)
    with torch.inference_mode():
        for name, saved in names.items():
            own[name].copy_(state[saved])
    return {id(own[name]): saved for name, saved in names.items()}


def called(module: torch.nn.Module) -> Called:
    """A module with the notes that show how to call it. Raises Undescribed.

    If the program never called this module, the calls of a copy, a part or a wrapper serve instead.
    """
    others = [Called(other, notes) for other, notes in _known() if notes.calls]
    for other in others:
        if other.module is module:
            return other
    for other in others:
        if type(other.module) is type(module) and repr(other.module) == repr(module):
            return Called(module, other.notes)
    for other in others:
        borrowed = Called(module, other.notes)
        if _passes_on(borrowed, other.module) or _passes_on(other, module):
            return borrowed
    for other in others:  # such as the network of a LightningModule without `forward`
        if set(other.module.parameters()) == set(module.parameters()):
            return other
    raise Undescribed(f"the program never called {type(module).__name__} as a whole, so its inputs are unknown")


def _known() -> list[tuple[torch.nn.Module, ModuleNotes]]:
    return [(module, notes) for module, notes in torch_calls.seen.items() if notes.has_weights]


def _passes_on(outer: Called, inner: torch.nn.Module) -> bool:
    """Whether a module passes its inputs unchanged to one of its parts."""
    if inner not in outer.module.modules():
        return False
    passed = []
    example = outer.example()
    hook = inner.register_forward_pre_hook(lambda _, *given: passed.append(tensors_in(given)), with_kwargs=True)
    with hook, suppress(Exception):
        outer.run(example)
        return are_close(passed[0], example)
    return False
