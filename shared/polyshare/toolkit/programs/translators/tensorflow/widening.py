"""Loads a SavedModel of mixed precision so that it computes in float32 (polyshare.toolkit.precision).

Its variables are float32 already. Only its graphs name the half type, so a copy of them is changed.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import tensorflow as tf
from google.protobuf.message import Message
from tensorflow.core.framework import tensor_pb2, types_pb2
from tensorflow.core.protobuf import saved_model_pb2

_FILE = "saved_model.pb"
_NAMES = {types_pb2.DT_BFLOAT16: "bfloat16", types_pb2.DT_HALF: "float16"}


def load(folder: Path) -> tuple[Any, str]:
    """The loaded model, and the 16-bit float type that was replaced by float32; "" if none was."""
    saved = saved_model_pb2.SavedModel()
    if (folder / _FILE).is_file():
        saved.ParseFromString((folder / _FILE).read_bytes())
    objects = (node for graph in saved.meta_graphs for node in graph.object_graph_def.nodes)
    has_half_variables = any(node.variable.dtype in _NAMES for node in objects)
    replaced = set() if has_half_variables else set(_widen(saved))
    if not replaced:
        return tf.saved_model.load(str(folder)), ""
    copy = Path(tempfile.mkdtemp())
    for path in folder.iterdir():
        if path.name != _FILE:
            (copy / path.name).symlink_to(path.resolve())
    (copy / _FILE).write_bytes(saved.SerializeToString())
    return tf.saved_model.load(str(copy)), min(replaced)


def _widen(message: Message) -> Iterator[str]:
    """Change each 16-bit float type in a protobuf message and its parts to float32, and yield the old type's name."""
    if isinstance(message, tensor_pb2.TensorProto):
        if message.dtype in _NAMES:
            yield _NAMES[message.dtype]
            message.CopyFrom(tf.make_tensor_proto(tf.make_ndarray(message).astype(np.float32)))
        return
    for field, value in message.ListFields():
        if field.name == "stripped_op_list":  # it lists the types that operators allow
            continue
        if field.message_type is not None:
            for part in _parts(value):
                yield from _widen(part)
        elif field.enum_type is types_pb2.DataType.DESCRIPTOR and isinstance(value, int):
            if value in _NAMES:
                yield _NAMES[value]
                setattr(message, field.name, types_pb2.DT_FLOAT)
        elif field.enum_type is types_pb2.DataType.DESCRIPTOR:
            value[:] = [types_pb2.DT_FLOAT if one in _NAMES else one for one in value]


def _parts(value: Any) -> list[Message]:
    """The messages in a field, which has one of them, a list or a map."""
    if isinstance(value, Message):
        return [value]
    items = value.values() if hasattr(value, "values") else value
    return [item for item in items if isinstance(item, Message)]
