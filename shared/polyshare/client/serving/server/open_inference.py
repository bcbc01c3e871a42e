"""The Open Inference Protocol v2 over REST. A model of tables takes one input for each raw column."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from importlib.metadata import version as package_version
from io import BytesIO
from typing import Any

import msgspec
import numpy as np
from starlette.responses import Response

from polyshare.client.calls.plain_values import parameter_texts
from polyshare.client.serving.model import Model
from polyshare.client.serving.server import tensors
from polyshare.client.serving.server.call import ModelCall, as_json, for_http, read_json, sent_columns, stated_charset
from polyshare.core.domain import decoding
from polyshare.core.domain.selection import few
from polyshare.core.http.problems import retry_headers
from polyshare.errors import Invalid, NotFound, PolyshareError
from polyshare.toolkit.inference import Refused, Tensor, decode_text
from polyshare.toolkit.rules import PARAMETERS

_JSON_LENGTH = "inference-header-content-length"
_SAMPLES = {"texts": "text", "images": "image", "sounds": "sound"}  # the one input of a pretrained model


class _Output(msgspec.Struct):
    name: str
    parameters: dict[str, Any] | None = None


class _Request(msgspec.Struct):
    inputs: list[tensors.RequestTensor]
    id: str | None = None
    outputs: list[_Output] | None = None
    parameters: dict[str, Any] | None = None


def refuse(error: PolyshareError) -> Response:
    response = as_json({"error": error.message}, error.status)
    response.headers.update(retry_headers(error))
    return response


def check_name(model: Model, name: str, version: str | None) -> None:
    """Raises NotFound unless the path names this model, with or without its version."""
    own_name, own_version = _name_and_version(model)
    if name != own_name or version not in (None, own_version):
        raise NotFound(f"this server has only the model {own_name}, in version {own_version}")


def describe_server(call: ModelCall) -> Response:
    return as_json({"name": "polyshare", "version": package_version("polyshare"), "extensions": []})


def describe_model(call: ModelCall) -> Response:
    name, version = _name_and_version(call.model)
    signature = {"inputs": _described(_inputs(call.model)), "outputs": _described(call.model.predictor.outputs)}
    return as_json({"name": name, "versions": [version], "platform": "onnx_onnxv1", **signature})


def model_is_ready(call: ModelCall) -> Response:
    return as_json({"name": _name_and_version(call.model)[0], "ready": True})


def infer(call: ModelCall) -> Response:
    model = call.model
    content_type = call.headers.get("content-type", "")
    json_length = call.headers.get(_JSON_LENGTH, str(len(call.body)))
    asked, arrays = _read(call.body, json_length, stated_charset(content_type, call.query))
    reading = _reading_parameters(asked, call.query)
    answers = call.predict(_data(model, arrays, stated_charset(content_type, reading)), reading)
    wanted = [one.name for one in asked.outputs or ()] or list(answers.outputs)
    if unknown := [repr(name[:100]) for name in wanted if name not in answers.outputs]:
        raise Invalid(f"the model has no output {few(unknown)}; it has {', '.join(answers.outputs)}")
    name, version = _name_and_version(model)
    parameters = {"contract": model.contract, "translation": model.translation}
    if answers.notices:
        parameters["notices"] = "\n".join(map(for_http, answers.notices))
    try:
        found = answers.tensors()
    except Refused as error:
        raise Invalid(str(error)) from error
    outputs = [tensors.write(one, found[one]) for one in dict.fromkeys(wanted)]
    identity = {"model_name": name, "model_version": version, "id": asked.id or ""}
    return as_json({**identity, "parameters": parameters, "outputs": outputs})


def _read(body: bytes, json_length: str, charset: str | None) -> tuple[_Request, dict[str, np.ndarray]]:
    if not json_length.isdecimal() or len(json_length) > 10:
        raise Invalid(f"{_JSON_LENGTH} is not a number of bytes")
    binary = BytesIO(body)
    try:
        asked = decoding.convert(read_json(binary.read(int(json_length)), charset), _Request)
        (asked.id or "").encode()
    except (msgspec.ValidationError, UnicodeError) as error:
        raise Invalid(f"the body is not an inference request: {error}") from error
    arrays = {one.name: tensors.read(one, binary) for one in asked.inputs}
    if len(arrays) < len(asked.inputs):
        raise Invalid("two inputs have the same name")
    if any((output.parameters or {}).get("classification") for output in asked.outputs or ()):
        raise Invalid("Triton's extension classification (class_count) is not supported: request the plain outputs")
    return asked, arrays


def _reading_parameters(asked: _Request, query: Mapping[str, str]) -> dict[str, str]:
    """The parameters for reading data, from the body and the query. Clients also send others, such as priority."""
    sent = {**(asked.parameters or {}), **query}
    return parameter_texts({name: value for name, value in sent.items() if name in PARAMETERS})


def _data(model: Model, arrays: dict[str, np.ndarray], charset: str | None) -> Any:
    """Convert a request's arrays to the predictor's input: the ONNX file's own tensors, samples, or raw columns."""
    takes = model.predictor.takes
    if takes in _SAMPLES and arrays.keys() == {_SAMPLES[takes]}:
        samples = arrays[_SAMPLES[takes]]
        if takes != "texts" or samples.shape[1:] != (2,):  # else each row is a pair
            samples = samples.ravel()
        return (_decoded(_SAMPLES[takes], samples, charset) if takes == "texts" else samples).tolist()
    arrays = {name: _decoded(name, array, charset) for name, array in arrays.items()}
    if not arrays.keys() & model.columns.keys():
        return arrays
    for name, array in arrays.items():
        if array.shape[1:] not in ((), (1,)):
            raise Invalid(f"input {name[:100]!r} is a column, so its shape is [rows], not {list(array.shape)}")
    return {name: array.ravel().tolist() for name, array in arrays.items()}


def _decoded(name: str, array: np.ndarray, charset: str | None) -> np.ndarray:
    if array.dtype != object:
        return array
    place = f"a text of input {name[:100]!r}"
    texts = [decode_text(place, one, charset) if isinstance(one, bytes) else one for one in array.flat]
    return np.array(texts, object).reshape(array.shape)


def _inputs(model: Model) -> Iterable[Tensor]:
    if model.predictor.takes in _SAMPLES:
        return [Tensor(_SAMPLES[model.predictor.takes], "string", (None,))]
    kinds = sent_columns(model)
    columns = [Tensor(name, "float64" if kind == "numbers" else "string", (None,)) for name, kind in kinds.items()]
    return columns or model.predictor.inputs


def _described(signature: Iterable[Tensor]) -> list[dict[str, Any]]:
    return [
        {"name": one.name, "datatype": tensors.datatype_of(one.dtype), "shape": [size or -1 for size in one.shape]}
        for one in signature
    ]


def _name_and_version(model: Model) -> tuple[str, str]:
    """The model's name and version in this protocol: `late` and `4` for `acme/late@4`."""
    name, _, version = model.version.rpartition("/")[2].partition("@")
    return name, version or "1"
