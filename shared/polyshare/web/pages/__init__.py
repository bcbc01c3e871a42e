"""HTML pages: templates, the session's cookie, and their JSON twins.

A page is answered as JSON if the request accepts `application/json` and not `text/html`. Pages load nothing from other
hosts, and work without JavaScript.
"""

from __future__ import annotations

import mimetypes
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from importlib.resources import files
from typing import Any
from urllib.parse import quote

import msgspec
from starlette.requests import Request, cookie_parser
from starlette.responses import Response

from polyshare.domain.assets import ANONYMOUS, Caller, Role
from polyshare.errors import Forbidden, NotFound, PolyshareError, Unauthenticated
from polyshare.web.pages import formats

COOKIE, SECRET = "polyshare", "polyshare-sign-in"


@dataclass(frozen=True, slots=True)
class Page:
    """An answer of a page: a template and its values."""

    template: str
    values: Mapping[str, Any] = field(default_factory=dict)
    store: str = ""  # origin of the object store, if the page uploads files
    runs_models: bool = False  # with WebAssembly


@dataclass(frozen=True, slots=True)
class Redirect:
    """Go to a path of this function, or to another address. `session` is a new session's key; "" ends it.

    `secret` is kept by the browser for ten minutes, until it returns from the issuer.
    """

    path: str
    session: str | None = None
    secret: str | None = None


@dataclass(frozen=True, slots=True)
class File:
    """A file that a page shows. With the default policy, browsers never run it."""

    data: bytes
    media_type: str
    seconds: int = 0  # that it may be cached
    policy: str = "sandbox; default-src 'none'; style-src 'unsafe-inline'"
    is_gzip: bool = False


def cookie(headers: Mapping[str, str], name: str) -> str:
    """The value of a cookie, or ""."""
    return cookie_parser(headers.get("cookie", "")).get(name, "")


def wants_json(headers: Mapping[str, str]) -> bool:
    accepted = headers.get("accept", "")
    return "application/json" in accepted and "text/html" not in accepted


def path_of(ref: str) -> str:
    """The path of an asset's page, for a Redirect."""
    return "/assets/" + quote(ref, safe="")


def publishes(caller: Caller) -> list[str]:
    """The organisations for which the caller can register assets."""
    return [name for name, role in caller.organisations.items() if role >= Role.PUBLISHER]


def check_publisher(caller: Caller) -> None:
    if not publishes(caller):
        raise Forbidden("this needs the role publisher: ask an admin of your organisation for it")


def respond(request: Request, answer: Page | Redirect | File, status: int) -> Response:
    """`request.state` has the caller, and whether people can sign in with the registry's issuer."""
    root = request.scope.get("root_path", "")
    if isinstance(answer, File):
        headers = {"content-security-policy": answer.policy, "cache-control": f"private, max-age={answer.seconds}"}
        headers |= {"content-encoding": "gzip"} if answer.is_gzip else {}
        return _secured(Response(answer.data, status, headers, answer.media_type))
    if isinstance(answer, Redirect):
        target = root + answer.path if answer.path.startswith("/") else answer.path
        response = Response(status_code=303, headers={"location": target})
        secure = "https" in (request.scope["scheme"], request.headers.get("x-forwarded-proto"))
        for name, value, seconds in ((SECRET, answer.secret, 600), (COOKIE, answer.session, None)):
            if value is not None:
                age = seconds if value else 0
                kept = {"path": root or "/", "secure": secure, "httponly": True, "max_age": age}
                response.set_cookie(name, value, samesite="lax", **kept)  # type: ignore[arg-type]
        return _secured(response)
    if wants_json(request.headers):
        return _secured(Response(msgspec.json.encode(answer.values), status, media_type="application/json"))
    caller = getattr(request.state, "caller", ANONYMOUS)
    who = {"caller": caller, "publishes": publishes(caller), "issuer": getattr(request.state, "issuer", False)}
    html = _templates().get_template(answer.template).render(root=root, **who, **answer.values)
    wasm = " 'wasm-unsafe-eval'" if answer.runs_models else ""
    policy = (
        f"default-src 'none'; style-src 'self'; script-src 'self'{wasm}; img-src 'self'; media-src 'self'; "
        f"connect-src 'self' {answer.store}; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
    return _secured(Response(html, status, {"content-security-policy": policy}, "text/html"))


def refuse(request: Request, error: PolyshareError) -> Response:
    """The page of an error."""
    page = Page("error.html", {"error": error, "sign_in": isinstance(error, Unauthenticated)})
    response = respond(request, page, error.status)
    if isinstance(error, Unauthenticated):  # an expired session must not hide the public assets
        response.delete_cookie(COOKIE, path=request.scope.get("root_path", "") or "/")
    return response


def static(name: str) -> File:
    """A stylesheet or script of the pages."""
    from polyshare.web.pages import runtime  # also a program, so not imported with this package

    if name in runtime.PACKAGE.files:
        kind = "text/javascript" if name.endswith(".mjs") else "application/wasm"
        return File(runtime.compressed(name), kind, seconds=3600, is_gzip=True)
    file = files("polyshare.web.pages") / "static" / name
    if "/" not in name and not name.startswith(".") and file.is_file():
        return File(file.read_bytes(), mimetypes.guess_type(name)[0] or "text/plain", seconds=3600)
    raise NotFound(f"there is no {name[:100]!r}")


def verifier() -> File:
    """The page that verifies files in the browser. It can't send anything anywhere."""
    data = (files("polyshare.verify") / "javascript" / "verify.html").read_bytes()
    return File(data, "text/html", policy="default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'")


def _secured(response: Response) -> Response:
    response.headers["x-content-type-options"] = "nosniff"
    response.headers["referrer-policy"] = "same-origin"
    response.headers.setdefault("cache-control", "no-store")
    return response


@cache
def _templates() -> Any:
    from jinja2 import Environment, PackageLoader, StrictUndefined

    found = Environment(
        loader=PackageLoader("polyshare.web.pages"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    for name in ("size", "date", "rounded", "headlines", "reference", "label"):
        found.filters[name] = getattr(formats, name)
    return found
