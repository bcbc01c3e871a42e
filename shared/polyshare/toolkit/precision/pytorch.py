"""Makes a PyTorch model compute in float32 instead of float16 or bfloat16 (the half types).

The half type can come from the model's weights, from its own casts, or from `torch.autocast`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any
from unittest import mock

import torch
from torch.overrides import TorchFunctionMode

_NAMES = {torch.bfloat16: "bfloat16", torch.float16: "float16"}
_CASTS = (torch.Tensor.bfloat16, torch.Tensor.half)
_SCRIPT_FLOAT32, _SCRIPT_NAMES = 6, {15: "bfloat16", 5: "float16"}  # TorchScript has numbers for its types


def half_type(dtypes: Iterable[torch.dtype]) -> str:
    """The name of the coarsest half type among these; empty if there is none."""
    present = set(dtypes)
    return next((name for dtype, name in _NAMES.items() if dtype in present), "")


def widened_type(dtype: torch.dtype) -> torch.dtype:
    return torch.float32 if dtype in _NAMES else dtype


def widened(value: Any) -> Any:
    """A tensor, a dtype or a list of them in float32 instead of a half type. Other values stay untouched."""
    kind = type(value)  # `isinstance` would count as a use of a blueprint's stand-in
    if kind in (list, tuple):
        return kind(map(widened, value))
    if kind is torch.dtype:
        return widened_type(value)
    return value.float() if issubclass(kind, torch.Tensor) and value.dtype in _NAMES else value


def widen_weights(module: torch.nn.Module) -> None:
    for tensor in (*module.parameters(), *module.buffers()):
        if tensor.dtype in _NAMES:
            tensor.data = tensor.data.float()


class NotedTypes(TorchFunctionMode):
    """Notes the types of all results in its block."""

    def __init__(self) -> None:
        super().__init__()
        self.dtypes: set[torch.dtype] = set()

    def __torch_function__(self, func: Callable[..., Any], _: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = func(*args, **(kwargs or {}))
        parts = result if isinstance(result, tuple) else [result]
        self.dtypes.update(part.dtype for part in parts if isinstance(part, torch.Tensor))
        return result


class WidenedCalls(TorchFunctionMode):
    """Widens the arguments of all functions in its block. `torch.autocast` casts after that, so turn it off too."""

    def __torch_function__(self, func: Callable[..., Any], _: Any, args: Any = (), kwargs: Any = None) -> Any:
        if func in _CASTS:
            func = torch.Tensor.float
        return func(*widened(args), **{name: widened(value) for name, value in (kwargs or {}).items()})


@contextmanager
def without_autocast() -> Iterator[None]:
    """Disable `torch.autocast` in this block. A model's own autocast would override an outer `enabled=False`."""
    with mock.patch.multiple(torch.autocast, __enter__=lambda block: block, __exit__=lambda *_: False):
        yield


@contextmanager
def in_float32() -> Iterator[None]:
    with without_autocast(), WidenedCalls():
        yield


def widen_script(module: torch.jit.ScriptModule) -> str:
    """Change a TorchScript module to float32, before its first run. Returns its former half type, or "".

    The module's graph is rewritten, because a TorchFunctionMode doesn't see the calls in TorchScript.
    """
    weights = half_type(tensor.dtype for tensor in (*module.parameters(), *module.buffers()))
    casts = {name for _, _, name in _half_arguments(module.inlined_graph)}
    if not (weights or casts):
        return ""
    widen_weights(module)
    graph = module.graph
    torch._C._jit_pass_inline(graph)
    for node, position, _ in list(_half_arguments(graph)):
        constant = node.inputsAt(position).toIValue()
        with graph.insert_point_guard(node):
            wide = constant.float() if isinstance(constant, torch.Tensor) else _SCRIPT_FLOAT32
            node.replaceInput(position, graph.insertConstant(wide))
    return weights or min(casts)


def _half_arguments(graph: torch.Graph) -> Iterator[tuple[torch.Node, int, str]]:
    """The nodes that take a half type or a constant tensor of one, with that argument's position and type."""
    for node in script_nodes(graph):
        if not node.kind().startswith("aten::"):
            continue
        arguments = torch._C.parse_schema(node.schema()).arguments
        for position, (argument, value) in enumerate(zip(arguments, node.inputs(), strict=False)):
            constant = value.toIValue()
            if isinstance(constant, torch.Tensor) and constant.dtype in _NAMES:
                yield node, position, _NAMES[constant.dtype]
            elif argument.name == "dtype" and constant in _SCRIPT_NAMES:
                yield node, position, _SCRIPT_NAMES[constant]


def script_nodes(block: Any) -> Iterator[torch.Node]:
    """The nodes of a graph of TorchScript, with those of its branches and loops."""
    for node in block.nodes():
        yield node
        for inner in node.blocks():
            yield from script_nodes(inner)
