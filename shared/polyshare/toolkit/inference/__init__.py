"""Turns inputs into a model's answers, by the rules in its certificate: for `load`, `serve`, `run` and MLflow.

    predictor = Predictor(folder / "model.onnx", certificate.rules())
    predictor.predict({"town": "Graz", "weight": 3.5}).records()

The gate's environments get a copy of this package, so it imports nothing from polyshare but polyshare.toolkit.data.
"""

import importlib
import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from polyshare.toolkit.data.files.charsets import decode_text
    from polyshare.toolkit.data.report import Refused, TooManyRows
    from polyshare.toolkit.inference.answers import Answers
    from polyshare.toolkit.inference.predictor import Predictor
    from polyshare.toolkit.inference.tensors import Tensor

# ONNX Runtime reads this when it is imported. Otherwise, it stores a device identifier and reports usage to its maker.
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")

__all__ = ["Answers", "Predictor", "Refused", "Tensor", "TooManyRows", "decode_text"]
_MODULES = {
    "Answers": "polyshare.toolkit.inference.answers",
    "Predictor": "polyshare.toolkit.inference.predictor",
    "Refused": "polyshare.toolkit.data.report",
    "Tensor": "polyshare.toolkit.inference.tensors",
    "TooManyRows": "polyshare.toolkit.data.report",
    "decode_text": "polyshare.toolkit.data.files.charsets",
}


def __getattr__(name: str) -> object:
    """Import lazily: programs that copy this package, or use only its preprocessors, have no ONNX Runtime."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(_MODULES[name]), name)
