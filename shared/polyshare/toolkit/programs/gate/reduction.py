"""Makes a network smaller: stores its weights in float16, or quantises it to int8 with ONNX Runtime's quantiser."""

from __future__ import annotations

import math
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import onnx
from onnx import ModelProto, TensorProto, helper

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate.rows import Columns
from polyshare.toolkit.programs.onnx_files.weights import Weights

FLOAT16 = "weights stored in float16; computation in float32"
DYNAMIC = "weights in int8 by channel; activations quantised on each call"
STATIC = "weights in int8 by channel; activations in uint8, calibrated on real rows"
_MIN_NUMBERS = 64  # of a tensor that is worth another node


def method(model: ModelProto, dtype: str) -> str:
    """How a model is reduced. Raises Refused if it has nothing to reduce."""
    if not _matrices(model):
        raise OperatorRefused(f"{dtype} is for neural networks with weights in float32: this model has none")
    if dtype == "float16":
        return FLOAT16
    operators = [node.op_type for node in model.graph.node]
    # The activations of transformers have outliers, so a fixed scale ruins them.
    has_attention = operators.count("Softmax") > 1 or {"LayerNormalization", "Attention"} & set(operators)
    return DYNAMIC if has_attention else STATIC


def to_float16(model: ModelProto, weights: Weights) -> None:
    """Change the model in place. Computation in float16 overflows on GPUs where no test on a CPU would show it."""
    for tensor in _matrices(model):
        array, name = weights.array(tensor), tensor.name
        if np.abs(array).max() <= np.finfo(np.float16).max:
            tensor.CopyFrom(weights.tensor(f"{name}/float16", array.astype(np.float16)))
            model.graph.node.insert(0, helper.make_node("Cast", [tensor.name], [name], to=TensorProto.FLOAT))


def to_int8(source: Path, target: Path, calibration: Iterator[Columns] | None) -> None:
    """Write the quantised model, with its data beside it. Raises Refused."""
    from onnxruntime import quantization

    model = onnx.load(source, load_external_data=True)
    for number, node in enumerate(model.graph.node):
        node.name = f"n{number}"  # the quantiser derives names from them
    # With all 8 bits, sums overflow on x86 processors without VNNI.
    options = {"per_channel": True, "reduce_range": True, "use_external_data_format": True}
    try:
        if calibration is None:
            quantization.quantize_dynamic(
                model, target, ["MatMul", "Gather"], extra_options={"DefaultTensorType": TensorProto.FLOAT}, **options
            )
        else:
            quantization.quantize_static(
                model,
                target,
                SimpleNamespace(get_next=lambda: next(calibration, None)),
                op_types_to_quantize=["Conv", "ConvTranspose", "Gemm", "MatMul", "Gather", "Relu", "MaxPool"],
                activation_type=quantization.QuantType.QUInt8,
                extra_options={"OpTypesToExcludeOutputQuantization": ["Gemm", "MatMul"]},
                **options,
            )
    except Exception as error:  # the quantiser raises many kinds
        raise OperatorRefused(f"ONNX Runtime can't quantise the model; try float16: {str(error)[:500]}") from error


def _matrices(model: ModelProto) -> list[TensorProto]:
    floats = (one for one in model.graph.initializer if one.data_type == TensorProto.FLOAT)
    return [one for one in floats if sum(size > 1 for size in one.dims) > 1 and math.prod(one.dims) >= _MIN_NUMBERS]
