"""Each function under functions-framework: every example request, its response and the resulting events."""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from jsonschema import Draft202012Validator

from harness.worlds.http_world import EVENT_TOKEN, Broker, HttpWorld, path_of
from harness.worlds.scored_models import add_model, add_rows, evaluate
from harness.worlds.world import ADMIN, ALICE, ANONYMOUS, READER
from polyshare.core import events
from polyshare.core.domain.assets import Caller, Role
from polyshare.registry.catalogue.outbox import deliver
from polyshare.registry.catalogue.tables import jobs, outbox
from polyshare.registry.ports import Signed
from tools import openapi

DOCUMENT = openapi.document()
EXAMPLES = [
    (function, path.stem)
    for function in openapi.API
    if function != "mlaas"  # covered by tests/unit/registry/mlaas/test_operations.py
    for path in sorted((openapi.REQUESTS / function).iterdir())
]
ROUTES = {
    found["operationId"]: (path, method) for path, item in DOCUMENT["paths"].items() for method, found in item.items()
}
CALLERS = {"publisher": ALICE, "admin": ADMIN, "reader": READER, "anyone": ANONYMOUS}
FOLLOWS = {  # events that each request creates
    ("register_dataset", "confirm_upload"): [events.ASSET_REGISTERED],
    ("register_model", "post"): [events.ASSET_REGISTERED, events.JOB_READY],
    ("register_model", "confirm_upload"): [events.ASSET_REGISTERED],
    ("translate", "post"): [events.ASSET_REGISTERED, events.JOB_READY],
    ("evaluate", "post"): [events.ASSET_REGISTERED, events.JOB_READY],
    ("translate", "conform"): [events.ASSET_ATTESTED],
    ("govern", "cancel"): [events.JOB_CANCELLED, events.RESULT_RECORDED],
    ("govern", "revoke"): [events.ASSET_REVOKED],
    ("govern", "set_alias"): [events.ASSET_REGISTERED],
    ("govern", "remove_alias"): [events.ASSET_REGISTERED],
    ("govern", "attest"): [events.ASSET_ATTESTED],
    ("complete_job", "complete"): [events.RESULT_RECORDED],
}


@dataclass
class Prepared:
    """A world with a dataset, a trained model, a model with a queued job, and an open upload, all owned by acme."""

    http: HttpWorld
    upload: Mapping[str, str]  # function → upload id
    job: str
    job_token: str
    dataset: str


@pytest.fixture
def prepared(tmp_path: Path) -> Prepared:
    return prepare(tmp_path)


@pytest.fixture(scope="module")
def unchanged(tmp_path_factory: pytest.TempPathFactory) -> Prepared:
    """For requests that only read."""
    return prepare(tmp_path_factory.mktemp("unchanged"), with_translations=True)


def prepare(folder: Path, *, with_translations: bool = False) -> Prepared:
    http = HttpWorld(folder)
    world = http.world
    digits = world.dataset({"train/a.csv": b"1,2\n", "test/b.csv": b"3,4\n"}, name="digits")
    world.govern("share", digits.id, {"organisation": "third"})
    world.govern("alias", digits.id, {"alias": "candidate"})
    assert http.call("govern", "POST", "/tokens", {"name": "ci", "organisation": "acme"}).status == 201
    classifier = world.model(digits.id, name="classifier", translate=False, parameters={"trees": 3})
    world.settle()
    assert http.call("query_status", "GET", f"/{classifier.id}").json["state"] == "trained"
    imported = world.imported(name="imported", metadata={"framework": "scikit-learn"}, trained_on=[digits.id])
    assert imported.name == "imported"
    world.govern("require", classifier.id, {"alias": "production", "dataset": digits.id, "no_worse": ["f1"]}, ADMIN)
    scored = add_model(world, name="scored")
    if with_translations:
        evaluate(world, scored, add_rows(world))
        world.imported({"model.onnx": b"onnx"}, name="served")
        world.model(digits.id, name="translated", parameters={"framework": "scikit-learn"})
    world.settle()
    upload = {}
    flowers = openapi.example("register_dataset", "post")
    for function, path, body in (
        ("register_dataset", "/", {**flowers["body"], "name": "pending", "metadata": {}}),
        ("register_model", "/imported", {"organisation": "acme", "files": flowers["body"]["files"]}),
    ):
        upload[function] = http.call(function, "POST", path, body).json["id"]
    waiting = world.model(digits.id, name="waiting", translate=False)
    world.deliver()
    (job,) = world.rows(sa.select(jobs).where(jobs.c.asset == waiting.id))
    (queued,) = (held for key, held in world.runner.queue.items() if key[0] == job.id)
    assert isinstance(queued.token, str)
    world.deliver()
    return Prepared(http, upload, job.id, queued.token, digits.id)


def send(prepared: Prepared, function: str, name: str, example: Mapping[str, Any]) -> Any:
    http, values, body = prepared.http, dict(example.get("path", {})), example.get("body")
    if name == "event":
        event = events.Event(body["type"], body["id"], body.get("subject", ""), body["data"])
        return http.event(function, event)
    if (function, name) == ("evaluate", "get"):
        values["id"] = http.world.get("evaluate", "/acme%2Fscored/evaluations").evaluations[0].id
    elif "id" in values:
        values["id"] = prepared.upload[function]
    if "address" in values:
        values["address"] = http.call("prove", "GET", f"/{prepared.dataset}").json["address"]
    if "webhook" in values:
        values["webhook"] = http.call("webhooks", "POST", "/", {"url": "https://ci.example.org"}).json["id"]
    if "job" in values:
        values["job"] = prepared.job
    if name == "erase":
        values, body = {"ref": prepared.dataset}, {"confirm": prepared.dataset}
    if name == "confirm_upload":
        put_missing(prepared, function)
    path, method = ROUTES[f"{function}.{name}"]
    return http.call(
        function,
        method.upper(),
        path_of(path.removeprefix(f"/{function}") or "/", values),
        body,
        caller=CALLERS.get(example["caller"], ANONYMOUS),
        token={"job": prepared.job_token, "event": EVENT_TOKEN}.get(example["caller"], ""),
        headers=example.get("headers", {}),
        query=example.get("query", {}),
    )


def about_translation(prepared: Prepared, example: Mapping[str, Any]) -> dict[str, Any]:
    """The example with the id and the digests of a new translation."""
    world = prepared.http.world
    translation = world.post("translate", "/", {"model": "acme/imported"}).id
    world.settle()
    files = {one.path: one.digest for one in world.get("fetch_asset", f"/{translation}").result.content.files}
    body = {**example["body"], "onnx": files["model.onnx"], "certificate": files["certificate.json"]}
    return {**example, "path": {"ref": translation}, "body": body}


def with_delivery(prepared: Prepared, example: Mapping[str, Any]) -> dict[str, Any]:
    """The example with a delivery from the same registry, which then trusts itself."""
    http = prepared.http
    trust = {"trust_root": http.call("prove", "GET", "/trust-root").json, "origin": "acme"}
    assert http.call("govern", "POST", "/origins", trust, caller=ADMIN).status == 200
    delivery = http.call("fetch_asset", "POST", "/acme%2Fscored/delivery", {}).json
    return {**example, "body": {**example["body"], "delivery": delivery}}


def put_missing(prepared: Prepared, function: str) -> None:
    """Upload the example's files."""
    contents = {"train/part-1.csv": b"5.1,3.5,0\n6.2,2.9,1\n", "test/part-1.csv": b"5.9,3.0,1\n"}
    for path, data in contents.items():
        body = {"parts": [{"path": path, "sha256": sha256(data).hexdigest()}]}
        (signed,) = prepared.http.call(function, "POST", f"/{prepared.upload[function]}/urls", body).json["urls"]
        assert prepared.http.store.request("PUT", Signed(signed["url"], signed["headers"]), data) == 200


def conforms(operation: str, status: int, value: Any) -> None:
    """Check a response against the OpenAPI document."""
    (found,) = (o for item in DOCUMENT["paths"].values() for o in item.values() if o["operationId"] == operation)
    content = found["responses"][str(status)].get("content")
    if content is None:
        assert value is None
        return
    schema = {**content["application/json"]["schema"], "components": DOCUMENT["components"]}
    Draft202012Validator(schema).validate(value)


@pytest.mark.slow
@pytest.mark.parametrize(("function", "name"), EXAMPLES, ids=[f"{f}.{n}" for f, n in EXAMPLES])
def test_example_request_gets_its_response_and_events(request: pytest.FixtureRequest, function: str, name: str) -> None:
    reads = name != "event" and ROUTES[f"{function}.{name}"][1] == "get"
    prepared: Prepared = request.getfixturevalue("unchanged" if reads else "prepared")
    example = openapi.example(function, name)
    if name == "conform":
        example = about_translation(prepared, example)
    if (function, name) == ("register_model", "delivery"):
        example = with_delivery(prepared, example)
    before = {row.id for row in prepared.http.world.rows(sa.select(outbox))}
    reply = send(prepared, function, name, example)
    assert reply.status == example["status"], reply
    if name in ("triton", "archive", "onnx", "delivery_archive"):
        assert reply.headers["content-type"] == "application/x-tar"
    elif name == "file":
        assert reply.body == b"1,2\n"
    elif name != "event":
        assert reply.headers.get("content-type") == (None if reply.status == 204 else "application/json")
        conforms(f"{function}.{name}", reply.status, reply.json if reply.body else None)
    came = [row.type for row in prepared.http.world.rows(sa.select(outbox)) if row.id not in before]
    if function not in ("anchor", "run_job", "sweep"):
        assert sorted(came) == sorted(FOLLOWS.get((function, name), []))


def test_every_operation_has_an_example() -> None:
    operations = {operation for operation, (path, _) in ROUTES.items() if "/mlaas/" not in path}
    assert operations - {f"{function}.{name}" for function, name in EXAMPLES} == set()


def test_training_completes_over_http_with_a_knative_broker(tmp_path: Path) -> None:
    http = HttpWorld(tmp_path)
    broker = Broker(http)
    http.use(bus=broker)
    digits = http.world.dataset(name="digits")
    model = http.world.model(digits.id, name="classifier")
    http.world.clock.time += 1
    for _ in range(10):
        while deliver(http.world.ports):
            pass
        http.world.runner.run_next()
        http.clock.time += 1
    status = http.call("query_status", "GET", f"/{model.id}", caller=READER).json
    assert status["state"] == "trained"
    assert status["anchored"]
    assert status["result_anchored"]
    assert broker.dead == []
    assert {status for _, status in broker.replies} == {204}
    shown = http.call("prove", "GET", f"/{model.id}", caller=READER).json
    assert shown["address"] == model.address
    assert shown["anchored"]


def test_status_long_poll_returns_on_change(tmp_path: Path) -> None:
    http = HttpWorld(tmp_path)
    digits = http.world.dataset(name="digits")
    known = http.call("query_status", "GET", f"/{digits.id}").json
    assert not known["finished"]
    timer = threading.Timer(0.5, http.world.deliver)
    timer.start()
    began = time.monotonic()
    news = http.call("query_status", "GET", f"/{digits.id}", query={"wait": "20", "since": str(known["cursor"])}).json
    timer.join()
    assert news["anchored"]
    assert news["cursor"] > known["cursor"]
    assert time.monotonic() - began < 10


@pytest.mark.parametrize("wait", ["0.5", str(0.1 + 0.2), str(1.5e-5)])  # as clients write the time that is left
def test_status_long_poll_times_out_without_changes(tmp_path: Path, wait: str) -> None:
    http = HttpWorld(tmp_path)
    digits = http.world.dataset()
    known = http.call("query_status", "GET", f"/{digits.id}").json
    again = http.call("query_status", "GET", f"/{digits.id}", query={"wait": wait, "since": str(known["cursor"])})
    assert again.json == known


def test_head_and_options_requests_are_supported(prepared: Prepared) -> None:
    http = prepared.http
    assert http.call("query_status", "HEAD", "/acme%2Fdigits").status == 200
    assert http.call("query_status", "HEAD", "/acme%2Fnothing").status == 404
    assert http.call("query_status", "HEAD", "/healthz", caller=None).status == 200
    options = http.call("query_status", "OPTIONS", "/acme%2Fdigits", caller=None)
    assert (options.status, options.headers["allow"], options.body) == (204, "GET, HEAD, OPTIONS", b"")
    wrong = http.call("query_status", "POST", "/acme%2Fdigits", {})
    assert (wrong.status, wrong.problem, wrong.headers["allow"]) == (405, "method-not-allowed", "GET, HEAD, OPTIONS")
    for method in ("PUT", "PATCH", "DELETE"):
        assert http.call("govern", method, "/acme%2Fdigits/share", {}).problem == "method-not-allowed"


def test_readers_can_read_but_not_register(prepared: Prepared) -> None:
    http = prepared.http
    body = openapi.example("register_dataset", "post")["body"]
    reply = http.call("register_dataset", "POST", "/", body, caller=READER)
    assert (reply.status, reply.problem) == (403, "forbidden")
    assert "publisher" in reply.detail
    assert "acme" in reply.detail
    nobody = Caller("nobody", {"other": Role.ADMIN})
    assert http.call("register_dataset", "POST", "/", body, caller=nobody).problem == "forbidden"
