"""The server's OpenAPI document, with the columns of its current model."""

from __future__ import annotations

from typing import Any

from starlette.responses import Response

from polyshare.client.serving.model import Model
from polyshare.client.serving.server.call import LARGEST_BODY, MOST_ROWS, ModelCall, as_json, sent_columns
from polyshare.client.serving.server.predictions import JSON, SUFFIXES

_TEXT, _OBJECT = {"type": "string"}, {"type": "object"}
_CELL_TYPES = {"numbers": ["number", "null"], "times": ["string", "number"]}
_ANSWER = {
    "type": "object",
    "required": ["model", "contract", "translation", "predictions", "notices"],
    "properties": {
        "model": _TEXT | {"description": "The version that answered."},
        "contract": _TEXT | {"description": "Its contract on the ledger."},
        "translation": _TEXT | {"description": "The contract of its ONNX translation."},
        "predictions": {"type": "array", "items": _OBJECT, "description": "One for each row or full window."},
        "index": {"type": "array", "description": "The labels of the rows, if the body has some."},
        "notices": {"type": "array", "items": _TEXT, "description": "How the rows were read."},
    },
}
_ERRORS = {
    "400": {"description": "An input does not fit. The message names its row and column."},
    "401": {"description": "The server's token is missing or wrong."},
    "413": {"description": f"The body has more than {LARGEST_BODY:,} bytes, or {MOST_ROWS:,} rows."},
    "415": {"description": "The body is compressed, or is a batch of CloudEvents."},
    "503": {"description": "The model is revoked, not downloaded yet, or its proof is too old. Or the server is busy."},
}
_METRICS = {"200": {"description": "The metrics.", "content": {"text/plain": {"schema": _TEXT}}}, "401": _ERRORS["401"]}


def serve(call: ModelCall) -> Response:
    bodies = {JSON: {"schema": _input(call.model)}} | {media_type: {"schema": _TEXT} for media_type in SUFFIXES}
    paths = {
        "/predict": {"post": _operation("Predict. A CloudEvent gets a CloudEvent as its answer.", _ANSWER, bodies)},
        "/": {"get": _operation("The current model and its columns.")},
        "/healthz": {"get": _probe("Whether the server runs.")},
        "/readyz": {"get": _probe("Whether the server has a model.")},
        "/metrics": {"get": {"summary": "Metrics for Prometheus.", "responses": _METRICS}},
        "/v2": {"get": _operation("Open Inference Protocol: the server.")},
        "/v2/health/live": {"get": _probe("Open Inference Protocol: as /healthz.")},
        "/v2/health/ready": {"get": _probe("Open Inference Protocol: as /readyz.")},
        **_model_paths("/v2/models/{name}", ["name"]),
        **_model_paths("/v2/models/{name}/versions/{version}", ["name", "version"]),
    }
    return as_json(
        {
            "openapi": "3.1.0",
            "info": {"title": "polyshare serve", "version": call.model.version},
            "paths": paths,
            "components": {"securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}},
            "security": [{}, {"token": []}],
        }
    )


def _input(model: Model) -> dict[str, Any]:
    if model.predictor.takes == "texts":
        return {"type": "array", "items": _TEXT}
    if not model.columns:
        return {"type": ["array", "object"], "description": "An array, or arrays by input."}
    cells = {name: _cell(kind) for name, kind in sent_columns(model).items()}
    return {"type": "array", "items": {"type": "object", "properties": cells, "required": list(cells)}}


def _cell(kind: str) -> dict[str, Any]:
    return {"type": _CELL_TYPES.get(kind, ["string", "null"]), "description": f"A column of {kind}."}


def _model_paths(path: str, names: list[str]) -> dict[str, Any]:
    shared = {"parameters": [{"name": name, "in": "path", "required": True, "schema": _TEXT} for name in names]}
    infer = _operation("Open Inference Protocol: predict.", bodies={JSON: {"schema": _OBJECT}})
    return {
        path: shared | {"get": _operation("Open Inference Protocol: the model's inputs and outputs.")},
        f"{path}/ready": shared | {"get": _operation("Open Inference Protocol: whether the model answers.")},
        f"{path}/infer": shared | {"post": infer},
    }


def _operation(summary: str, answer: dict[str, Any] = _OBJECT, bodies: dict[str, Any] | None = None) -> dict[str, Any]:
    success = {"description": "The answer.", "content": {JSON: {"schema": answer}}}
    operation: dict[str, Any] = {"summary": summary, "responses": {"200": success, **_ERRORS}}
    if bodies:
        operation["requestBody"] = {"required": True, "content": bodies}
    return operation


def _probe(summary: str) -> dict[str, Any]:
    return {
        "summary": summary,
        "security": [],
        "responses": {"200": {"description": "Yes."}, "503": {"description": "No."}},
    }
