"""The erasure of one customer's files from all versions of a name, and the scores that an alias's history keeps."""

import pytest

from harness.worlds.packed import SMALL, Packed
from harness.worlds.retrained import NAME, night, prepare
from harness.worlds.world import ADMIN, ALICE, READER, rebuilt
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Conflict, Invalid, NotFound

BOTH = {"meier/rows.csv": b"1\n", "olsen/rows.csv": b"2\n"}
OLSEN = {"olsen/rows.csv": b"2\n"}
AUDITOR = Caller("aud", {"acme": Role.READER}, audits=frozenset({"acme"}))


def erase(world, confirm, *paths, ref="acme%2Fd", caller=ALICE, **more):
    return world.govern("erase", ref, {"confirm": confirm, "containing": paths, **more}, caller)


def erased(world, assets):
    return [world.get("query_status", f"/{asset}").erased for asset in assets]


@pytest.mark.parametrize("path", ["meier", "./meier/", "meier/rows.csv", "m*/rows.csv"])
def test_all_versions_with_a_path_are_erased_once_a_later_one_keeps_the_rest(world, path):
    versions = [world.dataset(files, name="d").id for files in (OLSEN, BOTH, BOTH | {"meier/rows.csv": b"3\n"})]
    with pytest.raises(Conflict, match="first register a version without those paths"):
        erase(world, versions[2], path)
    versions.append(world.dataset(OLSEN, name="d").id)
    found = world.get("govern", f"/acme%2Fd/impact?containing={path}&containing=meier")
    assert (found.id, [one.id for one in found.versions]) == (versions[2], [versions[1]])
    assert not any(erased(world, versions))
    erase(world, found.id, path)
    assert erased(rebuilt(world), versions) == [False, True, True, False]


def test_a_later_version_must_have_the_other_customers(world):
    versions = [world.dataset(files, name="d").id for files in (BOTH | {"ito/rows.csv": b"3"}, OLSEN)]
    with pytest.raises(Conflict, match="other files of acme/d@1: ito/rows"):
        erase(world, versions[0], "meier")
    erase(world, versions[0], "meier", "ito")
    assert erased(world, versions) == [True, False]


def test_a_revoked_version_does_not_keep_the_rest(world):
    first, second = (world.dataset(files, name="d").id for files in (BOTH, OLSEN))
    world.govern("revoke", second, {"reason": "truncated"})
    with pytest.raises(Conflict, match="no later version"):
        erase(world, first, "meier")


def test_wrong_paths_and_references_erase_nothing(world):
    versions = [world.dataset(files, name="d").id for files in (BOTH, OLSEN)]
    with pytest.raises(NotFound, match="contains 'meie'"):
        erase(world, versions[0], "meier", "meie")
    with pytest.raises(Invalid, match="is a single version"):
        erase(world, versions[0], "meier", ref="acme%2Fd@1")
    with pytest.raises(Invalid, match="set confirm"):
        erase(world, versions[1], "meier")
    assert not any(erased(world, versions))


def test_paths_are_found_in_packs(world, tmp_path):
    first, *others = SMALL
    packed = Packed(tmp_path, SMALL).register(world, name="d")
    versions = [packed.id, world.dataset({path: SMALL[path] for path in others}, name="d").id]
    erase(world, versions[0], first)
    assert erased(world, versions) == [True, False]


def scores_of_last_move(world, caller):
    return world.get("govern", f"/{NAME}/aliases", caller).moves[0].scores


@pytest.mark.parametrize("removes_at_once", [False, True])
def test_a_move_keeps_its_scores_for_admins_and_auditors_until_they_are_removed(world, removes_at_once):
    prepare(world)
    assert night(world).outcome == "promoted"
    (earned,) = scores_of_last_move(world, ADMIN)
    assert (earned.dataset, earned.scores["f1"] > 0.9) == ("acme/march@1", True)
    holdout = world.get("query_status", "/acme%2Fmarch@1", ADMIN).id
    body = {"confirm": holdout, "descendants": True}
    if not removes_at_once:
        world.govern("erase", holdout, body, ADMIN)
        assert scores_of_last_move(rebuilt(world), AUDITOR) == [earned]
        assert not scores_of_last_move(world, READER)
    world.govern("erase", holdout, body | {"remove_scores": True}, ADMIN)
    assert not scores_of_last_move(world, ADMIN)
    assert not scores_of_last_move(rebuilt(world), ADMIN)
