"""A route, and what its handler gets and returns."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeAlias, overload

from typing_extensions import TypeVar  # typing's own has no defaults before Python 3.13

from polyshare.core.domain.assets import Caller
from polyshare.registry.context import Ports
from polyshare.registry.web.query import Query

# Who may call a route: a user with a token, anyone, a job with its token, or a sender of notifications ("platform": see
# `access.notifiers.check_notifier`).
Auth = Literal["user", "anyone", "job", "platform"]
Method = Literal["GET", "POST", "PUT", "DELETE"]
StatusTypes: TypeAlias = Mapping[int, type[Any] | None]  # the type of an answer's body, by its status

_Body_co = TypeVar("_Body_co", covariant=True, default=object)
_Query_co = TypeVar("_Query_co", covariant=True, bound=Query, default=Query)
_Body = TypeVar("_Body")
_Query = TypeVar("_Query", bound=Query)


@dataclass(frozen=True, slots=True)
class Call(Generic[_Body_co, _Query_co]):
    """A parsed request, as passed to a route's handler.

    A handler states the input that it reads: `Call[api.Share]` for a body, `Call[None, CursorQuery]` for a query, or
    `Call[Body, SomeQuery]` for both. A plain `Call` fits every route, and has neither to read.
    """

    ports: Ports
    caller: Caller
    path: Mapping[str, str]
    query: _Query_co
    body: _Body_co
    token: str  # a job's token, or ""
    idempotency_key: str | None
    stream: Iterator[bytes] | None = None  # instead of `body`, if the request has files
    authorization: str = ""  # the header, or what a session's cookie stands for
    headers: Mapping[str, str] = field(default_factory=dict)
    hung_up: Callable[[], Awaitable[object]] = asyncio.Future  # ends when the client closes its connection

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
    """A status and a body (a value of polyshare.core.api, Content, or None for 204)."""

    status: int
    body: Any = None


Handler: TypeAlias = Callable[[Call[_Body, _Query]], Answer | Awaitable[Answer]]
Admit: TypeAlias = Callable[[Call[None, _Query]], object]


@dataclass(frozen=True, slots=True)
class Route:
    """One operation of a function. mypy checks that the handler takes the route's `body` and `query`."""

    method: Method
    path: str  # each {parameter} is one URL-encoded segment; {ref} can be two
    handler: Handler[Any, Any]
    answers: StatusTypes  # for OpenAPI
    body: type[Any] | None = None
    auth: Auth = "user"
    query: type[Query] = Query
    file: str = ""  # name of the file field of a multipart/form-data body, which may replace `body`; * for any body
    admit: Admit[Any] | None = None  # access check before the body is read
    # Set for a route that a fleet, which is a large group of devices, polls at once. Requests with the same path and
    # the same values of these query parameters count once towards the rate limit. A caller with a refused token is
    # treated as anonymous, and an answer without a body isn't logged.
    fleet: tuple[str, ...] | None = None

    if TYPE_CHECKING:
        # With one generic signature, mypy would accept any handler if `body` or `query` is left out.

        @overload  # neither a body nor a query
        def __init__(
            self,
            method: Method,
            path: str,
            handler: Handler[None, Query],
            answers: StatusTypes,
            *,
            auth: Auth = ...,
            file: str = ...,
            admit: Admit[Query] = ...,
        ) -> None: ...

        @overload  # a query
        def __init__(
            self,
            method: Method,
            path: str,
            handler: Handler[None, _Query],
            answers: StatusTypes,
            *,
            query: type[_Query],
            auth: Auth = ...,
            file: str = ...,
            admit: Admit[_Query] = ...,
            fleet: tuple[str, ...] = ...,
        ) -> None: ...

        @overload  # a body
        def __init__(
            self,
            method: Method,
            path: str,
            handler: Handler[_Body, Query],
            answers: StatusTypes,
            *,
            body: type[_Body],
            auth: Auth = ...,
            admit: Admit[Query] = ...,
        ) -> None: ...

        @overload  # a body and a query
        def __init__(
            self,
            method: Method,
            path: str,
            handler: Handler[_Body, _Query],
            answers: StatusTypes,
            *,
            body: type[_Body],
            query: type[_Query],
            auth: Auth = ...,
            admit: Admit[_Query] = ...,
        ) -> None: ...

        @overload  # a body, or a form with files in its place
        def __init__(
            self,
            method: Method,
            path: str,
            handler: Handler[_Body | None, Query],
            answers: StatusTypes,
            *,
            body: type[_Body],
            file: str,
            auth: Auth = ...,
            admit: Admit[Query] = ...,
        ) -> None: ...

        def __init__(self, *arguments: Any, **options: Any) -> None: ...
