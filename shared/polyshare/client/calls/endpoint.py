"""Sends JSON requests to the registry's functions, which are its HTTP services, and retries temporary failures.

An error response is a problem document (RFC 9457), and is raised as the error that it describes.
"""

from __future__ import annotations

import json
import secrets
import time
import urllib.parse
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple, TypeVar

import httpx
import msgspec

from polyshare import errors
from polyshare.client.auth.device_flow import ProfileToken
from polyshare.client.calls.plain_values import from_path_or_array
from polyshare.client.profile import Profile
from polyshare.core.domain import decoding
from polyshare.core.transport.addresses import function_url
from polyshare.core.transport.connections import Connections, body_of
from polyshare.core.transport.retry import Backoff, Outage, Temporary, retry
from polyshare.core.transport.tls import LOCAL
from polyshare.errors import PolyshareError, TooManyRequests, Unavailable

_T = TypeVar("_T")
_BRIEF = 2.0  # seconds to wait for an unreachable server
_BUSY = 60.0  # seconds to wait for a server that sends Retry-After
_FULL_DISK = 10.0  # seconds to wait for a registry with a full disk to release its reserved space
_BACKOFF = Backoff(first=0.4, longest=4.0)
_KINDS = {one.slug: one for one in vars(errors).values() if isinstance(one, type) and issubclass(one, PolyshareError)}
_RETRIED = {kind.status: kind for kind in (TooManyRequests, Unavailable)}


class Reply(NamedTuple):
    status: int
    headers: Mapping[str, str]
    body: bytes


class Endpoint:
    """The functions of one registry, with one caller's credentials."""

    def __init__(
        self, profile: Profile, connections: Connections, trace: str = "", session: ProfileToken | None = None
    ) -> None:
        self.profile = profile
        self.connections = connections
        self._trace = trace
        self._session = session or ProfileToken(profile)

    def traced(self) -> Endpoint:
        """A copy whose calls all belong to one new trace."""
        return Endpoint(self.profile, self.connections, secrets.token_hex(16), self._session)

    def anonymous(self) -> Endpoint:
        """A copy that sends no token."""
        return Endpoint(replace(self.profile, token="", renewal={}), self.connections, self._trace)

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
    ) -> _T:
        """Call a function and decode the answer as `kind`; `key` is the Idempotency-Key.

        All calls are idempotent. Failed ones are retried for `patience` seconds, or for up to a minute if the server
        sends Retry-After. Raises the function's error, or Unavailable.
        """
        reply = self.reply(method, function, path, body, query=query, key=key, patience=patience)
        return read(reply, kind)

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
        if encoded := urllib.parse.urlencode(parameters, doseq=True):
            url += "?" + encoded
        headers, data = self._headers(url, key), None
        if method == "POST":
            headers["content-type"] = "application/json"
            data = msgspec.json.encode({} if body is None else body, enc_hook=from_path_or_array)
        started = time.monotonic()

        def continues(outage: Outage) -> bool:
            limit = max(_BUSY, patience) if outage.has_delay and patience else patience
            return time.monotonic() + outage.pause <= started + limit

        def send() -> Reply:
            try:
                return self._send(method, url, headers, data)
            except Temporary as failure:
                if failure.error.fields.get("disk_full") and time.monotonic() > started + _FULL_DISK:
                    raise failure.error from None
                raise

        return retry(send, _BACKOFF, continues=continues, sleep=self.connections.pause)

    def _headers(self, url: str, key: str | None) -> dict[str, str]:
        headers = {"accept": "application/json", "accept-encoding": "identity", "user-agent": "polyshare"}
        if token := self._session.token():
            self.profile.check_encrypted(url)
            headers["authorization"] = f"Bearer {token}"
        if key:
            headers["idempotency-key"] = key
        if self._trace:
            headers["traceparent"] = f"00-{self._trace}-{secrets.token_hex(8)}-01"
        return headers

    def _send(self, method: str, url: str, headers: Mapping[str, str], data: bytes | None) -> Reply:
        """Send a request once. Raises Temporary if the server is unreachable or busy."""
        try:
            with self.connections.stream(method, url, headers, data) as response:
                reply = Reply(response.status_code, response.headers, body_of(response))
        except (OSError, httpx.TransportError) as failure:
            raise Temporary(_no_answer(url, failure)) from failure
        if reply.status < 300:
            return reply
        error = _problem(reply, url)
        if not isinstance(error, Unavailable):
            raise error
        delay = error.fields.get("delay")  # from Retry-After
        raise Temporary(error, delay if isinstance(delay, float) else None)


def read(reply: Reply, kind: type[_T]) -> _T:
    """Decode the body of an answer. Raises Unavailable if it is not a valid `kind`."""
    try:
        return decoding.decode(reply.body, kind)
    except (msgspec.MsgspecError, RecursionError) as error:
        raise Unavailable(f"the registry's answer is not a valid {kind.__name__}: {error}") from error


def segment(ref: str) -> str:
    """Quote a reference as one path segment."""
    return "/" + urllib.parse.quote(ref, safe="")


def _no_answer(url: str, failure: Exception) -> Unavailable:
    server = "{0.scheme}://{0.netloc}".format(urllib.parse.urlsplit(url))
    if isinstance(failure, httpx.ConnectError) and "refused" in str(failure):
        hint = "check its address with polyshare login --url …"
        if LOCAL.fullmatch(httpx.URL(url).host):
            hint = "start the stack with polyshare up, or the port forward to your cluster"
        return Unavailable(f"{server} refuses connections: {hint}")
    return Unavailable(f"{server} does not answer: {str(failure) or type(failure).__name__}")


def _problem(reply: Reply, url: str) -> PolyshareError:
    """The error described by a problem document (RFC 9457)."""
    try:
        document = json.loads(reply.body)
        slug = str(document["type"]).rpartition(":")[2]
        detail = str(document["detail"])
    except (ValueError, KeyError, TypeError, RecursionError):
        detail = f"{url.partition('?')[0]} answered HTTP {reply.status} without a reason: is it a polyshare registry?"
        if reply.status != TooManyRequests.status:
            return Unavailable(detail) if reply.status >= 500 else PolyshareError(detail)
        document, slug = {}, ""  # from a proxy with a limit of its own
    kind = _RETRIED.get(reply.status) or _KINDS.get(slug, PolyshareError)
    error = kind(detail)
    error.fields = {k: v for k, v in document.items() if k not in ("type", "title", "status", "detail")}
    if isinstance(error, Unavailable):
        wait = reply.headers.get("retry-after", "")
        error.fields["delay"] = min(float(wait), 30.0) if wait.isdecimal() else 2.0
    return error
