"""A revocation, an erasure or a narrower visibility concerns files, whichever versions have them."""

import pytest

from harness.clients.page_requests import get, send
from harness.worlds.http_world import HttpWorld
from harness.worlds.packed import SMALL, Packed
from harness.worlds.world import ADMIN, ALICE, BOB, rebuilt
from polyshare.errors import Conflict

MARKED, OTHER = {"rows.csv": b"marked\n"}, {"rows.csv": b"other\n"}


def status(world, ref, caller=ALICE):
    return world.get("query_status", "/" + ref.replace("/", "%2F"), caller)


def three_versions(world):
    """The first and the last have the same files."""
    return [world.dataset(files, name="d").id for files in (MARKED, OTHER, MARKED)]


WITHDRAWALS = {
    "revoke": (lambda asset: {"reason": "poisoned"}, lambda found: found.revoked),
    "erase": (lambda asset: {"confirm": asset}, lambda found: found.erased),
    "visibility": (lambda asset: {"visibility": "private"}, lambda found: found.visibility == "private"),
}


@pytest.mark.parametrize("action", WITHDRAWALS)
@pytest.mark.parametrize(("choice", "expected"), [("all", [True, False, True]), ("this", [False, False, True])])
def test_the_user_chooses_among_the_versions_with_the_same_files(world, action, choice, expected):
    versions, (body, is_withdrawn) = three_versions(world), WITHDRAWALS[action]
    with pytest.raises(Conflict, match="the files of acme/d@3 are also those of acme/d@1"):
        world.govern(action, versions[2], body(versions[2]))
    assert not any(is_withdrawn(status(world, version)) for version in versions)
    world.govern(action, versions[2], body(versions[2]) | {"same_files": choice})
    world.settle()
    assert [bool(is_withdrawn(status(rebuilt(world), version))) for version in versions] == expected


@pytest.mark.parametrize("action", WITHDRAWALS)
def test_other_files_and_other_names_need_no_choice(world, action):
    versions, (body, is_withdrawn) = three_versions(world), WITHDRAWALS[action]
    elsewhere = world.dataset(OTHER, name="elsewhere").id
    world.govern(action, versions[1], body(versions[1]))
    assert [one for one in (*versions, elsewhere) if is_withdrawn(status(world, one))] == [versions[1]]


def test_a_colleagues_version_is_listed_and_kept(world):
    theirs, mine = (world.dataset(MARKED, caller, name="d").id for caller in (BOB, ALICE))
    found = world.govern("erase", mine, {"confirm": mine, "same_files": "all"})
    assert [(one.id, one.governable, one.erased) for one in found.versions] == [(theirs, False, False)]


def test_descendants_of_both_versions_are_taken_but_not_a_training_on_other_data(world):
    versions = three_versions(world)
    models = [world.model(version, name="m", translate=False).id for version in versions]
    world.settle()
    world.govern("erase", versions[2], {"confirm": versions[2], "descendants": True})
    assert [status(world, model).erased for model in models] == [True, False, True]


def test_a_plain_name_narrows_all_versions_but_widens_only_one(world):
    versions = three_versions(world)
    world.govern("alias", versions[1], {"alias": "live"})
    with pytest.raises(Conflict, match="followers of acme/d@live would lose access"):
        world.govern("visibility", "acme%2Fd", {"visibility": "private"})
    narrowed = world.govern("visibility", "acme%2Fd", {"visibility": "private", "fewer_readers": True})
    assert narrowed.versions == ["acme/d@1", "acme/d@2"]
    assert [world.readers(version) for version in versions] == [{"alice"}] * 3
    world.govern("visibility", "acme%2Fd", {"visibility": "organisation"})
    assert ["bob" in world.readers(version) for version in versions] == [False, False, True]


@pytest.mark.parametrize("name", ["d", "renamed", None])
def test_revoked_files_are_registered_again_only_on_request(world, name):
    world.govern("revoke", world.dataset(MARKED, name="d").id, {"reason": "poisoned"})
    with pytest.raises(Conflict, match=r"files of acme/d@1, which is revoked \(poisoned\).*--allow-revoked"):
        world.dataset(MARKED, BOB, name=name)
    assert world.dataset(MARKED | {"more.csv": b"1\n"}, name=name)
    assert world.dataset(MARKED, name=name, allow_revoked=True)
    if name:
        assert world.dataset(MARKED, name=name), "a usable version of this name has these files now"


def test_revoked_files_are_recognised_in_packs(world, tmp_path):
    world.govern("revoke", Packed(tmp_path, SMALL).register(world, name="d").id, {"reason": "poisoned"})
    with pytest.raises(Conflict, match="which is revoked"):
        Packed(tmp_path, SMALL).register(world, name="d")


def test_a_revocation_that_the_caller_cannot_read_is_not_revealed(world):
    world.govern("revoke", world.dataset(MARKED, name="d", visibility="private").id, {"reason": "poisoned"})
    assert world.dataset(MARKED, BOB, name="own")
    with pytest.raises(Conflict, match="which is revoked"):
        world.dataset(MARKED, ADMIN, name="of-admin")


def test_the_inbox_refuses_files_that_were_revoked_at_another_door(world):
    world.sweep()
    world.govern("revoke", world.dataset(MARKED, name="d").id, {"reason": "poisoned"})
    world.clock.time += 2
    world.drop("acme/d/", MARKED)
    world.settle(sweeps=2)
    assert (status(world, "acme/d").version, status(world, "acme/d").revoked) == (1, True)


@pytest.mark.parametrize(("action", "form"), [("revoke", {"reason": "x"}), ("visibility", {"visibility": "private"})])
def test_the_page_offers_the_choice(tmp_path, action, form):
    http = HttpWorld(tmp_path)
    versions = three_versions(http.world)
    shown = get(http, f"/assets/{versions[2]}", query={"tab": "settings"})
    if action == "revoke":
        shown = get(http, f"/assets/{versions[2]}/impact")
    assert "The same files are in acme/d@1" in shown.body.decode()
    assert send(http, f"/assets/{versions[2]}/{action}", same_files="all", **form).status == 303
    assert WITHDRAWALS[action][1](status(http.world, versions[0]))
