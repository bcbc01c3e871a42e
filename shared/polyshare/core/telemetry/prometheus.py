"""Metrics in Prometheus's text format."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from prometheus_client import Metric as Family
from prometheus_client import generate_latest
from prometheus_client.registry import Collector

from polyshare.core.telemetry.metrics import SERVER, STATE, Metric, MetricSample

MEDIA_TYPE = "text/plain; version=0.0.4; charset=utf-8"
_UNITS = {"s": "_seconds", "By": "_bytes"}


def exposition(metrics: Mapping[str, Metric], samples: Sequence[MetricSample]) -> bytes:
    """The answer to a scrape of these metrics."""
    return generate_latest(_Samples(metrics, samples))


def prometheus_name(name: str) -> str:
    """The name of a metric in `STATE` or `SERVER`, with the suffixes that Prometheus expects."""
    metric = STATE.get(name) or SERVER[name]
    suffix = "_total" if metric.is_total else _UNITS.get(metric.unit, "")
    return name.replace(".", "_") + suffix


@dataclass(frozen=True)
class _Samples(Collector):
    metrics: Mapping[str, Metric]
    samples: Sequence[MetricSample]

    def collect(self) -> Iterator[Family]:
        for name, metric in self.metrics.items():
            exposed = prometheus_name(name)
            family = Family(exposed.removesuffix("_total"), metric.description, metric.kind)
            for sample in self.samples:
                if sample.name == name:
                    family.add_sample(exposed + sample.suffix, dict(sample.labels), sample.value)
            yield family
