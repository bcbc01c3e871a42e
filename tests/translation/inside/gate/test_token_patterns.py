"""A translated token pattern splits texts of all languages in ONNX Runtime as the original does in Python."""

from __future__ import annotations

import random
import re
from typing import Any

import numpy as np
import onnxruntime
import pytest
from onnx import TensorProto, helper

from polyshare.toolkit.programs.translators.sklearn import token_patterns

PATTERNS = (
    r"(?u)\b\w\w+\b",
    r"\w+",
    r"(?u)\b[a-zA-Z]{3,}\b",
    r"(?u)\b[^\d\W]+\b",
    r"(?u)\b[\w'-]+\b",
    r"[^\s,;]+",
    r"\d+|[^\W\d]+|[!?]",
)
PIECES = [
    *"abzAZäßÜéñçœłđИвановаαβΣς日本語한국١٢३½²_'-–,;!?.%\t\n\u00a0\u0301\u2028 09",
    *[" word ", " naïve ", "Straße"] * 5,
]


def onnx_tokens(how: Any, texts: list[str]) -> list[list[str]]:
    split = helper.make_node(
        "Tokenizer",
        ["text"],
        ["tokens"],
        domain="com.microsoft",
        mark=0,
        mincharnum=1,
        pad_value="",
        tokenexp=how.pattern,
    )
    match = helper.make_node("RegexFullMatch", ["tokens"], ["whole"], pattern=how.whole or r"(?s).*")
    of = {"text": TensorProto.STRING, "tokens": TensorProto.STRING, "whole": TensorProto.BOOL}
    values = [helper.make_tensor_value_info(name, kind, None) for name, kind in of.items()]
    graph = helper.make_graph([split, match], "split", values[:1], values[1:])
    opsets = [helper.make_opsetid("", 22), helper.make_opsetid("com.microsoft", 1)]
    model = helper.make_model(graph, opset_imports=opsets, ir_version=10)
    session = onnxruntime.InferenceSession(model.SerializeToString())
    rows, whole = session.run(None, {"text": np.array(texts, dtype=object)})
    return [[str(one) for one in row[kept] if one] for row, kept in zip(rows, whole, strict=True)]


@pytest.mark.parametrize("pattern", PATTERNS)
def test_tokens_are_those_of_python(pattern):
    draw = random.Random(0)
    texts = ["".join(draw.choices(PIECES, k=draw.randrange(1, 40))) for _ in range(2000)]
    native = [re.findall(pattern, text) for text in texts]
    assert sum(map(len, native)) > 100
    for text, ours, theirs in zip(texts, onnx_tokens(token_patterns.tokens(pattern), texts), native, strict=True):
        assert ours == theirs, text
