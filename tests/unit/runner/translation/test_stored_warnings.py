"""The warnings are those that release 0.8.0 stored in certificates."""

import pytest
from msgspec.structs import replace

from harness.predictions.evaluator import STORED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.certificate import Preprocessing
from polyshare.toolkit.inference import Predictor, Refused

_ITEMS = "the translation leaves out {}. If the answers depend on that, make it a part of the model"
_TRANSFORMER = "the translation leaves out the fitted preprocessing in scaler.pkl. If the model needs it, state it"
_CODES = "the answers are the program's own codes for the target 'grade': name them in \"labels\""
_UNITS = "the target of the training {}, so the answers may be in the program's own units"


def predictor(warning, takes="raw", framework="scikit-learn"):
    stored = read_certificate(STORED / "certificate.json")
    preprocessing = Preprocessing(takes, "", warnings=[warning])
    certificate = replace(stored, preprocessing=preprocessing, model=replace(stored.model, framework=framework))
    return Predictor(STORED / "model.onnx", certificate.rules())


@pytest.mark.parametrize(
    "warning",
    [
        _UNITS.format("is computed from 'price'"),
        _ITEMS.format("the threshold in about.json"),
        _ITEMS.format("net.pt[best], net.pt[y_std]"),
        _ITEMS.format("model.pkl[1]"),
        _TRANSFORMER,
        _CODES,
        "the answers come from one of several models, and the translation leaves out b.pkl. Combine them in one model",
        "the translation gives other answers than 49 of 50 examples",
    ],
)
def test_warning_of_a_missing_step_refuses_predictions(warning):
    with pytest.raises(Refused, match=r"doesn't give its program's answers.*--own-outputs"):
        predictor(warning)


@pytest.mark.parametrize(
    "stored",
    [
        [_UNITS.format("is no registered column")],
        [_ITEMS.format("net.pt[best]")],
        [_TRANSFORMER, "prepared"],
        [_CODES, "raw", "pytorch"],
        ["the targets of the training were not seen, so the answers may be in the program's own units"],
    ],
)
def test_other_warnings_stop_nothing(stored):
    assert len(predictor(*stored).warm_up()) == 1
