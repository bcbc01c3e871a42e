"""The route `/predict`, which answers rows or a file with predictions. A CloudEvent gets a CloudEvent in reply."""

from __future__ import annotations

import uuid
from typing import Any

import msgspec
from cloudevents.conversion import to_binary, to_structured
from cloudevents.exceptions import GenericException
from cloudevents.http import CloudEvent, from_http
from cloudevents.sdk.converters import is_binary
from starlette.responses import Response

from polyshare.client.serving.model import Model
from polyshare.client.serving.server.call import ModelCall, as_json, for_http, read_json, sent_columns, stated_charset
from polyshare.core import events
from polyshare.errors import Invalid, UnsupportedMedia
from polyshare.toolkit.inference import Answers, decode_text
from polyshare.toolkit.reports import encodable

JSON = "application/json"
PREDICTED = "polyshare.model.predicted"  # the type of the events that answer
SUFFIXES = {  # of files by media type; Python's own table depends on the machine
    "text/csv": ".csv",
    "text/tab-separated-values": ".tsv",
    "application/jsonl": ".jsonl",
    "application/x-ndjson": ".jsonl",
    "text/plain": ".txt",
    **dict.fromkeys(["image/jpeg", "image/jpg", "image/pjpeg"], ".jpg"),
    "image/png": ".png",
    "image/webp": ".webp",
    "image/gif": ".gif",
    **dict.fromkeys(["image/bmp", "image/x-ms-bmp"], ".bmp"),
    **dict.fromkeys(["audio/wav", "audio/x-wav", "audio/wave", "audio/vnd.wave"], ".wav"),
    **dict.fromkeys(["audio/flac", "audio/x-flac"], ".flac"),
    **dict.fromkeys(["audio/mpeg", "audio/mp3"], ".mp3"),
    **dict.fromkeys(["audio/ogg", "audio/opus", "application/ogg"], ".ogg"),
    **dict.fromkeys(["audio/aiff", "audio/x-aiff"], ".aiff"),
}
_COMPRESSED = (b"\x1f\x8b", b"PK\x03\x04", b"PAR1\x15")  # the first bytes of gzip, zip and Parquet


def describe(call: ModelCall) -> Response:
    model = call.model
    signature = {"takes": model.predictor.takes, "columns": sent_columns(model), "classes": model.classes}
    window = {"window": model.predictor.window} if model.predictor.window else {}
    return as_json(_identity(model) | signature | window)


def predict(call: ModelCall) -> Response:
    content_type = call.headers.get("content-type", JSON)
    if content_type.lower().startswith("application/cloudevents-batch"):
        raise UnsupportedMedia("a batch of CloudEvents is not supported: send one event in each request")
    if events.is_event(call.headers):
        return _answer_event(call)
    return as_json(_document(call.model, _answers(call, content_type, call.body)))


def _answers(call: ModelCall, content_type: str, body: bytes) -> Answers:
    charset = stated_charset(content_type, call.query)
    media_type = content_type.partition(";")[0].strip().lower()
    if media_type == JSON or media_type.endswith("+json"):
        return call.predict(read_json(body, charset), call.query)
    suffix = SUFFIXES.get(media_type)
    if suffix is None:
        raise Invalid(f"the content type is {media_type[:100]!r}: send {JSON}, or one of {', '.join(SUFFIXES)}")
    if body.startswith(_COMPRESSED):  # the reader would unpack it, whatever its size
        raise Invalid(f"the body is a compressed file, and not {media_type}: send it uncompressed")
    parameters = {**call.query, "charset": charset} if charset else call.query
    return call.predict_file(f"body{suffix}", body, parameters)


def _identity(model: Model) -> dict[str, Any]:
    return {"model": model.version, "contract": model.contract, "translation": model.translation}


def _document(model: Model, answers: Answers) -> dict[str, Any]:
    notices = [for_http(notice) for notice in answers.notices]
    document = _identity(model) | {"predictions": answers.records(), "notices": notices}
    if answers.index is not None:
        document["index"] = [label if type(label) is int else encodable(str(label)) for label in answers.index]
    return document


def _answer_event(call: ModelCall) -> Response:
    """Predict on the data of a CloudEvent. The reply has the same mode as the event, binary or structured."""
    is_structured = call.headers.get("content-type", "").startswith("application/cloudevents")
    event = _read_event(call, is_structured)
    if event["type"] == PREDICTED:  # a trigger without a filter would send the answers back for ever
        return Response(status_code=204)
    reply = CloudEvent(_reply_attributes(call.model, event), _document(call.model, _answers_to_event(call, event)))
    if is_structured:
        headers, body = to_structured(reply)
    else:
        headers, body = to_binary(reply, data_marshaller=msgspec.json.encode)
    return Response(body, headers=headers)


def _answers_to_event(call: ModelCall, event: CloudEvent) -> Answers:
    content_type = str(event.get("datacontenttype") or JSON)
    if isinstance(event.data, bytes):
        return _answers(call, content_type, event.data)
    if isinstance(event.data, str) and not content_type.partition(";")[0].endswith("json"):
        # The text is decoded already, and its byte order mark overrides the character set that it once had.
        return _answers(call, content_type, event.data.encode("utf-8-sig", "replace"))
    return call.predict(event.data, call.query)


def _read_event(call: ModelCall, is_structured: bool) -> CloudEvent:
    """Parse the request as a CloudEvent. Raises Invalid.

    In binary mode, the event's data are the body. In structured mode, they are bytes only if they were in Base64.
    """
    try:
        if is_structured:
            event = from_http({}, events.without_null_attributes(_in_utf8(call)), data_unmarshaller=_unmarshal)
            msgspec.json.encode(dict(event.get_attributes()))  # refuses texts that an answer can't have
            return event
        if not is_binary(dict(call.headers)):
            raise ValueError("it needs the headers ce-specversion, ce-id, ce-source and ce-type")
        return from_http(dict(call.headers), call.body, data_unmarshaller=lambda data: data)
    # The library raises TypeError and AttributeError for JSON of another shape.
    except (GenericException, ValueError, TypeError, AttributeError, RecursionError) as error:
        raise Invalid(f"not a valid CloudEvent: {str(error)[:200]}") from error


def _in_utf8(call: ModelCall) -> bytes:
    """The body of a structured event, converted to UTF-8. The query's character set concerns only data in Base64."""
    return decode_text("the body", call.body, stated_charset(call.headers["content-type"], {})).encode()


def _unmarshal(data: str | bytes) -> Any:
    return data if isinstance(data, bytes) else read_json(data.encode())


def _reply_attributes(model: Model, event: CloudEvent) -> dict[str, str]:
    """The attributes of the reply. A repeated event gets a reply with the same id, so receivers can drop duplicates."""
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
