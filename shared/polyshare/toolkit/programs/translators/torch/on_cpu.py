"""Loads programs that were saved on a GPU, or on any other device, as programs for the CPU."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest import mock

import torch
from torch._export.serde import serialize
from torch.export.pt2_archive import _package

from polyshare.toolkit.precision.pytorch import script_nodes

_CPU = torch.device("cpu")
_FIRST = 0  # among the priorities of torch.serialization; PyTorch's own start at 10
_COMPARISONS = ("aten::eq", "aten::ne")

# For the pickles in a .pt2 file, such as its example inputs. Each storage is read on the CPU, and stays there.
torch.serialization.register_package(_FIRST, lambda _storage: None, lambda storage, _device: storage)


def exported(path: Path) -> torch.export.ExportedProgram:
    """Load a .pt2 file. One private function decodes the devices of its weights, constants and nodes.

    Remove the patches when torch.export.load has a map_location, which PyTorch 2.13 lacks.
    """
    with (
        mock.patch.object(serialize, "deserialize_device", return_value=_CPU),
        mock.patch.object(_package, "deserialize_device", return_value=_CPU),
    ):
        return torch.export.load(path)


def script(path: Path) -> Any:
    """Load TorchScript. map_location moves only its tensors, but its code and its attributes name devices too.

    These are the steps of torch.jit.load, which hides the file's functions.
    """
    unit = torch._C.CompilationUnit()
    module = torch._C.import_ir_module(unit, str(path), _CPU, {}, False)  # no extra files, no stored shapes
    for function in unit.get_functions():
        for node in list(script_nodes(function.graph)):
            _move(node, function.graph)
    return torch.jit._recursive.wrap_cpp_module(module)


def _move(node: torch.Node, graph: torch.Graph) -> None:
    """Let a node compute on the CPU."""
    if node.kind() == "aten::cuda":
        node.output().replaceAllUsesWith(node.input())
        node.destroy()
    elif node.kind() not in _COMPARISONS:
        for position, value in enumerate(node.inputs()):
            is_of_tensor = value.node().kind() == "prim::device"
            if isinstance(value.type(), torch.DeviceObjType) and not is_of_tensor:
                with graph.insert_point_guard(node):
                    node.replaceInput(position, graph.insertConstant(_CPU))
