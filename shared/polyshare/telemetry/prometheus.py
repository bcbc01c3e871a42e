"""Prometheus's text format. It is short enough to write here, which saves each device a dependency."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from polyshare.telemetry.metrics import SERVER, STATE, Metric, Sample

MEDIA_TYPE = "text/plain; version=0.0.4; charset=utf-8"
_UNITS = {"s": "_seconds", "By": "_bytes"}
_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def exposition(metrics: Mapping[str, Metric], samples: Sequence[Sample]) -> bytes:
    """The answer to a scrape of these metrics."""
    lines = []
    for name, metric in metrics.items():
        exposed = prometheus_name(name)
        lines.append(f"# HELP {exposed} {metric.description}\n")
        lines.append(f"# TYPE {exposed} {metric.kind}\n")
        lines += [_line(exposed, sample) for sample in samples if sample.name == name]
    return "".join(lines).encode(errors="replace")


def prometheus_name(name: str) -> str:
    """The name of a metric in `STATE` or `SERVER`, with the suffixes that Prometheus expects."""
    metric = STATE.get(name) or SERVER[name]
    suffix = "_total" if metric.is_total else _UNITS.get(metric.unit, "")
    return name.replace(".", "_") + suffix


def number(value: float) -> str:
    """A sample's value, or the bound of a bucket."""
    return "+Inf" if value == math.inf else repr(float(value))


def _line(exposed: str, sample: Sample) -> str:
    labels = ",".join(f'{name}="{value.translate(_ESCAPES)}"' for name, value in sorted(sample.labels.items()))
    braces = f"{{{labels}}}" if labels else ""
    return f"{exposed}{sample.suffix}{braces} {number(sample.value)}\n"
