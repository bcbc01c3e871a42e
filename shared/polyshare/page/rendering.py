"""Turns the answer of a page into an HTTP response, with its cookies and security headers."""

from __future__ import annotations

from functools import cache
from importlib.metadata import version

import msgspec
from jinja2 import Environment, PackageLoader, StrictUndefined
from starlette.requests import Request
from starlette.responses import Response

from polyshare.core.domain.assets import ANONYMOUS, reference_of, shown_state
from polyshare.core.domain.limits import show_seconds
from polyshare.core.domain.scores import show_ranks, show_score
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import PolyshareError, Unauthenticated
from polyshare.page import formats
from polyshare.page.answers import Page, Redirect, ShownFile
from polyshare.page.views.recalls import recall_of
from polyshare.page.visitors import COOKIE, SIGN_IN_COOKIE, publishes, wants_json
from polyshare.registry.web.function.core import ports_of
from polyshare.toolkit.reports import Line

_SIGN_IN_SECONDS = 600


def respond(request: Request, answer: Page | Redirect | ShownFile, status: int) -> Response:
    """Build the HTTP response for a handler's answer.

    `request.state` holds the caller, and whether people can sign in with the registry's issuer.
    """
    if isinstance(answer, ShownFile):
        response = _file(answer, status)
    elif isinstance(answer, Redirect):
        response = _redirect(request, answer)
    elif wants_json(request.headers):
        response = Response(msgspec.json.encode(answer.values), status, media_type="application/json")
    else:
        response = _html(request, answer, status)
    response.headers["x-content-type-options"] = "nosniff"
    response.headers["referrer-policy"] = "same-origin"
    response.headers.setdefault("cache-control", "no-store")
    return response


def refuse(request: Request, error: PolyshareError) -> Response:
    """The page of an error."""
    # A signed-in user can get Unauthenticated too, by going back to a used sign-in link.
    is_signed_in = bool(getattr(request.state, "caller", ANONYMOUS).subject)
    must_sign_in = isinstance(error, Unauthenticated) and not is_signed_in
    response = respond(request, Page("error.html", {"error": error, "sign_in": must_sign_in}), error.status)
    if must_sign_in:  # an expired session must not hide the public assets
        response.delete_cookie(COOKIE, path=_root(request) or "/")
    return response


def _file(file: ShownFile, status: int) -> Response:
    headers = {"content-security-policy": file.policy, "cache-control": f"private, max-age={file.seconds}"}
    if file.is_gzip:
        headers["content-encoding"] = "gzip"
    return Response(file.data, status, headers, file.media_type)


def _redirect(request: Request, redirect: Redirect) -> Response:
    target = redirect.path
    if target.startswith("/"):
        target = _root(request) + target
    response = Response(status_code=303, headers={"location": target})
    if redirect.secret is not None:
        _set_cookie(request, response, SIGN_IN_COOKIE, redirect.secret, _SIGN_IN_SECONDS)
    if redirect.session is not None:
        _set_cookie(request, response, COOKIE, redirect.session, None)
    return response


def _set_cookie(request: Request, response: Response, name: str, value: str, seconds: int | None) -> None:
    """Set a cookie, or delete it if `value` is empty. Without `seconds`, it lasts until the browser is closed."""
    is_https = "https" in (request.scope["scheme"], request.headers.get("x-forwarded-proto"))
    max_age = seconds if value else 0
    response.set_cookie(
        name, value, max_age, path=_root(request) or "/", secure=is_https, httponly=True, samesite="lax"
    )


def _html(request: Request, page: Page, status: int) -> Response:
    caller = getattr(request.state, "caller", ANONYMOUS)
    who = {"caller": caller, "publishes": publishes(caller), "issuer": getattr(request.state, "issuer", False)}
    recalls = cache(lambda reference: recall_of(ports_of(request), caller, reference))
    template = _templates().get_template(page.template)
    html = template.render(root=_root(request), recall_of=recalls, **who, **page.values)
    wasm = " 'wasm-unsafe-eval'" if page.runs_models else ""
    policy = (
        f"default-src 'none'; style-src 'self'; script-src 'self'{wasm}; img-src 'self'; media-src 'self'; "
        f"connect-src 'self' {page.store}; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
    return Response(html, status, {"content-security-policy": policy}, "text/html")


def _root(request: Request) -> str:
    """The path of this function, as the browser sees it."""
    root: str = request.scope.get("root_path", "")
    return root


@cache
def _templates() -> Environment:
    found = Environment(
        loader=PackageLoader("polyshare.page"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    found.filters |= {
        "date": formats.date,
        "headlines": formats.headlines,
        "label": formats.label,
        "ranks": show_ranks,
        "reference": reference_of,
        "report_line": Line.parse,
        "rounded": show_score,
        "seconds": show_seconds,
        "size": show_bytes,
    }
    found.globals["shown_state"] = shown_state
    found.globals["polyshare_version"] = version("polyshare")
    return found
