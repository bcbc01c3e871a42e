"""A translation that was calibrated for int8 has the ranges of real rows, so more readers need a confirmation."""

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, CAROL, rebuilt
from polyshare.errors import Conflict
from polyshare.registry.operations.governance.exposure import exposures

ONLY_ALICE = {"alice"}
ACME = {"alice", "bob", "rita", "ada"}
EVERYBODY = {*ACME, "carol", "dave", ""}
EXTREMES = {"reveal": ["extremes"]}
GRAPH = {"model.onnx": b"scales" * 99}


def train(world, of_data="private", **more):
    model = world.model(world.dataset(name="data", visibility=of_data).id, name="m", translate=False, **more).id
    ManualJob(world).complete({"model.onnx": b"weights"}, metadata={"framework": "onnx"})
    return model


def reduce(world, model, *caller, metadata=None, **more):
    """Without the field `calibrated`, the result is that of an earlier release."""
    translation = world.post("translate", "/", {"model": model, "dtype": "int8", **more}, *caller).id
    ManualJob(world).complete(GRAPH, outcome="translated", metadata=metadata or {})
    return translation


@pytest.mark.parametrize("of_translation", [False, True])
@pytest.mark.parametrize(
    ("action", "body", "readers"),
    [("share", {"organisation": "other"}, {"alice", "carol"}), ("visibility", {"visibility": "public"}, EVERYBODY)],
)
def test_more_readers_need_a_confirmation(world, action, body, readers, of_translation):
    model = train(world)
    translation = reduce(world, model)
    asset = translation if of_translation else model
    with pytest.raises(Conflict, match=r"ranges of real rows.*--reveal extremes"):
        world.govern(action, asset, body)
    assert world.readers(translation) == ONLY_ALICE
    world.govern(action, asset, body | EXTREMES)
    assert world.readers(translation) == readers
    assert not any(exposure.unconfirmed for exposure in exposures(world.ports))


def test_translation_of_a_published_model_keeps_the_readers_of_its_data(world):
    model = train(world, "organisation", visibility="public")
    translation = reduce(world, model)
    assert (world.readers(model), world.readers(translation)) == (EVERYBODY, ACME)
    assert rebuilt(world).readers(translation) == ACME
    advice = f"polyshare visibility {translation} public --reveal extremes"
    assert advice in world.get("query_status", f"/{translation}").withheld
    with pytest.raises(Conflict, match="ranges of real rows"):
        world.govern("visibility", translation, {"visibility": "public"})
    world.govern("visibility", model, {"visibility": "private"})
    assert world.readers(translation) == ONLY_ALICE
    world.govern("visibility", translation, {"visibility": "public", **EXTREMES})
    assert world.readers(translation) == EVERYBODY


def test_translation_does_not_follow_its_model_to_a_partner_again(world):
    model = train(world)
    world.govern("share", model, {"organisation": "other"})
    translation = reduce(world, model)
    world.govern("visibility", translation, {"visibility": "private"})
    assert world.readers(translation) == ONLY_ALICE


def test_ranges_are_those_of_the_example(world):
    model = train(world, "public", visibility="public", reveal=["extremes"])
    example = world.dataset({"rows.csv": b"a\n1\n"}, name="secret", visibility="private").id
    assert world.readers(reduce(world, model, example=example)) == ONLY_ALICE


def test_partner_keeps_the_translation_of_its_own_example(world):
    model = train(world, "organisation")
    world.govern("share", model, {"organisation": "other"})
    example = world.dataset({"rows.csv": b"a\n1\n"}, caller=CAROL).id
    assert world.readers(reduce(world, model, CAROL, example=example)) == {"carol"}


def partners_translation(world, shared="acme/m@1", **terms):
    """It is withheld from the model's own organisation, which can't read the partner's example."""
    model = train(world, "organisation")
    world.govern("alias", model, {"alias": "live"}, ADMIN)
    world.govern("share", shared, {"organisation": "other", **terms}, ADMIN)
    example = world.dataset({"rows.csv": b"a\n1\n"}, caller=CAROL).id
    return reduce(world, model, CAROL, example=example)


@pytest.mark.parametrize("shared", ["acme/m@1", "acme/m@live"])
@pytest.mark.parametrize(("action", "lasts"), [("unshare", None), ("share", 100)])
def test_partner_loses_its_translation_with_the_model(world, shared, action, lasts):
    translation = partners_translation(world, shared)
    world.govern("alias", train(world, "organisation"), {"alias": "live", "fewer_readers": True}, ADMIN)
    terms = {"expires": world.clock.time + lasts} if lasts else {}
    world.govern(action, shared, {"organisation": "other", **terms}, ADMIN)
    world.clock.time += 200
    assert world.readers(translation) == set()
    assert rebuilt(world).readers(translation) == set()


@pytest.mark.parametrize(("is_extended", "readers"), [(False, set()), (True, {"carol"})])
def test_partners_translation_expires_with_the_grant(world, is_extended, readers):
    translation = partners_translation(world, expires=world.clock.time + 100)
    if is_extended:
        world.govern("share", "acme/m@1", {"organisation": "other"})
    world.clock.time += 200
    assert world.readers(translation) == readers


def test_translation_that_was_shared_on_its_own_is_kept_and_listed(world):
    translation = partners_translation(world)
    world.govern("share", translation, {"organisation": "other"}, ADMIN)
    assert world.govern("unshare", "acme/m@1", {"organisation": "other"}).wider_translations == {translation: "other"}
    assert world.readers(translation) == {"carol"}


def test_translation_narrows_with_its_data(world):
    model = train(world, "public", visibility="public")
    translation = reduce(world, model)
    assert world.readers(translation) == EVERYBODY
    world.govern("visibility", "acme/data", {"visibility": "private"})
    assert (world.readers(model), world.readers(translation)) == (EVERYBODY, ONLY_ALICE)


def test_alias_gives_its_partner_no_unconfirmed_ranges(world):
    world.govern("alias", train(world, "organisation"), {"alias": "live"}, ADMIN)
    world.govern("share", "acme/m@live", {"organisation": "other"}, ADMIN)
    successor = train(world, "organisation")
    translation = reduce(world, successor)
    with pytest.raises(Conflict, match="would lose it"):
        world.govern("alias", successor, {"alias": "live"}, ADMIN)
    assert world.readers(translation) == ACME


def test_copy_of_the_translation_needs_a_confirmation(world):
    reduce(world, train(world))
    assert world.readers(world.imported(GRAPH, visibility="public").id) == ONLY_ALICE


@pytest.mark.parametrize(
    ("trained", "reduced"),
    [({}, {"dtype": "float16"}), ({}, {"metadata": {"calibrated": "no"}}), (EXTREMES, {})],
    ids=["float16", "not calibrated", "confirmed for the model"],
)
def test_other_reductions_follow_their_model(world, trained, reduced):
    assert world.readers(reduce(world, train(world, visibility="public", **trained), **reduced)) == EVERYBODY
