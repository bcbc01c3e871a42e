"""Turns inputs into a model's answers, by the rules in its certificate: for `load`, `serve`, `run` and MLflow.

    predictor = Predictor(folder / "model.onnx", certificate.rules())
    predictor.predict({"town": "Graz", "weight": 3.5}).records()

The gate's environments get a copy of this package, so it imports nothing from polyshare but polyshare.data.
"""

import importlib
import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from polyshare.data.report import Refused, TooManyRows
    from polyshare.inference.answers import Answers
    from polyshare.inference.predictor import Predictor
    from polyshare.inference.tensors import Tensor

# ONNX Runtime reads this when it is imported. Otherwise, it stores a device identifier and reports usage to its maker.
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")

__all__ = ["Answers", "Predictor", "Refused", "Tensor", "TooManyRows"]
_MODULES = {
    "Answers": "polyshare.inference.answers",
    "Predictor": "polyshare.inference.predictor",
    "Refused": "polyshare.data.report",
    "Tensor": "polyshare.inference.tensors",
    "TooManyRows": "polyshare.data.report",
}


def __getattr__(name: str) -> object:
    """Import lazily: programs that copy this package, or use only its preprocessors, have no ONNX Runtime."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(_MODULES[name]), name)
