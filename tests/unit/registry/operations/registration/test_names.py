"""Asset names: each belongs to one kind and refers to the newest usable version or, with an alias, to a fixed one."""

from __future__ import annotations

import pytest

from harness.worlds.world import ADMIN, ALICE, World
from polyshare.errors import Conflict, Erased, Invalid, NotFound
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket


def version(world: World, reference: str) -> int | None:
    return status(world.ports, ALICE, reference).version


def alias_history(world: World, reference: str) -> list[tuple[str, int, bool]]:
    return [(m.alias, m.version, m.removed) for m in world.get("govern", f"/{reference}/aliases").moves]


def test_reference_as_long_as_an_id_is_still_a_name(world: World) -> None:
    name = "acme/" + "a" * 31
    world.dataset(name=name)
    assert version(world, name) == 1


def test_a_name_belongs_to_one_kind(world: World) -> None:
    digits = world.dataset(name="digits")
    with pytest.raises(Conflict, match="acme/digits is the name of a dataset: give this model another name"):
        world.model(digits.id, name="digits")
    with pytest.raises(Conflict, match="is the name of a dataset"):
        world.imported(name="digits")
    assert world.dataset({"b.csv": b"2"}, name="digits").version == 2


def test_model_versions_can_be_trained_or_imported(world: World) -> None:
    digits = world.dataset(name="digits")
    assert world.imported(name="forest").version == 1
    assert world.model(digits.id, name="forest").version == 2


def test_dropped_dataset_with_the_name_of_a_model_is_refused(world: World) -> None:
    world.imported(name="forest")
    world.drop("acme/forest/", {"a.csv": b"1"})
    world.settle(sweeps=1)
    assert b"is the name of a model" in world.store.get(Bucket.INBOX, "acme/forest/polyshare.status.json")


def test_name_refers_to_the_newest_usable_version(world: World) -> None:
    digits = world.dataset(name="digits")
    world.model(digits.id, name="forest", translate=False)
    assert version(world, "acme/forest") == 1  # the only version
    world.settle(sweeps=1)
    world.model(digits.id, name="forest", parameters={"fail": "out of memory"}, translate=False)
    assert version(world, "acme/forest") == 1
    world.settle(sweeps=1)
    assert status(world.ports, ALICE, "acme/forest@2").state == "failed"
    assert version(world, "acme/forest") == 1
    third = world.model(digits.id, name="forest", translate=False)
    world.settle(sweeps=1)
    assert version(world, "acme/forest") == 3
    world.govern("revoke", third.id, {"reason": "wrong labels", "same_files": "this"})
    assert version(world, "acme/forest") == 1


def test_revocation_requires_a_version(world: World) -> None:
    for number in range(2):
        world.dataset({"a.csv": b"%d" % number}, name="digits")
    with pytest.raises(Invalid, match="acme/digits@2"):
        world.govern("revoke", "acme%2Fdigits", {"reason": "wrong"})
    for _ in range(2):
        world.govern("revoke", "acme%2Fdigits@2", {"reason": "wrong"})
    assert version(world, "acme/digits") == 1


def test_alias_moves_and_its_history_survives_rebuild_and_erasure(world: World) -> None:
    first, second = (world.dataset({"a.csv": b"%d" % number}, name="digits") for number in range(2))
    world.settle()
    world.govern("alias", first.id, {"alias": "production"})
    world.govern("alias", first.id, {"alias": "production"})
    assert version(world, "acme/digits@production") == 1
    world.govern("alias", "acme%2Fdigits@2", {"alias": "production"})
    assert version(world, "acme/digits@production") == 2
    world.govern("alias", second.id, {"alias": "candidate"})
    world.govern("unalias", "acme%2Fdigits@candidate", {})
    expected = [("candidate", 2, True), ("candidate", 2, False), ("production", 2, False), ("production", 1, False)]
    assert alias_history(world, "acme%2Fdigits") == expected
    audited = [(e.action, e.detail) for e in world.get("govern", "/audit", ADMIN).entries]
    assert audited.count(("set alias", {"alias": "production", "version": 1})) == 1
    world.govern("erase", first.id, {"confirm": first.id})
    world.lose_database()
    rebuild(world.ports)
    assert alias_history(world, "acme%2Fdigits") == expected
    assert version(world, "acme/digits@production") == 2
    with pytest.raises(NotFound):
        version(world, "acme/digits@candidate")


def test_alias_requires_a_usable_version(world: World) -> None:
    digits = world.dataset(name="digits")
    for bad in ("3", "Production", "", "a/b", "-x"):
        with pytest.raises(Invalid, match="alias"):
            world.govern("alias", digits.id, {"alias": bad})
    with pytest.raises(Invalid, match="has no name"):
        world.govern("alias", world.dataset({"b": b"2"}).id, {"alias": "production"})
    world.govern("revoke", digits.id, {"reason": "wrong"})
    with pytest.raises(Conflict, match="is revoked"):
        world.govern("alias", digits.id, {"alias": "production"})
    erased = world.dataset({"c": b"3"}, name="digits")
    world.govern("erase", erased.id, {"confirm": erased.id})
    with pytest.raises(Erased):
        world.govern("alias", erased.id, {"alias": "production"})
