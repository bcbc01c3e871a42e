"""What the handler of a page returns."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote


@dataclass(frozen=True, slots=True)
class Page:
    """A page to render: the name of its template, and the values for the template."""

    template: str
    values: Mapping[str, Any] = field(default_factory=dict)
    store: str = ""  # origin of the object store, if the page uploads files
    runs_models: bool = False  # whether the page runs models, and so needs permission to use WebAssembly


@dataclass(frozen=True, slots=True)
class Redirect:
    """A redirect to a path of this function, or to another address.

    `session` is the key of a new session, which the browser keeps in a cookie. The empty string deletes that cookie.
    `secret` belongs to an OpenID Connect sign-in: the browser keeps it for up to ten minutes, until the issuer sends
    the browser back.
    """

    path: str
    session: str | None = None
    secret: str | None = None


@dataclass(frozen=True, slots=True)
class ShownFile:
    """A file that a page shows. With the default policy, browsers never run it."""

    data: bytes
    media_type: str
    seconds: int = 0  # how long a browser may cache the file
    policy: str = "sandbox; default-src 'none'; style-src 'unsafe-inline'"
    is_gzip: bool = False


def path_of(ref: str) -> str:
    """The path of an asset's page, for a Redirect."""
    return "/assets/" + quote(ref, safe="")
