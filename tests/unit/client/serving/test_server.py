"""The routes of `polyshare serve`, with a real translation."""

import asyncio
import base64
import gzip
import io
import json

import httpx
import numpy as np
import pytest
from cloudevents.conversion import to_binary, to_structured
from cloudevents.http import CloudEvent, from_http
from hypothesis import given, settings
from hypothesis import strategies as st
from openapi_spec_validator import validate
from PIL import Image

from harness.predictions.models import Readings
from harness.samples.echo_model import echo_model
from harness.samples.parcels import from_german_excel, text
from harness.worlds.served_model import LABELS, PARCELS, PROBABILITIES, REF, ROWS, as_model, call, late_registry
from polyshare.client import Client
from polyshare.client.serving.server import predictions
from polyshare.client.serving.server.app import Application
from polyshare.client.serving.server.call import LARGEST_BODY, MOST_REQUESTS, MOST_ROWS
from polyshare.core.telemetry import logs
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import Unavailable
from polyshare.toolkit.inference import Predictor
from polyshare.toolkit.inference.pretrained import media

INFER = "/v2/models/late/infer"
CSV = {"content-type": "text/csv"}
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(st.characters(), max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from([*ROWS[0], "X"]), inner, max_size=3),
    max_leaves=6,
)


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    with late_registry(tmp_path_factory.mktemp("late")) as late, pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", late.environ["XDG_STATE_HOME"])
        return Client(late.profile).load(REF)


def revoked():
    raise Unavailable("it is revoked")


def labels(document):
    return [row["label"] for row in document["predictions"]]


def tensors(rows=ROWS):
    kinds = {"town": "BYTES", "shipped": "BYTES", "weight": "FP64", "price": "INT32"}
    return [
        {"name": name, "datatype": kind, "shape": [len(rows)], "data": [row[name] for row in rows]}
        for name, kind in kinds.items()
    ]


@pytest.mark.parametrize(
    "request_",
    [
        {"json": ROWS},
        {"json": {name: [row[name] for row in ROWS] for name in ROWS[0]}},
        {"content": text(PARCELS), "headers": CSV},
        {"content": from_german_excel(PARCELS), "headers": CSV},
        {"content": "\n".join(map(json.dumps, ROWS)), "headers": {"content-type": "application/x-ndjson"}},
    ],
)
def test_each_form_of_rows_gets_the_same_answer_with_its_version(model, request_):
    answer = call(model, "/predict", **request_)
    found = answer.json()
    assert labels(found) == LABELS
    assert [row["probabilities"]["yes"] for row in found["predictions"]] == pytest.approx(PROBABILITIES[:, 1])
    assert found["model"] == answer.headers["polyshare-model"] == "acme/late@1"
    assert found["contract"] == answer.headers["polyshare-contract"] == model.contract


@pytest.mark.parametrize(
    ("request_", "status", "detail"),
    [
        ({"json": [ROWS[0], ROWS[1] | {"weight": "heavy"}]}, 400, "row 2, column 'weight'"),
        ({"json": [{"town": "Ashby"}]}, 400, "'shipped'"),
        ({"json": ROWS, "params": {"dates": "never"}}, 400, "dates is"),
        ({"content": "[{"}, 400, "not JSON"),
        ({"json": __file__}, 400, "column"),  # a text, and no path
        ({"data": {"town": "Ashby"}, "method": "POST"}, 400, "send application/json"),
        ({"json": ROWS, "headers": {"content-encoding": "gzip"}}, 415, "uncompressed"),
        ({"content": gzip.compress(text(PARCELS).encode()), "headers": CSV}, 400, "uncompressed"),
        ({"json": ROWS, "headers": {"ce-id": "1"}}, 400, "ce-source"),
        ({"content": bytes(LARGEST_BODY + 1)}, 413, "larger than"),
        ({}, 405, "allowed: POST"),
    ],
)
def test_bad_request_gets_its_reason(model, request_, status, detail):
    answer = call(model, "/predict", **request_)
    assert (answer.status_code, answer.headers["content-type"]) == (status, "application/problem+json")
    assert detail in answer.json()["detail"]


@settings(max_examples=60)
@given(value=VALUES, column=st.sampled_from(list(ROWS[0])), field=st.sampled_from(["data", "shape", "name"]))
def test_no_json_is_a_server_error(model, value, column, field):
    first, *others = tensors(ROWS[:1])
    event = {"specversion": "1.0", "id": value, "source": "s", "type": "t", "subject": value, "data": ROWS[:1]}
    for path, body, media_type in (
        ("/predict", value, "application/json"),
        ("/predict", [ROWS[0] | {column: value}], "application/json"),
        ("/predict", event, "application/cloudevents+json"),
        (INFER, {"inputs": [first | {field: value}, *others]}, "application/json"),
        (INFER, {"inputs": [first, others[0], others[1] | {field: value}, others[2]]}, "application/json"),
    ):
        answer = call(model, path, content=json.dumps(body), headers={"content-type": media_type})
        assert answer.status_code in (200, 400), (body, answer.text)


@pytest.mark.parametrize("encode", [to_binary, to_structured])
def test_event_gets_an_event(model, encode):
    attributes = {"type": "parcel.shipped", "source": "depot", "id": "7", "subject": "p1"}
    headers, body = encode(CloudEvent(attributes, ROWS))
    answer = call(model, "/", content=body, headers=headers)
    reply = from_http(answer.headers, answer.content)
    assert ("ce-id" in answer.headers) == (encode is to_binary)
    assert (reply["type"], reply["subject"], reply["causationid"]) == ("polyshare.model.predicted", "p1", "7")
    assert labels(reply.data) == LABELS

    again = call(model, "/", content=body, headers=headers)
    assert from_http(again.headers, again.content)["id"] == reply["id"]
    assert call(model, "/", content=answer.content, headers=answer.headers).status_code == 204


@pytest.mark.parametrize(
    "data", [{"data": text(PARCELS)}, {"data_base64": base64.b64encode(from_german_excel(PARCELS)).decode()}]
)
def test_structured_event_can_have_csv(model, data):
    event = {"specversion": "1.0", "id": "1", "source": "s", "type": "t", "datacontenttype": "text/csv", **data}
    headers = {"content-type": "application/cloudevents+json", "ce-id": "1"}  # some senders repeat attributes
    answer = call(model, "/", content=json.dumps(event | {"subject": "€"}), headers=headers)
    assert labels(answer.json()["data"]) == LABELS


def test_open_inference_protocol_takes_raw_columns(model):
    inputs = call(model, "/v2/models/late/versions/1").json()["inputs"]
    assert [(one["name"], one["datatype"]) for one in inputs][::2] == [("town", "BYTES"), ("weight", "FP64")]
    found = call(model, INFER, json={"id": "a", "inputs": tensors(), "outputs": [{"name": "label"}]}).json()
    assert found["outputs"] == [{"name": "label", "shape": [5], "datatype": "BYTES", "data": LABELS}]
    assert (found["id"], found["model_version"], found["parameters"]["contract"]) == ("a", "1", model.contract)

    assert "in version 1" in call(model, "/v2/models/late/versions/2/ready").json()["error"]
    assert "only the model late" in call(model, "/v2/models/acme/late/ready").json()["error"]
    rounded = call(model, INFER, json={"inputs": tensors([ROWS[0] | {"price": 1.5}])})
    assert (rounded.status_code, "'price'" in rounded.json()["error"]) == (400, True)


def test_open_inference_protocol_says_what_it_lacks(model):
    assert call(model, "/v2/models/late").json()["platform"] == "onnx_onnxv1"
    config = call(model, "/v2/models/late/config")
    assert (config.status_code, "there is no /v2/models/late/config" in config.json()["error"]) == (404, True)
    outputs = [{"name": "probabilities", "parameters": {"classification": 1, "binary_data": True}}]
    assert "class_count" in call(model, INFER, json={"inputs": tensors(), "outputs": outputs}).json()["error"]


def test_each_format_of_images_and_sounds_has_a_media_type():
    aliases = {".jpeg", ".oga", ".opus", ".aif"}
    assert {*media.SUFFIXES["image"], *media.SUFFIXES["sound"]} - aliases <= set(predictions.SUFFIXES.values())


def test_busy_server_refuses_more_requests_but_answers_its_probes(model):
    async def burst():
        waiting, go_on = [], asyncio.Event()

        async def slow_body():
            waiting.append(None)
            await go_on.wait()
            yield json.dumps(ROWS[0]).encode()

        transport = httpx.ASGITransport(Application(lambda: model, "", Telemetry()))
        async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as client:
            slow = asyncio.gather(*(client.post("/predict", content=slow_body()) for _ in range(MOST_REQUESTS)))
            while len(waiting) < MOST_REQUESTS:
                await asyncio.sleep(0)
            assert (await client.post("/predict", json=ROWS)).status_code == 503
            assert (await client.get("/healthz")).status_code == 200
            go_on.set()
            assert {answer.status_code for answer in await slow} == {200}
            assert (await client.post("/predict", json=ROWS)).status_code == 200

    asyncio.run(burst())


def test_image_is_a_body_or_a_binary_input(tmp_path):
    model = as_model(Predictor(echo_model(tmp_path / "model.onnx", X=("float32", 3, 2, 2)), {"ranges": {"X": [0, 1]}}))
    Image.new("RGB", (2, 2), "red").save(file := io.BytesIO(), "PNG")
    image, red = file.getvalue(), np.repeat([1.0, 0, 0], 4).tolist()
    (found,) = call(model, "/predict", content=image, headers={"content-type": "image/png"}).json()["predictions"]
    assert np.ravel(list(found.values())).tolist() == red

    binary = len(image).to_bytes(4, "little") + image
    tensor = {"name": "image", "datatype": "BYTES", "shape": [1], "parameters": {"binary_data_size": len(binary)}}
    header = json.dumps({"inputs": [tensor]}).encode()
    answer = call(model, INFER, content=header + binary, headers={"inference-header-content-length": str(len(header))})
    assert answer.json()["outputs"][0]["data"] == red


def test_a_mask_has_the_size_of_its_image_in_both_protocols(tmp_path):
    rules = {"image": [{"resize": [2, 2]}], "mask": {"rule": "argmax"}}
    model = as_model(Predictor(echo_model(tmp_path / "model.onnx", X=("float32", 3, 2, 2)), rules))
    Image.new("RGB", (3, 1), "blue").save(file := io.BytesIO(), "PNG")
    image = file.getvalue()
    answer = call(model, "/predict", content=image, headers={"content-type": "image/png"})
    assert answer.json()["predictions"] == [{"mask": [[2, 2, 2]]}]

    binary = len(image).to_bytes(4, "little") + image
    tensor = {"name": "image", "datatype": "BYTES", "shape": [1], "parameters": {"binary_data_size": len(binary)}}
    header = json.dumps({"inputs": [tensor]}).encode()
    answer = call(model, INFER, content=header + binary, headers={"inference-header-content-length": str(len(header))})
    assert answer.json()["outputs"] == [{"name": "mask", "datatype": "INT32", "shape": [1, 1, 3], "data": [2, 2, 2]}]


def test_too_many_rows_are_refused_before_any_is_read(tmp_path):
    model = as_model(Predictor(echo_model(tmp_path / "model.onnx", heat=("float64", 1)), {}))
    cells = ["1"] * MOST_ROWS
    cells.insert(100, "warm")  # reading it would cause 400
    tensor = {"name": "heat", "datatype": "BYTES", "shape": [len(cells)], "data": cells}
    assert call(model, "/predict", json=[{"heat": cell} for cell in cells]).status_code == 413
    assert call(model, "/predict", content="\n".join(["heat", *cells]), headers=CSV).status_code == 413
    assert call(model, INFER, json={"inputs": [tensor]}).status_code == 413
    assert call(model, "/predict", json={"heat": [1] * MOST_ROWS}).status_code == 200


def test_token_guards_all_but_the_probes(model):
    paths = call(model, "/openapi.json").json()["paths"]
    for path, methods in paths.items():
        method = "post" if "post" in methods else "get"
        request = {"method": method, "token": "secret", "headers": {"authorization": "Bearer wrong"}}
        status = call(model, path.format(name="late", version=1), **request).status_code
        assert status == (200 if methods[method].get("security") == [] else 401), path
    assert call(model, "/predict", token="secret", json=ROWS, headers={"authorization": "Bearer secret"}).is_success


def test_without_a_model_it_lives_but_is_not_ready():
    assert [call(revoked, path).status_code for path in ("/healthz", "/readyz", "/v2/health/ready")] == [200, 503, 503]
    answer = call(revoked, "/predict", json=ROWS)
    assert (answer.status_code, answer.json()["detail"]) == (503, "it is revoked")


def test_request_that_began_before_a_recall_gets_no_answer(model):
    models = [model]

    assert call(lambda: models.pop() if models else revoked(), "/predict", json=ROWS).status_code == 503


def test_failure_and_its_request_are_logged_in_the_trace_of_the_caller(caplog):
    def broken():
        raise RuntimeError("a bug")

    trace = "0af7651916cd43dd8448eb211c80319c"
    caplog.handler.setFormatter(logs.Json())
    with caplog.at_level("INFO", "polyshare"):
        call(broken, "/predict", json=ROWS, headers={"traceparent": f"00-{trace}-b7ad6b7169203331-01"})
    failure, request = map(json.loads, caplog.text.splitlines())
    assert "a bug" in failure["error"]
    assert (request["message"], request["status"], request["problem"]) == ("POST /predict", 500, "internal")
    assert {(line["function"], line["trace_id"]) for line in (failure, request)} == {("serve", trace)}
    assert failure["span_id"] == request["span_id"]


def test_nan_is_a_missing_value(model):
    answers = [call(model, "/predict", content=json.dumps(ROWS[0] | {"town": gap})) for gap in (None, np.nan)]
    assert answers[0].json() == answers[1].json()
    assert answers[1].status_code == 200


def test_openapi_document_is_valid_and_has_the_columns(model):
    document = call(model, "/openapi.json").json()
    validate(document)
    rows = document["paths"]["/predict"]["post"]["requestBody"]["content"]["application/json"]["schema"]
    assert rows["items"]["required"] == list(ROWS[0])


def test_labels_of_the_rows_come_back(model):
    found = call(model, "/predict", json={"parcel 9": ROWS[0], "parcel 4": ROWS[1]}).json()
    assert (found["index"], labels(found)) == (["parcel 9", "parcel 4"], LABELS[:2])


def test_repeated_parameter_is_refused(model):
    assert "'missing' several times" in call(model, "/predict?missing=1&missing=2", json=ROWS).json()["detail"]


@pytest.mark.parametrize("content_type", ["application/cloudevents-batch+json", "Application/CloudEvents-Batch+JSON"])
def test_a_batch_of_events_is_refused_with_the_remedy(model, content_type):
    event = {"specversion": "1.0", "id": "1", "source": "s", "type": "t", "data": ROWS}
    answer = call(model, "/", json=[event], headers={"content-type": content_type})
    assert answer.status_code == 415
    assert "one event in each request" in answer.json()["detail"]


def test_null_for_an_optional_field_is_ignored(model):
    unset = dict.fromkeys(["subject", "time", "datacontenttype", "dataschema", "data_base64"])
    event = {"specversion": "1.0", "id": "1", "source": "s", "type": "t", "data": ROWS} | unset
    answer = call(model, "/", json=event, headers={"content-type": "application/cloudevents+json"})
    assert labels(answer.json()["data"]) == LABELS
    assert call(model, INFER, json={"inputs": tensors(), "parameters": {"dates": None}}).status_code == 200
    split = {"columns": list(ROWS[0]), "data": [list(row.values()) for row in ROWS], "index": None}
    for body in (
        {"instances": ROWS, "inputs": None, "signature_name": None},
        {"dataframe_split": split, "params": None},
    ):
        assert labels(call(model, "/predict", json=body).json()) == LABELS


def test_the_columns_of_a_series_include_the_time_and_the_machine(tmp_path):
    readings = Readings(tmp_path)
    model = as_model(Predictor(tmp_path / "model.onnx", readings.inputs))
    columns = call(model, "/").json()["columns"]
    assert columns == {"heat": "numbers", "load": "numbers", "pump": "categories", "at": "times"}
    body = call(model, "/openapi.json").json()["paths"]["/predict"]["post"]["requestBody"]
    assert body["content"]["application/json"]["schema"]["items"]["required"] == list(columns)

    table = readings.table(np.random.default_rng(0))
    inputs = call(model, "/v2/models/late").json()["inputs"]
    sent = [tensor | {"shape": [len(table)], "data": table[tensor["name"]].tolist()} for tensor in inputs]
    output, *_ = call(model, INFER, json={"inputs": sent}).json()["outputs"]
    assert output["data"] == pytest.approx(readings.answers(table).tolist(), rel=1e-3)
