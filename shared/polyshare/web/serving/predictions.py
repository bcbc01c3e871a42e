"""`/predict`: rows or a file in, predictions out. A CloudEvent gets a CloudEvent."""

from __future__ import annotations

import mimetypes
import uuid
from collections.abc import Mapping
from typing import Any

import msgspec
from cloudevents.conversion import to_binary, to_structured
from cloudevents.exceptions import GenericException
from cloudevents.http import CloudEvent, from_http
from starlette.requests import Request
from starlette.responses import Response

from polyshare import events
from polyshare.client.serving.model import Model
from polyshare.errors import Invalid
from polyshare.inference import Answers
from polyshare.web.serving.answers import answer_body, as_json, read_json

JSON = "application/json"
PREDICTED = "polyshare.model.predicted"  # the type of the events that answer
SUFFIXES = {  # of files by media type, besides images and sounds
    "text/csv": ".csv",
    "text/tab-separated-values": ".tsv",
    "application/jsonl": ".jsonl",
    "application/x-ndjson": ".jsonl",
    "text/plain": ".txt",
    "audio/wav": ".wav",
}


async def describe(request: Request, model: Model) -> Response:
    predictor = model.predictor
    return as_json(_identity(model) | {"takes": predictor.takes, "columns": model.columns, "classes": model.classes})


async def predict(request: Request, model: Model) -> Response:
    headers = request.headers
    parameters = dict(request.query_params) if request.scope["query_string"] else {}

    def answer(body: bytes) -> Response:
        if events.is_event(headers):
            return _answer_event(model, headers, body, parameters)
        return as_json(_document(model, _answers(model, headers.get("content-type", JSON), body, parameters)))

    return await answer_body(request, model, answer)


def _answers(model: Model, content_type: str, body: bytes, parameters: Mapping[str, str]) -> Answers:
    media_type = content_type.partition(";")[0].strip().lower()
    if media_type == JSON or media_type.endswith("+json"):
        return model.predictor.predict(read_json(body), parameters)
    suffix = SUFFIXES.get(media_type)
    if suffix is None and media_type.startswith(("image/", "audio/")):
        suffix = mimetypes.guess_extension(media_type)
    if suffix is None:
        raise Invalid(f"the content type is {media_type[:100]!r}: send {JSON}, text/csv, an image or a sound")
    return model.predictor.predict_file(f"body{suffix}", body, parameters)


def _identity(model: Model) -> dict[str, Any]:
    return {"model": model.version, "contract": model.contract, "translation": model.translation}


def _document(model: Model, answers: Answers) -> dict[str, Any]:
    return _identity(model) | {"predictions": answers.records(), "notices": answers.notices}


def _answer_event(model: Model, headers: Mapping[str, str], body: bytes, parameters: Mapping[str, str]) -> Response:
    """The answer has the mode of the event, binary or structured."""
    event = _read_event(headers, body)
    if event["type"] == PREDICTED:  # a trigger without a filter would send the answers back for ever
        return Response(status_code=204)
    is_binary = "ce-id" in headers
    content_type = str(event.get("datacontenttype") or JSON)
    if is_binary or isinstance(event.data, bytes):
        answers = _answers(model, content_type, event.data or b"", parameters)
    elif isinstance(event.data, str) and not content_type.partition(";")[0].endswith("json"):
        answers = _answers(model, content_type, event.data.encode(errors="replace"), parameters)
    else:
        answers = model.predictor.predict(event.data, parameters)
    reply = CloudEvent(_reply_attributes(model, event), _document(model, answers))
    if is_binary:
        reply_headers, reply_body = to_binary(reply, data_marshaller=msgspec.json.encode)
    else:
        reply_headers, reply_body = to_structured(reply)
    return Response(reply_body, headers=reply_headers)


def _read_event(headers: Mapping[str, str], body: bytes) -> CloudEvent:
    """In binary mode, its data are the body. In structured mode, they are bytes only if they were in Base64."""
    try:
        if "ce-id" in headers:
            return from_http(dict(headers), body, data_unmarshaller=lambda data: data)
        event = from_http(dict(headers), body, data_unmarshaller=_unmarshal)
        msgspec.json.encode(dict(event.get_attributes()))  # refuses texts that an answer can't have
        return event
    # The library raises TypeError and AttributeError for JSON of another shape.
    except (GenericException, ValueError, TypeError, AttributeError, RecursionError) as error:
        raise Invalid(f"not a valid CloudEvent: {str(error)[:200]}") from error


def _unmarshal(data: str | bytes) -> Any:
    return data if isinstance(data, bytes) else read_json(data.encode())


def _reply_attributes(model: Model, event: CloudEvent) -> dict[str, str]:
    """An event that is delivered twice gets the same id twice, so that receivers can drop the repetition."""
    cause = f"{event['source']} {event['id']} {model.translation}"
    attributes = {
        "type": PREDICTED,
        "source": f"polyshare/{model.version}",
        "id": str(uuid.uuid5(uuid.NAMESPACE_URL, cause)),
        "datacontenttype": JSON,
        "causationid": str(event["id"]),
        "contract": model.contract,
    }
    if event.get("subject"):
        attributes["subject"] = str(event["subject"])
    return attributes
