"""Checks the size, versions, operators and tensors of an untrusted ONNX file, before anything runs it."""

from __future__ import annotations

from pathlib import Path

import onnx
import onnx.inliner  # onnx does not import it
from onnx import ModelProto, TensorProto, helper

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused, check_operator, messages
from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs, tensors
from polyshare.toolkit.programs.onnx_files.weights import DATA, MAX_BYTES, Weights

MAX_IR, MAX_OPSET, MAX_ML_OPSET = 13, 26, 5  # supported by ONNX Runtime 1.31.1
DOMAINS = {"": MAX_OPSET, "ai.onnx.ml": MAX_ML_OPSET}


def admit(file: Path, weights: Weights) -> ModelProto:
    """Parse an untrusted ONNX file without running any of it. Its large tensors go to `weights`.

    The external data of 0.candidate.onnx are in 0.model.onnx.data. Raises OperatorRefused.
    """
    model = _parse(file)
    if not model.graph.node and not model.graph.output:
        raise OperatorRefused("the file is not ONNX, or an empty model: it has no nodes and no outputs")
    if len(model.training_info):
        raise OperatorRefused("the ONNX file carries training information: export the model for inference only")
    if len(model.functions):
        model = onnx.inliner.inline_local_functions(model)
    if not 3 <= model.ir_version <= MAX_IR:
        raise OperatorRefused(f"the ONNX file has IR version {model.ir_version}: ONNX Runtime takes 3 to {MAX_IR}")
    _check_opsets(model)
    for graph in graphs(model.graph):
        for node in graph.node:
            check_operator(node.domain, node.op_type)
    # The IR version follows from the operator sets, so it does not depend on the tool that wrote the file.
    model.ir_version = max(8, helper.find_min_ir_version_for(list(model.opset_import), True))
    if model.ir_version > MAX_IR:
        raise OperatorRefused(f"its operator sets need IR version {model.ir_version}: ask for a lower opset")
    for tensor in tensors(model.graph):
        _check_tensor(tensor)
    try:
        weights.detach(model, file.parent, "".join(file.stem.rpartition(".")[:2]))
    except ValueError as error:
        raise OperatorRefused(str(error)) from error
    return model


def _parse(file: Path) -> ModelProto:
    if file.stat().st_size > MAX_BYTES:
        raise OperatorRefused(f"the ONNX file has {file.stat().st_size} bytes, over the limit of {MAX_BYTES}")
    data = file.read_bytes()
    for _ in messages(lambda at, length: data[at : at + length], len(data)):
        pass  # this limits their number and depth, before protobuf allocates memory
    try:
        return onnx.load_model_from_string(data)
    except Exception as error:
        raise OperatorRefused("the file is not ONNX: it does not parse as a protobuf of onnx.ModelProto") from error


def _check_opsets(model: ModelProto) -> None:
    seen: dict[str, int] = {}
    for opset in model.opset_import:
        domain = "" if opset.domain == "ai.onnx" else opset.domain
        if seen.setdefault(domain, opset.version) != opset.version:
            raise OperatorRefused(f"the ONNX file imports two versions of the operator set {domain or 'ai.onnx'}")
        if domain in DOMAINS and not 1 <= opset.version <= DOMAINS[domain]:
            raise OperatorRefused(
                f"the ONNX file uses opset {opset.version} of {domain or 'ai.onnx'}; ONNX Runtime takes up to "
                f"{DOMAINS[domain]}: ask for a lower one"
            )
    del model.opset_import[:]
    model.opset_import.extend(helper.make_opsetid(domain, seen[domain]) for domain in sorted(seen))
    if "" not in seen:
        raise OperatorRefused("the ONNX file does not state its version of the operator set ai.onnx")


def _check_tensor(tensor: TensorProto) -> None:
    is_external = tensor.data_location == TensorProto.EXTERNAL
    files = [entry.value for entry in tensor.external_data if entry.key == "location"]
    if (is_external or tensor.external_data) and not (is_external and files == [DATA]):
        raise OperatorRefused(f"the tensor {tensor.name[:100]!r} keeps its data in another file than {DATA}")
