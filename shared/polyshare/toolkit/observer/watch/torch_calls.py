"""Notes the PyTorch modules that a user's training program calls or saves, and samples their inputs and targets.

PyTorch's hooks don't serve here. Those of a module are pickled with it. The global ones slow every layer down, and
change the files of TorchScript.
"""

from __future__ import annotations

import inspect
import operator
import sys
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any

import torch

from polyshare.toolkit.observer.notes import InputSamples
from polyshare.toolkit.observer.sample import MAX_WIDTH, Sample, most_rows, most_whole_rows, positions
from polyshare.toolkit.observer.watch import hooks, saving, torch_constructions, torch_detectors, torch_states
from polyshare.toolkit.observer.watch.torch_internals import (
    compared_in,
    is_fake,
    is_wrapped_by_compiler,
    leaves,
    map_leaves_with_path,
    operands_of,
    unwrapped,
)
from polyshare.toolkit.pickles.blueprint import BATCH_SECOND
from polyshare.toolkit.pickles.torch_weights import marks_of
from polyshare.toolkit.precision import pytorch

_MAX_BATCHES = 500  # for the training, and again for the evaluation
_WHOLE_BATCHES = 2  # batches that keep some wide rows in full; the first batch can be made up
_MAX_TOKEN_ROWS = 512
_MAX_KEPT_BYTES, _MAX_KEPT = 256 * 1024 * 1024, 64  # of modules that the program may have dropped, besides the newest
_MAX_OUTPUT = 2**22  # values of a batch that are compared with those of its loss
_HALF_ROUNDING = 1e-2  # relative
_MARKED_TENSORS = 4  # at each end of a module, whose last numbers (*marks*) identify a state of its weights
_DISTANCES = ("mse", "l1", "smoothl1", "huber")  # the losses that give a model the units of its targets
_LABELS = ("labels", "label", "targets", "target", "y")  # optional arguments that make a module return its loss


@dataclass
class Calls:
    """The calls of a module for one purpose, with the same arguments apart from their tensors."""

    # The call's (args, kwargs), from which polyshare.toolkit.pickles.blueprint repeats it. `...` stands for a tensor,
    # BATCH_SECOND for a tensor whose second axis is the batch, and None for a value that was not kept.
    template: Any
    names: list[str]
    dtypes: list[torch.dtype]
    devices: list[torch.device]
    module_device: torch.device
    shapes: list[list[tuple[int, ...]]] = field(default_factory=list)  # of each call's tensors
    batches: list[list[Sample]] = field(default_factory=list)
    targets: dict[int, Sample] = field(default_factory=dict)  # by batch, if its loss was seen
    output: torch.Tensor | None = None  # of the newest batch, until its loss
    is_target_of_outputs: bool = True  # whether each loss got the module's only output unchanged
    reconstruction: tuple[torch.Tensor, torch.Tensor] | None = None  # an early batch and its output of the same size
    has_loss_of_inputs: bool = False
    mask_shape: tuple[int, ...] = ()  # of the newest batch's masks, if its output has several scores for each pixel
    has_loss_of_mask: bool = False
    rows: int = 0
    autocast: torch.dtype | None = None  # if the program has made a call under `torch.autocast`
    target_dtypes: set[torch.dtype] = field(default_factory=set)

    def other_shapes(self) -> list[tuple[int, ...]]:
        """The shapes of the call whose rows differ from those of the first call in the most axes."""

        def differences(shapes: list[tuple[int, ...]]) -> int:
            pairs = zip(shapes, self.shapes[0], strict=True)
            return sum(sum(map(operator.ne, own[1:], first[1:])) for own, first in pairs)

        return max(self.shapes, key=differences)

    def answered(self, inputs: list[torch.Tensor], output: object) -> None:
        if isinstance(output, torch.Tensor) and output.numel() <= _MAX_OUTPUT:
            self.output = _flat(output).clone()
        first = next(iter(leaves(output)), None)
        if isinstance(first, torch.Tensor) and first.ndim == 4 and first.shape[1] > 1:
            self.mask_shape = (len(first), *first.shape[2:]) if first.shape[2:] == inputs[0].shape[2:] else ()
        may_be_copy = isinstance(first, torch.Tensor) and first.numel() == inputs[0].numel()
        if may_be_copy and inputs[0].is_floating_point() and len(self.batches) <= _WHOLE_BATCHES:
            self.reconstruction = _flat(inputs[0]), _flat(first)

    def note_reconstruction(self, loss: torch.Tensor) -> None:
        """Note whether a loss compares the module's outputs with its inputs, as that of an autoencoder does.

        Many such losses are written by hand, or have several terms, so that `_note_loss` sees no targets.
        """
        if self.reconstruction is None:
            return
        (inputs, outputs), self.reconstruction = self.reconstruction, None
        for tensor, is_difference in compared_in(loss):
            if tensor.numel() != inputs.numel():
                continue
            if is_difference:
                self.has_loss_of_inputs |= _flat(tensor).abs().allclose((outputs - inputs).abs(), _HALF_ROUNDING)
            else:
                self.has_loss_of_inputs |= _flat(tensor).equal(inputs)

    def note_mask(self, loss: torch.Tensor) -> None:
        """Note whether a loss has an integer class for each pixel, which only a segmenter's cross-entropy has."""
        if self.mask_shape and not self.has_loss_of_mask:
            targets = (tensor for tensor, is_difference in compared_in(loss) if not is_difference)
            self.has_loss_of_mask = any(one.dtype == torch.int64 and one.shape == self.mask_shape for one in targets)

    def samples(self) -> list[Sample]:
        """A sample of each input. Only batches with a loss count, if any: programs also predict in training mode."""
        batches = [self.batches[at] for at in self.targets] or self.batches[self._first_batch() :]
        return [Sample.joined(samples) for samples in zip(*batches, strict=True)]

    def target(self) -> Sample | None:
        """The targets of the sampled rows, if each has one."""
        if not self.targets:
            return None
        joined = Sample.joined(list(self.targets.values()))
        return joined if len(joined) == len(self.samples()[0]) else None

    def _first_batch(self) -> int:
        """The position of the first batch that counts: 1 if the first batch is smaller than the second, and else 0.

        Programs often try a new model on a few made-up rows.
        """
        return int(len(self.batches) > 1 and len(self.batches[0][0]) < len(self.batches[1][0]))


@dataclass
class ModuleNotes:
    """The notes about one module."""

    has_weights: bool
    is_detector: bool = False
    calls: dict[bool, Calls] = field(default_factory=dict)  # by whether they trained the module
    counts: list[int] = field(default_factory=lambda: [0, 0])  # the numbers of calls: in evaluation, in training
    tokens: list[tuple[int, ...]] = field(default_factory=list)
    marks: dict[frozenset[float], int] = field(default_factory=dict)  # for each state dict: its marks, and its time

    @cached_property
    def received(self) -> InputSamples:
        samples = {trains: calls.samples() for trains, calls in self.calls.items()}
        target = self.calls[True].target() if True in self.calls else None
        is_of_outputs = target is not None and self.calls[True].is_target_of_outputs
        received = InputSamples(
            samples.get(True, []), samples.get(False, []), target, is_of_outputs, tokens=self.tokens
        )
        compared = self.calls.get(True) or self.calls.get(False)
        if compared:
            received.half_type = pytorch.half_type([*compared.dtypes, *compared.target_dtypes])
            received.has_loss_of_inputs = compared.has_loss_of_inputs
            received.has_loss_of_mask = compared.has_loss_of_mask
        if self.is_detector:
            received.frames = [frame for calls in self.calls.values() for (frame,) in calls.batches]
        return received


class _Eager(hooks.Scope):
    """Calls that PyTorch executes directly, and not in order to compile or trace a module.

    A scope decides which calls of its hooked methods are watched. `wants` is asked before each call, unless the scope
    `is_busy` because the thread is already inside one of its watched calls.
    """

    hides_frames = True  # calls that aren't watched get no wrapper, whose stack frame TorchScript would save

    def wants(self) -> bool:
        if torch.compiler.is_compiling() or torch.jit.is_tracing():
            return False
        # Frame 1 is the hook, and frame 2 is the code that looks the method up. Through a subclass's `super().wants()`,
        # frame 2 is the hook instead, so this check always passes.
        return not is_wrapped_by_compiler(sys._getframe(2))


class _Direct(_Eager):
    """Calls of `forward` in the user's source."""

    def wants(self) -> bool:
        caller = sys._getframe(2).f_code.co_filename
        return not _calls.is_busy and not caller.startswith(torch.__path__[0]) and super().wants()


class _AfterSample(_Eager):
    """Calls that matter only while a sampled batch awaits its targets. Most steps of a training are later."""

    def wants(self) -> bool:
        return bool(_awaiting_targets or _awaiting_loss) and super().wants()


seen = saving.ByIdentity[ModuleNotes]()
_kept: list[tuple[torch.nn.Module, int]] = []  # with their bytes; a program's main function drops its modules
_awaiting_targets: list[Calls] = []  # the calls whose newest batch has had no loss yet; at most one entry
_awaiting_loss: list[Calls] = []  # the same entry, which stays here until `backward` is called
_calls = _Eager()
_direct = _Direct()


def watch() -> None:
    hooks.method(torch.nn.Module, "__call__", _calling, _calls)
    hooks.method(torch.Tensor, "backward", _note_gradient, _AfterSample())
    hooks.method(torch.nn.Module, "state_dict", note_state, _Eager())
    hooks.method(torch.nn.Module, "__init__", torch_constructions.note, _Eager())


def note_state(module: torch.nn.Module, /, *_: object, keep_vars: bool = False, **__: object) -> None:
    """Remember the present weights of a module, which the program may save."""
    if keep_vars or _calls.is_busy:  # for an exporter
        return
    module = unwrapped(module)
    weights = list(module.parameters())
    trained = [one for one in weights if one.requires_grad] or weights
    marks = marks_of(trained[:_MARKED_TENSORS] + trained[-_MARKED_TENSORS:])
    notes = seen.get(module) or _new(module)
    notes.marks[marks] = time.monotonic_ns()
    if notes.has_weights:
        _keep(module)


def device_of(module: torch.nn.Module) -> torch.device:
    return next(module.parameters()).device


def _calling(module: torch.nn.Module, /, *args: Any, **kwargs: Any) -> hooks.After | None:
    if type(module).__module__ == torch.nn.MSELoss.__module__:
        _note_loss(module, *args)
        return None
    return None if _direct.is_busy else _note_call(module, *args, **kwargs)


def _note_gradient(loss: torch.Tensor, /, *_: object, **__: object) -> None:
    """A hook for `backward`, which finds the targets in the autograd graph of the loss.

    Functions such as mse_loss can't be watched directly, because TorchScript can't compile a wrapper.
    """
    for calls in _awaiting_targets:
        calls.note_reconstruction(loss)
    while _awaiting_loss:
        _awaiting_loss.pop().note_mask(loss)
    function, operands = operands_of(loss)
    if operands:
        _note_loss(function, *operands)


def _note_loss(loss: object, *tensors: torch.Tensor) -> None:
    """Sample the targets of the newest batch, if this is the first loss after that batch."""
    if not _awaiting_targets:
        return
    calls = _awaiting_targets.pop()
    targets = [one for one in tensors if one.shape[:1] == calls.shapes[-1][0][:1] and not one.requires_grad]
    if len(targets) == 1:
        calls.targets[len(calls.batches) - 1] = _sample(targets[0][: len(calls.batches[-1][0])])
        calls.target_dtypes.add(targets[0].dtype)
    output, calls.output = calls.output, None
    is_distance = type(loss).__name__.lower().startswith(_DISTANCES)
    answers = (_flat(one) for one in tensors if one.requires_grad)
    calls.is_target_of_outputs &= is_distance and output is not None and any(map(output.equal, answers))


def _note_call(module: torch.nn.Module, /, *args: Any, **kwargs: Any) -> hooks.After | None:
    module = unwrapped(module)
    notes = seen.get(module) or _new(module)
    trains = module.training and torch.is_grad_enabled()
    if not notes.has_weights or notes.counts[trains] == _MAX_BATCHES:
        return None
    notes.counts[trains] += 1
    if notes.is_detector:
        _note_frames(module, notes, torch_detectors.images_in(args, kwargs), trains=trains)
        return None
    template, named = _arguments(module, args, kwargs)
    tensors = list(named.values())
    if not tensors or any(map(is_fake, tensors)):
        return None
    devices = [one.device for one in tensors]
    first = Calls(template, list(named), [one.dtype for one in tensors], devices, device_of(module))
    calls = notes.calls.setdefault(trains, first)
    device = first.module_device.type
    if torch.amp.is_autocast_available(device) and torch.is_autocast_enabled(device):
        calls.autocast = torch.get_autocast_dtype(device)
    if calls.names == first.names:
        with torch.no_grad():
            is_sampled = _add(calls, tensors)
            _awaiting_targets[:] = [calls] if is_sampled and trains else []
            _awaiting_loss[:] = _awaiting_targets
            _add_tokens(notes, named)
    return partial(calls.answered, tensors) if trains and _awaiting_targets else None


def _note_frames(module: torch.nn.Module, notes: ModuleNotes, images: list[torch.Tensor], *, trains: bool) -> None:
    """Sample the images of a detector's call. Each image counts as a separate call, because their sizes can differ."""
    for image in images:
        first = Calls(torch_detectors.TEMPLATE, ["image"], [torch.float32], [image.device], device_of(module))
        _add(notes.calls.setdefault(trains, first), [image])


def _new(module: torch.nn.Module) -> ModuleNotes:
    is_keras = hasattr(module, "trainable_weights")
    notes = seen[module] = ModuleNotes(has_weights=not is_keras and next(module.parameters(), None) is not None)
    if notes.has_weights:
        notes.is_detector = torch_detectors.inside(module) is not None
        _keep(module)
        _watch_direct_caller()
    return notes


def _keep(module: torch.nn.Module) -> None:
    if any(module is kept for kept, _ in _kept):
        return
    while len(_kept) > _MAX_KEPT or sum(size for _, size in _kept) > _MAX_KEPT_BYTES:
        del _kept[0]
    ready = (one for one in module.parameters() if not torch.nn.parameter.is_lazy(one))
    _kept.append((module, sum(one.nbytes for one in ready)))


def _watch_direct_caller() -> None:
    """If the program calls model.forward(x), its layers seem to be the models. Then watch that `forward` too."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        if frame.f_code.co_name == "forward" and isinstance(owner := frame.f_locals.get("self"), torch.nn.Module):
            hooks.method(type(owner), "forward", _note_call, _direct)


def _arguments(module: torch.nn.Module, args: Any, kwargs: Any) -> tuple[Any, dict[str, torch.Tensor]]:
    """The template of a call without its labels, and its tensors by name."""
    parameters = list(inspect.signature(type(module).forward).parameters.values())[1:]
    required = {one.name for one in parameters if one.default is one.empty}
    names = [one.name for one in parameters if one.kind is one.POSITIONAL_OR_KEYWORD]
    names += [f"input_{at}" for at in range(len(names), len(args))]
    tensors: dict[str, torch.Tensor] = {}
    swapped = torch_states.with_batch_second(module, leaves((args, kwargs)))

    def slot(name: str, path: Any, leaf: object) -> object:
        if isinstance(leaf, torch.Tensor) and leaf.ndim:
            own_name = "_".join([name, *(str(key).strip(".[]'") for key in path)])
            if id(leaf) in swapped:
                tensors[own_name] = leaf.detach().transpose(0, 1)
                return BATCH_SECOND
            tensors[own_name] = leaf
            return ...
        is_option = not path and isinstance(leaf, int | float | str)
        return leaf if is_option else None  # other values may come from the dataset, and must not be published

    def template(name: str, value: object) -> object:
        if name in _LABELS and name not in required:
            return None
        return map_leaves_with_path(partial(slot, name), dict(value) if isinstance(value, Mapping) else value)

    return (list(map(template, names, args)), {name: template(name, kwargs[name]) for name in kwargs}), tensors


def _add(calls: Calls, tensors: list[torch.Tensor]) -> bool:
    """Note a batch's shapes, and sample its rows. Returns whether the sample had room for this batch."""
    calls.shapes.append([tuple(one.shape) for one in tensors])
    room = min(most_rows(one[0].numel()) for one in tensors) - calls.rows
    if room > 0:
        calls.batches.append([_sample(one[:room], is_whole=len(calls.batches) < _WHOLE_BATCHES) for one in tensors])
        calls.rows += len(tensors[0])
    return room > 0


def _sample(batch: torch.Tensor, *, is_whole: bool = False) -> Sample:
    """A sample of a batch. Wide rows keep only some values, but `is_whole` also keeps the first rows in full."""
    flat = batch.detach().reshape(len(batch), -1)
    shape, width = tuple(batch.shape[1:]), flat.shape[1]
    if width <= MAX_WIDTH:
        return Sample(_copy(flat), shape)
    whole = _copy(flat[: most_whole_rows(width)]) if is_whole else None
    return Sample(_copy(flat[:, positions(width)]), shape, whole=whole)


def _flat(tensor: torch.Tensor) -> torch.Tensor:
    return tensor.detach().flatten().float()


def _copy(tensor: torch.Tensor) -> Any:
    return pytorch.widened(tensor).to("cpu", copy=True).numpy()


def _add_tokens(notes: ModuleNotes, named: dict[str, torch.Tensor]) -> None:
    if "input_ids" in named and len(notes.tokens) < _MAX_TOKEN_ROWS:
        ids = named["input_ids"]
        masks = named.get("attention_mask", torch.ones_like(ids)).bool()
        notes.tokens += [tuple(row[mask].tolist()) for row, mask in zip(ids, masks, strict=True)]
