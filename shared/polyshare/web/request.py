"""Reads and checks the parts of a request, within limits."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from urllib.parse import parse_qs

import msgspec
from starlette.requests import Request

from polyshare.context import Ports
from polyshare.disk.private_files import read_secret
from polyshare.domain.assets import Caller
from polyshare.errors import (
    Forbidden,
    Invalid,
    TooLarge,
    Unauthenticated,
)
from polyshare.operations.governance import tokens
from polyshare.operations.pages import sessions
from polyshare.web.access.auth import is_secret
from polyshare.web.threads import in_thread

LARGEST_BODY = 32 * 1024 * 1024  # bytes: enough for a manifest of 100,000 files
LARGEST_ANONYMOUS = 1024 * 1024  # bytes, for callers without a token
_PREFIX = r"(/[a-zA-Z0-9._~@-]+)*"
_ADDRESS = re.compile(rf"(?P<scheme>https?)://(?P<host>[a-z0-9.-]+(:[0-9]+)?)(?P<root>{_PREFIX})")
_JSON = re.compile(r"application/([a-z0-9.+-]+\+)?json")


def check_site(method: str, headers: Mapping[str, str]) -> None:
    """Prevent cross-site request forgery: browsers add HTTP Basic credentials also to requests from other sites.

    Browsers send Sec-Fetch-Site to HTTPS and localhost, and Origin everywhere; other clients send neither.
    """
    site, origin = headers.get("sec-fetch-site"), headers.get("origin")
    own = site in ("same-origin", "none") if site else origin is None or origin.endswith(f"://{headers.get('host')}")
    if method not in ("GET", "HEAD", "OPTIONS") and not own:
        raise Forbidden("this request comes from another web site: send it from a page of this registry")


def caller_of(ports: Ports, authorization: str | None, now: float) -> Caller:
    """The caller with this Authorization header. Raises Unauthenticated."""
    _, _, token = (authorization or "").partition(f"Bearer {tokens.PREFIX}")
    if token:
        return tokens.caller_of(ports, tokens.PREFIX + token)
    return ports.authenticator.caller(authorization, now, partial(tokens.follow_creator, ports))


async def session_of(ports: Ports, cookie: str) -> str | None:
    """The Authorization header that a session's cookie stands for. Cookies of earlier releases have the token."""
    token = await in_thread(partial(sessions.token_of, ports, cookie)) if cookie.startswith(sessions.PREFIX) else cookie
    return f"Bearer {token}" if token else None


def check_platform(ports: Ports, authorization: str | None) -> None:
    if not is_secret(authorization, read_secret(ports.settings.event_token_file, "event_token_file")):
        raise Unauthenticated("events need the platform's event token")


async def read_body(request: Request, limit: int) -> bytes:
    declared = request.headers.get("content-length", "0")
    if declared.isdigit() and int(declared) > limit:
        raise TooLarge(f"the body is larger than {limit} bytes")
    chunks, size = [], 0
    async for chunk in request.stream():
        size += len(chunk)
        if size > limit:
            raise TooLarge(f"the body is larger than {limit} bytes")
        chunks.append(chunk)
    return b"".join(chunks)


def as_json(body: bytes, headers: Mapping[str, str], *, forms: bool) -> bytes:
    """A JSON body, or with `forms` also a form's fields as JSON. Raises Invalid, TooLarge."""
    media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
    if forms and media_type == "application/x-www-form-urlencoded":
        try:
            fields = parse_qs(body.decode("utf-8", "replace"), keep_blank_values=True, max_num_fields=1000)
        except ValueError as error:
            raise TooLarge("the form has more than 1000 fields: send JSON, or several requests") from error
        return msgspec.json.encode({name: v[0] if len(v) == 1 else v for name, v in fields.items()})
    if (body or media_type) and not _JSON.fullmatch(media_type):
        raise Invalid(f"the body must be JSON: send content-type application/json, not {media_type[:100]!r}")
    return body


def route_path(request: Request) -> str:
    """The path after the function's name, still URL-encoded, so that org%2Fname stays one segment."""
    raw = request.scope.get("raw_path") or request.scope["path"].encode()
    path = raw.split(b"?")[0].decode("ascii", "replace").removeprefix(request.scope.get("root_path", ""))
    return path.rstrip("/") or "/"


def restore_address(request: Request) -> None:
    """Give a request the address that its client used. A client can change only its own links this way.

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
    key = headers.get("idempotency-key")
    if key is not None and not 0 < len(key) <= 255:
        raise Invalid("an Idempotency-Key must have 1 to 255 characters")
    return key
