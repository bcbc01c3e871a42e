"""Call the functions with JSON. Problem documents are raised as the errors that they describe."""

from __future__ import annotations

import http.client
import json
import time
import urllib.parse
from collections.abc import Mapping
from typing import Any, TypeVar, overload

import msgspec

from polyshare import errors
from polyshare.client.auth.session import Session
from polyshare.client.profile import Profile
from polyshare.domain import decoding
from polyshare.errors import PolyshareError, Unavailable
from polyshare.settings import function_url
from polyshare.telemetry.tracing import Trace, child_of
from polyshare.transport.connections import Connections, Reply

_T = TypeVar("_T")
_BRIEF = 2.0  # seconds to wait for an unreachable server


class Endpoint:
    """The functions of one registry, with one caller's credentials."""

    def __init__(
        self, profile: Profile, connections: Connections, trace: Trace | None = None, session: Session | None = None
    ) -> None:
        self.profile = profile
        self.connections = connections
        self._trace = trace
        self._session = session or Session(profile)

    def traced(self) -> Endpoint:
        """A copy whose calls all belong to one new trace."""
        return Endpoint(self.profile, self.connections, child_of(None), self._session)

    @overload
    def call(
        self,
        method: str,
        function: str,
        path: str,
        kind: type[_T],
        body: object = None,
        *,
        query: Mapping[str, object] | None = None,
        key: str | None = None,
        patience: float = _BRIEF,
    ) -> _T: ...
    @overload
    def call(
        self,
        method: str,
        function: str,
        path: str,
        kind: None,
        body: object = None,
        *,
        query: Mapping[str, object] | None = None,
        key: str | None = None,
        patience: float = _BRIEF,
    ) -> None: ...
    def call(
        self,
        method: str,
        function: str,
        path: str,
        kind: type[Any] | None,
        body: object = None,
        *,
        query: Mapping[str, object] | None = None,
        key: str | None = None,
        patience: float = _BRIEF,
    ) -> Any:
        """Call a function and decode the answer as `kind`; `key` is the Idempotency-Key.

        All calls are idempotent. Failed ones are retried for `patience` seconds, or for up to a minute if the server
        sends Retry-After. Raises the function's error, or Unavailable.
        """
        reply = self.reply(method, function, path, body, query=query, key=key, patience=patience)
        return None if kind is None else read(reply, kind)

    def reply(
        self,
        method: str,
        function: str,
        path: str,
        body: object = None,
        *,
        query: Mapping[str, object] | None = None,
        key: str | None = None,
        patience: float = _BRIEF,
    ) -> Reply:
        """Like `call`, but returns the undecoded answer. Its status is 2xx."""
        url = function_url(self.profile.url, function).rstrip("/") + path
        parameters = {name: value for name, value in (query or {}).items() if value is not None}
        if parameters:
            url += "?" + urllib.parse.urlencode(parameters)
        headers = {"accept": "application/json", "accept-encoding": "identity", "user-agent": "polyshare"}
        data = None
        if method == "POST":
            headers["content-type"] = "application/json"
            data = msgspec.json.encode({} if body is None else body)
        if token := self._session.token():
            headers["authorization"] = f"Bearer {token}"
        if key:
            headers["idempotency-key"] = key
        if self._trace:
            headers["traceparent"] = str(child_of(self._trace))

        def send(connection: http.client.HTTPConnection) -> Reply:
            connection.request(method, self.connections.target(url), data, headers)
            return self.connections.reply(connection)

        end = time.monotonic() + patience
        last = time.monotonic() + max(60.0, patience)
        pause = 0.2
        while True:
            try:
                reply = self.connections.exchange(url, send)
                if reply.status < 300:
                    return reply
                error = _problem(reply, url)
            except (OSError, http.client.HTTPException) as failure:
                error = _no_answer(self.profile, url, failure)
            if not isinstance(error, Unavailable):
                raise error
            delay = error.fields.get("delay")  # from Retry-After
            pause = float(delay) if isinstance(delay, (int, float)) else min(2 * pause, 4.0)
            if time.monotonic() + pause > (last if delay is not None and patience else end):
                raise error
            self.connections.pause(pause)


def read(reply: Reply, kind: type[_T]) -> _T:
    """Decode the body of an answer. Raises Unavailable if it is not a valid `kind`."""
    try:
        return decoding.decode(reply.body, kind)
    except (msgspec.MsgspecError, RecursionError) as error:
        raise Unavailable(f"the registry's answer is not a valid {kind.__name__}: {error}") from error


def segment(ref: str) -> str:
    """Quote a reference as one path segment."""
    return "/" + urllib.parse.quote(ref, safe="")


def _no_answer(profile: Profile, url: str, failure: Exception) -> Unavailable:
    server = "{0.scheme}://{0.netloc}".format(urllib.parse.urlsplit(url))
    if isinstance(failure, ConnectionRefusedError):
        local = urllib.parse.urlsplit(url).hostname in ("127.0.0.1", "localhost", "::1")
        hint = "start the stack with polyshare up" if local else "check its address with polyshare login --url …"
        return Unavailable(f"{server} refuses connections: {hint}")
    return Unavailable(f"{server} does not answer: {failure or type(failure).__name__}")


def _problem(reply: Reply, url: str) -> PolyshareError:
    """The error described by a problem document (RFC 9457)."""
    try:
        document = json.loads(reply.body)
        slug = str(document["type"]).rpartition(":")[2].rpartition("/")[2]
        detail = str(document["detail"])
    except (ValueError, KeyError, TypeError, RecursionError):
        text = f"{url.partition('?')[0]} answered HTTP {reply.status} without a reason: is it a polyshare registry?"
        return Unavailable(text) if reply.status >= 500 else PolyshareError(text)
    error = Unavailable(detail) if reply.status == 503 else _KINDS.get(slug, PolyshareError)(detail)
    error.fields = {k: v for k, v in document.items() if k not in ("type", "title", "status", "detail")}
    if isinstance(error, Unavailable):
        wait = reply.headers.get("retry-after", "")
        error.fields["delay"] = min(float(wait), 30.0) if wait.isdecimal() else 2.0
    return error


def _kinds() -> dict[str, type[PolyshareError]]:
    return {
        kind.slug: kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, PolyshareError)
    }


_KINDS = _kinds()
