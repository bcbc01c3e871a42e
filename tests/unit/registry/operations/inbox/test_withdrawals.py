"""The inbox doesn't undo what a person withdrew, and a return to earlier files is a new version."""

import json

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, World, rebuilt
from polyshare.registry.catalogue.tables import assets, audit
from polyshare.registry.operations.inbox.privacy import readable_sources
from polyshare.registry.operations.inbox.sources import SINCE
from polyshare.registry.ports import Bucket

PUBLIC = {"dataset.json": b'{"visibility": "public"}'}
PRIVATE = {"dataset.json": b'{"visibility": "private"}'}
PLAIN = {"dataset.json": b"{}"}
SUCCESS = {"_SUCCESS": b""}
DATED = {"dataset.json": b'{"visibility": "public", "metadata": {"night": 2}}'}


@pytest.fixture
def world():
    world = World()
    world.sweep()
    return world


def upload(world, data, marker):
    for contents in ({"a.csv": data}, marker):
        world.clock.time += 2
        world.drop("acme/d/", contents, None)


def status(world):
    world.settle(sweeps=2)
    return json.loads(world.store.get(Bucket.INBOX, "acme/d/polyshare.status.json"))


def drop(world, data, marker):
    upload(world, data, marker)
    return status(world)


def set_visibility(world, dropped, visibility):
    return world.govern("visibility", dropped["id"], {"visibility": visibility}, ADMIN)


def visibilities(world):
    return [row.visibility for row in world.rows(sa.select(assets).order_by(assets.c.version)) if row.version]


def empty_audit_log(world):
    with world.catalogue.transaction() as connection:
        connection.execute(audit.delete())


@pytest.mark.parametrize("meanwhile", [status, rebuilt, empty_audit_log])
@pytest.mark.parametrize("marker", [SUCCESS, PUBLIC, DATED])
def test_a_narrowed_dataset_stays_narrow_until_a_person_publishes_it(world, marker, meanwhile):
    set_visibility(world, drop(world, b"1", PUBLIC), "organisation")
    meanwhile(world)
    drop(world, b"2", marker)
    third = drop(world, b"3", marker)
    assert visibilities(world) == ["organisation"] * 3
    assert "d@1 was set to organisation" in third["notice"]
    set_visibility(world, third, "public")
    assert "notice" not in drop(world, b"4", marker)
    assert visibilities(world)[3] == "public"


def test_without_a_withdrawal_the_marker_decides(world):
    for number, marker in enumerate((PLAIN, PUBLIC, PLAIN, PUBLIC)):
        drop(world, b"%d" % number, marker)
    assert visibilities(world) == ["organisation", "public"] * 2


@pytest.mark.parametrize("meanwhile", [status, rebuilt])
@pytest.mark.parametrize("marker", [SUCCESS, PLAIN, PUBLIC, PRIVATE])
def test_uploads_to_a_private_dataset_make_private_versions_for_the_admins(world, marker, meanwhile):
    first = drop(world, b"1", PUBLIC)
    set_visibility(world, first, "private")
    meanwhile(world)
    second = drop(world, b"2", marker)
    assert "d@1 is private" in second["notice"]
    assert world.readers(first["id"]) == world.readers(second["id"]) == {ADMIN.subject}
    assert readable_sources(world.ports) == {"acme": []}
    set_visibility(world, second, "organisation")
    assert readable_sources(world.ports) == {}
    drop(world, b"3", PLAIN)
    assert visibilities(world) == ["private", "organisation", "organisation"]


def test_an_upload_alone_makes_no_private_dataset(world):
    assert "an upload can't make acme/d private" in drop(world, b"1", PRIVATE)["reason"]


@pytest.mark.parametrize("erased", [1, 2])
def test_erasing_private_versions_does_not_publish_the_next(world, erased):
    first = drop(world, b"1", PUBLIC)
    set_visibility(world, first, "private")
    for version in [first, drop(world, b"2", PUBLIC)][:erased]:
        world.govern("erase", version["id"], {"confirm": version["id"]}, ADMIN)
    assert world.readers(drop(world, b"3", PUBLIC)["id"]) == {ADMIN.subject}


@pytest.mark.parametrize("visibility", ["private", "organisation"])
def test_a_version_from_elsewhere_does_not_publish_the_files_of_a_private_folder(world, visibility):
    set_visibility(world, drop(world, b"1", PLAIN), "private")
    world.dataset(caller=ADMIN, name="d", visibility=visibility)
    assert world.readers(drop(world, b"2", PUBLIC)["id"]) == {ADMIN.subject}
    assert readable_sources(world.ports) == {"acme": []}


def test_an_admin_trains_on_a_private_dataset_but_a_colleagues_queued_training_fails(database):
    world = World(settings={"database": database})
    world.sweep()
    dataset = drop(world, b"1", PLAIN)
    colleagues = world.model(dataset["id"])
    set_visibility(world, dataset, "private")
    admins = world.model(dataset["id"], ADMIN)
    world.settle(sweeps=2)
    assert world.row(assets, admins.id).state == "trained"
    assert "can no longer read" in world.row(assets, colleagues.id).reason


def test_only_the_other_sources_stay_readable(database):
    world = World(settings={"database": database})
    world.sweep()
    world.drop("acme/open/", {"a.csv": b"1"})
    world.drop("other/d/", {"a.csv": b"1"})
    set_visibility(world, drop(world, b"1", PLAIN), "private")
    assert readable_sources(world.ports) == {"acme": ["acme/open/"]}


@pytest.mark.parametrize(
    ("settings", "warning"),
    [({"inbox_role": "arn:aws:iam::0:role/inbox"}, "until they expire"), ({"inbox_url": "gs://in"}, "the operator")],
)
def test_the_answer_names_the_keys_that_the_registry_cannot_change(settings, warning):
    world = World(settings=settings)
    world.sweep()
    dataset = drop(world, b"1", PLAIN)
    (found,) = set_visibility(world, dataset, "private").warnings
    assert warning in found
    assert not set_visibility(world, dataset, "organisation").warnings


def test_a_narrowed_version_from_elsewhere_counts_too(world):
    drop(world, b"1", PUBLIC)
    set_visibility(world, {"id": world.dataset(name="d", visibility="public").id}, "organisation")
    assert "d@2" in drop(world, b"2", SUCCESS)["notice"]


def test_a_withdrawal_reaches_a_running_ingest(world):
    first = drop(world, b"1", PUBLIC)
    upload(world, b"2", SUCCESS)
    world.sweep()
    set_visibility(world, first, "organisation")
    assert "notice" in status(world)
    rebuilt(world)
    assert visibilities(world) == ["organisation"] * 2


def test_a_return_to_withdrawn_files_does_not_publish_them(database):
    world = World(settings={"database": database})
    world.sweep()
    first = drop(world, b"1", PUBLIC)
    drop(world, b"2", PUBLIC)
    set_visibility(world, first, "organisation")
    drop(world, b"1", SUCCESS)
    assert visibilities(world) == ["organisation", "public", "organisation"]


@pytest.mark.parametrize("marker", [SUCCESS, PUBLIC])
@pytest.mark.parametrize(("action", "next_version"), [("revoke", "public"), ("erase", "organisation")])
def test_revoked_or_erased_files_are_refused(world, marker, action, next_version):
    first = drop(world, b"1", PUBLIC)["id"]
    world.govern(action, first, {"reason": "wrong"} if action == "revoke" else {"confirm": first}, ADMIN)
    assert f"were {action}d" in drop(world, b"1", marker)["reason"]
    assert drop(world, b"2", PUBLIC)["version"] == 2
    assert visibilities(world)[1] == next_version


def test_revoked_files_can_be_registered_again_with_another_dataset_json(world):
    world.govern("revoke", drop(world, b"1", PLAIN)["id"], {"reason": "wrong"}, ADMIN)
    assert [drop(world, b"1", marker)["version"] for marker in (DATED, SUCCESS)] == [2, 3]


def test_the_status_shows_a_revocation(world):
    world.govern("revoke", drop(world, b"1", PLAIN)["id"], {"reason": "wrong"}, ADMIN)
    assert status(world)["revoked"]


@pytest.mark.parametrize("marker", [SUCCESS, PLAIN])
def test_a_return_to_earlier_files_is_one_new_version(world, marker):
    assert [drop(world, data, marker)["version"] for data in (b"1", b"1", b"2", b"1", b"1")] == [1, 1, 2, 3, 3]
    rebuilt(world)
    assert (status(world)["version"], len(visibilities(world))) == (3, 3)


def test_a_marker_replaces_a_version_from_elsewhere_only_if_it_is_later(world):
    drop(world, b"1", PLAIN)
    drop(world, b"1", PLAIN)
    world.dataset(name="d")
    assert status(world)["version"] == 1
    rebuilt(world)
    assert status(world)["version"] == 1
    assert drop(world, b"1", PLAIN)["version"] == 3


def test_a_restored_marker_does_not_replace_a_later_version(world):
    drop(world, b"1", PLAIN)
    world.dataset(name="d")
    upload(world, b"1", PLAIN)  # a restore gives all objects new times, and leaves SINCE out
    world.store.delete(Bucket.INBOX, [SINCE])
    world.clock.time += 1
    assert "upload it again" in status(world)["reason"]
    assert drop(world, b"1", PLAIN)["version"] == 3
