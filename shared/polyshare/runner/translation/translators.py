"""The list of translators, with the model files and the environment of each.

A translator only converts a model and runs it: the gate, the comparison and the certificate serve all frameworks.
CONTRIBUTING.md has the steps for adding one.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from polyshare.errors import Invalid
from polyshare.runner.translation.recognition import jax, pretrained, sklearn
from polyshare.toolkit.model_files import content, formats
from polyshare.toolkit.model_files.formats import Format, format_of

GATE = "uv:gate"  # the environment of the gate, the program that compares an ONNX file with the original model


@dataclass(frozen=True, slots=True)
class Translator:
    """Translates models of a framework to ONNX.

    Its environment has two programs: translate.py converts a model, and predict.py runs it.
    """

    name: str
    environment: str
    frameworks: tuple[str, ...]  # its names in signature.json
    recognises: Callable[[Path], bool]  # whether a file or folder is its model
    takes: str  # supported formats, for error messages
    opset: int  # the newest that both its converter and ONNX Runtime support
    # If a model's description states one of these frameworks, this translator is a candidate too. For example, a
    # scikit-learn pipeline can end with an XGBoost model.
    within: tuple[str, ...] = ()
    only_stated: bool = False  # used only if the model's description names it


def translator_named(framework: str | None) -> Translator:
    """The translator of a framework, by the name in a model's metadata. Raises Invalid listing the supported ones.

    Without a name it is the first one: `model_search.find_model` looks at the files later.
    """
    for translator in TRANSLATORS:
        if framework is None or framework.lower() in translator.frameworks:
            return translator
    known = ", ".join(t.frameworks[0] for t in TRANSLATORS)
    raise Invalid(f"unsupported framework {str(framework)[:100]!r}; supported: {known}")


def recognisable() -> list[Translator]:
    """The translators that a model's files alone can select."""
    return [translator for translator in TRANSLATORS if not translator.only_stated]


def supported_formats() -> str:
    return "; ".join(f"{t.frameworks[0]} ({t.takes})" for t in TRANSLATORS)


def _is_of_tensorflow(path: Path) -> bool:
    if content.is_folder(path):
        return content.is_file(path / "saved_model.pb")
    return format_of(path) in (*formats.OF_KERAS, Format.TFLITE)


def _booster(package: str, format: str) -> Translator:
    return Translator(
        name=package,
        environment="uv:translator-boosting",
        frameworks=(package,),
        recognises=lambda path: package in (format_of(path), sklearn.booster(path)),
        within=("scikit-learn", "sklearn"),
        takes=f"a model saved by {format}, or its estimator, alone or as the last step of a scikit-learn pipeline",
        opset=22,
    )


def _pretrained(library: str) -> Translator:
    """The translator for the model folders of a Hugging Face library.

    It must share PyTorch's environment. Such a folder can be registered with the framework pytorch, and a
    model's registered framework selects the environment of its translation.
    """
    return Translator(
        name=library,
        environment="uv:translator-torch",
        frameworks=(library,),
        recognises=lambda path: pretrained.library(path) == library,
        within=("pytorch", "torch", "transformers"),  # a folder of the other libraries can be stated as transformers
        takes="a folder with config.json and the weights",
        opset=20,
    )


TRANSLATORS: tuple[Translator, ...] = (
    Translator(
        name="sklearn",
        environment="uv:translator-sklearn",
        frameworks=("scikit-learn", "sklearn"),
        recognises=sklearn.recognises,
        takes="an estimator or pipeline saved with skops, joblib or pickle",
        opset=22,
    ),
    _booster("xgboost", "XGBoost (.json, .ubj)"),
    _booster("lightgbm", "LightGBM (.txt)"),
    _booster("catboost", "CatBoost (.cbm)"),
    Translator(
        name="tensorflow",
        environment="uv:translator-tensorflow",
        frameworks=("tensorflow", "keras", "tflite"),
        recognises=_is_of_tensorflow,
        takes="a SavedModel folder, a Keras model (.keras or .h5), a TFLite model",
        opset=18,
    ),
    Translator(
        name="torch",
        environment="uv:translator-torch",
        frameworks=("pytorch", "torch"),
        recognises=lambda path: format_of(path) in formats.OF_TORCH,
        takes="torch.export's .pt2, TorchScript, a state dict (.pt or .safetensors) with its source",
        opset=20,
    ),
    _pretrained("transformers"),
    _pretrained("sentence-transformers"),
    _pretrained("timm"),
    Translator(
        name="keras-torch",
        environment="uv:translator-torch",
        frameworks=("keras-torch",),
        recognises=lambda path: format_of(path) in formats.OF_KERAS,
        takes="a Keras model (.keras or .h5) on PyTorch, whose signature.json says so",
        opset=20,
        only_stated=True,
    ),
    Translator(
        name="onnx",
        environment="uv:translator-onnx",
        frameworks=("onnx",),
        recognises=lambda path: format_of(path) is Format.ONNX,
        takes="an .onnx file, with its data files beside it if it has such",
        opset=26,
    ),
    Translator(
        name="jax",
        environment="uv:translator-jax",
        frameworks=("jax", "flax"),
        recognises=jax.recognises,
        takes="model.py with a function of parameters and inputs, parameters (.npz, .safetensors), a signature.json",
        opset=23,
    ),
)
