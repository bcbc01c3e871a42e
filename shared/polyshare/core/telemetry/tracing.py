"""W3C Trace Context: connects log lines, events and jobs of all functions to one request.

A database row that causes later work stores the current trace as text, in the form of the header `traceparent`.
"""

from __future__ import annotations

import random
from contextlib import AbstractContextManager

from opentelemetry import context, trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

_NEW_TRACE = trace.TraceFlags(trace.TraceFlags.SAMPLED | 0x02)  # the second flag says that the trace's id is random


def traceparent() -> str | None:
    """The current trace as text."""
    headers: dict[str, str] = {}
    TraceContextTextMapPropagator().inject(headers)
    return headers.get("traceparent")


def below(traceparent: str | None) -> context.Context:
    """The context for a child of the span in `traceparent`, or for a new trace if that is missing or malformed."""
    return TraceContextTextMapPropagator().extract({"traceparent": traceparent or ""})


def unrecorded_span(traceparent: str | None) -> trace.Span:
    """A span that has only its ids: a child of this span, or the first of a new trace."""
    parent = trace.get_current_span(below(traceparent)).get_span_context() if traceparent else None
    if parent is not None and parent.is_valid:
        trace_id, flags = parent.trace_id, parent.trace_flags
    else:
        trace_id, flags = random.getrandbits(128), _NEW_TRACE
    return trace.NonRecordingSpan(trace.SpanContext(trace_id, random.getrandbits(64), False, flags))


def within(span: trace.Span) -> AbstractContextManager[object]:
    """Make a span the current one. It gets no error messages, since they can quote users' data."""
    return trace.use_span(span, record_exception=False, set_status_on_exception=False)


def continue_trace(traceparent: str | None) -> AbstractContextManager[object]:
    """Continue the trace stored in a row. Without one, the current trace continues."""
    return within(trace.get_current_span(below(traceparent) if traceparent else None))
