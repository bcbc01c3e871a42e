"""Pages and files that are the same for everybody."""

from __future__ import annotations

import mimetypes
from importlib.resources import files

from polyshare.errors import NotFound
from polyshare.page import runtime
from polyshare.page.answers import Page, ShownFile
from polyshare.registry.web import reference
from polyshare.registry.web.route import Answer, Call

_CACHE_SECONDS = 3600


def http_reference(call: Call) -> Answer:
    """The routes and their fields."""
    return Answer(200, Page("reference.html", reference.readable(call.ports.settings)))


def static(call: Call) -> Answer:
    """A stylesheet or script of the pages."""
    name = call.path["name"]
    if name in runtime.PACKAGE.files:
        kind = "text/javascript" if name.endswith(".mjs") else "application/wasm"
        return Answer(200, ShownFile(runtime.compressed(name), kind, seconds=_CACHE_SECONDS, is_gzip=True))
    file = files("polyshare.page") / "static" / name
    if "/" in name or name.startswith(".") or not file.is_file():
        raise NotFound(f"there is no {name[:100]!r}")
    return Answer(
        200, ShownFile(file.read_bytes(), mimetypes.guess_type(name)[0] or "text/plain", seconds=_CACHE_SECONDS)
    )


def verify(call: Call) -> Answer:
    """Verify files in the browser. This page can't send anything anywhere."""
    data = (files("polyshare.verify") / "javascript" / "verify.html").read_bytes()
    policy = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'"
    return Answer(200, ShownFile(data, "text/html", policy=policy))
