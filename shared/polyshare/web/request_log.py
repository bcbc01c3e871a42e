"""Request logging: one log line, one span and one duration metric for each request and event."""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable, Mapping

from opentelemetry.trace import SpanKind, StatusCode, Tracer
from starlette.requests import Request
from starlette.responses import Response

from polyshare.events import Event
from polyshare.telemetry import logs, tracing
from polyshare.telemetry.opentelemetry import Telemetry

_LOG_FIELDS = {"ref": "asset", "id": "asset", "job": "job", "address": "contract"}  # path parameter → log field
_log = logging.getLogger("polyshare")


class RequestLog:
    """Details of a request, collected while it is handled."""

    def __init__(self, request: Request, tracer: Tracer) -> None:
        self.method, self._tracer = request.method, tracer
        self._traceparent = request.headers.get("traceparent")
        self.span = tracer.start_span(self.method, tracing.below(self._traceparent), SpanKind.SERVER)
        self.route = ""  # until a route matches
        self.problem: dict[str, str] = {}  # the error, if the request was refused

    def add_parameters(self, parameters: Mapping[str, str]) -> None:
        """Add path parameters that identify an asset, a job or a contract."""
        logs.add(**{_LOG_FIELDS[name]: value[:100] for name, value in parameters.items() if name in _LOG_FIELDS})

    def set_event(self, event: Event) -> None:
        """Log the request as an event, in the event's own trace instead of the delivery's."""
        self.method, self.route = "event", event.type[:64]
        logs.add(event=event.id[:100])
        if event.subject:
            logs.add(asset=event.subject[:100])
        parent = tracing.below(event.traceparent or self._traceparent)
        self.span = self._tracer.start_span(self.method, parent, SpanKind.CONSUMER)  # the first span is not exported


async def observed(
    function: str, request: Request, telemetry: Telemetry, answer: Callable[[RequestLog], Awaitable[Response]]
) -> Response:
    """Answer a request, then write its log line, span and metric."""
    log, clock = RequestLog(request, telemetry.tracer), time.perf_counter()
    with logs.about(function=function):
        with tracing.within(log.span):
            response = await answer(log)
        seconds, status = time.perf_counter() - clock, response.status_code
        title = f"{log.method} {log.route}".rstrip()
        with tracing.within(log.span):  # an event may have changed the trace
            _log.info(title, extra={"fields": {"status": status, "seconds": round(seconds, 4), **log.problem}})
        attributes: dict[str, str | float] = {
            "http.request.method": request.method,
            "http.route": log.route,
            "http.response.status_code": status,
            "faas.name": function,
        }
        telemetry.measure("http.server.request.duration", seconds, **attributes)
        about = {f"polyshare.{name}": value for name, value in logs.current().items() if name != "function"}
        log.span.update_name(f"{function} {title}")
        log.span.set_attributes({**attributes, **about})
        log.span.set_status(StatusCode.ERROR if status >= 500 else StatusCode.UNSET)
        log.span.end()
    return response
