"""Errors become RFC 9457 problem documents here and nowhere else."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from starlette.responses import Response

from polyshare.errors import (
    PolyshareError,
    Unauthenticated,
    Unavailable,
)

PROBLEM = "urn:polyshare:problem:"


def problem(error: PolyshareError, headers: Mapping[str, str] | None = None) -> Response:
    """The problem document of an error."""
    document = {
        **error.fields,
        "type": PROBLEM + error.slug,
        "title": title_of(type(error)),
        "status": error.status,
        "detail": error.message,
    }
    extra = {**(headers or {}), **retry_headers(error)}
    if isinstance(error, Unauthenticated):
        extra.setdefault("www-authenticate", 'Bearer realm="polyshare"')
    return Response(msgspec.json.encode(document), error.status, extra, "application/problem+json")


def retry_headers(error: PolyshareError) -> dict[str, str]:
    """Retry-After, if repeating the request may help."""
    return {"retry-after": str(error.retry_after)} if isinstance(error, Unavailable) else {}


def title_of(kind: type[PolyshareError]) -> str:
    """The title of a problem type."""
    if kind is PolyshareError:
        return "Internal error"
    return (kind.__doc__ or "").partition(".")[0].strip()
