"""W3C Trace Context: connects log lines, events and jobs of all functions to one request.

Rows that cause later work store the current trace as text.
"""

from __future__ import annotations

from contextlib import AbstractContextManager

from opentelemetry import context, trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator


def traceparent() -> str | None:
    """The current trace as text."""
    headers: dict[str, str] = {}
    TraceContextTextMapPropagator().inject(headers)
    return headers.get("traceparent")


def below(traceparent: str | None) -> context.Context:
    """The context for a child of this span; for a new trace if the text is missing or malformed."""
    return TraceContextTextMapPropagator().extract({"traceparent": traceparent or ""})


def within(span: trace.Span) -> AbstractContextManager[object]:
    """Make a span the current one. It gets no error messages, since they can quote users' data."""
    return trace.use_span(span, record_exception=False, set_status_on_exception=False)


def continue_trace(traceparent: str | None) -> AbstractContextManager[object]:
    """Continue the trace stored in a row. Without one, the current trace continues."""
    return within(trace.get_current_span(below(traceparent) if traceparent else None))
