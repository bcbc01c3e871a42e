"""A route, and what its handler gets and returns."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.web.query import Query

Auth = Literal["user", "anyone", "job", "platform"]  # platform: see notifiers.check_notifier


@dataclass(frozen=True, slots=True)
class Call:
    """A parsed request, as passed to a route's handler."""

    ports: Ports
    caller: Caller
    path: Mapping[str, str]
    query: Any  # a value of the route's type `query`
    body: Any
    token: str  # a job's token, or ""
    idempotency_key: str | None
    stream: Iterator[bytes] | None = None  # instead of `body`, if the request has files
    authorization: str = ""  # the header, or what a session's cookie stands for
    headers: Mapping[str, str] = field(default_factory=dict)

    @property
    def length(self) -> int:
        """The bytes of the body, or 0 if the request does not state them."""
        stated = self.headers.get("content-length", "")
        return int(stated) if stated.isdecimal() else 0


@dataclass(frozen=True, slots=True)
class Content:
    """A streamed response body."""

    pieces: Iterator[bytes]
    size: int
    media_type: str
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Answer:
    """A status and a body (a value of polyshare.api, Content, or None for 204)."""

    status: int
    body: Any = None


Handler = Callable[[Call], Answer | Awaitable[Answer]]


@dataclass(frozen=True, slots=True)
class Route:
    """One operation of a function. `answers` (status → type) describes its responses for OpenAPI."""

    method: Literal["GET", "POST", "PUT", "DELETE"]
    path: str  # each {parameter} is one URL-encoded segment; {ref} can be two
    handler: Handler
    answers: Mapping[int, type[Any] | None]
    body: Any = None  # a type
    auth: Auth = "user"
    query: type[Query] = Query
    file: str = ""  # name of the file field of a multipart/form-data body, which may replace `body`; * for any body
    admit: Callable[[Call], object] | None = None  # access check before the body is read
