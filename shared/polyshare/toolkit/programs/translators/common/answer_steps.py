"""Adds post-processing to a model, as its description (signature.json) requests.

Each step is implemented twice, so that the answers can be compared: in the ONNX graph, and in numpy for the original
(native) model. These fields of the description request the steps:

- "answer_scale" undoes a scaler or a logarithm of the targets.
- "threshold" is the probability from which the label is the second of two classes.
- "alarm" replaces the output of an autoencoder by its error, and by whether that is above a threshold.
- "own_outputs" renames the outputs that would pass for the program's answers.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from polyshare.toolkit.programs import answer_scale, reconstruction
from polyshare.toolkit.programs.reconstruction import RECEIVED
from polyshare.toolkit.programs.signature import ConvertedModel

if TYPE_CHECKING:
    import onnx

Answer = Callable[[Any], dict[str, Any]]
_OWN_NAMES = {"label": "output_class", "prediction": "output"}
_ALARM_ROLES = {"error": "values", "alarm": "label"}
_INT64 = 7  # ONNX's code of this type
_ROUNDING = 1e-6  # a forest's probability can equal the threshold, apart from the order of its additions
_ABOVE = 1 + 1e-5  # a threshold is often the error of one registered row, which then raises no alarm
_UNCHANGED = ("Identity", "Cast", "Reshape", "Squeeze", "Unsqueeze", "Flatten")


def appended(data: bytes, signature: ConvertedModel, stated: dict[str, Any]) -> bytes:
    """Append the steps to an ONNX model, and record them in `signature`. Raises ValueError if the outputs don't fit."""
    if not any(map(stated.get, ("answer_scale", "threshold", "alarm", "own_outputs"))):
        return data
    import onnx  # late: a native run doesn't need it

    model = onnx.load_model_from_string(data)
    signature.native["outputs"] = [dict(output) for output in signature.outputs]
    if scale := stated.get("answer_scale"):
        _add_scale(model.graph, scale)
        signature.answer_scale = scale
    if threshold := stated.get("threshold"):
        signature.native["cut"] = _add_threshold(model.graph, signature, threshold, stated.get("classes"))
    if alarm := stated.get("alarm"):
        signature.native["alarm"] = alarm
        _add_alarm(model, signature, alarm)
    if stated.get("own_outputs"):
        _rename_outputs(model.graph, signature)
    return bytes(model.SerializeToString(deterministic=True))


def answering(ready: Callable[[ConvertedModel], Answer], signature: ConvertedModel) -> Answer:
    """A function that runs the native model, and then the steps that `appended` recorded in the signature."""
    own_outputs = signature.native.get("outputs", signature.outputs)
    answer = ready(replace(signature, outputs=own_outputs))

    def with_steps(inputs: Any) -> dict[str, Any]:
        found = dict(answer(inputs))
        if signature.answer_scale:
            name = own_outputs[0]["name"]
            found[name] = answer_scale.applied(np.asarray(found[name]), signature.answer_scale)
        if cut := signature.native.get("cut"):
            scores = np.asarray(found[cut["scores"]])
            scores = scores.reshape(len(scores), -1)
            margins = scores[:, -1] - (scores[:, 0] if cut["is_difference"] else 0)
            found["label"] = np.array(cut["classes"])[(margins >= scores.dtype.type(cut["bound"])).astype(int)]
        if alarm := signature.native.get("alarm"):
            received = found[RECEIVED] if RECEIVED in found else inputs[signature.inputs[0]["name"]]
            differences = reconstruction.differences(np.asarray(found[own_outputs[0]["name"]]), received)
            errors = reconstruction.errors(differences, alarm["error"])
            return found | {"error": errors, "alarm": (errors > alarm["threshold"] * _ABOVE).astype(np.int64)}
        pairs = zip(own_outputs, signature.outputs, strict=False)  # a threshold can add a label
        return found | {new["name"]: found[old["name"]] for old, new in pairs}

    return with_steps


def _add_scale(graph: onnx.GraphProto, scale: dict[str, Any]) -> None:
    name, dtype = graph.output[0].name, _dtype(graph.output[0])
    if len(graph.output) > 1 or dtype.kind != "f":
        raise ValueError('"answer_scale" needs a model with one output of floats')
    mean, std = answer_scale.numbers(scale, _row_shape(graph.output[0]))
    steps: list[tuple[str, list[Any]]] = [("Mul", [std.astype(dtype)]), ("Add", [mean.astype(dtype)])]
    if scale.get("function"):
        steps.append(("Exp", []))
    if scale.get("function") == "expm1":
        steps.append(("Sub", [np.ones((), dtype)]))
    value = f"{name}/own"
    _rename(graph, name, value)
    for operator, constants in steps:
        value = _node(graph, operator, value, *constants)
    _rename(graph, value, name)


def _add_threshold(graph: onnx.GraphProto, signature: ConvertedModel, threshold: float, stated: Any) -> dict[str, Any]:
    """Replace or add the label. Returns the rule for the native run."""
    from onnx import helper

    by_name = {output.name: output for output in graph.output}
    scores = by_name.get("probabilities") or graph.output[0]
    width = math.prod(_row_shape(scores))
    has_label = "label" in by_name
    classes = list(signature.classes or stated or (0, 1))
    is_network = len(by_name) == 1 and scores.name != "prediction" and width in (1, 2)
    if len(classes) != 2 or not (is_network or (has_label and scores.name == "probabilities")):
        raise ValueError('a "threshold" needs a classifier of two classes that gives their probabilities, or logits')

    are_logits = is_network and _last_operator(graph, scores.name) not in ("Sigmoid", "Softmax")
    bound = math.log(threshold / (1 - threshold)) if are_logits else threshold - _ROUNDING
    is_difference = are_logits and width == 2
    table = _node(graph, "Flatten", scores.name, axis=1)
    margins = _node(graph, "Gather", table, np.array(-1), axis=1)
    if is_difference:
        margins = _node(graph, "Sub", margins, _node(graph, "Gather", table, np.array(0), axis=1))
    is_second = _node(graph, "GreaterOrEqual", margins, np.array(bound, _dtype(scores)))
    names = np.array(classes, _dtype(by_name["label"]) if has_label else None)
    label = _node(graph, "Gather", names, _node(graph, "Cast", is_second, to=_INT64))
    if has_label:
        _rename(graph, "label", "label/own")
    else:
        kind = helper.np_dtype_to_tensor_dtype(np.dtype(object) if names.dtype.kind == "U" else names.dtype)
        graph.output.append(helper.make_tensor_value_info("label", kind, [None]))
        signature.outputs.append({"name": "label", "role": "label", "method": signature.outputs[0]["method"]})
        signature.classes = classes
    _rename(graph, label, "label")
    return {"scores": scores.name, "is_difference": is_difference, "bound": bound, "classes": names.tolist()}


def _add_alarm(model: onnx.ModelProto, signature: ConvertedModel, alarm: dict[str, Any]) -> None:
    """Replace an autoencoder's outputs by `error` and `alarm`.

    The first output is taken as the reconstruction. A variational autoencoder has further outputs.
    """
    from onnx import helper

    graph = model.graph
    output, dtype = graph.output[0], _dtype(graph.output[0])
    is_marked = any(RECEIVED in node.output for node in graph.node)
    widths = {sum(math.prod(_row_shape(one)) for one in graph.input), math.prod(_row_shape(output))} - {0}
    if dtype.kind != "f" or len(widths) > 1 or not (is_marked or len(graph.input) == 1):
        raise ValueError('an "alarm" needs an autoencoder: its first output must have a number for each of its inputs')
    if taken := {"error", "alarm"} & {one.name for one in graph.input}:
        raise ValueError(f"the input {taken.pop()!r} has an output's name: rename it and train again")

    kind = output.type.tensor_type.elem_type
    received = _node(graph, "Cast", RECEIVED if is_marked else graph.input[0].name, to=kind)
    difference = _node(graph, "Sub", *(_node(graph, "Flatten", one, axis=1) for one in (output.name, received)))
    formula = reconstruction.FORMULAS[alarm["error"]]
    error = _node(graph, "Mul", difference, difference) if formula.squares else _node(graph, "Abs", difference)
    error = _reduced(model, f"Reduce{formula.reduction.title()}", error)
    if formula.root:
        error = _node(graph, "Sqrt", error)
    is_above = _node(graph, "Greater", error, np.array(alarm["threshold"] * _ABOVE, dtype))
    answers = {"error": error, "alarm": _node(graph, "Cast", is_above, to=_INT64)}
    for name, value in answers.items():
        _rename(graph, name, f"{name}/own")
        _rename(graph, value, name)
    del graph.output[:]
    graph.output.append(helper.make_tensor_value_info("error", kind, [None]))
    graph.output.append(helper.make_tensor_value_info("alarm", _INT64, [None]))
    method = signature.outputs[0]["method"]
    signature.outputs = [{"name": name, "role": role, "method": method} for name, role in _ALARM_ROLES.items()]
    signature.classes = []


def _reduced(model: onnx.ModelProto, operator: str, rows: str) -> str:
    """Reduce each row to one number. Later opsets take the axis as an input, and earlier ones as an attribute."""
    opset = next(one.version for one in model.opset_import if not one.domain)
    if opset >= (13 if operator == "ReduceSum" else 18):
        return _node(model.graph, operator, rows, np.array([1]), keepdims=0)
    return _node(model.graph, operator, rows, axes=[1], keepdims=0)


def _rename_outputs(graph: onnx.GraphProto, signature: ConvertedModel) -> None:
    for output, described in zip(graph.output, signature.outputs, strict=True):
        if name := _OWN_NAMES.get(output.name):
            _rename(graph, output.name, name)
            output.name = described["name"] = name


def _node(graph: onnx.GraphProto, operator: str, *inputs: str | np.ndarray, **attributes: Any) -> str:
    """Append a node, and return the name of its result. An array becomes a constant."""
    from onnx import helper, numpy_helper

    result = f"answer/{len(graph.node)}"
    names = [given if isinstance(given, str) else f"{result}/{at}" for at, given in enumerate(inputs)]
    for name, given in zip(names, inputs, strict=True):
        if not isinstance(given, str):
            graph.initializer.append(numpy_helper.from_array(given, name))
    graph.node.append(helper.make_node(operator, names, [result], **attributes))
    return result


def _rename(graph: onnx.GraphProto, name: str, new: str) -> None:
    for node in graph.node:
        for values in (node.input, node.output):
            values[:] = [new if value == name else value for value in values]


def _last_operator(graph: onnx.GraphProto, name: str) -> str:
    node = next(node for node in graph.node if name in node.output)
    return _last_operator(graph, node.input[0]) if node.op_type in _UNCHANGED else str(node.op_type)


def _row_shape(output: onnx.ValueInfoProto) -> list[int]:
    return [size.dim_value for size in output.type.tensor_type.shape.dim[1:]]


def _dtype(output: onnx.ValueInfoProto) -> np.dtype[Any]:
    from onnx import helper

    return np.dtype(helper.tensor_dtype_to_np_dtype(output.type.tensor_type.elem_type))
