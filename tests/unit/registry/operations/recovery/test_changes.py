"""Each kind of change has the same effect in a request and in a rebuild, and keeps its stored form."""

import json
from unittest.mock import Mock

import msgspec
import pytest
import sqlalchemy as sa

from harness.worlds.catalogue_copies import restorable_state
from harness.worlds.manual_job import ManualJob
from harness.worlds.scored_models import add_model, add_rows, evaluate
from harness.worlds.world import ADMIN, World
from polyshare.errors import Conflict, Mismatch
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.operations import journal
from polyshare.registry.operations.journal.changes import KINDS, AliasMoved, DeliveryMade, OriginProven, read_change
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket

STORED = [  # as releases wrote them, apart from `schema` and `at`
    {"change": "share", "organisation": "other", "by": "alice", "expires": None},
    {"change": "share", "organisation": "other", "by": "ada", "expires": None, "aliases": ["production"]},
    {"change": "share to evaluate", "organisation": "other", "by": "alice", "expires": 9.5, "terms": {"columns": []}},
    {"change": "unshare", "organisation": "other"},
    {"change": "visibility", "visibility": "public"},
    {"change": "visibility", "visibility": "private", "access": None},
    {"change": "visibility", "visibility": "private", "access": "model"},
    {"change": "alias", "alias": "a", "removed": False, "by": "alice", "id": "1", "address": "0x1", "sealed": {}},
    {"change": "alias", "alias": "a", "removed": False, "by": "alice", "sealed": {}, "id": "1", "evidence": ["2"]},
    {"change": "alias record", "alias": "a", "columns": {"id": "1"}},
    {"change": "requirement", "alias": "a", "dataset": "1", "terms": None, "by": "ada"},
    {"change": "retraining", "alias": "a", "topic": "rule", "state": None},
    {"change": "translation pinned", "translation": "1"},
    {"change": "translation unpinned", "translation": None},
    {"change": "attest", "attestation": {"outcome": "MATCH"}},
    {"change": "repair", "damaged": "a", "intact": "b"},
    {"change": "revoke", "reason": "wrong", "time": 7},
    {"change": "prune work"},
    {"change": "prune work", "with_examples": True},
    {"change": "prune work", "with_examples": True, "with_report": True},
    {"change": "erase", "time": 7.5},
    {"change": "erase", "time": 7.5, "with_reports": True},
    {"change": "withhold", "visibility": "private", "partners": ["other"], "reason": "it contains rows"},
    {"change": "reveal", "kinds": ["rows", "extremes"]},
    {"change": "deliver"},
    {"change": "deliver", "contents": "01", "proofs": [{"nodes": []}]},
    {"change": "origin proofs", "proofs": {"proven_at": 7, "delivered": {}}},
    {"change": "result", "outcome": 2, "reason": "failed", "salt": "00", "content_root": "01", "metadata": {}}
    | {"run": {}, "provenance": "02", "files": []},
    {"change": "alias", "alias": "a", "removed": False, "by": "ada (retraining rule)", "by_rule": True},
]
ADDED = {"alias": {"by_rule": False}, "result": {"is_cancelled": False}}  # the fields that reading adds if they lack


@pytest.mark.parametrize("stored", STORED, ids=lambda stored: stored["change"])
def test_a_change_keeps_its_stored_form(stored):
    document = {"at": 1.5, **stored}
    read = read_change({"schema": "polyshare/journal/1", **document})
    assert json.loads(msgspec.json.encode(read)) == ADDED.get(stored["change"], {}) | document


def test_a_rebuild_restores_the_rows_of_every_kind_of_change(database, monkeypatch):
    world = World(settings={"database": database})
    put = Mock(wraps=world.store.put)  # an erasure deletes its own change from the store at once
    monkeypatch.setattr(world.store, "put", put)
    make_every_change(world)
    written = {json.loads(call.args[2])["change"] for call in put.call_args_list if "/change-" in call.args[1]}
    assert written == {kind.tag() for kind in KINDS} == {stored["change"] for stored in STORED}
    live = restorable_state(world.catalogue)
    world.lose_database()
    rebuild(world.ports)
    assert restorable_state(world.catalogue) == live


def test_a_rebuild_refuses_a_change_of_a_later_release(world):
    dataset = world.dataset(visibility="public")
    world.store.put(Bucket.JOURNAL, f"{dataset.id}/change-000000-00", b'{"change": "embargo", "until": 5}')
    world.lose_database()
    with pytest.raises(Conflict, match=r"the change 'embargo'.*install the newer release"):
        rebuild(world.ports)
    assert world.rows(sa.select(assets)) == []


def test_a_rebuild_stops_at_a_malformed_change(world):
    dataset = world.dataset(visibility="public")
    world.store.put(Bucket.JOURNAL, f"{dataset.id}/change-000000-00", b'{"change": "visibility", "at": 5}')
    world.lose_database()
    with pytest.raises(Mismatch, match=f"{dataset.id}/ is damaged .*visibility"):
        rebuild(world.ports)


def make_every_change(world):
    dataset, model, other = add_rows(world), add_model(world), world.dataset({"a": b"1"}, name="other")
    trained = world.model(other.id, name="long", visibility="public", translate=False).id
    ManualJob(world).complete({"model.bin": b"1"}, work={"last.pt": b"2"}, metadata={"row_values": "rows: all rows"})
    world.govern("share", trained, {"organisation": "third", "reveal": ["rows"]})
    world.govern("prune", "acme/long", {"work": True, "confirm": [trained]})
    world.model(other.id, parameters={"fail": "it did not converge"})
    world.govern("share", dataset.id, {"organisation": "other"})
    world.govern("share", dataset.id, {"organisation": "other", "evaluate_only": {"evaluations": 9}})
    world.govern("share", model.id, {"organisation": "other"})
    world.govern("share", model.id, {"organisation": "third", "expires": world.clock.time + 9000})
    world.govern("unshare", model.id, {"organisation": "other"})
    world.govern("visibility", model.id, {"visibility": "public"})
    world.govern("require", model.id, {"alias": "production", "dataset": dataset.id, "where": ["f1>=0.9"]}, ADMIN)
    translation = evaluate(world, model, dataset).translation
    world.govern("alias", model.id, {"alias": "production"})
    world.govern("share", "acme%2Flate@production", {"organisation": "fourth"}, ADMIN)
    world.govern("retrain", model.id, {"alias": "production", "dataset": "acme/other", "like": trained}, ADMIN)
    world.govern("unrequire", model.id, {"alias": "production"}, ADMIN)
    world.govern("attest", translation, {"outcome": "MATCH", "machine": {"cpu": "any"}})
    world.govern("visibility", translation, {"visibility": "private"})
    with world.catalogue.transaction() as connection:  # as an earlier release did: `sweep` adds the move's record
        move = AliasMoved(at=world.clock.time, alias="old", removed=False, by="alice", by_rule=False)
        journal.record(connection, world.ports, get_asset(connection, other.id), move)
    with world.catalogue.transaction() as connection:  # tests/unit/cli/deliveries makes these with two registries
        proven = OriginProven(at=world.clock.time, proofs={"proven_at": 7, "delivered": {}})
        for change in (DeliveryMade(at=world.clock.time, contents="01", proofs=[]), proven):
            journal.record(connection, world.ports, get_asset(connection, translation), change)
    (blob,) = world.rows(sa.select(files.c.key).where(files.c.asset == other.id))
    world.store.delete(Bucket.BLOBS, [blob.key])
    donor = world.dataset({"a": b"1"}, name="donor")
    world.govern("alias", donor.id, {"alias": "newest"})
    world.govern("revoke", other.id, {"reason": "wrong"})
    world.settle(sweeps=1)
    world.govern("erase", donor.id, {"confirm": donor.id})
    world.govern("revoke", donor.id, {"reason": "erased"})
    world.settle(sweeps=1)
