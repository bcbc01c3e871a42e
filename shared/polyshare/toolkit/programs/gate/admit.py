"""Checks an ONNX file from outside before anything runs it."""

from __future__ import annotations

from pathlib import Path

import onnx
import onnx.inliner  # onnx does not import it
from onnx import ModelProto, TensorProto, helper

from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs, tensors
from polyshare.toolkit.programs.onnx_files.weights import DATA, MAX_BYTES, Weights

MAX_MESSAGES = 2_000_000
MAX_DEPTH = 8  # of nested subgraphs or types
MAX_IR, MAX_OPSET, MAX_ML_OPSET = 13, 26, 5  # supported by ONNX Runtime 1.31.1
DOMAINS = {"": MAX_OPSET, "ai.onnx.ml": MAX_ML_OPSET}
# Not standard, but in every build of ONNX Runtime: standard ONNX can't split text by a regular expression.
RUNTIME_ONLY = {("com.microsoft", "Tokenizer")}
RANDOM = {"RandomNormal", "RandomNormalLike", "RandomUniform", "RandomUniformLike", "Multinomial", "Bernoulli"}

# The wire types of protobuf.
_VARINT, _LENGTH_DELIMITED = 0, 2
_FIXED_BYTES = {1: 8, 5: 4}
# The fields of each message that hold nested messages (onnx.proto); other fields are skipped.
_NESTING = {
    "model": {7: "graph", 25: "function"},
    "function": {7: "node"},
    "graph": {1: "node", 11: "value", 12: "value", 13: "value"},
    "node": {5: "attribute"},
    "attribute": {6: "graph", 11: "graph", 14: "type", 15: "type"},
    "value": {2: "type"},
    "type": {4: "element", 5: "map", 9: "element"},
    "element": {1: "type"},
    "map": {2: "type"},
}


class Refused(Exception):
    """The file is not accepted; the message says why and what to do."""


def admit(file: Path, weights: Weights) -> ModelProto:
    """Parse an untrusted ONNX file without running any of it; its large tensors go to `weights`. Raises Refused.

    The external data of 0.candidate.onnx are in 0.model.onnx.data.
    """
    if file.stat().st_size > MAX_BYTES:
        raise Refused(f"the ONNX file has {file.stat().st_size} bytes, over the limit of {MAX_BYTES}")
    data = file.read_bytes()
    _check_nesting(data)
    try:
        model = onnx.load_model_from_string(data)
    except Exception as error:
        raise Refused("the file is not ONNX: it does not parse as a protobuf of onnx.ModelProto") from error
    del data
    if not model.graph.node and not model.graph.output:
        raise Refused("the file is not ONNX, or an empty model: it has no nodes and no outputs")
    if len(model.training_info):
        raise Refused("the ONNX file carries training information: export the model for inference only")
    if len(model.functions):
        model = onnx.inliner.inline_local_functions(model)
    if not 3 <= model.ir_version <= MAX_IR:
        raise Refused(f"the ONNX file has IR version {model.ir_version}: ONNX Runtime takes 3 to {MAX_IR}")
    _check_opsets(model)
    for graph in graphs(model.graph):
        _check_graph(graph)
    # The IR version follows from the operator sets, so it does not depend on the tool that wrote the file.
    model.ir_version = max(8, helper.find_min_ir_version_for(list(model.opset_import), True))
    if model.ir_version > MAX_IR:
        raise Refused(f"its operator sets need IR version {model.ir_version}: ask for a lower opset")
    for tensor in tensors(model.graph):
        _check_tensor(tensor)
    try:
        weights.detach(model, file.parent, "".join(file.stem.rpartition(".")[:2]))
    except ValueError as error:
        raise Refused(str(error)) from error
    return model


def _check_opsets(model: ModelProto) -> None:
    seen: dict[str, int] = {}
    for opset in model.opset_import:
        domain = "" if opset.domain == "ai.onnx" else opset.domain
        if seen.setdefault(domain, opset.version) != opset.version:
            raise Refused(f"the ONNX file imports two versions of the operator set {domain or 'ai.onnx'}")
        if domain in DOMAINS and not 1 <= opset.version <= DOMAINS[domain]:
            raise Refused(
                f"the ONNX file uses opset {opset.version} of {domain or 'ai.onnx'}; ONNX Runtime takes up to "
                f"{DOMAINS[domain]}: ask for a lower one"
            )
    del model.opset_import[:]
    model.opset_import.extend(helper.make_opsetid(domain, seen[domain]) for domain in sorted(seen))
    if "" not in seen:
        raise Refused("the ONNX file does not state its version of the operator set ai.onnx")


def _check_graph(graph: onnx.GraphProto) -> None:
    for node in graph.node:
        if node.domain not in ("", "ai.onnx", "ai.onnx.ml") and (node.domain, node.op_type) not in RUNTIME_ONLY:
            raise Refused(
                f"operator {node.op_type!r} is of the domain {node.domain[:100]!r}: only ai.onnx and ai.onnx.ml run "
                "everywhere; convert without custom operators"
            )
        if node.op_type in RANDOM:
            raise Refused(f"operator {node.op_type!r} draws random numbers: its outputs can't be compared")


def _check_tensor(tensor: TensorProto) -> None:
    is_external = tensor.data_location == TensorProto.EXTERNAL
    files = [entry.value for entry in tensor.external_data if entry.key == "location"]
    if (is_external or tensor.external_data) and not (is_external and files == [DATA]):
        raise Refused(f"the tensor {tensor.name[:100]!r} keeps its data in another file than {DATA}")


def _check_nesting(data: bytes) -> None:
    """Limit depth and number of nested messages by walking the wire format, before protobuf allocates memory."""
    waiting = [(0, len(data), "model", 0)]
    messages = 0
    while waiting:
        at, end, kind, depth = waiting.pop()
        messages += 1
        if messages > MAX_MESSAGES:
            raise Refused(f"the ONNX file has more than {MAX_MESSAGES} nodes, attributes and types")
        if depth > MAX_DEPTH:
            raise Refused(f"the ONNX file nests graphs or types more than {MAX_DEPTH} deep")
        nesting = _NESTING[kind]
        while at < end:
            tag, at = _varint(data, at, end)
            field, wire = tag >> 3, tag & 7
            if wire == _VARINT:
                _, at = _varint(data, at, end)
            elif wire == _LENGTH_DELIMITED:
                length, at = _varint(data, at, end)
                if length > end - at:
                    raise Refused("the file is not ONNX, or is cut short")
                inner = nesting.get(field)
                if inner:
                    deeper = (kind == "attribute" and inner == "graph") or kind in ("element", "map")
                    waiting.append((at, at + length, inner, depth + deeper))
                at += length
            elif wire in _FIXED_BYTES:
                at += _FIXED_BYTES[wire]
            else:
                raise Refused("the file is not ONNX: it is not a protobuf")
        if at != end:
            raise Refused("the file is not ONNX, or is cut short")


def _varint(data: bytes, at: int, end: int) -> tuple[int, int]:
    value = shift = 0
    while at < end and shift < 70:
        byte = data[at]
        at += 1
        value |= (byte & 127) << shift
        if byte < 128:
            return value, at
        shift += 7
    raise Refused("the file is not ONNX: it is not a protobuf")
