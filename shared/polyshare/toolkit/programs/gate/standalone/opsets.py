"""The opset of the standalone file. Devices have old runtimes, so it is as low as the model allows."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

import onnx
import onnxruntime
from onnx import version_converter

from polyshare.toolkit.programs.gate.standalone.graph import ML

_LOWEST = 20  # the first that splits and matches strings
# Releases of ONNX Runtime, with the newest opsets of ONNX and of its operators for ML that they load.
_RUNTIMES = ("1.17", 20, 4), ("1.18", 21, 4), ("1.21", 22, 5), ("1.23", 23, 5)


def lowest(model: onnx.ModelProto) -> onnx.ModelProto:
    """The model in the lowest opset that the file's own steps need, or else in the next one that has its operators."""
    own = next(one.version for one in model.opset_import if one.domain in ("", "ai.onnx"))
    if own < _LOWEST:
        return version_converter.convert_version(model, _LOWEST)
    for opset in range(_LOWEST, own):
        with suppress(RuntimeError, version_converter.ConvertError):
            return version_converter.convert_version(model, opset)
    return model


def oldest_runtime(domains: Mapping[str, int]) -> str:
    """The oldest version of ONNX Runtime with these opsets. For newer opsets, it is the one that checks the file."""
    for release, opset, ml_opset in _RUNTIMES:
        if domains[""] <= opset and domains[ML] <= ml_opset:
            return release
    return onnxruntime.__version__.rpartition(".")[0]
