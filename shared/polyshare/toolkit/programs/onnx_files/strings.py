"""Splits, changes and joins strings in an ONNX graph."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, AnyStr

import numpy as np
from onnx import TensorProto, compose, helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.graph_builder import GraphBuilder


def split(build: GraphBuilder, text: str, **how: Any) -> str:
    """Split each text into pieces along a new last axis. Empty pieces pad that axis, so its length is at least 1."""
    pieces = build.node("Tokenizer", text, domain="com.microsoft", mark=0, mincharnum=1, pad_value="", **how)
    typed = build.cast(pieces, "string")  # onnx 1.23.2 knows no type of a Tokenizer's output, and crashes without one
    return padded(build, typed, build.constant(np.array("")))


def padded(build: GraphBuilder, name: str, value: str) -> str:
    """A tensor with one more entry at the end of its last axis."""
    first = build.node("Shape", name, end=-1)
    column = build.node("Expand", value, build.node("Concat", first, build.constant(np.array([1])), axis=0))
    return build.node("Concat", name, column, axis=-1)


def joined(build: GraphBuilder, characters: str) -> str:
    """The texts [rows] of characters [rows, length], joined in pairs until one is left."""
    one, value, text = np.array([1]), helper.make_tensor_value_info, [None, None]
    constants = {"zero": 0 * one, "one": one, "two": 2 * one, "end": one << 40, "empty": np.array([[""]], dtype=object)}
    steps: list[tuple[str, list[str], str, dict[str, int]]] = [
        ("Shape", ["text"], "shape", {}),
        ("Gather", ["shape", "one"], "length", {}),
        ("Gather", ["shape", "zero"], "rows", {}),
        ("Mod", ["length", "two"], "odd", {}),
        ("Concat", ["rows", "odd"], "gap", {"axis": 0}),
        ("Expand", ["empty", "gap"], "filling", {}),
        ("Concat", ["text", "filling"], "even", {"axis": 1}),
        ("Slice", ["even", "zero", "end", "one", "two"], "left", {}),
        ("Slice", ["even", "one", "end", "one", "two"], "right", {}),
        ("StringConcat", ["left", "right"], "joined", {}),
        ("Greater", ["length", "two"], "again", {}),
        ("Squeeze", ["again"], "more", {}),
    ]
    body = helper.make_graph(
        [helper.make_node(kind, inputs, [output], **options) for kind, inputs, output, options in steps],
        "join",
        [
            value("round", TensorProto.INT64, []),
            value("go", TensorProto.BOOL, []),
            value("text", TensorProto.STRING, text),
        ],
        [value("more", TensorProto.BOOL, []), value("joined", TensorProto.STRING, text)],
        [numpy_helper.from_array(array, name) for name, array in constants.items()],
    )
    body = compose.add_prefix_graph(body, "join/")  # an input can be named "length" too
    return build.shaped(build.node("Loop", "", build.constant(np.array(True)), characters, body=body), -1)


def codes(build: GraphBuilder, pieces: str, numbers: Mapping[AnyStr, int]) -> str:
    """The number of each piece; 0 if it has none."""
    return build.node(
        "LabelEncoder", pieces, domain="ai.onnx.ml", keys_strings=list(numbers), values_int64s=list(numbers.values()),
        default_int64=0,
    )  # fmt: skip


def replaced(build: GraphBuilder, pieces: str, changed: Mapping[AnyStr, str]) -> str:
    """The pieces, with the new text for each one that is listed."""
    known = codes(build, pieces, dict.fromkeys(changed, 1))
    new = build.node(
        "LabelEncoder", pieces, domain="ai.onnx.ml", keys_strings=list(changed),
        values_strings=list(changed.values()), default_string="",
    )  # fmt: skip
    return build.node("Where", build.cast(known, "bool"), new, pieces)
