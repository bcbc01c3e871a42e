"""Turns inputs into a model's answers, by the rules in its certificate. `load`, `serve`, `run` and evaluations use it.

    predictor = Predictor(folder / "model.onnx", certificate.rules())
    predictor.predict({"town": "Graz", "weight": 3.5}).records()

The gate's environments get a copy of this package and of polyshare.toolkit.data.
"""

import os
from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.toolkit.data.files.charsets import decode_text
    from polyshare.toolkit.data.report import Refused, TooManyRows
    from polyshare.toolkit.inference.answers import Answers
    from polyshare.toolkit.inference.evaluation.failure import Failure
    from polyshare.toolkit.inference.evaluation.request import check_parameters, items_of, reading_of
    from polyshare.toolkit.inference.evaluation.rows import SPLITS
    from polyshare.toolkit.inference.predictor import Predictor
    from polyshare.toolkit.inference.running import run_model
    from polyshare.toolkit.inference.session import CUDA, ObservedSession, ProviderChoice, available_providers
    from polyshare.toolkit.inference.tensors import Tensor
else:
    __getattr__, __dir__ = import_on_use(__file__)

# ONNX Runtime reads this when it is imported. Otherwise, it stores a device identifier and reports usage to its maker.
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")
