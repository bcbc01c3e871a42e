"""`check` lists the models that have more readers than their data, with the row values of earlier releases."""

import json

import pytest

from harness.clients.page_requests import tab
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, ALICE, World, unavailable
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.governance.exposure import exposures
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.runner.sandbox.run import Finished

PICKLE = "polyshare-observed/module-0a1b2c3d.pkl"
DESCRIPTION = "polyshare-observed/models.json"
LEAKING = {PICKLE: b"rows"}
KEPT = {"run.log": b"polyshare: kept from the working folder as the model: model.onnx\n"}
BUNDLE = {"warnings": "first; model.onnx has a list beside its model, which may be private data"}
ROWS = {"reveal": ["rows"]}
CUT = {"warnings": "é" * 250}


def train(world, files=LEAKING, *, contract=3, visibility="public", cancelled=False, **result):
    data = world.dataset(name="data", visibility="private").id
    model = world.model(data, name="m", visibility=visibility, translate=False).id
    job = ManualJob(world)
    if cancelled:
        cancel(world.ports, ALICE, model)
    job.complete({"model.onnx": b"weights", **files}, **result)
    request = world.row(assets, model).request | {"contract": contract}
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().where(assets.c.id == model).values(request=request))
    return model


def described(model="model.pkl", takes="raw", name="town_Ulm", problem="", **column):
    signature = {"model": model, "columns": [{"name": "categories", **column}]}
    entry = {"signature": signature, "preprocessing": {"takes": takes, "columns": [{"name": name}]}, "problem": problem}
    return {DESCRIPTION: json.dumps({"models": [entry]}).encode()}


def taken(**recorded):
    return {"recorded": {"finished": Finished("done", "", 0, 1, 1, 1), "spare_checkpoints": {}, **recorded}}


def readers(world):
    return {exposure.translation or "model": exposure.readers for exposure in exposures(world.ports)}


@pytest.mark.parametrize(
    ("files", "more", "cause", "path"),
    [
        (LEAKING, {}, "variables", PICKLE),
        (described(categories=["Ann"]), {}, "categories", DESCRIPTION),
        (described(problem="KeyError: 'Ann'"), {}, "exception", DESCRIPTION),
        (described("model.keras", "prepared"), {}, "dummy", DESCRIPTION),
        (described(takes="unknown"), {"wheels": [Wheel("keras", "3", "")]}, "dummy", DESCRIPTION),
        ({DESCRIPTION: b'{"models": [1]}'}, {}, "unreadable", DESCRIPTION),
        (
            {},
            {"metadata": {"warnings": "the model was taken from the working folder: x"}},
            "working folder",
            "model.onnx",
        ),
        (described(), {"metadata": CUT, "report": KEPT}, "working folder", "model.onnx"),
        ({}, {"metadata": CUT}, "working folder", "model.onnx"),
        ({"README.md": b"rows"}, {"contract": 4, **taken()}, "unrecognised", "README.md"),
        ({}, {"contract": 4, "metadata": BUNDLE, **taken()}, "unrecognised", "model.onnx"),
    ],
)
def test_each_cause_is_listed_with_its_files(world, files, more, cause, path):
    train(world, files, **more)
    (exposure,) = exposures(world.ports)
    (values,) = exposure.unconfirmed
    assert cause in values
    assert values.endswith(f" in {path}")


@pytest.mark.parametrize(
    ("files", "more"),
    [
        (LEAKING, {"cancelled": True}),
        ({}, {"report": {"run.log": b"polyshare: left out of the model (data): ann.png"}}),
        (LEAKING, {"contract": 2}),
        (LEAKING, {"contract": 4}),
        ({"README.md": b"the user's own choice"}, {"contract": 4}),
        (described(), {"contract": 4, **taken()}),
        ({"config.json": b"a part of the format"}, {"contract": 5, **taken()}),
        ({"module-1.pkl": b"the user's own"}, {}),
        (described(problem="its forward reads the training data: keep the values"), {}),
        (described("model.keras"), {}),
        (described("model.keras", "prepared", name=""), {}),
        (described(takes="prepared"), {}),
        ({}, {"metadata": CUT, "report": {"run.log": b"done"}}),
    ],
)
def test_unaffected_models_are_listed_without_values(world, files, more):
    model = train(world, files, **more)
    assert [exposure.unconfirmed for exposure in exposures(world.ports)] == [[]]
    assert world.get("govern", f"/{model}/grants").warnings == []


def test_only_readers_without_the_data_count(database):
    world = World(settings={"database": database})
    model = train(world, visibility="private")
    assert readers(world) == {}
    world.govern("share", model, {"organisation": "other", **ROWS})
    world.govern("share", model, {"organisation": "third", "expires": world.clock.now() + 60, **ROWS})
    world.govern("share", "acme/data", {"organisation": "other", "evaluate_only": {"evaluations": 1}})
    assert readers(world) == {"model": ["members of other", "members of third"]}
    world.clock.time += 61
    world.govern("share", "acme/data", {"organisation": "other"})
    world.govern("visibility", model, {"visibility": "organisation", **ROWS})
    assert readers(world) == {"model": ["members of acme"]}
    assert next(exposures(world.ports)).unconfirmed == []
    world.govern("visibility", "acme/data", {"visibility": "public"})
    assert readers(world) == {}
    assert world.govern("visibility", model, {"visibility": "private"}).warnings == []
    world.govern("erase", "acme/data", {"confirm": world.get("fetch_asset", "/acme/data").id})
    assert readers(world) == {"model": ["members of other"]}
    world.govern("erase", model, {"confirm": model})
    assert readers(world) == {}


def test_added_files_are_named_before_a_model_gets_more_readers_than_its_data(world):
    added = taken(unrecognised=["vocab.txt"])
    model = train(world, {"vocab.txt": b"Ann"}, contract=5, visibility="private", **added)
    world.govern("visibility", "acme/data", {"visibility": "organisation"})
    world.govern("share", "acme/data", {"organisation": "other"})
    for query, warns in {"": 1, "?partner=third": 1, "?partner=other": 0, "?visibility=organisation": 0}.items():
        assert len(world.get("govern", f"/{model}/grants{query}").warnings) == warns
    world.govern("share", model, {"organisation": "other"})
    world.govern("visibility", model, {"visibility": "organisation"})
    with pytest.raises(Conflict, match=r"may be rows, in vocab\.txt"):
        world.govern("visibility", model, {"visibility": "public"})


def test_translation_is_listed_for_its_own_readers(world):
    model = train(world, visibility="organisation", metadata={"framework": "onnx"})
    translation = world.post("translate", "/", {"model": model}).id
    assert readers(world) == {"model": ["members of acme"]}
    world.govern("visibility", translation, {"visibility": "public", **ROWS})
    world.govern("visibility", model, {"visibility": "private"})
    assert readers(world) == {translation: ["everybody"]}
    assert PICKLE not in world.get("govern", f"/{model}/grants", ADMIN).warnings[0]


@pytest.mark.parametrize(
    ("summary", "is_listed"),
    [("9 rows of 1 files; 1 files not used, first a.json: Ann", True), ("unreadable: Ann", True), ("9 rows", False)],
)
def test_certificate_that_quotes_the_reader_is_listed(world, summary, is_listed):
    model = train(world, {}, contract=2, metadata={"framework": "onnx"})
    world.post("translate", "/", {"model": model})
    certificate = json.dumps({"inputs": {"test_data": summary}}).encode()
    ManualJob(world).complete({}, {"certificate.json": certificate}, outcome="failed", reason="they differ")
    assert ("certificate.json" in str(next(exposures(world.ports)).unconfirmed)) == is_listed


def test_unreadable_file_does_not_stop_the_remedy(world):
    model = train(world, described())
    world.store.get_range = unavailable
    world.govern("visibility", model, {"visibility": "organisation"})
    assert readers(world) == {"model": ["members of acme"]}


def test_check_and_page_show_it(tmp_path):
    http = HttpWorld(tmp_path)
    model = train(http.world)
    checked = CheckTally()
    check_registry(http.world.ports, checked, Silent())
    assert [exposure.model for exposure in checked.exposed] == ["acme/m@1"]
    assert PICKLE in tab(http, model, "settings")
