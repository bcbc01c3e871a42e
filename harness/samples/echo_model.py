"""ONNX files that answer with their own inputs, written without the package onnx: they show how data were read."""

import numpy as np

_TYPES = {"float32": 1, "uint8": 2, "int32": 6, "int64": 7, "string": 8, "bool": 9, "float64": 11}


def echo_model(path, **inputs):
    """Each input is a type and the sizes after the batch. The output of input X is X_out."""
    graph = _field(2, "echo")
    for name, (dtype, *sizes) in inputs.items():
        graph += _field(1, _field(1, name) + _field(2, f"{name}_out") + _field(4, "Identity"))
        shape = (None, *sizes)
        graph += _field(11, _value(name, dtype, shape)) + _field(12, _value(f"{name}_out", dtype, shape))
    return _saved(path, graph)


def naming_model(path, **outputs):
    """Each output is a type and the sizes after the batch. The output `label` echoes the input label_in."""
    graph = _field(2, "named")
    for name, (dtype, *sizes) in outputs.items():
        graph += _field(1, _field(1, f"{name}_in") + _field(2, name) + _field(4, "Identity"))
        shape = (None, *sizes)
        graph += _field(11, _value(f"{name}_in", dtype, shape)) + _field(12, _value(name, dtype, shape))
    return _saved(path, graph)


def operator_model(path, operator, takes, gives):
    """One operator from X to Y, both float32 with these shapes."""
    graph = _field(2, "one") + _field(1, _field(1, "X") + _field(2, "Y") + _field(4, operator))
    graph += _field(11, _value("X", "float32", takes)) + _field(12, _value("Y", "float32", gives))
    return _saved(path, graph)


def pair_model(path, operator, **attributes):
    """One operator, which takes the constant [1, 2] and the input x. All have the type int64."""
    graph = _field(2, "pair") + _node(operator, ["pair", "x"], "y", **attributes)
    graph += _constant("pair", np.array([1, 2], np.int64))
    unknown_shape = _field(1, "y") + _field(2, _field(1, _field(1, _TYPES["int64"])))
    return _saved(path, graph + _field(11, _value("x", "int64", (None,))) + _field(12, unknown_shape))


def weighted_model(path, name, *weights):
    """Answers the sum of its input times each array of weights, so a misplaced value shows. A row has their shape."""
    dtype, shape = weights[0].dtype.name, weights[0].shape
    graph = _node("Flatten", [name], "flat") + _node("MatMul", ["flat", "weights"], "logits")
    graph += _constant("weights", np.column_stack([one.ravel() for one in weights]))
    graph += _field(11, _value(name, dtype, (None, *shape)))
    return _saved(path, _field(2, "weighted") + graph + _field(12, _value("logits", dtype, (None, len(weights)))))


def token_model(path):
    """Answers the sum of the numbers of its tokens. Those of a pair's second text count twice."""
    graph = _node("Add", ["attention_mask", "token_type_ids"], "times") + _node("Mul", ["input_ids", "times"], "each")
    graph += _node("ReduceSum", ["each", "axis"], "sum") + _constant("axis", np.array([1], np.int64))
    graph += _node("CastLike", ["sum", "float"], "logits") + _constant("float", np.zeros(1, np.float32))
    for name in ("input_ids", "attention_mask", "token_type_ids"):
        graph += _field(11, _value(name, "int64", (None, None)))
    return _saved(path, _field(2, "tokens") + graph + _field(12, _value("logits", "float32", (None, 1))))


def _node(operator, inputs, output, **attributes):
    """The attributes are integers."""
    node = b"".join(_field(1, name) for name in inputs) + _field(2, output) + _field(4, operator)
    for name, value in attributes.items():
        node += _field(5, _field(1, name) + _field(3, value) + _field(20, 2))
    return _field(1, node)


def _constant(name, array):
    sizes = b"".join(_field(1, size) for size in array.shape)
    return _field(5, sizes + _field(2, _TYPES[array.dtype.name]) + _field(8, name) + _field(9, array.tobytes()))


def _saved(path, graph):
    path.write_bytes(_field(1, 10) + _field(8, _field(2, 21)) + _field(7, graph))  # IR version, opset, graph
    return path


def _value(name, dtype, sizes):
    shape = b"".join(_field(1, _field(1, size) if size else b"") for size in sizes)
    return _field(1, name) + _field(2, _field(1, _field(1, _TYPES[dtype]) + _field(2, shape)))


def _field(number, value):
    """A field of a protobuf message."""
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value)
    data = value.encode() if isinstance(value, str) else value
    return _varint(number << 3 | 2) + _varint(len(data)) + data


def _varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)
