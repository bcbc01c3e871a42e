"""Lets a traced function of TensorFlow use ONNX operators that tf2onnx never writes.

Such an operator is traced as a marker that nothing runs. The marker carries the ONNX node through the conversion.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from typing import Any

import onnx
import tensorflow as tf
from onnx import helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs

ML, MICROSOFT = "ai.onnx.ml", "com.microsoft"

_MARKER = "PyFuncStateless"
_PREFIX = b"onnx:"  # of our tokens; a model's own calls of Python have others
_VERSIONS = {ML: 2, MICROSOFT: 1}

# tf2onnx must leave the markers alone, and also the operators that networks.fourier replaces.
HANDLERS: dict[str, Any] = dict.fromkeys((_MARKER, "RFFT", "ComplexAbs", "Real", "Imag"), (lambda *_: None, []))


def apply(node: onnx.NodeProto, inputs: Sequence[Any], dtype: Any, shape: Any) -> Any:
    """The last output of a node, which has this dtype and shape. The node lists only its earlier outputs."""
    token = _PREFIX + base64.b64encode(node.SerializeToString(deterministic=True))
    (output,) = tf.raw_ops.PyFuncStateless(input=list(inputs), token=token, Tout=[dtype])
    return tf.ensure_shape(output, shape)


def operator(kind: str, **attributes: Any) -> onnx.NodeProto:
    return helper.make_node(kind, [], [], **attributes)


def table(numbers: Mapping[Any, int], default: int) -> onnx.NodeProto:
    """A node that looks up the numbers of texts or integers."""
    keys = "keys_strings" if isinstance(next(iter(numbers)), str) else "keys_int64s"
    entries = {keys: list(numbers), "values_int64s": list(numbers.values())}
    return operator("LabelEncoder", domain=ML, default_int64=default, **entries)


def looked_up(values: Any, numbers: Mapping[Any, int], default: int) -> Any:
    return apply(table(numbers, default), [values], tf.int64, values.shape)


def scattered(values: Any, positions: Any, width: Any) -> Any:
    """For each row, the sums of the values at each position [rows, width]."""
    zeros = tf.zeros([tf.shape(values)[0], width], values.dtype)
    node = operator("ScatterElements", axis=1, reduction="add")
    return apply(node, [zeros, positions, values], values.dtype, zeros.shape)


def restore(model: onnx.ModelProto) -> None:
    """Replace the markers in a converted model by their nodes."""
    for inner in list(graphs(model.graph)):
        for marker in inner.node:
            token = next((one.s for one in marker.attribute if one.name == "token"), b"")
            if marker.op_type != _MARKER or not token.startswith(_PREFIX):
                continue
            node = onnx.NodeProto.FromString(base64.b64decode(token.removeprefix(_PREFIX)))
            node.input[:] = marker.input
            node.output[:] = [*(f"{marker.output[0]}/{name}" for name in node.output), *marker.output]
            marker.CopyFrom(node)
            if node.domain not in {one.domain for one in model.opset_import}:
                model.opset_import.append(helper.make_opsetid(node.domain, _VERSIONS[node.domain]))
