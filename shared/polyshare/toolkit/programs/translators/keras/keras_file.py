"""Opens a Keras model file (.keras or .h5) on the backend that KERAS_BACKEND names. Runs only inside a sandbox."""

from __future__ import annotations

import json
import re
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import h5py
import keras

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.precision import keras_policies
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.keras import keras_custom
from polyshare.toolkit.programs.translators.networks import graph

_HALF_POLICY = re.compile(r"(mixed_)?(b?float16)")
# Keeps the float32 policy active for the most recently opened model. A layer reads its dtype policy when it is loaded,
# and again in each call.
_while_open = ExitStack()


@dataclass(frozen=True)
class KerasModel:
    """A Keras model; `call` maps its inputs to its outputs, both in order and as tensors of the backend."""

    model: Any
    inputs: list[dict[str, Any]]  # name, dtype, shape
    outputs: list[str]
    call: Callable[[Sequence[Any]], list[Any]]
    half_type: str  # float16 or bfloat16, if the model used that type before it was widened to float32

    @property
    def kind(self) -> str:
        return " > ".join(type(layer).__name__ for layer in self.model.layers)[:500]


@contextmanager
def _with_usual_suffix(path: Path) -> Iterator[Path]:
    """A link to the file, because Keras takes the format from the suffix."""
    suffix = ".h5" if format_of(path) is Format.HDF5 else ".keras"
    with tempfile.TemporaryDirectory() as folder:
        link = Path(folder, path.stem + suffix)
        link.symlink_to(path.resolve())
        yield link


@contextmanager
def _of_this_keras(path: Path) -> Iterator[Path]:
    """The file, or for a .keras file of Keras 2 a copy whose configuration Keras 3 accepts."""
    if path.suffix == ".keras":
        with zipfile.ZipFile(path) as archive, tempfile.TemporaryDirectory() as folder:
            if json.loads(archive.read("metadata.json"))["keras_version"].startswith("2."):
                copy = Path(folder) / path.name
                with zipfile.ZipFile(copy, "w") as written:
                    for name in archive.namelist():
                        data = archive.read(name)
                        if name == "config.json":
                            data = json.dumps(json.loads(data, object_hook=_renamed)).encode()
                        written.writestr(name, data)
                yield copy
                return
    yield path


def _renamed(part: dict[str, Any]) -> dict[str, Any]:
    """A part of Keras 2's configuration with the names and types of Keras 3."""
    if part.get("class_name") == "Functional":
        part["module"] = "keras.src.models.functional"
    settings = part.get("config")
    if isinstance(settings, dict):
        shape = settings.pop("batch_input_shape", None)
        if part.get("class_name") == "InputLayer":
            settings["batch_shape"] = shape
        if part.get("class_name") == "BatchNormalization" and isinstance(settings.get("axis"), list):
            settings["axis"] = settings["axis"][0]
    return part


def open_model(path: Path, stated: Mapping[str, Any] = {}) -> KerasModel:
    """Open a model in Keras's safe mode, which runs no code of the file. Raises harness.Unsupported.

    A subclassed model takes `inputs` and `arguments` from its `stated` description.
    """
    with _with_usual_suffix(path) as named:
        parts = _configured_parts(named)
        _while_open.close()
        if half_type := _half_type(parts):
            _while_open.enter_context(keras_policies.in_float32())
        model = _load(named, parts, stated.get("arguments"))
    if not isinstance(model, keras.Model):
        raise harness.Unsupported(
            f"{path.name} holds a {type(model).__name__}, not a model: save a keras.Model that goes from the raw "
            "inputs through this layer to the predictions"
        )
    if half_type and isinstance(model, keras.Sequential) and model.built:
        model = _with_float32_input(model)
    whole = model if getattr(model, "inputs", None) else _with_inputs(model, stated.get("inputs", []))
    names = graph.distinct([one._keras_history.operation.name for one in whole.inputs])
    outputs = [one._keras_history.operation.name for one in whole.outputs]  # a Sequential lacks output_names

    def call(values: Sequence[Any]) -> list[Any]:
        is_nested = len(values) > 1 or isinstance(getattr(whole, "input", None), dict)
        packed = keras.tree.pack_sequence_as(whole.input, list(values)) if is_nested else values[0]
        return list(keras.tree.flatten(whole(packed, training=False)))

    inputs = [
        {"name": name, "dtype": str(one.dtype), "shape": list(one.shape)}
        for name, one in zip(names, whole.inputs, strict=True)
    ]
    return KerasModel(model, inputs, graph.distinct(outputs, names), call, half_type)


def _half_type(parts: list[dict[str, Any]]) -> str:
    """The 16-bit float type in the layers' dtype policies; empty if there is none, or if the model should keep it."""
    configs = [part["config"] for part in parts if isinstance(part["config"], dict)]
    names = (str(config.get(field)) for config in configs for field in ("name", "dtype"))
    policies = list(filter(None, map(_HALF_POLICY.fullmatch, names)))
    is_mixed = any(policy[1] for policy in policies)
    if not is_mixed and graph.keeps_float16([part["config"] for part in parts if part["class_name"] == "InputLayer"]):
        return ""
    return min((policy[2] for policy in policies), default="")


def _with_float32_input(model: keras.Sequential) -> keras.Sequential:
    """The model with a float32 input. A Sequential without an Input has given itself one in the type of its policy."""
    first = model.inputs[0]
    if not _HALF_POLICY.fullmatch(first.dtype):
        return model
    name = first._keras_history.operation.name
    return keras.Sequential([keras.Input(batch_shape=first.shape, dtype="float32", name=name), *model.layers])


def _load(path: Path, parts: list[dict[str, Any]], arguments: dict[str, Any] | None) -> Any:
    _check_text_functions(parts)
    custom = keras_custom.objects(parts, arguments)
    try:
        with _of_this_keras(path) as readable:
            return keras.models.load_model(readable, custom_objects=custom, compile=False, safe_mode=True)
    except (ValueError, TypeError, IndexError, KeyError) as error:
        message = str(error)
        if "safe_mode" in message or "unsafe" in message:
            raise harness.Unsupported(
                "the model has a Lambda layer or another with Python code, which is not run: use only Keras's own "
                "layers, or export a SavedModel"
            ) from error
        if "Could not locate" in message or "Unknown layer" in message:
            raise harness.Unsupported(
                "the model has a custom class or function, whose code is not in the file: define it at the top level "
                "of a file in the training's source, or export a SavedModel; Keras says: "
                + message.splitlines()[0][:300]
            ) from error
        if "No model config" in message:
            raise harness.Unsupported(f"{path.name} has only weights: save the whole model with model.save") from error
        raise harness.Unsupported(
            f"Keras {keras.__version__} can't open {path.name}: export a SavedModel with the version that "
            f"wrote it. Keras says: {type(error).__name__}: {message[:300]}"
        ) from error


def _configured_parts(path: Path) -> list[dict[str, Any]]:
    """The layers, functions and other objects in a file's configuration, without those that only training needs."""
    if path.suffix == ".keras":
        with zipfile.ZipFile(path) as archive:
            text = archive.read("config.json")
    else:
        with h5py.File(path) as file:
            text = file.attrs.get("model_config", "{}")
    return list(_parts_of(json.loads(text)))


def _parts_of(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, list):
        for inner in value:
            yield from _parts_of(inner)
    elif isinstance(value, dict):
        if "class_name" in value and "config" in value:
            yield value
        yield from _parts_of([inner for name, inner in value.items() if name != "compile_config"])


def _check_text_functions(parts: list[dict[str, Any]]) -> None:
    for config in (part["config"] for part in parts if part["class_name"] == "TextVectorization"):
        for option in ("standardize", "split"):
            if isinstance(config.get(option), dict):
                raise harness.Unsupported(
                    f"the layer {config['name']!r} (TextVectorization) has a custom {option} function, which ONNX "
                    f"can't run: use a built-in value of {option}, and clean the texts before the model"
                )


def _with_inputs(model: Any, stated: Sequence[dict[str, Any]]) -> Any:
    """A functional model that passes the stated inputs to this one, in the structure that it was built with."""
    if not stated or not all(one.get("shape") for one in stated):
        raise harness.Unsupported(
            f"the {type(model).__name__} does not know its inputs: state them in signature.json, such as "
            '"inputs": [{"name": "x", "dtype": "float32", "shape": [null, 8]}]'
        )
    if not model.built:
        raise harness.Unsupported(f"the {type(model).__name__} is not built: call it once on data before saving it")
    names = graph.distinct([one.get("name") or "x" for one in stated])
    tensors = [_input(name, one) for name, one in zip(names, stated, strict=True)]
    built_with = model.get_build_config() or {}
    arguments = tensors if len(tensors) == 1 or "shapes_dict" in built_with else [tensors]
    if isinstance(built_with.get("input_shape"), dict):
        arguments = [dict(zip(names, tensors, strict=True))]
    try:
        return keras.Model(tensors if len(tensors) > 1 else tensors[0], model(*arguments))
    except Exception as error:  # the model's own code can raise anything
        raise harness.Unsupported(
            f'the {type(model).__name__} does not take the "inputs" of signature.json: {str(error)[:1000]}'
        ) from error


def _input(name: str, stated: dict[str, Any]) -> Any:
    shape = [size if isinstance(size, int) else None for size in stated["shape"]]
    return keras.Input(batch_shape=shape, dtype=stated.get("dtype") or "float32", name=name)
