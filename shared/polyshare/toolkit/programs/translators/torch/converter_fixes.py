"""Fixes errors of the exporter torch.onnx, before or after an export. Each fix has a test that needs it."""

from __future__ import annotations

from functools import partial
from typing import Any

import numpy as np
import onnx
import torch
from onnx import ModelProto, helper, numpy_helper
from onnxscript.rewriter.pattern import Constant
from onnxscript.rewriter.rules.common import _no_op
from torch.nn.utils.rnn import PackedSequence

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs

_ATTENTION = "scaled_dot_product_attention"


def small_constants() -> None:
    """Make the exporter's optimiser remove only an addition of exactly 0, and a multiplication by exactly 1.

    It takes any number below 1e-8 for 0, such as the mean of a target in nanometres.
    """
    nodes = [node for rule in _no_op.rules for node in rule._target_pattern]
    for operand in (one for node in nodes for one in node.inputs):
        if isinstance(operand, Constant):
            operand._rel_tol = operand._abs_tol = 0.0


def packed_sequences(module: torch.nn.Module) -> None:
    """Make recurrent layers traceable if they receive packed sequences and only their last state is used.

    torch.onnx fails if such a layer makes its own first state, because that reads the sizes of the packed batches.
    """
    for layer in module.modules():
        if isinstance(layer, torch.nn.RNNBase):
            layer.register_forward_pre_hook(_with_state)


def _with_state(layer: torch.nn.RNNBase, given: tuple[Any, ...]) -> tuple[Any, ...] | None:
    packed = given[0]
    if not isinstance(packed, PackedSequence) or packed.sorted_indices is None or len(given) > 1:
        return None
    rows, count = packed.sorted_indices.shape[0], layer.num_layers * (1 + layer.bidirectional)
    output, memory = (
        packed.data.new_zeros(count, rows, size) for size in (layer.proj_size or layer.hidden_size, layer.hidden_size)
    )
    state = (output, memory) if isinstance(layer, torch.nn.LSTM) else output
    return packed, state


def detector_sizes(module: torch.nn.Module) -> None:
    """Let a traced detector of torchvision resize an image to the same size as the running one.

    While it is traced, it computes the size in float32. That is one pixel off for some images, which changes all boxes.
    """
    for part in module.modules():
        resize = getattr(type(part), "resize", None)
        if getattr(resize, "__qualname__", "") == "GeneralizedRCNNTransform.resize" and part.fixed_size is None:
            part.resize = partial(_resized, part.min_size[-1], part.max_size)


def _resized(shorter: int, longer: int, image: torch.Tensor, target: None = None) -> tuple[torch.Tensor, None]:
    size = torch.stack(list(image.shape[-2:])).double()  # in a trace, the sides are tensors
    scale = (torch.tensor([shorter, longer]).double() / torch.stack([size.min(), size.max()])).min()
    resized = (size * scale).long()
    return torch.nn.functional.interpolate(image[None], [resized[0], resized[1]], mode="bilinear")[0], target


def masked_attention(model: ModelProto) -> None:
    """Make fully masked attention, as for a text that is only padding, return zeros like PyTorch instead of NaN."""
    for inner in graphs(model.graph):
        attention = (one for one in inner.node if any(_ATTENTION in about.value for about in one.metadata_props))
        makers = {node.output[0]: node for node in attention}
        nodes: list[onnx.NodeProto] = []
        for node in inner.node:
            is_attention_softmax = node.op_type == "Softmax" and node.output[0] in makers
            add = makers.get(node.input[0]) if is_attention_softmax else None
            if add is None or add.op_type != "Add":
                nodes.append(node)
                continue
            # A mask of booleans becomes the least float. In a user's own mask, PyTorch takes that for a number.
            is_boolean = any(makers[name].op_type == "Where" for name in add.input if name in makers)
            nodes += _with_zeros(node, np.finfo(np.float32).min if is_boolean else np.float32(-np.inf))
        del inner.node[:]
        inner.node.extend(nodes)


def _with_zeros(softmax: onnx.NodeProto, least: np.float32) -> list[onnx.NodeProto]:
    """The softmax, with zeros for rows of which every number is at most `least`."""
    given, gives = softmax.input[0], softmax.output[0]
    softmax.output[0] = f"{gives}/softmax"
    values = {"axes": np.array([-1]), "least": least, "nothing": np.float32(0)}
    return [
        softmax,
        *(
            helper.make_node("Constant", [], [f"{gives}/{name}"], value=numpy_helper.from_array(np.asarray(value)))
            for name, value in values.items()
        ),
        helper.make_node("ReduceMax", [given, f"{gives}/axes"], [f"{gives}/largest"], keepdims=1),
        helper.make_node("CastLike", [f"{gives}/least", given], [f"{gives}/least/like"]),
        helper.make_node("CastLike", [f"{gives}/nothing", given], [f"{gives}/nothing/like"]),
        helper.make_node("LessOrEqual", [f"{gives}/largest", f"{gives}/least/like"], [f"{gives}/masked"]),
        helper.make_node("Where", [f"{gives}/masked", f"{gives}/nothing/like", f"{gives}/softmax"], [gives]),
    ]


def rounding(model: ModelProto) -> None:
    """Write fake quantisation as a rounding of floats.

    torch.onnx writes a pair of QuantizeLinear and DequantizeLinear. ONNX Runtime would then quantise the weights next
    to it too (WeightBiasQuantization), unlike the model. Pairs with a scale per channel stay.
    """
    for inner in graphs(model.graph):
        nodes = _with_rounded_pairs(inner)
        used = {name for node in nodes for name in node.input} | {one.name for one in inner.output}
        del inner.node[:]
        inner.node.extend(node for node in nodes if node.op_type != "QuantizeLinear" or node.output[0] in used)


def _with_rounded_pairs(graph: onnx.GraphProto) -> list[onnx.NodeProto]:
    """The graph's nodes, with a rounding in place of each DequantizeLinear that undoes a QuantizeLinear."""
    constants = {one.name: one for one in graph.initializer}
    constants |= {node.output[0]: node.attribute[0].t for node in graph.node if node.op_type == "Constant"}
    quantised = {node.output[0]: node for node in graph.node if node.op_type == "QuantizeLinear"}
    nodes: list[onnx.NodeProto] = []
    for node in graph.node:
        quantise = quantised.get(node.input[0]) if node.op_type == "DequantizeLinear" else None
        if quantise is not None and quantise.input[1:] == node.input[1:]:
            zero = constants.get(node.input[2])
            if zero is not None and not zero.dims:
                nodes += _rounded(quantise.input[0], node, numpy_helper.to_array(zero))
                continue
        nodes.append(node)
    return nodes


def _rounded(source: str, dequantise: onnx.NodeProto, zero: np.ndarray) -> list[onnx.NodeProto]:
    """PyTorch's (clip(round(x · (1 / scale)) + zero) - zero) · scale, with the zero moved into the bounds."""
    scale, gives = dequantise.input[1], dequantise.output[0]
    limits = np.iinfo(zero.dtype)
    nodes = [helper.make_node("Reciprocal", [scale], [f"{gives}/inverse"])]
    for name, value in (("low", limits.min - int(zero)), ("high", limits.max - int(zero))):
        tensor = numpy_helper.from_array(np.array(value, dtype=np.float32))
        nodes.append(helper.make_node("Constant", [], [f"{gives}/{name}/float"], value=tensor))
        nodes.append(helper.make_node("CastLike", [f"{gives}/{name}/float", scale], [f"{gives}/{name}"]))
    return [
        *nodes,
        helper.make_node("Mul", [source, f"{gives}/inverse"], [f"{gives}/steps"]),
        helper.make_node("Round", [f"{gives}/steps"], [f"{gives}/whole"]),
        helper.make_node("Clip", [f"{gives}/whole", f"{gives}/low", f"{gives}/high"], [f"{gives}/within"]),
        helper.make_node("Mul", [f"{gives}/within", scale], [gives]),
    ]
