"""What the handler of a page returns."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote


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
class ShownFile:
    """A file that a page shows. With the default policy, browsers never run it."""

    data: bytes
    media_type: str
    seconds: int = 0  # that it may be cached
    policy: str = "sandbox; default-src 'none'; style-src 'unsafe-inline'"
    is_gzip: bool = False


def path_of(ref: str) -> str:
    """The path of an asset's page, for a Redirect."""
    return "/assets/" + quote(ref, safe="")
