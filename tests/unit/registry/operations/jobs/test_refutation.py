"""A translation that doesn't give its program's answers stands for no model, and gets no alias."""

import json

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.scored_models import STORED
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, World, rebuilt
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.translations import OTHER_ANSWERS, REFUTED, REFUTES
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.suspect_answers import suspects
from polyshare.runner.sandbox.sources import RELEASED

CHECKED = {"example": {"checked_examples": 9}, "stored example": {"answers": "checked on 9 examples (label)"}}
THRESHOLD = "warning: the translation leaves out the threshold in a.json. If the answers depend on that, make it a part"


@pytest.fixture
def world():
    return World()


@pytest.fixture
def model(world):
    return world.imported(
        {"model.onnx": (STORED / "model.onnx").read_bytes()}, name="pump", metadata={"framework": "onnx"}
    )


def translate(world, model, caller=ALICE, metadata=None, onnx=b"onnx", **options):
    asked = world.post("translate", "/", {"model": model.id, **options}, caller)
    ManualJob(world).complete({"model.onnx": onnx}, outcome="translated", metadata=metadata or {})
    return status(world.ports, caller, asked.id)


def refute(world, model, caller=ALICE, **options):
    examples = world.dataset({"examples.csv": b"a,polyshare_answer\n1,2\n"}, caller)
    world.post("translate", "/", {"model": model.id, "example": examples.id, **options}, caller)
    refutes = {REFUTES: str(digest_bytes(b"onnx"))}
    ManualJob(world).complete({}, outcome="failed", reason="other answers", metadata=refutes)


def served(world, model):
    return status(world.ports, ALICE, model.id).translation


def promote(world, model):
    return world.govern("alias", model.id, {"alias": "production"})


def unanswering(world):
    return [alias for found in suspects(world.ports) for alias in found.aliases]


@pytest.mark.parametrize("options", [{}, {"file": "model.onnx"}])
def test_owners_examples_revoke_a_translation_and_fail_its_repetition(world, model, options):
    first = translate(world, model)
    promote(world, model)
    refute(world, model, **options)
    world = rebuilt(world)
    assert world.get("fetch_asset", f"/{first.id}").revoked.reason == REFUTED
    assert unanswering(world) == ["acme/pump@production"]
    with pytest.raises(Conflict, match="examples of its owner refute it"):
        world.govern("alias", model.id, {"alias": "staging"})
    assert "have refuted this translation" in translate(world, model, opset=15).reason


@pytest.mark.parametrize("way_out", ["signature", "own_outputs", *CHECKED])
def test_each_way_out_gives_a_refuted_model_a_translation_again(world, model, way_out):
    translate(world, model)
    refute(world, model)
    options = {"signature": {"threshold": 0.2}, "own_outputs": True, "example": world.dataset({"b.csv": b"b\n1\n"}).id}
    option = way_out.removeprefix("stored ")
    again = translate(world, model, metadata=CHECKED.get(way_out, {}), **{option: options[option]})
    assert served(world, model) == again.id
    assert promote(world, model).moves


def test_examples_of_others_and_of_another_description_refute_nothing(world, model):
    first = translate(world, model)
    world.govern("share", model.id, {"organisation": next(iter(CAROL.organisations))})
    refute(world, model, CAROL)
    refute(world, model, BOB)
    refute(world, model, signature={"threshold": 0.9})
    assert not status(world.ports, ALICE, first.id).revoked
    assert translate(world, model, opset=15).state == "translated"
    refute(world, model, ADMIN)
    assert status(world.ports, ALICE, first.id).revoked


def test_stored_warning_of_a_missing_step_stops_an_alias_until_the_owner_wants_own_outputs(world, model):
    promote(world, model)
    translate(world, model, metadata={"notes": "warning: some columns never changed in the training"})
    assert unanswering(world) == []
    translate(world, model, metadata={"notes": THRESHOLD}, opset=15)
    assert unanswering(world) == ["acme/pump@production"]
    with pytest.raises(Conflict, match=r"threshold in a\.json.*--own-outputs"):
        world.govern("alias", model.id, {"alias": "staging"})
    translate(world, model, own_outputs=True)
    assert unanswering(world) == []


def test_own_outputs_never_replace_the_programs_answers(world, model):
    final = translate(world, model, signature={"threshold": 0.2})
    translate(world, model, own_outputs=True)
    assert served(world, model) == final.id


def test_a_repeated_training_keeps_the_description_of_a_later_translation(world):
    first = world.model(world.dataset({"rows.csv": b"a\n1\n"}).id, signature={"threshold": 0.4})
    world.settle()
    later, other = {"framework": "sklearn", "threshold": 0.2}, {"threshold": 0.3}
    translate(world, first, signature=later)
    for asked, expected in (({}, later), ({"signature": other}, other)):
        again = world.post("register_model", "/", {"like": first.id, **asked})
        request = world.get("fetch_asset", f"/{again.id}").request.request
        assert request["translation"] == {"signature": expected}


def test_unbounded_loss_and_other_answers_never_stand_for_the_name(world, model):
    small = {"dtype": "int8", "example": world.dataset({"rows.csv": b"a\n1\n"}).id}
    translate(world, model, **small)
    translate(world, model, metadata={OTHER_ANSWERS: "9 of 9"}, file="model.onnx")
    assert served(world, model) is None
    assert translate(world, model, max_loss=0.02, **small).id == served(world, model)


def test_translations_take_the_choices_of_the_training_and_like_keeps_them(world):
    choices = {"file": "model.bin", "signature": {"framework": "onnx"}, "own_outputs": True}
    dataset = world.dataset({"rows.csv": b"a\n1\n"}).id
    first = world.model(dataset, **choices)
    world.settle()
    second = world.post("register_model", "/", {"like": first.id})
    world.settle()
    for model in (first, second):
        assert world.get("fetch_asset", f"/{model.id}").request.request["translation"] == choices
    with pytest.raises(Invalid, match="--own-outputs applies no step"):
        world.model(dataset, own_outputs=True, signature={"threshold": 0.2})


@pytest.mark.parametrize(
    ("release", "revision", "is_listed"),
    [("0.8.0", 5, True), ("0.8.0", 6, True), ("0.9.0", 6, False), ("0.8.0", 7, False)],
)
def test_xgboost_is_listed_until_the_current_observer_has_seen_it(world, release, revision, is_listed):
    trained = world.model(world.dataset().id, parameters={"framework": "xgboost"}, translate=False)
    world.settle()
    translate(world, trained, metadata={"framework": "XGBoost", "standalone": "agrees"})
    environment = next(one for one in json.loads(RELEASED.read_bytes())[release] if one.startswith("uv:boosting@"))
    request = world.row(assets, trained.id).request | {"environment": environment, "program": "train.py"}
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().filter_by(id=trained.id).values(request=request | {"contract": revision}))
    assert bool(list(suspects(world.ports))) == is_listed
