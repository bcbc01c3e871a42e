"""An alias with a requirement serves only the translation that met it, whatever happens to the others."""

import pytest

from harness.worlds.scored_models import add_bad_model, add_model, add_rows, evaluate
from harness.worlds.scored_models import translation as translation_files
from harness.worlds.world import ADMIN, ALICE, CAROL, World
from polyshare.errors import Forbidden
from polyshare.registry.operations.reading.archive import translation_of
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.rebuild import rebuild

pytestmark = [pytest.mark.slow, pytest.mark.in_ci("sqlite")]


@pytest.fixture
def world(database):
    return World(settings={"database": database})


@pytest.fixture
def dataset(world):
    return add_rows(world)


@pytest.fixture
def model(world, dataset):
    """A version that has met the requirement of production, but doesn't have the alias yet."""
    version = add_model(world)
    require(world, dataset)
    evaluate(world, version, dataset)
    return version


def require(world, dataset, alias="production", where=("f1>=0.9",), **terms):
    return world.govern(
        "require", "acme%2Flate", {"alias": alias, "dataset": dataset.id, "where": where, **terms}, ADMIN
    )


def promote(world, model, alias="production", caller=ALICE):
    return world.govern("alias", model.id, {"alias": alias}, caller)


def translate(world, model, caller=ALICE, opset=15):
    translation = world.post("translate", "/", {"model": model.id, "opset": opset}, caller)
    world.settle()
    return translation


def served(world, model, caller=ALICE):
    """Clients can ask for the translation by the version's id."""
    return status(world.ports, caller, model.id).translation


def recall(world, action, asset):
    world.govern(action, asset, {"reason": "wrong"} if action == "revoke" else {"confirm": asset}, ADMIN)


def rebuilt(world):
    world.lose_database()
    rebuild(world.ports)
    world.settle()


@pytest.mark.parametrize("alias", ["production", "stage.production"])
@pytest.mark.in_ci("sqlite", "postgresql-production")
def test_a_job_that_ends_after_the_move_replaces_nothing(world, model, dataset, alias):
    evaluated = served(world, model)
    late = world.post("translate", "/", {"model": model.id, "opset": 15})
    promote(world, model, alias)
    world.settle()
    assert served(world, model) == translation_of(world.ports, ALICE, f"acme/late@{alias}") == evaluated
    assert evaluate(world, model, dataset).translation == evaluated
    evaluate(world, late, dataset)
    (warning,) = promote(world, model, alias).warnings
    assert warning.endswith(f"an admin must run: polyshare alias set acme/late@1 {alias}")
    rebuilt(world)
    assert served(world, model) == evaluated
    assert promote(world, model, alias, ADMIN).warnings == []
    assert served(world, model) == late.id


@pytest.mark.in_ci("sqlite", "postgresql")
def test_an_admins_replacement_is_served_when_it_meets_the_requirements_of_all_aliases(world, model, dataset):
    first, april = served(world, model), add_rows(world, name="april")
    require(world, april, "edge")
    evaluate(world, model, april)
    for alias in ("production", "edge"):
        promote(world, model, alias)
    with pytest.raises(Forbidden, match="only an admin"):
        translate(world, model)
    second = translate(world, model, ADMIN)
    evaluate(world, second, dataset)
    listed = promote(world, model, caller=ADMIN)
    assert f"Run: polyshare evaluate {second.id} --dataset acme/april@1 --wait" in listed.warnings[0]
    assert [served(world, model), *(found.met_by for found in listed.requirements)] == [first] * 3
    evaluate(world, second, april)
    assert [found.met_by for found in world.get("govern", f"/{model.id}/aliases").requirements] == [second.id] * 2
    rebuilt(world)
    assert served(world, model) == second.id


@pytest.mark.parametrize("action", ["revoke", "erase"])
def test_no_other_translation_stands_in_for_a_recalled_one(world, model, dataset, action):
    newer = translate(world, model)
    evaluate(world, newer, dataset)
    require(world, dataset, no_worse=["f1"])
    promote(world, model)
    recall(world, action, newer.id)
    rebuilt(world)
    assert served(world, model) == newer.id
    assert f"its ONNX translation was {action}d" in promote(world, model).warnings[0]
    replacement = translate(world, model, ADMIN, opset=14)
    assert served(world, model) == newer.id
    evaluate(world, replacement, dataset)
    assert served(world, model) == replacement.id


def test_a_partner_gets_the_pinned_translation_or_none(world, model):
    evaluated = served(world, model)
    promote(world, model)
    world.govern("share", model.id, {"organisation": "other"})
    translate(world, model, CAROL)
    assert served(world, model, CAROL) == evaluated
    world.govern("unshare", model.id, {"organisation": "other"})
    world.govern("visibility", model.id, {"visibility": "public"})
    translate(world, model, ADMIN, opset=14)
    world.govern("visibility", evaluated, {"visibility": "private"})
    assert served(world, model, CAROL) is None


def test_a_pin_outlasts_its_alias_until_the_next_request_for_a_translation(world, model, dataset):
    evaluated = served(world, model)
    promote(world, model)
    translate(world, model, ADMIN)
    world.govern("unalias", "acme%2Flate@production", {})
    assert served(world, model) == evaluated
    newest = translate(world, model, opset=14)
    rebuilt(world)
    assert served(world, model) == newest.id
    promote(world, model)
    assert served(world, model) == evaluated


def test_a_later_requirement_keeps_the_served_translation_and_says_that_it_fails(world, dataset):
    bad = add_bad_model(world)
    first = served(world, bad)
    evaluate(world, bad, dataset)
    promote(world, bad)
    late = world.post("translate", "/", {"model": bad.id, "opset": 15})
    listed = require(world, dataset)
    world.settle()
    assert (served(world, bad), listed.requirements[0].met_by) == (first, None)
    assert "is not >= 0.9" in listed.warnings[0]
    evaluate(world, translate(world, bad, ADMIN, opset=14), dataset)
    assert served(world, bad) == first
    world.govern("unrequire", bad.id, {"alias": "production"}, ADMIN)
    assert served(world, bad) not in (first, late.id)


def test_a_version_without_a_translation_serves_its_first_one_after_the_evaluation(world, model, dataset):
    files = {"model.bin": b"weights"}
    assert "it has no ONNX translation" in promote(world, world.imported(files, name="plain")).warnings[0]
    assert promote(world, dataset).warnings == []
    untranslated = world.imported(translation_files(), name="late", metadata={"framework": "onnx"})
    promote(world, untranslated, "edge")
    require(world, dataset, "edge")
    first = translate(world, untranslated)
    assert served(world, untranslated) is None
    evaluate(world, untranslated, dataset)
    assert served(world, untranslated) == first.id


@pytest.mark.parametrize("action", ["revoke", "erase"])
def test_aliases_and_requirements_of_a_recalled_version_can_be_removed(world, model, dataset, action):
    promote(world, model)
    recall(world, action, model.id)
    assert require(world, dataset, "edge").requirements
    assert world.govern("unalias", "acme%2Flate@production", {}).moves[0].removed
    world.govern("unrequire", "acme%2Flate", {"alias": "production"}, ADMIN)
    world.settle(sweeps=1)
    rebuilt(world)
    listed = world.get("govern", f"/{model.id}/aliases")
    assert (listed.moves[0].removed, [found.alias for found in listed.requirements]) == (True, ["edge"])


def test_a_reduced_translation_never_replaces_a_usable_exact_one(world, model, dataset):
    exact = served(world, model)
    promote(world, model)
    reduced = world.post("translate", "/", {"model": model.id, "dtype": "float16", "example": dataset.id}, ADMIN)
    world.settle()
    assert evaluate(world, reduced, dataset).reduced_to == "float16"
    assert promote(world, model, caller=ADMIN).warnings == []
    assert served(world, model) == exact
