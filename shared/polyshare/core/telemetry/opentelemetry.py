"""Export traces and metrics over OTLP/HTTP if the standard OTEL_* variables set a collector.

Without a collector, spans only give their ids to events, jobs and log lines. That needs no SDK, so the SDK is imported
late.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from opentelemetry.trace import NoOpTracer, Span, SpanKind, Tracer

from polyshare.core.advice.installing import install_extra
from polyshare.core.telemetry import tracing
from polyshare.core.telemetry.metrics import COUNTERS, HISTOGRAMS, STATE

if TYPE_CHECKING:
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider

_CLOSE_SECONDS = 5.0
_log = logging.getLogger("polyshare")


class Telemetry:
    """The spans and metrics of a process."""

    def __init__(self, environ: Mapping[str, str] = {}) -> None:
        self._environ = environ
        self.tracer: Tracer = NoOpTracer()
        self.records_spans = False
        self.instruments: dict[str, Callable[[float, Mapping[str, str | float]], None]] = {}  # if metrics are exported
        self._closing: list[Callable[[], object]] = []
        if "OTEL_TRACES_SAMPLER" in environ:  # the sampling decision is passed on, even without an export
            self._record_spans()
        try:
            if _is_exported(environ, "TRACES"):
                self._export_spans()
            if _is_exported(environ, "METRICS"):
                self._export_metrics()
        except ImportError as error:
            _log.warning("no telemetry is exported: %s is not installed: %s", error.name, install_extra("telemetry"))

    def start_span(self, name: str, traceparent: str | None, kind: SpanKind) -> Span:
        """A child of the span in a W3C header, or the first span of a new trace."""
        if self.records_spans:
            return self.tracer.start_span(name, tracing.below(traceparent), kind)
        return tracing.unrecorded_span(traceparent)

    def measure(self, name: str, value: float, **attributes: str | float) -> None:
        """Record a value of a metric in `STATE` or `HISTOGRAMS`, or add it to one of `COUNTERS`."""
        if self.instruments:
            self.instruments[name](value, attributes)

    def close(self) -> None:
        """Flush for a few seconds at most, so that an unreachable collector does not delay the exit."""

        def close() -> None:
            for each in self._closing:
                each()

        closing = threading.Thread(target=close, name="telemetry", daemon=True)
        closing.start()
        closing.join(_CLOSE_SECONDS)

    def _record_spans(self) -> TracerProvider:
        """Start all spans with a new provider, and return it."""
        from opentelemetry.sdk.trace import TracerProvider

        provider = TracerProvider(resource=_resource(self._environ), shutdown_on_exit=False)
        self._closing.append(provider.shutdown)
        self.tracer = provider.get_tracer("polyshare")
        self.records_spans = True
        return provider

    def _export_spans(self) -> None:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
        from opentelemetry.sdk.trace.export import BatchSpanProcessor

        self._record_spans().add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))

    def _export_metrics(self) -> None:
        from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter
        from opentelemetry.sdk.metrics import MeterProvider
        from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader

        provider = MeterProvider([PeriodicExportingMetricReader(OTLPMetricExporter())], _resource(self._environ))
        self._closing.append(provider.shutdown)
        meter = provider.get_meter("polyshare")
        for name, metric in STATE.items():
            self.instruments[name] = meter.create_gauge(name, metric.unit, metric.description).set
        for name, metric in COUNTERS.items():
            self.instruments[name] = meter.create_counter(name, metric.unit, metric.description).add
        for name, metric in HISTOGRAMS.items():
            self.instruments[name] = meter.create_histogram(
                name, metric.unit, metric.description, explicit_bucket_boundaries_advisory=metric.bounds
            ).record


def _is_exported(environ: Mapping[str, str], signal: str) -> bool:
    def setting(name: str) -> str | None:
        return environ.get(f"OTEL_EXPORTER_OTLP_{signal}_{name}") or environ.get(f"OTEL_EXPORTER_OTLP_{name}")

    is_disabled = environ.get("OTEL_SDK_DISABLED", "").lower() == "true"
    if is_disabled or not setting("ENDPOINT") or environ.get(f"OTEL_{signal}_EXPORTER", "otlp") != "otlp":
        return False
    if setting("PROTOCOL") not in (None, "http/protobuf"):
        _log.warning("no %s are exported: set OTEL_EXPORTER_OTLP_PROTOCOL to http/protobuf", signal.lower())
        return False
    return True


def _resource(environ: Mapping[str, str]) -> Resource:
    """Describes this process to the collector.

    The service's name is the function's, unless the variables set a name.
    """
    from opentelemetry.sdk.resources import Resource

    named = "service.name=" in environ.get("OTEL_RESOURCE_ATTRIBUTES", "") or "OTEL_SERVICE_NAME" in environ
    function = environ.get("FUNCTION_TARGET", "")
    attributes = {"faas.name": function} if function else {}
    if not named:
        attributes["service.name"] = function or "polyshare"
    return Resource.create(attributes)
