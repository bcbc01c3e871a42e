"""A repeated training keeps the target, the task and the chosen limits, and a character set only for the same files."""

import json
import re
from dataclasses import replace
from html import unescape

import pytest

from harness.clients.page_requests import get, send
from harness.samples.folders import write
from harness.worlds import retrained
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, IMAGE, World, rebuilt
from harness.worlds.world_server import serving
from polyshare.core.api import RegisterModel
from polyshare.core.domain.values import write_parameter
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.registration.like import find_readable, with_defaults
from polyshare.registry.operations.registration.models import register_model

CLASSIFIER = {"target": "late", "classes": [0, 1]}
KEPT = {"target": "late", "task": "classification"}


class Http:
    """A way to repeat a training. `again` returns the new model's id."""

    def __init__(self, world):
        self.world = world

    def again(self, model, **changes):
        return self.world.post("register_model", "/", {"like": model, **changes}).id


class Python:
    def __init__(self, world, client):
        self.world = world
        self.client = client

    def again(self, model, **changes):
        return self.client.add_model(like=model, **changes).id


class Page:
    def __init__(self, http):
        self.world = http.world
        self.http = http

    def again(self, model, parameters=None, **changes):
        html = get(self.http, "/train", ALICE, query={"like": model}).body.decode()
        shown = unescape(re.findall(r"(?s)<textarea.*?>(.*)</textarea>", html)[0])
        typed = {name: f"{name}={write_parameter(value)}" for name, value in (parameters or {}).items()}
        lines = {line.partition("=")[0]: line for line in shown.splitlines()} | typed
        reply = send(self.http, "/train", like=model, parameters="\n".join(lines.values()), **changes)
        assert reply.status == 303, reply.body
        return reply.headers["location"].rpartition("/")[2]


class Rule(Http):
    """The steps of a round."""

    def again(self, model, **changes):
        ports = self.world.ports
        request = with_defaults(ports, ALICE, RegisterModel(**changes), find_readable(ports, ALICE, model))
        request.visibility_like = None
        return register_model(ports, ALICE, request, None).id


@pytest.fixture(params=["http", "python", "page", "rule"])
def door(request, tmp_path):
    if request.param == "python":
        with serving(tmp_path) as server, server.client() as client:
            yield Python(server.world, client)
    elif request.param == "page":
        yield Page(HttpWorld(tmp_path))
    else:
        yield {"http": Http, "rule": Rule}[request.param](World())


def table(world, text, name="orders", **more):
    return world.dataset({"orders.csv": text.encode()}, name=name, **more).id


def trained(world, signature=CLASSIFIER, **more):
    """A model of the first version of the data, whose training has recorded this signature."""
    model = world.model(table(world, "first"), **{"image": "uv:sklearn", "translate": False, **more}).id
    ManualJob(world).complete({"model.skops": b"1", "signature.json": json.dumps(signature).encode()})
    return model


def request_of(world, model):
    return world.row(assets, model).request


def parameters_of(door, model, **changes):
    return request_of(door.world, door.again(model, **changes))["parameters"]


@pytest.mark.parametrize("name", ["orders", "orders-of-april"])
def test_other_files_get_the_recorded_target_and_task(door, name):
    first = trained(door.world)
    assert parameters_of(door, first, dataset=table(door.world, "reordered", name)) == KEPT


def test_the_same_table_needs_no_parameters_so_its_reading_can_be_corrected(door):
    first = trained(door.world)
    assert parameters_of(door, first, parameters={"drop": "late"}) == {"drop": "late"}
    assert parameters_of(door, first, dataset="acme/orders", parameters={"header": False}) == {"header": False}
    assert parameters_of(door, first, parameters={"sheet": "April"}) == {"sheet": "April", **KEPT}


def test_a_kept_target_passes_on_but_gives_way_to_a_stated_one_with_its_task(door):
    first = trained(door.world)
    second = door.again(first, dataset=table(door.world, "reordered"))  # it has no signature yet
    assert parameters_of(door, second) == KEPT
    assert parameters_of(door, second, parameters={"target": "late"}) == KEPT
    assert parameters_of(door, second, parameters={"target": "price"}) == {"target": "price"}
    assert parameters_of(door, second, parameters={"task": "regression"}) == {"target": "late", "task": "regression"}
    assert parameters_of(door, second, parameters={"estimator": "ridge"}) == {"target": "late", "estimator": "ridge"}


@pytest.mark.parametrize(
    ("signature", "stated", "kept"),
    [
        ({"target": "units", "classes": None}, {"target": "Units"}, {"target": "Units", "task": "regression"}),
        ({"target": "4", "classes": None}, {"task": "regression"}, {"target": "4", "task": "regression"}),
        ({"classes": [0, 1], "range": [float("nan")]}, {}, {"task": "classification"}),
    ],
    ids=["stated target", "no header", "arrays"],
)
def test_only_inferences_are_added(world, signature, stated, kept):
    first = trained(world, signature, parameters=stated)
    assert parameters_of(Http(world), first, dataset=table(world, "new")) == kept


@pytest.mark.parametrize("code", [{"source": {"train.py": b""}}, {"image": IMAGE}], ids=["source", "image"])
def test_a_program_gets_no_target_and_keeps_its_alphabet(door, code):
    first = trained(door.world, parameters={"charset": "abc"}, **code)
    assert parameters_of(door, first, dataset=table(door.world, "new")) == {"charset": "abc"}


def test_a_program_that_replaces_the_trainer_gets_no_target(tmp_path):
    with serving(tmp_path) as server, server.client() as client:
        door = Python(server.world, client)
        second = door.again(trained(door.world), dataset=table(door.world, "new"))
        assert parameters_of(door, second, source=write(tmp_path / "code", {"train.py": "pass"})) == {}
        assert parameters_of(Http(door.world), second, image=IMAGE) == {}


def test_a_failed_training_is_repeated_on_other_data(door):
    first = door.world.model(table(door.world, "first"), image="uv:sklearn", parameters={"fail": "now"}).id
    door.world.settle()
    assert parameters_of(door, first, dataset=table(door.world, "new")) == {"fail": "now"}


@pytest.mark.parametrize("code", [{}, {"source": {"train.py": b""}}], ids=["trainer", "program"])
def test_a_character_set_stays_with_its_files(door, code):
    world = door.world
    first = trained(world, parameters={"charset": "cp1252"}, **code)
    edited = table(world, "first", metadata={"description": "the same files"})
    later = table(world, "in UTF-8")
    assert parameters_of(door, first) == parameters_of(door, first, dataset=edited) == {"charset": "cp1252"}
    assert "charset" not in parameters_of(door, first, dataset=later)
    for stated in ("cp1252", "cp1250"):
        assert parameters_of(door, first, dataset=later, parameters={"charset": stated})["charset"] == stated


def test_a_character_set_outlasts_a_base_model_but_no_further_data(world):
    door = Http(world)
    first = trained(world, parameters={"charset": "cp1252", "files": "a.csv"})
    assert parameters_of(door, first, inputs={"base": first})["charset"] == "cp1252"
    assert "charset" not in parameters_of(door, first, inputs={"test": table(world, "new", "tests")})
    assert "charset" not in parameters_of(door, first, parameters={"files": "b.csv"})


def test_the_target_outlasts_the_erasure_of_its_data(door):
    world = door.world
    first = trained(world, parameters={"charset": "cp1252"})
    data = world.get("query_status", "/acme/orders@1").id
    later = table(world, "new")
    world.govern("erase", data, {"confirm": data})
    assert parameters_of(door, first, dataset=later) == KEPT


def change_settings(world, **changes):
    world.ports = replace(world.ports, settings=replace(world.ports.settings, **changes))


@pytest.mark.parametrize(("chosen", "seconds"), [({}, 7200), ({"seconds": 3600}, 3600)])
def test_only_chosen_limits_are_kept(door, chosen, seconds):
    world = door.world
    change_settings(world, job_limits={"cpus": 2, "disk_bytes": 2**33})
    first = world.model(table(world, "small"), memory=2**32, **chosen).id
    second = door.again(first)
    change_settings(world, job_limits={"cpus": 4}, job_seconds=7200)
    limits = request_of(world, Http(world).again(second))["limits"]
    assert limits == {"wall_seconds": seconds, "cpus": 4, "memory_bytes": 2**32}


def test_a_rules_time_limit_grows_with_the_data(world):
    retrained.prepare(world)
    rebuilt(world).dataset({"rows.parquet": bytes(7 * 2**20)}, name="parcels")  # it counts ten times
    world.sweep()
    world.deliver()
    assert ManualJob(world).document.limits == {"wall_seconds": 7200}


def test_a_stored_training_without_marks_keeps_all_its_limits(world):
    first = world.model(table(world, "small"), seconds=3600).id
    old = {name: value for name, value in request_of(world, first).items() if name != "chosen_limits"}
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().where(assets.c.id == first).values(request=old))
    change_settings(world, job_seconds=7200)
    assert request_of(world, Http(world).again(first))["limits"] == {"wall_seconds": 3600}
