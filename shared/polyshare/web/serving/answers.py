"""What all routes share: the limits of a request, where its prediction runs, and JSON."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from polyshare.client.serving.model import Model
from polyshare.errors import Invalid
from polyshare.web.request import read_body
from polyshare.web.threads import in_thread

LARGEST_BODY = 8 * 1024**2  # bytes
_LARGEST_QUICK_BODY = 4096


async def answer_body(request: Request, model: Model, answer: Callable[[bytes], Response]) -> Response:
    """Read the body and answer it. A few rows take less time than the change to a thread."""
    encoding = request.headers.get("content-encoding", "identity")
    if encoding != "identity":
        raise Invalid(f"the body is compressed with {encoding[:20]!r}: send it uncompressed")
    body = await read_body(request, LARGEST_BODY)
    if model.predictor.takes == "rows" and len(body) <= _LARGEST_QUICK_BODY:
        return answer(body)
    response: Response = await in_thread(lambda: answer(body), "prediction")
    return response


def read_json(body: bytes) -> Any:
    """Unlike msgspec, the standard library accepts NaN, which Python's clients write for a missing value."""
    try:
        return json.loads(body)
    except (ValueError, RecursionError) as error:
        raise Invalid(f"the body is not JSON: {str(error)[:200]}") from error


def as_json(value: object, status: int = 200) -> Response:
    return Response(msgspec.json.encode(value), status, media_type="application/json")
