"""The names and meanings of all metrics. `make generate` lists them in docs/reference/telemetry.md.

No label of a registry's metric contains the name of an asset, an organisation or a person.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

_SECONDS = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 120.0)
_ENTRIES = (1, 2, 5, 10, 20, 50, 100, 200, 500)


@dataclass(frozen=True, slots=True)
class Metric:
    """A metric, with its unit as OpenTelemetry writes it."""

    unit: str
    description: str
    bounds: tuple[float, ...] = ()  # of a histogram
    is_total: bool = False  # whether it only grows

    @property
    def kind(self) -> str:
        if self.bounds:
            return "histogram"
        return "counter" if self.is_total else "gauge"


@dataclass(frozen=True, slots=True)
class MetricSample:
    """The current value of a metric in `STATE` or `SERVER`."""

    name: str
    value: float
    labels: Mapping[str, str] = field(default_factory=dict)
    suffix: str = ""  # in a histogram: _bucket, _sum or _count


# The state of the whole registry, which operations/monitoring.py reads anew for each export.
STATE: Mapping[str, Metric] = {
    "polyshare.part.up": Metric("{part}", "1 if the `part` (database or store) answers, otherwise 0"),
    "polyshare.disk.free": Metric(
        "By", "free space of each `part` whose disk polyshare sees: database, ledger, and store (the room for uploads)"
    ),
    "polyshare.disk.size": Metric("By", "size of the disk of each `part` on the same machine"),
    "polyshare.backup.age": Metric("s", "age of the last backup of a registry on one machine; infinite without one"),
    "polyshare.sweep.age": Metric("s", "time since a sweep completed all its duties; infinite if none has"),
    "polyshare.outbox.depth": Metric("{event}", "undelivered events"),
    "polyshare.outbox.age": Metric("s", "age of the oldest undelivered event; 0 without one"),
    "polyshare.writes": Metric("{record}", "records not on the ledger yet, by `state`: pending or sent"),
    "polyshare.writes.age": Metric("s", "age of the oldest such record; 0 without one"),
    "polyshare.jobs": Metric("{job}", "unfinished jobs, by `state`: waiting, queued, running or publishing"),
    "polyshare.jobs.failed": Metric("{job}", "jobs that failed or were cancelled in the last hour, by `action`"),
    "polyshare.uploads.refused": Metric(
        "{upload}",
        "refused uploads, by `source` (http or inbox) and `reason`: too_large for a quota, the disk or a limit, "
        "or invalid (only in the inbox)",
        is_total=True,
    ),
    "polyshare.webhooks.failing": Metric("{webhook}", "enabled webhooks with an event that waits for another attempt"),
}
# What each process observes in its own work.
HISTOGRAMS: Mapping[str, Metric] = {
    "http.server.request.duration": Metric(
        "s",
        "requests and events, by `faas.name`, `http.route`, `http.request.method` and `http.response.status_code`",
        _SECONDS,
    ),
    "polyshare.anchor.batch": Metric("{record}", "records in one transaction on the ledger", _ENTRIES),
    "polyshare.anchor.latency": Metric(
        "s", "from the request to anchor a record until it is final on the ledger, by `action`", _SECONDS
    ),
    "polyshare.sweep.duty": Metric("s", "one duty of sweep, by `duty` and `outcome`", _SECONDS),
}
COUNTERS: Mapping[str, Metric] = {
    "polyshare.serve.far_values": Metric(
        "{value}",
        "inputs of `polyshare serve` far outside the training's bounds, by `model` and `column`",
        is_total=True,
    ),
}
# What `polyshare serve` reports to Prometheus.
SERVER: Mapping[str, Metric] = {
    "polyshare.serve.ready": Metric("{model}", "1 while the server has a model that it may use, otherwise 0"),
    "polyshare.serve.model": Metric("{model}", "1 for the served `model`, with its `contract` and `translation`"),
    "polyshare.serve.requests": Metric("{request}", "requests, by `route` and `status`", is_total=True),
    "polyshare.serve.refusals": Metric(
        "{request}", "refused and failed requests, by `problem`, such as invalid or unavailable", is_total=True
    ),
    "polyshare.serve.request.duration": Metric(
        "s", "from a request's headers until its answer is ready, by `route`", (0.0005, 0.001, 0.0025, *_SECONDS)
    ),
    "polyshare.serve.labels": Metric(
        "{row}", "answered rows, or a detector's boxes, by `model` and predicted `label`", is_total=True
    ),
    "polyshare.serve.far_values": COUNTERS["polyshare.serve.far_values"],
}
