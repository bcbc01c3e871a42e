"""Where features meet: translations and their models, versions and their names, recalls and their descendants."""

from contextlib import closing

import pytest

from harness.worlds.world import ALICE, BOB, CAROL, Files, World, listed_for, rebuilt
from polyshare.core.domain.assets import ANONYMOUS
from polyshare.errors import Conflict, Forbidden, NotFound
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.tables import files
from polyshare.registry.operations.journal.changes import ErasureBegun
from polyshare.registry.operations.reading.status import status
from polyshare.registry.ports import Bucket

pytestmark = pytest.mark.in_ci("sqlite")


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)])
def world(request):
    database = "sqlite://"
    if request.param == "postgresql":
        database = request.getfixturevalue("postgres").make_database(template="migrated")
    world = World(settings={"database": database})
    with closing(world.catalogue):
        yield world


def trained(world, dataset=None, caller=ALICE, **more):
    model = world.model(dataset or world.dataset().id, caller, parameters={"framework": "scikit-learn"}, **more).id
    world.settle()
    return model, status(world.ports, caller, model).translation


def test_translation_that_was_published_on_its_own_stays_so_and_is_named(world):
    model, translation = trained(world)
    world.govern("visibility", translation, {"visibility": "public"})
    world.govern("share", translation, {"organisation": "other"})
    narrowed = world.govern("visibility", model, {"visibility": "private"})
    assert narrowed.wider_translations == {translation: "everybody, other"}
    assert "anybody" in listed_for(world, translation) & listed_for(rebuilt(world), translation)
    for _ in range(2):
        assert world.govern("visibility", translation, {"visibility": "private"}).follows == model
    assert listed_for(world, translation) == {"alice", "carol"}
    world.govern("visibility", model, {"visibility": "public"})
    assert "anybody" in listed_for(world, translation) & listed_for(rebuilt(world), translation)


def test_colleague_loses_their_translation_with_the_model(world):
    model, _ = trained(world, translate=False)
    translation = world.post("translate", "/", {"model": model}, BOB).id
    world.settle()
    world.govern("visibility", model, {"visibility": "private"})
    assert listed_for(world, translation) == {"alice"}
    with pytest.raises(NotFound):
        world.govern("visibility", translation, {"visibility": "public"}, BOB)
    world.govern("revoke", translation, {"reason": "the model's owner governs it"})


def test_partner_translates_without_gaining_rights_or_replacing_the_owners_translation(world):
    model, own = trained(world, visibility="private")
    world.govern("share", model, {"organisation": "other"})
    assert world.post("translate", "/", {"model": model}, CAROL).id == own
    theirs = world.post("translate", "/", {"model": model, "opset": 15}, CAROL).id
    world.settle()
    assert [status(world.ports, one, model).translation for one in (ALICE, CAROL)] == [own, theirs]
    assert world.get("fetch_asset", f"/{theirs}", CAROL).request.request["inputs"].keys() == {"model"}
    world.govern("share", model, {"organisation": "third"})
    assert (listed_for(world, own), listed_for(world, theirs)) == ({"alice", "carol", "dave"}, {"alice", "carol"})
    with pytest.raises(Forbidden):
        world.govern("visibility", theirs, {"visibility": "public"}, CAROL)
    world.govern("visibility", model, {"visibility": "organisation"})
    late = world.post("translate", "/", {"model": model, "opset": 16}, CAROL).id
    world.govern("unshare", model, {"organisation": "other"})
    world.settle()
    assert "can no longer read" in status(world.ports, ALICE, late).reason
    assert "carol" not in listed_for(world, theirs)


@pytest.mark.in_ci("sqlite", "postgresql")
def test_erasure_deletes_finished_and_queued_translations(world):
    dataset = world.dataset().id
    before = list(world.store.list(Bucket.BLOBS))
    model, finished = trained(world, dataset, name="secret", visibility="public")
    queued = world.post("translate", "/", {"model": model, "opset": 15}).id
    found = world.govern("erase", model, {"confirm": model})
    assert {one.id: one.erased for one in found.descendants} == {finished: True, queued: True}
    assert not status(world.ports, ALICE, model).erasure_complete
    world.settle()
    assert list(world.store.list(Bucket.BLOBS)) == before
    assert [one.name for one in world.get("catalogue", f"/{finished}/lineage", ANONYMOUS).assets] == [None] * 3
    world.clock.time += 86_400
    world.settle(sweeps=1)
    assert status(world.ports, ALICE, model).erasure_complete


def test_sweep_erases_the_translation_after_an_interrupted_erasure(world):
    model, translation = trained(world)
    with world.catalogue.transaction() as connection:
        ErasureBegun(at=world.clock.now(), time=world.clock.now()).apply(connection, get_asset(connection, model))
    assert status(world.ports, ALICE, translation).erased
    world.sweep()
    assert world.rows(files.select().where(files.c.asset == translation)) == []


@pytest.mark.parametrize(
    ("first", "wanted", "second"),
    [("private", None, "private"), ("public", None, "organisation"), ("private", "public", "public")],
)
def test_visibility_of_a_new_version(world, first, wanted, second):
    world.dataset(name="mine", visibility=first)
    assert status(world.ports, ALICE, world.dataset(name="mine", visibility=wanted).id).visibility == second


def test_neither_an_erased_version_nor_a_colleagues_widens_the_default(world):
    world.dataset(name="mine", visibility="private")
    wider = world.dataset({"later.csv": b"5,6\n"}, name="mine", visibility="organisation").id
    world.govern("erase", wider, {"confirm": wider})
    for caller, visibility in ((ALICE, "organisation"), (ALICE, "private"), (BOB, "organisation")):
        world.dataset(caller=caller, name="ours", visibility=visibility)
    assert {status(world.ports, ALICE, world.dataset(name=name).id).visibility for name in ("mine", "ours")} == {
        "private"
    }


def test_erased_model_is_revoked_in_its_own_contract_and_its_translations(world):
    model, translation = trained(world)
    world.govern("erase", model, {"confirm": model})
    world.govern("revoke", model, {"reason": "backdoor"})
    world.govern("revoke", translation, {"reason": "as its model"})
    rebuilt(world).settle(sweeps=1)
    assert all(world.get("prove", f"/{one}").revocation for one in (model, translation))


def test_only_readers_of_a_name_add_versions_even_if_their_upload_began_earlier(world):
    theirs = Files({"theirs.csv": b"6,6\n"})
    begun = world.post("register_dataset", "/", {"name": "mine", "files": theirs.listed()}, BOB)
    mine = world.dataset(name="mine", visibility="private").id
    world.upload("register_dataset", begun, theirs, BOB)
    with pytest.raises(Conflict, match="is taken"):
        world.post("register_dataset", f"/{begun.id}/confirm", {}, BOB)
    with pytest.raises(Conflict, match="is taken"):
        world.dataset(caller=BOB, name="mine")
    assert status(world.ports, ALICE, "acme/mine").id == mine
    world.govern("visibility", mine, {"visibility": "organisation"})
    assert world.dataset(caller=BOB, name="mine").version == 2


@pytest.mark.in_ci("sqlite", "postgresql")
def test_recall_of_a_poisoned_dataset(world):
    dataset = world.dataset(name="rows").id
    world.govern("share", dataset, {"organisation": "other"})
    model, translation = trained(world, dataset, name="model")
    colleagues, _ = trained(world, dataset, BOB, translate=False)
    partners, _ = trained(world, dataset, CAROL, name="secret", translate=False)
    tuned, _ = trained(world, inputs={"base": colleagues}, translate=False)
    clean, _ = trained(world, name="model", translate=False)
    for asset, alias, caller in (
        (model, "live", ALICE),
        (model, "moved", ALICE),
        (clean, "moved", ALICE),
        (partners, "x", CAROL),
    ):
        world.govern("alias", asset, {"alias": alias}, caller)

    found = world.get("govern", f"/{dataset}/impact")
    expected = {model: True, translation: True, colleagues: False, tuned: True}
    assert {one.id: one.governable for one in found.descendants if not one.revoked} == expected
    assert (found.unlisted, found.aliases, found.fetched_by) == (1, ["acme/model@live"], ["acme", "other"])

    world.govern("revoke", dataset, {"reason": "poisoned"})
    found = world.govern("revoke", dataset, {"reason": "made from poisoned rows", "descendants": True})
    assert {one.id: one.revoked for one in found.descendants} == expected
    theirs = status(world.ports, CAROL, partners)
    assert (theirs.revoked, theirs.sources_revoked) == (False, True)
