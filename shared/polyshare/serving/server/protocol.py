"""Answers a small POST as soon as its last byte is parsed. All other requests take uvicorn's usual way.

The task, the events and the messages of ASGI take longer than the prediction of one row.
"""

from __future__ import annotations

from typing import cast

import httptools
from starlette.responses import Response
from uvicorn.protocols.http.httptools_impl import STATUS_LINE

from polyshare.serving.server.app import PROBES, Application, RequestHead
from polyshare.web.connection import LimitedProtocol


class QuickProtocol(LimitedProtocol):
    """The protocol for an `Application`."""

    _quick: RequestHead | None = None  # while its body arrives
    _body = b""
    _is_last = False  # whether the server shuts down

    def on_headers_complete(self) -> None:
        self._quick = self._quick_request()
        if self._quick is None:
            super().on_headers_complete()
        else:
            self._headers, self._body = None, b""

    def on_body(self, body: bytes) -> None:
        if self._quick is None:
            super().on_body(body)
        else:
            self._body += body

    def on_message_complete(self) -> None:
        if self._quick is None:
            super().on_message_complete()
            return
        request, self._quick = self._quick, None
        self._send(cast("Application", self.config.app).respond(request, self._body))

    def shutdown(self) -> None:
        self._is_last = True
        if self._quick is None:
            super().shutdown()

    def _quick_request(self) -> RequestHead | None:
        """The current request, if it is quick and needs no other feature of HTTP."""
        parser = self.parser
        is_plain = parser.get_http_version() == "1.1" and not (parser.should_upgrade() or self.expect_100_continue)
        is_answering = self.cycle is not None and not self.cycle.response_complete
        can_send = not (is_answering or self.flow.write_paused or self.transport.is_closing())
        if not (is_plain and can_send and parser.get_method() == b"POST"):
            return None
        url = httptools.parse_url(self.url)
        path, query = url.path or b"/", url.query or b""
        request = RequestHead.of({"method": "POST", "raw_path": path, "query_string": query, "headers": self.headers})
        is_binary_event = "ce-id" in request.headers  # its answer repeats its headers, which uvicorn must check
        size = request.headers.get("content-length", "")
        if request.path in PROBES or is_binary_event or not size.isdecimal():
            return None
        return request if cast("Application", self.config.app).is_quick(int(size)) else None

    def _send(self, response: Response) -> None:
        stays_open = self.parser.should_keep_alive() and not self._is_last
        parts = [STATUS_LINE[response.status_code]]
        parts += [b"%s: %s\r\n" % header for header in self.server_state.default_headers + response.raw_headers]
        parts.append(b"\r\n" if stays_open else b"connection: close\r\n\r\n")
        self.transport.write(b"".join(parts) + response.body)
        if stays_open:
            self._wait_for_next_request()
        else:
            self.transport.close()
