"""Request logging: one log line, one span and one duration metric for each request and event."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from opentelemetry.trace import Span, SpanKind, StatusCode

from polyshare.core.events import Event
from polyshare.core.telemetry import logs, tracing
from polyshare.core.telemetry.opentelemetry import Telemetry

_LOG_FIELDS = {"ref": "asset", "id": "asset", "job": "job", "address": "contract"}  # path parameter → log field
_DELAY = 0.05  # seconds


class RequestLog:
    """Details of a request, collected while it is handled. Call `end`, and then write its `entry` to the log."""

    def __init__(self, function: str, method: str, traceparent: str | None, telemetry: Telemetry) -> None:
        self._function, self._http_method = function, method
        self._traceparent, self._telemetry = traceparent, telemetry
        self._span = telemetry.start_span(method, traceparent, SpanKind.SERVER) if telemetry.records_spans else None
        self._started = time.perf_counter()
        self.method = method
        # The server sets this for a long poll that ended without a change, and then writes no log line: many devices
        # poll all the time, and would flood the log.
        self.is_idle = False
        self.route = ""  # until a route matches
        self.about: dict[str, str] = {}  # the request's subjects, such as the model: for the log line and the span
        self.fields: dict[str, object] = {}  # only for the log line, such as the problem of a refused request

    @property
    def span(self) -> Span:
        """The request's span. If spans aren't recorded, only its ids matter, so it starts on first use."""
        if self._span is None:
            self._span = self._telemetry.start_span(self.method, self._traceparent, SpanKind.SERVER)
        return self._span

    @contextmanager
    def context(self) -> Iterator[None]:
        """Add the function's name and the trace to the log lines in the block.

        Fields that the block adds are kept in `about`, for the request's own line.
        """
        with logs.about(function=self._function), tracing.within(self.span):
            yield
            self.about |= {name: value for name, value in logs.current().items() if name != "function"}

    def add_parameters(self, parameters: Mapping[str, str]) -> None:
        """Add path parameters that identify an asset, a job or a contract."""
        logs.add(**{_LOG_FIELDS[name]: value[:100] for name, value in parameters.items() if name in _LOG_FIELDS})

    def set_event(self, event: Event) -> None:
        """Log the request as an event, in the event's own trace instead of the delivery's."""
        self.method, self.route = "event", event.type[:64]
        logs.add(event=event.id[:100])
        if event.subject:
            logs.add(asset=event.subject[:100])
        parent = event.traceparent or self._traceparent
        # The earlier span is not exported.
        self._span = self._telemetry.start_span(self.method, parent, SpanKind.CONSUMER)

    def end(self, status: int) -> None:
        """Stop the clock, and export the span and the metric."""
        self._status, self.seconds, self._ended = status, time.perf_counter() - self._started, time.time()
        if self._telemetry.instruments or self._telemetry.records_spans:
            self._export()

    def entry(self) -> logs.LogEntry:
        outcome = {"status": self._status, "seconds": round(self.seconds, 4)}
        fields = {"function": self._function, **self.about, **outcome, **self.fields}
        return logs.LogEntry(self._ended, self._title(), fields, self.span.get_span_context())

    def _title(self) -> str:
        return f"{self.method} {self.route}".rstrip()

    def _export(self) -> None:
        attributes: dict[str, str | float] = {
            "http.request.method": self._http_method,
            "http.route": self.route,
            "http.response.status_code": self._status,
            "faas.name": self._function,
        }
        self._telemetry.measure("http.server.request.duration", self.seconds, **attributes)
        about = {f"polyshare.{name}": value for name, value in self.about.items()}
        self.span.update_name(f"{self._function} {self._title()}")
        self.span.set_attributes({**attributes, **about})
        self.span.set_status(StatusCode.ERROR if self._status >= 500 else StatusCode.UNSET)
        self.span.end()


class LogBuffer:
    """Writes the log lines of ended requests in batches, after _DELAY. Single writes would slow small requests down."""

    def __init__(self) -> None:
        self._ended: list[RequestLog] = []

    def add(self, log: RequestLog) -> None:
        if not self._ended:
            asyncio.get_running_loop().call_later(_DELAY, self.flush)
        self._ended.append(log)

    def flush(self) -> None:
        ended, self._ended = self._ended, []
        if ended:
            logs.write([log.entry() for log in ended])
