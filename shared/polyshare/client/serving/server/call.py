"""The code that all routes of `polyshare serve` share: a request with its model, the size limits, and JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping
from email.message import Message
from typing import Any
from urllib.parse import quote

import msgspec
from starlette.responses import Response

from polyshare.client.serving.model import Model
from polyshare.core.domain import decoding
from polyshare.errors import Invalid
from polyshare.toolkit.inference import Answers, decode_text
from polyshare.toolkit.reports import is_charset, respelled

LARGEST_BODY = 8 * 1024**2  # bytes
MOST_ROWS = 100_000  # as JSON, the answers to short rows take a hundred times their memory
MOST_REQUESTS = 256  # at a time: each can hold a body


class ModelCall(msgspec.Struct):
    model: Model
    headers: Mapping[str, str]
    query: Mapping[str, str]
    body: bytes
    answers: Answers | None = None  # of its prediction

    def predict(self, data: object, parameters: Mapping[str, str]) -> Answers:
        self.answers = self.model.predictor.predict(data, parameters, most_rows=MOST_ROWS)
        return self.answers

    def predict_file(self, name: str, content: bytes, parameters: Mapping[str, str]) -> Answers:
        self.answers = self.model.predictor.predict_file(name, content, parameters, most_rows=MOST_ROWS)
        return self.answers


def sent_columns(model: Model) -> dict[str, str]:
    """The kind of each column that a caller must send. A time series also needs each row's machine and time."""
    keys = {name: kind for name, kind in model.predictor.series_columns.items() if name not in model.columns}
    return model.columns | keys


def for_http(message: str) -> str:
    """Reword a message of the predictor, so that it suggests `?name=value` instead of a command's `--param`."""
    return respelled(message, _as_query)


def stated_charset(content_type: str, parameters: Mapping[str, str]) -> str | None:
    """The character set that the parameters state, or else the content type; None if neither does. Raises Invalid."""
    charset = parameters.get("charset")
    if charset is None and ";" in content_type:
        header = Message()
        header["content-type"] = content_type
        charset = header.get_content_charset()
    if charset is not None and not is_charset(charset):
        raise Invalid(f"charset is a character set, such as cp1252, not {charset[:50]!r}")
    return charset


def read_json(body: bytes, charset: str | None = None) -> Any:
    """Parse a body as JSON. Raises Invalid.

    msgspec is tried first, as it is faster. Only the standard library accepts NaN, which Python's clients write for a
    missing value.
    """
    text = decode_text("the body", body, charset)
    try:
        return decoding.decoder(Any).decode(text)
    except (msgspec.MsgspecError, UnicodeError, RecursionError):
        pass
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise Invalid(f"the body is not JSON: {str(error)[:200]}") from error


def as_json(value: object, status: int = 200) -> Response:
    return _JsonResponse(msgspec.json.encode(value), status)


class _JsonResponse(Response):
    """A JSON response that sets its two headers directly, which is faster than Starlette's constructor."""

    def __init__(self, body: bytes, status: int) -> None:
        self.body, self.status_code, self.background = body, status, None
        self.raw_headers = [(b"content-type", b"application/json"), (b"content-length", b"%d" % len(body))]


def _as_query(name: str, value: str) -> str:
    return f"?{name}={quote(value, safe=',:')}".replace(quote("…"), "…")  # the dots stand for a value
