"""GET /metrics of `polyshare serve`."""

from contextlib import contextmanager

import numpy as np
import pytest
from prometheus_client.parser import text_string_to_metric_families
from starlette.testclient import TestClient

from harness.samples.echo_model import echo_model, naming_model
from harness.worlds.served_model import FILES, LABELS, ROWS, STORED, as_model
from polyshare.client.serving.server.app import Application
from polyshare.client.serving.server.metrics import MOST_LABELS, ServerMetrics
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import Unavailable
from polyshare.runner.translation import certificate
from polyshare.toolkit.inference import Answers, Predictor


@pytest.fixture
def model():
    return as_model(Predictor(STORED / "model.onnx", certificate.decode_certificate(FILES["certificate.json"]).rules()))


@contextmanager
def serving(current, token=""):
    application = Application(current, token, Telemetry())
    yield TestClient(application)
    application.log_buffer.flush()


def scrape(client, name):
    """The values of a metric, by the values of their labels in the order of their names."""
    reply = client.get("/metrics")
    assert (reply.status_code, reply.headers["content-type"]) == (200, "text/plain; version=0.0.4; charset=utf-8")
    samples = [sample for family in text_string_to_metric_families(reply.text) for sample in family.samples]
    return {tuple(one.labels.values()): one.value for one in samples if one.name == f"polyshare_serve_{name}"}


def test_requests_refusals_latencies_and_labels_are_counted(model):
    with serving(lambda: model) as client:
        assert scrape(client, "labels_total") == {(str(label), model.version): 0 for label in model.classes}
        client.post("/predict", json=ROWS)
        client.post("/predict", json=ROWS * 100)  # in a thread
        client.post("/predict", json=[{"no": "column"}])
        client.post("/metrics")
        for number in range(3):
            client.get(f"/unknown/{number}")
        client.get("/healthz")

        requests = {("/predict", "200"): 2, ("/predict", "400"): 1, ("", "405"): 1, ("", "404"): 3}
        assert scrape(client, "requests_total") == requests
        assert scrape(client, "refusals_total") == {("invalid",): 1, ("method-not-allowed",): 1, ("not-found",): 3}
        assert scrape(client, "request_duration_seconds_count") == {("/predict",): 3, ("",): 4}
        assert scrape(client, "request_duration_seconds_bucket")["+Inf", "/predict"] == 3
        assert scrape(client, "request_duration_seconds_sum")["/predict",] > 0
        labels = {(str(label), model.version): 101 * LABELS.count(label) for label in model.classes}
        assert scrape(client, "labels_total") == labels


def test_only_the_served_version_is_reported(model):
    served = [model]

    def current():
        if not served:
            raise Unavailable("it is revoked")
        return served[0]

    with serving(current) as client:
        client.post("/predict", json=ROWS)
        assert scrape(client, "ready") == {(): 1}
        served[0] = as_model(model.predictor)
        served[0].version = "acme/late@2"
        assert scrape(client, "model") == {("0x01", "acme/late@2", "0x02"): 1}
        assert scrape(client, "labels_total") == {(str(label), "acme/late@2"): 0 for label in model.classes}
        served.clear()
        client.post("/predict", json=ROWS)
        assert (scrape(client, "ready"), scrape(client, "model")) == ({(): 0}, {})
        assert scrape(client, "refusals_total") == {("unavailable",): 1}


def test_metrics_need_the_token_of_the_server(model):
    with serving(lambda: model, "secret") as client:
        assert client.get("/metrics").status_code == 401
        assert client.get("/metrics", headers={"authorization": "Bearer wrong"}).status_code == 401
        client.headers["authorization"] = "Bearer secret"
        assert scrape(client, "requests_total") == {("", "401"): 2}


@pytest.mark.parametrize(
    ("dtype", "classes", "labels", "counts"),
    [
        ("string", ['a "b"\\\n', "ü"], ['a "b"\\\n', "a secret"], {'a "b"\\\n': 1, "ü": 0, "(other)": 1}),
        ("int64", [], [-1, 1, 1, 4711], {"-1": 1, "1": 2, "(other)": 1}),
        (
            "int64",
            list(range(2 * MOST_LABELS)),
            [MOST_LABELS],
            dict.fromkeys(map(str, range(MOST_LABELS)), 0) | {"(other)": 1},
        ),
    ],
    ids=["odd names", "no classes", "many classes"],
)
def test_labels_are_limited_and_quote_no_input(tmp_path, dtype, classes, labels, counts):
    model = as_model(Predictor(naming_model(tmp_path / "model.onnx", label=(dtype,)), {"classes": classes}))
    with serving(lambda: model) as client:
        assert client.post("/predict", json={"label_in": labels}).status_code == 200
        assert scrape(client, "labels_total") == {(label, model.version): count for label, count in counts.items()}


def test_far_values_are_counted(tmp_path):
    rules = {"encoding": [{"column": "heat", "bounds": [0, 50]}], "target": "y"}
    model = as_model(Predictor(echo_model(tmp_path / "model.onnx", X=("float64", 1)), rules))
    with serving(lambda: model) as client:
        client.post("/predict", json={"heat": [20, 612, -150]})
        assert scrape(client, "far_values_total") == {("heat", model.version): 2}
        assert scrape(client, "labels_total") == {}


def test_each_box_of_a_detector_is_counted(model):
    label = model.classes[0]
    labels = np.array([np.array([label, label]), np.array([])], object)
    metrics = ServerMetrics()
    metrics.count_answers(model, Answers({"labels": labels}, has_objects=True))
    assert f'labels_total{{label="{label}",model="{model.version}"}} 2.0' in metrics.exposition(model).decode()
