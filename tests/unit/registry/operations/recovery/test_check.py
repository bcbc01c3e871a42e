"""`check` finds each kind of damage, and registering the files again repairs blobs."""

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, BOB, CAROL, Files, World
from polyshare.core.api import Uploading
from polyshare.core.disk import folder
from polyshare.core.disk.progress import Silent
from polyshare.registry.catalogue.tables import assets, files, stages
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket

LARGE = bytes(range(256)) * 66_000  # two parts
CONTENTS = {"a.csv": b"1,2\n", "b.csv": b"3,4\n"}


@pytest.fixture
def world(tmp_path):
    return World(seed="check", settings={"database": f"sqlite:///{tmp_path}/catalogue.sqlite"})  # for threads


def damage(world):
    return [str(one) for one in check_registry(world.ports, CheckTally(), Silent())]


def key_of(world, asset, path):
    return world.rows(sa.select(files.c.key).where(files.c.asset == asset.id, files.c.path == path))[0].key


def last_stage(world, asset):
    return world.rows(sa.select(stages.c.stage).where(stages.c.asset == asset.id).order_by(stages.c.row))[-1].stage


def change(world, statement):
    with world.catalogue.transaction() as connection:
        connection.execute(statement)


def delete(store, key):
    store.delete(Bucket.BLOBS, [key])


def truncate(store, key):
    store.put(Bucket.BLOBS, key, store.get(Bucket.BLOBS, key)[:-1])


def overwrite(store, key):
    store.put(Bucket.BLOBS, key, b"!" + store.get(Bucket.BLOBS, key)[1:])


def rot(store, key):
    """The store's notes on the object stay."""
    stored = store._objects[Bucket.BLOBS, key]
    stored.data = b"!" + stored.data[1:]


def test_registry_with_every_kind_of_asset_is_intact(database):
    world = World(settings={"database": database})
    dataset = world.dataset(CONTENTS, name="rows", visibility="private")
    world.model(dataset.id, name="trained", source={"train.py": b"pass"})
    erased = world.imported(name="erased")
    world.settle()
    world.govern("revoke", dataset.id, {"reason": "wrong labels"})
    world.govern("erase", erased.id, {"confirm": erased.id}, ADMIN)
    world.post("register_dataset", "/", {"files": Files({"never.csv": b"sent"}).listed()})
    world.dataset({"new.csv": b"not on the ledger yet"})
    assert damage(world) == []
    world.settle(sweeps=1)
    checked = CheckTally()
    assert check_registry(world.ports, checked, Silent()) == []
    assert checked.assets == len(world.rows(sa.select(assets).where(assets.c.record.is_not(None)))) >= 4


@pytest.mark.in_ci("small", "large-rot")
@pytest.mark.slow
@pytest.mark.parametrize("is_checked", [True, False])
@pytest.mark.parametrize("harm", [delete, truncate, overwrite, rot])
@pytest.mark.parametrize("content", [b"1,2\n", LARGE], ids=["small", "large"])
def test_same_files_repair_every_asset_that_has_them(world, content, harm, is_checked):
    contents = {"a.bin": content, "b.csv": b"3,4\n"}
    first, _ = world.dataset(contents, name="rows"), world.dataset(contents, name="rows")
    world.settle()
    damaged = key_of(world, first, "a.bin")
    harm(world.store, damaged)
    if is_checked:
        assert [line.split(" ")[:2] for line in damage(world)] == [["acme/rows@1:", "a.bin"], ["acme/rows@2:", "a.bin"]]
    answer = world.post("register_dataset", "/", {"files": Files(contents).listed()}, key="again")
    assert isinstance(answer, Uploading)
    assert answer.missing == ["a.bin"]
    donor = world.dataset(contents, key="again")
    world.settle()
    assert last_stage(world, first) == "repaired"
    assert world.store.head(Bucket.BLOBS, damaged) is None
    world.govern("erase", donor.id, {"confirm": donor.id}, ADMIN)
    assert damage(world) == []
    world.lose_database()
    rebuild(world.ports)
    assert world.store.get(Bucket.BLOBS, key_of(world, first, "a.bin")) == content


@pytest.mark.parametrize("harm", [delete, overwrite])
def test_list_of_parts_is_checked_and_repaired(world, harm):
    asset = world.dataset({"a.bin": LARGE}, name="rows")
    harm(world.store, key_of(world, asset, "a.bin") + ".parts")
    (found,) = damage(world)
    assert found.endswith("list of its parts")
    world.dataset({"a.bin": LARGE})
    assert damage(world) == []


def test_false_claims_of_a_registrant_are_no_damage(world):
    """Else any publisher could stop all backups and restores."""
    large = Files({"a.bin": LARGE})
    listed = [{**file, "digest": "sha256:" + "0" * 64} for file in large.listed()]
    world.register("register_dataset", "/", {"files": listed, "metadata": {"signature": "forged"}}, large)
    world.settle()
    assert damage(world) == []


def test_pack_is_checked_and_repaired(world, tmp_path):
    (tmp_path / "rows").mkdir()
    for number in range(120):
        (tmp_path / f"rows/{number}.txt").write_text(f"file {number}")
    sources = folder.pack(folder.hash_sources(tmp_path / "rows", Silent()))
    body = {"files": folder.manifest_of(sources).to_json(), "name": "packed"}
    packed = Files({source.path: source.read() for source in sources})
    asset = world.register("register_dataset", "/", body, packed)
    assert damage(world) == []
    rot(world.store, key_of(world, asset, "polyshare.packs/000000.tar"))
    assert damage(world) == ["acme/packed@1: polyshare.packs/000000.tar does not match its digest"]
    world.register("register_dataset", "/", body, packed)
    assert damage(world) == []


def test_repair_stays_within_the_organisation(database):
    world = World(settings={"database": database})
    asset = world.dataset(CONTENTS, name="rows", visibility="private")
    delete(world.store, key_of(world, asset, "a.csv"))
    assert damage(world) == ["acme/rows@1: a.csv is missing"]
    world.dataset(CONTENTS, CAROL)
    assert damage(world) == ["acme/rows@1: a.csv is missing"]
    world.dataset(CONTENTS, BOB, inline=True)
    assert damage(world) == []


def test_blob_that_is_back_loses_its_mark(world):
    asset = world.dataset(CONTENTS)
    key = key_of(world, asset, "a.csv")
    delete(world.store, key)
    assert damage(world)
    assert last_stage(world, asset) == "damaged"
    world.store.put(Bucket.BLOBS, key, CONTENTS["a.csv"])
    assert damage(world) == []
    assert last_stage(world, asset) != "damaged"


def test_damage_of_the_journal_is_found(world):
    lost, garbled, shortened = (world.dataset(CONTENTS, name=name) for name in ("lost", "garbled", "shortened"))
    world.govern("visibility", shortened.id, {"visibility": "private"})
    world.store.delete(Bucket.JOURNAL, [f"{lost.id}/registration"])
    world.store.put(Bucket.JOURNAL, f"{garbled.id}/registration", b"{")
    world.store.delete(Bucket.JOURNAL, world.store.all_keys(Bucket.JOURNAL, f"{shortened.id}/change-"))
    assert damage(world) == [
        "acme/lost@1: the journal lacks it",
        "acme/garbled@1: its journal can't be read",
        "acme/shortened@1: the journal lacks 1 of its 1 changes",
    ]


def test_differences_from_the_ledger_are_found(world):
    names = "renamed", "unrevoked", "deleted", "cut"
    renamed, unrevoked, deleted, cut = (world.dataset(CONTENTS, name=name) for name in names)
    world.settle()
    world.govern("revoke", unrevoked.id, {"reason": "wrong labels"})
    world.settle()
    invented = world.dataset(CONTENTS, name="invented", allow_revoked=True)
    change(world, assets.update().where(assets.c.id == renamed.id).values(name="other"))
    change(world, assets.update().where(assets.c.id == unrevoked.id).values(revoked=None, revocation_anchored=None))
    change(world, assets.delete().where(assets.c.id == deleted.id))
    change(world, files.delete().where(files.c.asset == cut.id, files.c.path == "a.csv"))
    change(world, assets.update().where(assets.c.id == invented.id).values(anchored=1.0))
    assert damage(world) == [
        "acme/other@1: these fields differ from the sealed metadata: name",
        "acme/unrevoked@1: it is revoked on the ledger, but not in the catalogue",
        "acme/cut@1: the journal and the catalogue differ",
        "acme/cut@1: the document is malformed: the document's file list does not hash to its content root",
        "acme/invented@1: the ledger lacks its record",
        "the ledger: 1 of its 4 records belong to no known asset",
    ]


@pytest.mark.parametrize("steps", range(1, 7))
def test_interrupted_check_continues_and_forgets_nothing(world, steps):
    first, _, last = (world.dataset({"a.csv": b"%d" % number}, name="rows") for number in range(3))
    delete(world.store, key_of(world, first, "a.csv"))
    world.store.delete(Bucket.JOURNAL, [f"{first.id}/registration", f"{last.id}/registration"])
    checked = CheckTally()

    def interrupt():
        if checked.objects + checked.assets == steps:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        check_registry(world.ports, checked, Silent(), interrupt)
    assert [str(one) for one in check_registry(world.ports, checked, Silent())] == damage(world) != []
    assert (checked.objects, checked.assets) == (3, 3)
