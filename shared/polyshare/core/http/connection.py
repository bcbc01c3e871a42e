"""uvicorn's HTTP protocol with limits for slow clients and long headers. It ignores offers to upgrade.

Use it with `uvicorn --http polyshare.core.http.connection:LimitedProtocol`.

This is the only module that uses uvicorn's internals, and pyproject.toml limits uvicorn's version for it. Run
tests/security/test_connections.py before you raise the limit. Delete the module when uvicorn has such limits itself,
and keeps the body of a request that offers an upgrade (its issue 2722).
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import cache
from typing import Any

import httptools
import uvicorn
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from polyshare.core.http.unsent import UnsentAnswers, limit_kernel_buffer
from polyshare.errors import Misconfigured

# If uvicorn renamed one of these, it would no longer call our method, and a limit would be off without an error.
_CALLBACKS = ("on_message_begin", "on_headers_complete", "on_message_complete", "on_response_complete")
if not all(hasattr(HttpToolsProtocol, name) for name in _CALLBACKS):
    raise Misconfigured(f"polyshare does not support uvicorn {uvicorn.__version__}: install polyshare again")


class LimitedProtocol(HttpToolsProtocol):
    """Closes a connection if the headers are too long or late, or if the client stops sending the body.

    There is no time limit while the server works on a response, or while it pauses reading. `UnsentAnswers` has the
    limits for a client that stops reading a response.

    Java's client offers an upgrade to HTTP/2 with each request. httptools ends such a request after its headers, so a
    new parser reads the request again, without the offer.
    """

    patience = 30.0  # seconds for all headers, and between two pieces of a body
    most_headers = 64 * 1024  # bytes
    # Seconds between two requests. A proxy must close first, or it may send a request that gets no answer: Knative's
    # keeps an idle connection for 90 seconds, and Caddy for 120.
    idle_seconds = 125
    most_idle = 256  # connections; beyond that, uvicorn's short limit applies, so that file descriptors remain

    parser: _Parser
    _timer: asyncio.TimerHandle
    _deadline: float  # in the loop's time; each request moves this twice, which is cheaper than a new timer
    _headers: int | None = None  # size so far, until the headers are complete
    _plain_head = b""  # of a request that offered an upgrade, until it is parsed again

    def connection_made(self, transport: Any) -> None:
        super().connection_made(transport)
        limit_kernel_buffer(transport)
        self.parser = _Parser(self)
        self._wait(self.patience)
        self._timer = self.loop.call_later(self.patience, self._check)

    def connection_lost(self, exc: Exception | None) -> None:
        self._timer.cancel()
        super().connection_lost(exc)

    def pause_writing(self) -> None:
        super().pause_writing()
        _unsent_answers(self.loop).watch(self.transport)

    def on_message_begin(self) -> None:
        self._headers = 0
        self._wait(self.patience)
        super().on_message_begin()

    def on_headers_complete(self) -> None:
        self._headers = None
        if self.parser.should_upgrade() and b"upgrade" in dict(self.headers):  # CONNECT needs no such header
            self._plain_head = self._head_without_offer()
        else:
            super().on_headers_complete()

    def on_message_complete(self) -> None:
        if not self._plain_head:
            super().on_message_complete()

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        while self._plain_head and not self.transport.is_closing():
            request = self._plain_head + self.parser.unparsed
            self._plain_head = b""
            self.parser = _Parser(self)
            super().data_received(request)
        if self._headers is not None:
            self._headers += len(data)
            if self._headers > self.most_headers and not self.transport.is_closing():
                self.send_400_response("The request's headers are too long.")
        elif self.cycle is not None and not self.cycle.response_complete:
            self._wait(self.patience)

    def on_response_complete(self) -> None:
        busy_elsewhere = len(self.tasks) - 1  # such as with waiting requests
        is_crowded = len(self.connections) - busy_elsewhere > self.most_idle
        self.timeout_keep_alive = self.config.timeout_keep_alive if is_crowded else self.idle_seconds
        self._wait(self.timeout_keep_alive)
        super().on_response_complete()

    def _head_without_offer(self) -> bytes:
        version = self.parser.get_http_version().encode()
        first = b"%s %s HTTP/%s" % (self.parser.get_method(), self.url, version)
        headers = [b"%s: %s" % (name, value) for name, value in self.headers if name != b"upgrade"]
        return b"\r\n".join([first, *headers]) + b"\r\n\r\n"

    def _wait(self, seconds: float) -> None:
        self._deadline = self.loop.time() + seconds

    def _check(self) -> None:
        """Close the connection after the deadline, unless the client is waiting for the server."""
        unsent = _unsent_answers(self.loop)
        if self.transport.get_write_buffer_size() and self.transport not in unsent:  # too few bytes to pause writing
            unsent.watch(self.transport)
        answering = self.cycle is not None and not self.cycle.response_complete and not self.cycle.more_body
        if answering or self.flow.read_paused:
            self._wait(self.patience)
        remaining = self._deadline - self.loop.time()
        if remaining > 0:
            self._timer = self.loop.call_later(min(remaining, self.patience), self._check)
        else:
            self.transport.close()


@cache
def _unsent_answers(loop: asyncio.AbstractEventLoop) -> UnsentAnswers:
    """Returns the `UnsentAnswers` of a server. Each server has its own event loop."""
    return UnsentAnswers(loop)


class _Parser(httptools.HttpRequestParser):
    """Keeps the bytes that follow an offer to upgrade. uvicorn would drop them."""

    unparsed = b""

    def __init__(self, protocol: LimitedProtocol) -> None:
        super().__init__(protocol)
        with suppress(AttributeError):  # before httptools 0.6.3
            self.set_dangerous_leniencies(lenient_data_after_close=True)  # as uvicorn does

    def feed_data(self, data: Any) -> None:
        try:
            super().feed_data(data)
        except httptools.HttpParserUpgrade as offer:
            self.unparsed = data[offer.args[0] :]
