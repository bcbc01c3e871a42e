"""When a training program has ended, finds the PyTorch module in memory that each of its saved files belongs to.

It adds a description of each such model to the observer's notes. *Marks* are the last numbers of a module's tensors,
and identify a state of its weights.
"""

from __future__ import annotations

import json
import os
import re
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any

import torch

from polyshare.toolkit.model_files.formats import OF_TORCH, PRETRAINED_WEIGHTS, Format, format_of
from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import RESTORED_SINCE, InputSamples, LiveAnswers, SavedModel, SaveLocation, stamp
from polyshare.toolkit.observer.sample import MAX_ASKED_MODELS
from polyshare.toolkit.observer.watch import hooks, session, torch_calls, torch_internals, torch_modules
from polyshare.toolkit.observer.watch.blueprint import document
from polyshare.toolkit.observer.watch.torch_modules import Called, Undescribed
from polyshare.toolkit.pickles import torch_weights
from polyshare.toolkit.pickles.nested import walk
from polyshare.toolkit.precision import pytorch

_MAX_FILES = 32
_CONFIGURATIONS = ("config.json", "adapter_config.json")

# At most one entry, for the newest ONNX export: its file, its time, its module, and the module's marks at that time.
_onnx_files: list[tuple[SaveLocation, int, torch.nn.Module, frozenset[float]]] = []


def watch_torch(_: ModuleType) -> None:
    torch_calls.watch()
    hooks.after(torch, "save", _saved)
    started = float(os.environ.get(RESTORED_SINCE) or time.time())
    session.at_end.append(partial(_complete, started))


def watch_onnx(onnx: ModuleType) -> None:
    hooks.after(onnx, "export", _exported)


def _saved(_: object, obj: object, *__: object, **___: object) -> None:
    for _, part in walk(obj):
        if isinstance(part, torch.nn.Module):
            torch_calls.note_state(part)


def _exported(_: object, model: torch.nn.Module, args: object, f: str, *__: object, **___: object) -> None:
    path = Path(f).resolve()
    module = torch_internals.unwrapped(model)
    _onnx_files[:] = [(SaveLocation(path, stamp(path)), time.monotonic_ns(), module, _marks(module))]


def _marks(module: torch.nn.Module) -> frozenset[float]:
    return torch_weights.marks_of(module.parameters())


def _complete(started: float) -> None:
    if not any(notes.has_weights for _, notes in torch_calls.seen.items()):
        return
    torch.set_grad_enabled(False)
    _turn_off_tf32()
    for place, order, module, marks in _onnx_files:
        with failures.noted("describing an ONNX file"):
            called = torch_modules.called(module)
            answered = called.answered() if _marks(module) == marks else []
            session.notes.models.append(replace(_model(place, order, called), answered=answered))
    described: dict[object, SavedModel] = {}
    files = _files(started)
    for path in sorted(files):
        with failures.noted("reading a file of PyTorch"):
            session.notes.models += _models_in(path, described, is_asked=path in files[-MAX_ASKED_MODELS:])


def _turn_off_tf32() -> None:
    """Keep a GPU from rounding the answers to TF32. Since PyTorch 2.9, cuDNN also inherits `fp32_precision`."""
    torch.backends.cudnn.allow_tf32 = torch.backends.cuda.matmul.allow_tf32 = False
    torch.backends.cudnn.fp32_precision = "ieee"


def _files(started: float) -> list[Path]:
    """The files that were written since `started` and can have weights, oldest first. Those named "best" come last."""
    roots = [Path(os.environ[name]) for name in ("SM_MODEL_DIR", "SM_MODULE_DIR")]
    new = [path for root in roots for path in root.rglob("*") if path.is_file() and path.stat().st_mtime >= started]
    found = [path for path in new if format_of(path) in OF_TORCH]
    found.sort(key=lambda path: ("best" in path.name.lower(), path.stat().st_mtime))
    return found[-_MAX_FILES:]


def _models_in(path: Path, described: dict[object, SavedModel], *, is_asked: bool) -> list[SavedModel]:
    if _is_pretrained(path.parent):
        return [_of_folder(path, is_asked=is_asked)] if PRETRAINED_WEIGHTS.fullmatch(path.name) else []
    place = SaveLocation(path, stamp(path))
    saved_as = format_of(path)
    if saved_as is Format.TORCH_SCRIPT:
        return [_of_program(place, torch.jit.load(path))]
    if saved_as is Format.TORCH_EXPORT:
        program = torch.export.load(path)
        return [_of_program(place, program.module(), rows=len(program.example_inputs[0][0]))]
    return list(_of_weights(place, described, is_asked=is_asked))


def _is_pretrained(folder: Path) -> bool:
    texts = (path.read_text("utf-8") for name in _CONFIGURATIONS for path in folder.glob(name))
    return any('"transformers_version"' in text or '"peft_type"' in text for text in texts)


def _of_folder(weights: Path, *, is_asked: bool) -> SavedModel:
    """The notes for a folder that transformers saved. It describes itself, apart from the classes of an adapter."""
    folder = weights.parent
    module, notes = max(torch_calls.seen.items(), key=lambda item: len(item[1].tokens))
    model = SavedModel(
        SaveLocation(folder, b""), 0, InputSamples(tokens=notes.tokens, origin=notes.received.origin), is_network=True
    )
    if is_asked and notes.calls:
        with session.asking_live_model():
            model.answered = _of_same_weights(Called(module, notes), weights)
    if step := re.fullmatch(r"checkpoint-(\d+)", folder.name):
        model.order = int(step[1])
        states = [json.loads(path.read_bytes()) for path in folder.parent.glob("*/trainer_state.json")]
        newest: dict[str, Any] = max(states, key=lambda state: state["global_step"], default={})
        model.is_best = Path(newest.get("best_model_checkpoint") or "").name == folder.name
    else:  # the program's own save outranks the trainer's checkpoints
        model.order = sys.maxsize
        model.is_best = True
    if (folder / "adapter_config.json").is_file():
        config = next(one.config for one in module.modules() if hasattr(getattr(one, "config", None), "id2label"))
        model.signature["classes"] = [str(config.id2label[at]) for at in sorted(config.id2label)]
        model.signature["config"] = {name: getattr(config, name, None) for name in ("problem_type", "pad_token_id")}
    return model


def _of_same_weights(called: Called, file: Path) -> list[LiveAnswers]:
    """The module's answers, if its trained weights are still those of a file. Its inputs keep their names."""
    trained = [one for one in called.module.parameters() if one.requires_grad]
    if not torch_weights.marks_of(trained) <= torch_weights.marks_of(torch_weights.read(file).values()):
        return []
    found = called.answered()
    for answered in found:
        for sample, name in zip(answered.inputs, called.calls.names, strict=True):
            sample.key = name
    return found


def _of_program(place: SaveLocation, program: Any, rows: int = 2) -> SavedModel:
    """The notes for a TorchScript file or an exported program.

    Such a program can contain further steps, so it gets its module's notes only if it answers like that module.
    """
    state = program.state_dict()
    with failures.noted("comparing an exported program with its module"):
        module, order = torch_modules.owner(state)
        called = torch_modules.called(module)
        torch_modules.load(called.module, state)
        example = called.example(rows)
        if isinstance(program, torch.jit.ScriptModule):
            pytorch.widen_script(program.eval())
        device = next(iter(state.values())).device
        was_moved = device != called.calls.module_device
        program_inputs = [tensor.to(device) for tensor in example] if was_moved else example
        with pytorch.in_float32():
            answers = torch_modules.tensors_in(program(*program_inputs))
        if torch_modules.are_close(answers, called.run(example)):
            model = _model(place, order, called)
            model.signature["inputs"] = called.inputs()
            model.answered = called.answered()
            return model
    return SavedModel(place, 0, InputSamples(), is_network=True)


def _of_weights(place: SaveLocation, described: dict[object, SavedModel], *, is_asked: bool) -> Iterator[SavedModel]:
    """The models in a file of weights. The checkpoints of one module share their description."""
    content = torch_weights.read(place.path)
    for key, state in torch_weights.states(content).items():
        try:
            module, order = torch_modules.owner(state)
        except Undescribed:  # such as the state of an optimiser
            continue
        kind = (module, tuple(state))
        own_place = replace(place, key=key)
        if kind not in described:
            described[kind] = _with_blueprint(own_place, module, state)
        model = replace(described[kind], place=own_place, order=order, is_best=_is_best(content, place.path))
        if model.blueprint and is_asked:
            called = torch_modules.called(module)
            torch_modules.load(called.module, state)
            model.answered = called.answered()
        yield model


def _with_blueprint(place: SaveLocation, module: torch.nn.Module, state: torch_weights.State) -> SavedModel:
    try:
        called = torch_modules.called(module)
        called.check_rows()
        model = _model(place, 0, called)
        model.signature["inputs"] = called.inputs()
        model.signature["class"] = type(module).__name__
        model.blueprint = document.of(called, state)
    except Exception as error:
        cause = str(error) if isinstance(error, Undescribed) else failures.note("describing it", error)
        return SavedModel(place, 0, InputSamples(), is_network=True, problem=cause[:500])
    return model


def _model(place: SaveLocation, order: int, called: Called) -> SavedModel:
    model = SavedModel(place, order, called.notes.received, is_network=True)
    if called.notes.is_detector:
        model.signature["boxes"] = {"layout": "torchvision"}
        return model
    answers = called.run(called.example())
    if len(answers) == 1 and answers[0].ndim == 2:
        model.class_count = answers[0].shape[1]
    return model


def _is_best(content: Any, path: Path) -> bool:
    """Whether a checkpoint of Lightning was the best one when it was written."""
    with suppress(AttributeError, KeyError, TypeError):
        monitors = [one for one in content["callbacks"].values() if one.get("monitor")]
        return any(Path(one["best_model_path"]).name == path.name for one in monitors)
    return False
