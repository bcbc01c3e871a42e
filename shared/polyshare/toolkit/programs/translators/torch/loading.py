"""Loads a PyTorch model, or a Keras model on PyTorch. Runs only inside a sandbox: most of these files are programs.

Supported are torch.export's .pt2, TorchScript, Keras files, and weights (torch.save or safetensors) together with the
model's source or its skeleton: the module's structure, as recorded during its training (see skeleton.py).
"""

from __future__ import annotations

import functools
import json
import os
import random
import warnings
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

os.environ["KERAS_BACKEND"] = "torch"

import numpy as np
import torch
from torch.utils import _pytree as pytree

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.pickles import blueprint, left_out, torch_weights
from polyshare.toolkit.precision import pytorch
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import graph, purity, training_source
from polyshare.toolkit.programs.translators.torch import detector, module_from_source, on_cpu, skeleton, widening

warnings.filterwarnings("ignore")
torch.set_num_threads(1)
torch.set_grad_enabled(False)
torch.backends.mha.set_fastpath_enabled(False)  # its answers depend on the rest of the batch; see _zero_padding

EXAMPLE_ROWS = 2
STATED = (
    'add "inputs" to signature.json, in the model\'s order, each like {"name": "x", "dtype": "float32", "shape": '
    "[null, 64]}; null is the number of rows, or another free size"
)


@dataclass(frozen=True)
class LoadedModule:
    """A model. `module` maps the inputs' tensors to a list of the outputs' tensors, both in order.

    `program` is converted by torch.export ("export") or by tracing ("trace"); `ways` lists which to try.
    """

    kind: str
    loaded_by: str
    untrusted: list[str]
    inputs: list[dict[str, Any]]  # name, dtype, shape
    outputs: list[str]
    module: Callable[..., list[torch.Tensor]]
    program: Any
    ways: tuple[str, ...]
    sizes: dict[str, list[int]]  # to try for free axes with a limited range
    limits: list[str] = field(default_factory=list)  # for the certificate
    half_type: str = ""  # float16 or bfloat16, if the model used that type before it was widened to float32

    def call(self, arrays: list[np.ndarray]) -> list[np.ndarray]:
        tensors = [torch.from_numpy(array.copy()) for array in arrays]  # a model may change its input
        return [answer.detach().numpy() for answer in self.module(*tensors)]


class Flat(torch.nn.Module):
    """Wraps a module so that it returns a flat list of tensors."""

    def __init__(self, module: Any) -> None:
        super().__init__()
        self.module = module

    def forward(self, *values: torch.Tensor) -> list[torch.Tensor]:
        return pytree.tree_leaves(self.module(*values))


SELF_DESCRIBING = (Format.KERAS, Format.HDF5, Format.TORCH_EXPORT)  # these need no signature.json


def load(folder: Path, file: str, stated: dict[str, Any]) -> LoadedModule:
    """Load the model in `folder`; `stated` is its description. Raises harness.Unsupported."""
    path = folder / file
    match format_of(path):
        case Format.KERAS | Format.HDF5:
            return _keras(path)
        case Format.TORCH_EXPORT:
            return _exported(path)
        case Format.TORCH_SCRIPT:
            return _script(path, stated)
        case _:
            return _state_dict(folder, path, stated)


def examples(inputs: list[dict[str, Any]]) -> list[torch.Tensor]:
    """Made-up inputs.

    A batch has 2 rows. Other free sizes are 16, 24, …: multiples of 8 for networks that halve them, and different ones,
    since torch.export may take equal sizes for one.
    """
    free: dict[Any, int] = {}
    found = []
    for number, one in enumerate(inputs):
        sizes = []
        for axis, size in enumerate(one["shape"]):
            known = EXAMPLE_ROWS
            if axis > 0:
                known = free.setdefault(size or (number, axis), 16 + 8 * len(free))
                known = max(EXAMPLE_ROWS, one.get("sizes", {}).get(size, [known])[0])
            sizes.append(size if isinstance(size, int) else known)
        found.append(blueprint.made_up(sizes, _dtype(one["dtype"])))
    return found


def _exported(path: Path) -> LoadedModule:
    program = on_cpu.exported(path)
    names = program.graph_signature.user_inputs
    nodes = {node.name: node.meta.get("val") for node in program.graph.nodes if node.op == "placeholder"}
    inputs = []
    for name in names:
        value = nodes.get(name)
        if not isinstance(value, torch.Tensor):
            raise harness.Unsupported(
                f"the exported program's input {name!r} is not a tensor: export the program with tensors only"
            )
        shape = [_exported_size(axis, size) for axis, size in enumerate(value.shape)]
        inputs.append({"name": name, "dtype": str(value.dtype).removeprefix("torch."), "shape": shape})
    found = {}
    for symbol, limits in program.range_constraints.items():
        if limits.lower > 8 or limits.upper < 16:
            found[str(symbol)] = sizes(limits)
    module = program.module()

    def call(*values: torch.Tensor) -> list[torch.Tensor]:
        args, kwargs = pytree.tree_unflatten(list(values), program.call_spec.in_spec)
        return pytree.tree_leaves(module(*args, **kwargs))

    outputs = _outputs(len(program.graph_signature.user_outputs), [one["name"] for one in inputs])
    untrusted = ["any: torch.export.load reads pickles"]
    written = ", ".join(sorted(program.graph_signature.buffers_to_mutate.values()))
    limits = [purity.MEMORY.format(written)] if written else []
    loaded = LoadedModule(
        "ExportedProgram", "torch.export.load", untrusted, inputs, outputs, call, program, ("export",), found, limits
    )
    parts = (part for part in program.graph_module.modules() if isinstance(part, torch.fx.GraphModule))
    values = pytree.tree_leaves([node.meta.get("val") for part in parts for node in part.graph.nodes])
    half_type = pytorch.half_type(value.dtype for value in values if isinstance(value, torch.Tensor))
    if not half_type or graph.keeps_float16(inputs):
        return loaded
    pytorch.widen_weights(module)
    wide = widening.Widened(call)  # it is exported again
    wide_inputs = [_widened_input(one) | {"sizes": found} for one in inputs]
    return replace(loaded, inputs=wide_inputs, module=wide, program=wide, half_type=half_type)


def _widened_input(one: dict[str, Any]) -> dict[str, Any]:
    return one | {"dtype": "float32"} if one["dtype"] == "bfloat16" else one


def _exported_size(axis: int, size: Any) -> int | str | None:
    """A fixed size, None for a free number of rows, or the name of another free size."""
    if isinstance(size, int):
        return size
    return None if axis == 0 else str(size)


def sizes(limits: Any) -> list[int]:
    """Sizes to try for a free axis with these limits."""
    low, high = int(limits.lower), int(min(limits.upper, 2**31))
    return sorted({min(max(size, low), high) for size in (8, 12, 16)})


def _script(path: Path, stated: dict[str, Any]) -> LoadedModule:
    module = on_cpu.script(path)
    name = getattr(module, "original_name", "module")
    loaded = _module(module, f"TorchScript {name}", "torch.jit.load", ["any: TorchScript is a program"], stated)
    operators = str(module.inlined_graph)
    if "quantized::" in operators:
        raise harness.Unsupported(
            "the model computes in 8-bit integers, whose rounding between layers ONNX Runtime does not repeat exactly: "
            "about one answer in a hundred would differ by a step. Register the model as it was before its quantisation"
        )
    if "prim::SetAttr" in operators:
        loaded.limits.append(purity.MEMORY.format("its attributes"))
    return loaded


def _state_dict(folder: Path, path: Path, stated: dict[str, Any]) -> LoadedModule:
    by = "safetensors" if format_of(path) is Format.SAFETENSORS else "torch.load, weights only"
    state = _state(path, stated)
    if graph.keeps_float16(stated.get("inputs") or []):
        return _with_weights(folder, state, by, stated)
    half_type = pytorch.half_type(tensor.dtype for tensor in state.values())
    for name, tensor in state.items():  # in place: the dict knows the versions of its layers
        state[name] = pytorch.widened(tensor)
    loaded = _with_weights(folder, state, by, stated)
    return replace(loaded, half_type=loaded.half_type or half_type)


def _with_weights(folder: Path, state: torch_weights.State, by: str, stated: dict[str, Any]) -> LoadedModule:
    source, kind = stated.get("source"), stated.get("class")
    if observed := stated.get("skeleton"):
        called = skeleton.build(folder / observed, state)
        return _module(called, str(kind), by, [f"any: {observed} is a program"], stated)
    if not isinstance(source, str) or not isinstance(kind, str):
        raise harness.Unsupported(
            "a state dict has only weights, and a pickle's code is not run: describe the model in signature.json, or "
            'with --signature. State "source": "model.py" (beside the weights, or in the training\'s source), '
            '"class": "Net" and, if its constructor has any, "arguments": {"hidden": 32}; and ' + STATED
        )
    if not (folder / source).is_file() and training_source.has(source):
        folder = training_source.FOLDER
    make = functools.partial(module_from_source.build, folder, source, kind, stated.get("arguments") or {}, state)
    with purity.Watch(folder) as watch:
        module = make()
        before = purity.state(folder, module)
        loaded = _module(module, kind, by, [f"any: {source} is a program"], stated)
        changed = purity.changes(before, purity.state(folder, module))
        again = _module(make(), kind, by, [], stated).module
    if not changed and not _equal(_answers(loaded.module, loaded.inputs), _answers(again, loaded.inputs)):
        raise harness.Unsupported(
            f"{source} draws numbers at random that {kind} uses and its state dict lacks: keep them with "
            "self.register_buffer, and save the state dict of your trained model again"
        )
    loaded.limits.extend([*watch.limits, *changed])
    return loaded


def _state(path: Path, stated: dict[str, Any]) -> torch_weights.State:
    """The weights in a state dict, a checkpoint or a pickled module. Raises harness.Unsupported."""
    try:
        states = torch_weights.states(torch_weights.read(path))
    except Exception as error:  # a damaged pickle raises various errors
        raise harness.Unsupported(f"{path.name} can't be read as weights of PyTorch: {str(error)[:300]}") from error
    states = _with_arrays(states)
    if not states:
        raise harness.Unsupported(
            f"{path.name} is not a state dict, and a pickle's code is not run: save model.state_dict()"
        )
    key = stated.get("key", [])
    for own, state in states.items():
        if list(own) == key or (len(states) == 1 and not key):
            return state
    keys = " or ".join(json.dumps(own) for own in list(states)[:8])
    raise harness.Unsupported(f'state where the weights are in {path.name}, with "key": {keys}')


def beside_weights(folder: Path, file: str, stated: dict[str, Any]) -> tuple[list[str], dict[str, Any]]:
    """What a loaded checkpoint contains besides the translated weights: other models, and other items.

    Returns the places of the models, and the items by place. A place is the file's name with the keys that lead to it.
    """
    if format_of(folder / file) is not Format.TORCH_SAVE:
        return [], {}
    content = torch_weights.read(folder / file)
    states = _with_arrays(torch_weights.states(content))
    own = tuple(stated.get("key") or next(iter(states)))
    models = [key for key, state in states.items() if key not in ((), own) and any("weight" in name for name in state)]
    accounted = [own, *models]
    if not own and not torch_weights.is_module(content):
        accounted = [*models, *((name,) for name in states[own])]
    items = left_out.items(file, content, set(accounted), [stated.get("classes") or ()])
    others = [key for key in models if not _are_same_weights(states[key], states.get(own, {}))]
    return [left_out.place(file, key) for key in others], items


def attributes(folder: Path, file: str) -> list[str]:
    """The public attributes of a pickled module.

    They are reported because comparing answers can't show whether the program needs one that `forward` doesn't use.
    """
    if format_of(folder / file) is not Format.TORCH_SAVE:
        return []
    content = torch_weights.read(folder / file)
    names = content.attributes if torch_weights.is_module(content) else ()
    return [f"the attribute {name}" for name in names if name != "training" and not name.startswith("_")]


def _are_same_weights(state: torch_weights.State, other: torch_weights.State) -> bool:
    return len(state) == len(other) and all(map(torch.equal, state.values(), other.values()))


def _with_arrays(states: dict[left_out.Key, torch_weights.State]) -> dict[left_out.Key, torch_weights.State]:
    return {key: state for key, state in states.items() if any(one.ndim for one in state.values())}


def _answers(module: Callable[..., list[torch.Tensor]], inputs: list[dict[str, Any]]) -> list[torch.Tensor]:
    """The answers to small and large examples, with the same random numbers each time."""
    found = []
    for factor in (1, 100, 10_000):
        for seed in (torch.manual_seed, random.seed, np.random.seed):
            seed(0)
        found += module(*[one * factor if one.is_floating_point() else one for one in examples(inputs)])
    return found


def _equal(one: list[torch.Tensor], other: list[torch.Tensor]) -> bool:
    """Whether two answers are the same but for rounding, which depends on the place of the weights in memory."""
    return all(np.allclose(a, b, rtol=1e-2, atol=1e-4, equal_nan=True) for a, b in zip(one, other, strict=True))


def _keras(path: Path) -> LoadedModule:
    from polyshare.toolkit.programs.translators.keras import keras_file

    opened = keras_file.open_model(path)
    module = Flat(_Called(opened.model, opened.call)).eval().requires_grad_(False)
    loaded = LoadedModule(
        opened.kind, "keras, safe mode", [], opened.inputs, opened.outputs, module, module, ("export",), {}
    )
    return replace(loaded, half_type=opened.half_type)


class _Called(torch.nn.Module):
    """Calls a Keras model with its inputs in order."""

    def __init__(self, model: Any, call: Callable[[tuple[torch.Tensor, ...]], list[torch.Tensor]]) -> None:
        super().__init__()
        self.model, self.call = model, call

    def forward(self, *values: torch.Tensor) -> list[torch.Tensor]:
        return self.call(values)


def _module(module: Any, kind: str, by: str, untrusted: list[str], stated: dict[str, Any]) -> LoadedModule:
    """Load a module that does not know its inputs: they are those in signature.json. One run counts its outputs."""
    inputs = list(map(_widened_input, _stated_inputs(stated, kind)))
    module.eval()
    for one in module.parameters():  # TorchScript modules lack requires_grad_
        one.requires_grad = False
    if (stated.get("boxes") or {}).get("layout") == "torchvision":
        detector.check_classes(module, stated.get("classes"))
        called = detector.Detector(module.module if isinstance(module, skeleton.TemplateCall) else module).eval()
        return LoadedModule(kind, by, untrusted, inputs, detector.OUTPUTS, called, called, ("trace",), {})
    limits = _zero_padding(module)
    is_script = isinstance(module, torch.jit.ScriptModule)
    if graph.keeps_float16(inputs):
        half_type = ""
    elif is_script:
        half_type = pytorch.widen_script(module)
    else:
        module, half_type = widening.widened(module, examples(inputs))
    flat = Flat(module)
    try:
        answers = flat(*examples(inputs))
    except (RuntimeError, TypeError, IndexError) as error:
        raise harness.Unsupported(f"the model does not accept the inputs in signature.json: {error}") from error
    if not answers or not all(isinstance(one, torch.Tensor) for one in answers):
        raise harness.Unsupported("the model returns something other than tensors: change its forward")
    outputs = _outputs(len(answers), [one["name"] for one in inputs])
    tried = {axis: own for one in inputs for axis, own in one.get("sizes", {}).items()}
    if is_script:
        return LoadedModule(kind, by, untrusted, inputs, outputs, flat, module, ("trace",), tried, limits, half_type)
    return LoadedModule(kind, by, untrusted, inputs, outputs, flat, flat, ("export", "trace"), tried, limits, half_type)


def _stated_inputs(stated: dict[str, Any], kind: str) -> list[dict[str, Any]]:
    """The name, dtype and shape of each input in signature.json. Raises harness.Unsupported."""
    inputs = [dict(one) for one in stated.get("inputs") or [] if isinstance(one, dict)]
    for one in inputs:
        shape = one.get("shape")
        if not one.get("name") or not isinstance(shape, list) or not isinstance(one.get("dtype"), str):
            raise harness.Unsupported(f"the input {one} of signature.json lacks name, dtype or shape: {STATED}")
    if not inputs:
        raise harness.Unsupported(f"the inputs of a {kind} are unknown: {STATED}")
    return [{key: one[key] for key in ("name", "dtype", "shape", "sizes") if key in one} for one in inputs]


def _zero_padding(module: Any) -> list[str]:
    """Let transformers give zeros for padding, as they do for their users. Returns a sentence for the certificate.

    PyTorch skips padding in a fast path, which needs torch.no_grad() and padding at the end of each row of the batch.
    """
    if isinstance(module, torch.jit.ScriptModule):
        return []
    found = [one for one in module.modules() if getattr(one, "use_nested_tensor", False)]
    for one in found:
        one.register_forward_hook(_with_zeros, with_kwargs=True)
    return ["The TransformerEncoder gives zeros for padding, as under torch.no_grad()."] if found else []


def _with_zeros(_: Any, given: tuple[Any, ...], named: dict[str, Any], answer: torch.Tensor) -> torch.Tensor:
    padding = given[2] if len(given) > 2 else named.get("src_key_padding_mask")
    if padding is None:
        return answer
    is_padding = padding if padding.dtype == torch.bool else padding < 0
    return answer.masked_fill(is_padding.unsqueeze(-1), 0)


def _outputs(count: int, inputs: list[str]) -> list[str]:
    names = ["output"] if count == 1 else [f"output_{i}" for i in range(count)]
    return graph.distinct(names, inputs)


def _dtype(name: str) -> torch.dtype:
    found = getattr(torch, name, None)
    if not isinstance(found, torch.dtype):
        raise harness.Unsupported(
            f"signature.json has the dtype {name!r}, which PyTorch lacks: use one like float32 or int64"
        )
    return found
