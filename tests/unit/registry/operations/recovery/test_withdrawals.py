"""A restored catalogue repeats what a later one has withdrawn, and keeps that through a rebuild."""

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, World, rebuilt
from polyshare.errors import PolyshareError
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.recovery import withdrawals
from polyshare.registry.ports import Bucket


class States:
    """Two registries with the same past. `restored` stays at the time of the backup."""

    def __init__(self, prepare):
        self.later, self.restored = World(), World()
        self.ids = prepare(self.later)
        assert prepare(self.restored) == self.ids

    def repeat(self):
        with self.restored.catalogue.reading() as before, self.later.catalogue.reading() as after:
            found = list(withdrawals.withdrawals_of_assets(before, after))
        for withdrawal in found:
            withdrawal.repeat(self.restored.ports)
        self.restored.settle()
        return [withdrawal.command.split()[1] for withdrawal in found]


def shared_dataset(world):
    dataset = world.dataset(name="rows").id
    world.govern("share", dataset, {"organisation": "other"})
    world.govern("alias", dataset, {"alias": "current"})
    world.settle()
    return dataset


@pytest.mark.parametrize(
    ("action", "body", "readers"),
    [
        ("unshare", {"organisation": "other"}, {"alice", "bob", "rita", "ada"}),
        ("share", {"organisation": "other", "evaluate_only": {"evaluations": 1}}, {"alice", "bob", "rita", "ada"}),
        ("share", {"organisation": "other", "expires": 1_700_000_100}, {"alice", "bob", "rita", "ada"}),
        ("visibility", {"visibility": "private"}, {"alice", "carol"}),
        ("visibility", {"visibility": "public"}, {"alice", "bob", "rita", "ada", "carol"}),
        ("share", {"organisation": "third"}, {"alice", "bob", "rita", "ada", "carol"}),
    ],
)
def test_lost_readers_stay_lost_and_new_ones_are_not_added(action, body, readers):
    states = States(shared_dataset)
    states.later.govern(action, states.ids, body)
    states.repeat()
    states.restored.clock.time += 200
    assert rebuilt(states.restored).readers(states.ids) == readers


def test_an_unchanged_registry_has_nothing_to_repeat():
    assert States(shared_dataset).repeat() == []


def test_a_revocation_and_the_removal_of_an_alias_are_repeated():
    states = States(shared_dataset)
    states.later.govern("revoke", states.ids, {"reason": "poisoned"})
    states.later.govern("unalias", "acme%2Frows@current", {})
    assert states.repeat() == ["alias", "revoke"]
    row = rebuilt(states.restored).row(assets, states.ids)
    assert (row.revocation_reason, bool(row.revocation_anchored)) == ("poisoned", True)
    assert states.repeat() == []


def test_an_erasure_ends_the_job_that_the_backup_has_unfinished():
    def queued_model(world):
        dataset = world.dataset().id
        return dataset, world.model(dataset, source={"train.py": b"secret"}).id

    states = States(queued_model)
    states.later.settle()
    for asset in states.ids:
        states.later.govern("erase", asset, {"confirm": asset})
    assert states.repeat().count("erase") == 2
    assert all(states.restored.row(assets, asset).erased for asset in states.ids)
    assert [one.key for one in states.restored.store.list(Bucket.BLOBS, "acme/")] == []


def test_pruned_work_files_are_deleted_again():
    def trained(world):
        model = world.model(world.dataset().id, name="long", translate=False).id
        ManualJob(world).complete({"model.bin": b"1"}, work={"last.pt": b"2"})
        world.settle()
        return model

    states = States(trained)
    assert states.restored.get("fetch_asset", f"/{states.ids}/work").files
    states.later.govern("prune", "acme/long", {"work": True, "confirm": [states.ids]})
    assert len(states.repeat()) == 1
    assert not rebuilt(states.restored).get("fetch_asset", f"/{states.ids}/work").files


def test_a_cancelled_job_does_not_run_again():
    states = States(lambda world: world.model(world.dataset().id).id)
    states.later.govern("cancel", states.ids, {})
    states.later.settle()
    assert states.repeat() == ["cancel"]
    assert states.restored.row(assets, states.ids).reason == f"cancelled by {ALICE.subject}"


def test_a_rebuild_takes_a_revocation_from_the_ledger_if_the_journal_is_older():
    world = World()
    dataset = shared_dataset(world)
    backed_up = {one.key for one in world.store.list(Bucket.JOURNAL)}
    world.govern("revoke", dataset, {"reason": "poisoned"})
    world.settle()
    world.store.delete(Bucket.JOURNAL, sorted({one.key for one in world.store.list(Bucket.JOURNAL)} - backed_up))
    with pytest.raises(PolyshareError, match="a restore has lost its reason"):
        rebuilt(world).model(dataset)


def two_versions(world):
    versions = [world.dataset({"a.csv": b"%d" % number}, name="rows").id for number in range(2)]
    for version in versions:
        world.govern("alias", version, {"alias": "current"})
    world.settle()
    return versions


def test_a_rollback_holds():
    states = States(two_versions)
    states.later.clock.time += 1
    states.later.govern("alias", states.ids[0], {"alias": "current", "reason": "wrong labels"})
    states.restored.clock.time += 2
    assert states.repeat() == ["alias"]
    move = rebuilt(states.restored).get("govern", "/acme%2Frows/aliases").moves[0]
    assert (move.version, move.reason) == (1, "wrong labels")
    assert states.repeat() == []


@pytest.mark.parametrize("name", ["rows", "new"])
def test_the_next_upload_is_as_private_as_the_lost_one(name):
    states = States(two_versions)
    states.later.dataset({"a.csv": b"secret"}, name=name, visibility="private")
    states.repeat()
    restored = rebuilt(states.restored)
    restored.dataset({"a.csv": b"1"}, name="rows", visibility="organisation")  # as an edit of the kept version
    assert restored.readers(restored.dataset({"a.csv": b"next secret"}, name=name).id) == {"alice"}
    assert "bob" in restored.readers(restored.dataset({"a.csv": b"open"}, name=name, visibility="organisation").id)
    assert "bob" in restored.readers(restored.dataset({"a.csv": b"still open"}, name=name).id)


def test_a_longer_grant_is_not_printed_as_its_end():
    def shared_for_a_time(world):
        dataset = world.dataset().id
        world.govern("share", dataset, {"organisation": "other", "expires": 4_000_000_000})
        return dataset

    states = States(shared_for_a_time)
    states.later.govern("share", states.ids, {"organisation": "other"})
    assert states.repeat() == ["share"]
