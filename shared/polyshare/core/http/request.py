"""Reads and checks the parts of a request, within limits."""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import parse_qs

import msgspec
from starlette.requests import ClientDisconnect, Request
from starlette.types import Receive, Scope

from polyshare.errors import Invalid, TooLarge, UnsupportedMedia

LARGEST_BODY = 32 * 1024 * 1024  # bytes: enough for a manifest of 100,000 files
LARGEST_ANONYMOUS = 1024 * 1024  # bytes, for callers without a token
_MOST_FIELDS = 1000  # of a form
_PREFIX = r"(/[a-zA-Z0-9._~@-]+)*"
_ADDRESS = re.compile(rf"(?P<scheme>https?)://(?P<host>[a-z0-9.-]+(:[0-9]+)?)(?P<root>{_PREFIX})")
_JSON = re.compile(r"application/([a-z0-9.+-]+\+)?json")
# Some clients put their character set in Content-Encoding.
_UNCOMPRESSED = re.compile(r"identity|chunked|none|binary|utf-?8|(us-)?ascii|iso-8859-[0-9]+", re.IGNORECASE)
_QUOTED = re.compile(r'"((?:[^"\\]|\\["\\])+)"')  # a string of RFC 8941


async def read_body(request: Request, limit: int) -> bytes:
    return await receive_body(request.receive, request.headers, limit)


async def receive_body(receive: Receive, headers: Mapping[str, str], limit: int) -> bytes:
    """The body of an ASGI request. Raises TooLarge, UnsupportedMedia and ClientDisconnect."""
    declared = headers.get("content-length", "0")
    if declared.isdigit() and int(declared) > limit:
        raise TooLarge(f"the body is larger than {limit} bytes")
    chunks, size, has_more = [], 0, True
    while has_more:
        message = await receive()
        if message["type"] == "http.disconnect":
            raise ClientDisconnect
        chunks.append(message.get("body", b""))
        size += len(chunks[-1])
        if size > limit:
            raise TooLarge(f"the body is larger than {limit} bytes")
        has_more = message.get("more_body", False)
    if size:
        refuse_compressed(headers)
    return b"".join(chunks)


def refuse_compressed(headers: Mapping[str, str]) -> None:
    """Raises UnsupportedMedia if the headers say that the body is compressed."""
    for name in ("content-encoding", "transfer-encoding"):
        for coding in headers.get(name, "").replace(",", " ").split():
            if not _UNCOMPRESSED.fullmatch(coding):
                raise UnsupportedMedia(f"the body has the {name} {coding[:20]!r}: send it uncompressed")


def json_body(body: bytes, headers: Mapping[str, str]) -> bytes:
    """The body, if it is empty or declared as JSON. Raises Invalid."""
    media_type = _media_type(headers)
    if (body or media_type) and not _JSON.fullmatch(media_type):
        raise Invalid(f"the body must be JSON: send content-type application/json, not {media_type[:100]!r}")
    return body


def json_or_form_body(body: bytes, headers: Mapping[str, str]) -> bytes:
    """A JSON body, or a form's fields as JSON, in which a repeated field is a list. Raises Invalid, TooLarge."""
    if _media_type(headers) != "application/x-www-form-urlencoded":
        return json_body(body, headers)
    try:
        fields = parse_qs(body.decode("utf-8", "replace"), keep_blank_values=True, max_num_fields=_MOST_FIELDS)
    except ValueError as error:
        raise TooLarge(f"the form has more than {_MOST_FIELDS} fields: send JSON, or several requests") from error
    return msgspec.json.encode({name: values[0] if len(values) == 1 else values for name, values in fields.items()})


def _media_type(headers: Mapping[str, str]) -> str:
    return headers.get("content-type", "").partition(";")[0].strip().lower()


def route_path(scope: Scope) -> str:
    """The path after the function's name, still URL-encoded, so that org%2Fname stays one segment."""
    raw = scope.get("raw_path") or scope["path"].encode()
    path = raw.split(b"?")[0].decode("ascii", "replace").removeprefix(scope.get("root_path", ""))
    return path.rstrip("/") or "/"


def restore_address(request: Request) -> None:
    """Give a request the address that its client used, before any proxy changed it.

    A client that forges these headers changes only the links in its own answer.

    A proxy names the prefix that it removed in X-Forwarded-Prefix. Knative's ingresses drop that header and route by
    Host, so a gateway before them names the function's whole URL in Polyshare-Address.
    """
    if "polyshare-address" in request.headers:
        address = _ADDRESS.fullmatch(request.headers["polyshare-address"])
        if address is None:
            raise Invalid("Polyshare-Address must be a function's URL, such as https://models.example.org/page")
        others = [header for header in request.scope["headers"] if header[0] != b"host"]
        request.scope["headers"][:] = [*others, (b"host", address["host"].encode())]
        request.scope.update(scheme=address["scheme"], root_path=address["root"])
    else:
        request.scope["root_path"] = forwarded_prefix(request.headers) + request.scope.get("root_path", "")


def forwarded_prefix(headers: Mapping[str, str]) -> str:
    """The prefix that a proxy removed from the path, or "". Raises Invalid."""
    prefix = headers.get("x-forwarded-prefix", "").rstrip("/")
    if prefix and not re.fullmatch(_PREFIX, prefix):
        raise Invalid("X-Forwarded-Prefix must be a path, such as /tools/models")
    return prefix


def idempotency_key(headers: Mapping[str, str]) -> str | None:
    """The key without the quotes that the IETF's draft of this header prescribes. Raises Invalid."""
    key = headers.get("idempotency-key")
    if key is None:
        return None
    if quoted := _QUOTED.fullmatch(key):
        key = re.sub(r"\\(.)", r"\1", quoted[1])
    if not 0 < len(key) <= 255:
        raise Invalid("an Idempotency-Key must have 1 to 255 characters")
    return key
