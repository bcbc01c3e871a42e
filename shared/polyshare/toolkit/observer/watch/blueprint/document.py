"""Writes the JSON file of a blueprint: the code and constants that rebuild a PyTorch module around its saved weights.

polyshare.toolkit.programs.translators.torch.skeleton loads the file.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import CodeType, FrameType

import torch

from polyshare.toolkit.observer.watch import torch_modules
from polyshare.toolkit.observer.watch.blueprint import constants, probing
from polyshare.toolkit.observer.watch.blueprint.draft import Needs
from polyshare.toolkit.observer.watch.torch_modules import Called
from polyshare.toolkit.pickles.torch_weights import State, marks_of

_PROBED = 64  # numbers of each output that the file keeps, for the translator's check


def of(called: Called, state: State) -> bytes:
    """The blueprint, with the answers to made-up inputs by which the translator checks it. Raises Undescribed."""
    torch.backends.mha.set_fastpath_enabled(False)  # as in the translator
    saved = torch_modules.load(called.module, state)
    with _tracing() as (code, modules):
        probes = _probes(called)
    called.module.train()  # empties the caches that some layers fill in an evaluation
    called.module.eval()
    needs = Needs(code, saved, constants.library_weights(modules))
    draft = probing.sufficient_draft(called, needs, probes)
    while computed := constants.check(draft, called) - needs.paths:
        needs.paths |= computed  # store these arrays whole, so that they serve for other sizes of inputs too
        draft = probing.sufficient_draft(called, needs, probes)
    inputs, answers = probes[0]
    if called.notes.is_detector:  # ties decide the order of its boxes, so only the translation's gate compares them
        answers = []
    content = {
        "python": sys.version_info[:2],
        "marks": sorted(marks_of(state.values())),
        "inputs": [(list(one.shape), str(one.dtype).removeprefix("torch.")) for one in inputs],
        "answers": [one.flatten()[:_PROBED].tolist() for one in answers],
        "nodes": draft.with_numbers(),
    }
    return json.dumps(content, separators=(",", ":")).encode()


def _probes(called: Called) -> list[probing.Probe]:
    """Made-up inputs with the module's answers. A second input has other sizes, to reveal values that only they use."""
    if called.notes.is_detector:  # one image can take seconds
        return [(called.example(1), called.run(called.example(1)))]
    others = []
    with suppress(Exception):  # the module may need an even number of rows
        other = called.example(3, called.calls.other_shapes())
        others.append((other, called.run(other)))
    example = called.example()
    return [(example, called.run(example)), *others]


@contextmanager
def _tracing() -> Iterator[tuple[set[CodeType], list[torch.nn.Module]]]:
    """Collects the functions and the modules that are called."""
    code = set()
    modules = []

    def on_call(frame: FrameType, *_: object) -> None:
        code.add(frame.f_code)
        if frame.f_code.co_name == "forward" and isinstance(module := frame.f_locals.get("self"), torch.nn.Module):
            modules.append(module)

    earlier = sys.gettrace()
    sys.settrace(on_call)
    try:
        yield code, modules
    finally:
        sys.settrace(earlier)
