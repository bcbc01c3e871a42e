"""OpenTelemetry, enabled by its standard variables and exported to a real OTLP receiver."""

from __future__ import annotations

import json
import signal
import threading
from collections.abc import Iterator
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import Any

import httpx
import pytest
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from harness.samples.echo_model import echo_model
from harness.servers.http_server import QuietHandler
from harness.servers.served import FunctionHost
from harness.worlds.http_world import HttpWorld
from harness.worlds.served_model import as_model, call
from harness.worlds.world import IMAGE
from polyshare.core.telemetry import logs, tracing
from polyshare.core.telemetry.metrics import HISTOGRAMS, STATE
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.toolkit.inference import Predictor

TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
SENT = {"traceparent": f"00-{TRACE}-{SPAN}-01"}


class Receiver:
    """Receives and decodes OTLP over HTTP."""

    def __init__(self) -> None:
        self.spans: list[tuple[dict[str, Any], Any]] = []  # resource attributes and span
        self.metrics: dict[str, list[tuple[dict[str, Any], Any]]] = {}  # name → attributes and points
        receiver = self

        class Handler(QuietHandler):
            def do_POST(self) -> None:
                receiver._take(self.path, self.rfile.read(int(self.headers["content-length"])), self.headers)
                self.send_response(200)
                self.end_headers()

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{self.server.server_port}"

    def _take(self, path: str, body: bytes, headers: Any) -> None:
        assert headers["content-type"] == "application/x-protobuf"
        if path == "/v1/traces":
            for exported in ExportTraceServiceRequest.FromString(body).resource_spans:
                spans = [span for scope in exported.scope_spans for span in scope.spans]
                self.spans += [(_read(exported.resource.attributes), span) for span in spans]
        else:
            assert path == "/v1/metrics"
            for exported in ExportMetricsServiceRequest.FromString(body).resource_metrics:
                for metric in (metric for scope in exported.scope_metrics for metric in scope.metrics):
                    points = getattr(metric, metric.WhichOneof("data")).data_points
                    self.metrics.setdefault(metric.name, []).extend((_read(p.attributes), p) for p in points)


def _read(attributes: Any) -> dict[str, Any]:
    return {a.key: getattr(a.value, a.value.WhichOneof("value")) for a in attributes}


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    found = Receiver()
    yield found
    found.server.shutdown()


def test_function_exports_spans_and_flushes_at_shutdown(host: FunctionHost, receiver: Receiver) -> None:
    with host.serve("catalogue", OTEL_EXPORTER_OTLP_ENDPOINT=receiver.url) as served:
        assert httpx.get(served.url, headers=SENT).status_code == 200
        assert httpx.get(f"{served.url}/acme%2Fnothing/lineage").status_code == 404
        served.process.send_signal(signal.SIGTERM)
        assert served.process.wait(30) == 0
        logged = [line for line in served.lines() if "span_id" in line]
    (resource, span), (_, lost) = receiver.spans
    assert (resource["service.name"], resource["faas.name"]) == ("catalogue", "catalogue")
    assert (span.trace_id.hex(), span.parent_span_id.hex()) == (TRACE, SPAN)
    assert [span.span_id.hex(), lost.span_id.hex()] == [line["span_id"] for line in logged]
    assert (span.name, _read(span.attributes)["http.response.status_code"]) == ("catalogue GET /", 200)
    assert lost.trace_id.hex() == logged[1]["trace_id"] != TRACE
    counted = {
        (a["http.route"], a["http.response.status_code"]): p.count
        for a, p in receiver.metrics["http.server.request.duration"]
    }
    assert counted == {("/", 200): 1, ("/{ref}/lineage", 404): 1}


def test_anchor_jobs_and_sweep_export_metrics(
    tmp_path: Path, receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", receiver.url)
    telemetry = Telemetry({"OTEL_EXPORTER_OTLP_ENDPOINT": receiver.url})
    http = HttpWorld(tmp_path)
    http.use(telemetry=telemetry)
    dataset = http.world.dataset()
    http.world.settle()
    model = http.call("register_model", "POST", "/", {"dataset": dataset.id, "image": IMAGE}, headers=SENT).json["id"]
    http.world.sweep()
    http.world.settle(sweeps=1)
    telemetry.close()
    of_one_machine = {"polyshare.disk.free", "polyshare.disk.size", "polyshare.backup.age"}
    assert set(receiver.metrics) == {*STATE, *HISTOGRAMS} - of_one_machine
    duties = {a["duty"] for a, _ in receiver.metrics["polyshare.sweep.duty"]}
    assert {"deliver", "recover_jobs", "anchor_pending", "forget"} <= duties
    assert {a["state"] for a, _ in receiver.metrics["polyshare.jobs"]} == {
        *("waiting", "queued", "running", "publishing")
    }
    assert sum(p.sum for _, p in receiver.metrics["polyshare.anchor.batch"]) == 3
    mine = [span for _, span in receiver.spans if span.trace_id.hex() == TRACE]
    assert {span.name for span in mine} >= {"register_model POST /", "ledger register"}
    (written,) = (span for span in mine if span.name == "ledger register")
    assert _read(written.attributes)["polyshare.asset"] == model
    assert written.end_time_unix_nano >= written.start_time_unix_nano


def test_serve_counts_far_values_of_each_kind_of_request(tmp_path, receiver, monkeypatch, caplog):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", receiver.url)
    telemetry = Telemetry({"OTEL_EXPORTER_OTLP_ENDPOINT": receiver.url})
    rules = {"encoding": [{"column": "heat", "bounds": [0, 50]}], "target": "y"}
    model = as_model(Predictor(echo_model(tmp_path / "model.onnx", X=("float64", 1)), rules))
    heat = [20, 612, -150]
    event = {"ce-specversion": "1.0", "ce-id": "1", "ce-source": "oven", "ce-type": "reading"}
    tensor = {"name": "heat", "datatype": "FP64", "shape": [3], "data": heat}
    send = partial(call, model, telemetry=telemetry)
    caplog.handler.setFormatter(logs.Json())
    with caplog.at_level("INFO", "polyshare"):
        send("/predict", json={"heat": heat})
        send("/predict", content="heat\n20\n612\n-150\n", headers={"content-type": "text/csv"})
        send("/", json={"heat": heat}, headers=event)
        send("/v2/models/late/infer", json={"inputs": [tensor]})
        send("/predict", json={"heat": 20})
    telemetry.close()
    lines = [json.loads(line) for line in caplog.text.splitlines()]
    assert [line.get("far_values") for line in lines] == [{"heat": 2}] * 4 + [None]
    ((attributes, point),) = receiver.metrics["polyshare.serve.far_values"]
    assert (attributes, point.as_int) == ({"model": "acme/late@1", "column": "heat"}, 8)
    assert {_read(span.attributes)["polyshare.model"] for _, span in receiver.spans} == {"acme/late@1"}


@pytest.mark.parametrize(
    "environ",
    [
        {},
        {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_SDK_DISABLED": "true"},
        {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_TRACES_EXPORTER": "none", "OTEL_METRICS_EXPORTER": "none"},
        {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"},
    ],
)
def test_telemetry_is_off_by_default(environ: dict[str, str]) -> None:
    before = set(threading.enumerate())
    assert not Telemetry(environ).instruments
    assert set(threading.enumerate()) <= before  # each exporter has one


def test_configured_sampler_applies_to_the_whole_trace(receiver: Receiver, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", f"{receiver.url}/v1/traces")
    monkeypatch.setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
    telemetry = Telemetry({"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": receiver.url})
    with telemetry.tracer.start_as_current_span("root"):
        root = tracing.traceparent()
    assert int(root[-2:], 16) % 2 == 0
    telemetry.tracer.start_span("child", tracing.below(root)).end()
    telemetry.close()
    assert receiver.spans == []


def test_unreachable_collector_does_not_delay_exit(host: FunctionHost) -> None:
    with host.serve("catalogue", OTEL_EXPORTER_OTLP_ENDPOINT="http://127.0.0.1:1") as served:
        assert httpx.get(served.url).status_code == 200
        served.process.send_signal(signal.SIGTERM)
        assert served.process.wait(20) == 0
