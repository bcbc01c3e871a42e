"""The functions refuse a database that lacks acknowledged changes, and only such a database."""

import sqlite3
import subprocess
from contextlib import closing
from dataclasses import replace

import pytest
import sqlalchemy as sa

from harness.servers import postgres_server
from harness.worlds.catalogue_copies import dump, restore
from harness.worlds.http_world import HttpWorld, application
from harness.worlds.world import ADMIN, STORE_ROLE, Files, World, unavailable
from polyshare.core.events import SWEEP_DUE, Event
from polyshare.errors import Unavailable
from polyshare.registry.catalogue import position
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.migrate import upgrade
from polyshare.registry.catalogue.tables import advances, assets, audit, tokens
from polyshare.registry.operations.recovery.outdated import (
    MARKS,
    OutdatedDatabase,
    check_database,
    compare_database,
    mark,
)
from polyshare.registry.operations.recovery.rebuild import empty_catalogue, rebuild
from polyshare.registry.ports import Bucket
from polyshare.registry.web import FUNCTIONS
from polyshare.registry.web.function import database_guard

ROWS = {"files": Files({"a.csv": b"1,2\n"}).listed(inline=True), "name": "rows", "visibility": "public"}
CHANGES = {
    "a new version": ("register_dataset", "POST", "/", ROWS),
    "a narrower visibility": ("govern", "POST", "/acme%2Frows/visibility", {"visibility": "private"}),
    "a revocation": ("govern", "POST", "/acme%2Frows@1/revoke", {"reason": "wrong"}),
    "a revoked token": ("govern", "POST", "/tokens/nightly/revoke"),
}


@pytest.fixture
def http(tmp_path, monkeypatch):
    """A registry with a public dataset and a token."""
    monkeypatch.setattr(database_guard, "CACHE_SECONDS", 0)
    application.cache_clear()  # each function remembers its mark
    http = HttpWorld(tmp_path)
    assert http.call("register_dataset", "POST", "/", ROWS).status == 201
    assert http.call("govern", "POST", "/tokens", {"name": "nightly", "role": "reader"}).status == 201
    return http


def download(http):
    return http.call("fetch_asset", "GET", "/acme%2Frows", caller=None)


def sweep(http):
    return http.event("sweep", Event(SWEEP_DUE, "tick"))


def restore_before(http, change):
    last_night = dump(http.world.catalogue)
    assert http.call(*CHANGES[change]).status < 300
    restore(http.world.catalogue, last_night)


def marks(world):
    return [item.key for item in world.store.list(Bucket.JOURNAL, MARKS)]


@pytest.mark.parametrize("change", CHANGES)
def test_a_dump_that_lacks_one_change_is_refused(http, change):
    restore_before(http, change)
    reply = download(http)
    assert reply.problem == "unavailable"
    assert "is older than its journal: its operator must run polyshare rebuild" in reply.detail
    ready = http.call("fetch_asset", "GET", "/readyz")  # or Knative would keep the refusal from the caller
    assert (ready.status, ready.body) == (200, b"ready, but refuses requests until the database is rebuilt")


@pytest.mark.parametrize("function", FUNCTIONS)
def test_each_function_refuses_an_empty_database_and_names_the_remedy(http, function):
    restore(http.world.catalogue, {})
    empty = http.rows()
    for reply in (http.call(function, "GET", "/"), http.event(function, Event(SWEEP_DUE, "tick"))):
        assert (reply.status, b"polyshare rebuild" in reply.body) == (503, True)
    assert http.rows() == empty


def test_the_functions_without_a_store_are_those_of_the_cluster():
    with_store = {account.replace("-", "_") for account in STORE_ROLE["accounts"]}
    assert set(database_guard.WITHOUT_STORE) == set(FUNCTIONS) - with_store


def test_a_complete_dump_is_accepted_once_a_function_with_the_store_has_compared_it(http):
    restore(http.world.catalogue, dump(http.world.catalogue))
    assert "has not been compared" in http.call("catalogue", "GET", "/").detail
    assert sweep(http).status == 204
    assert http.call("catalogue", "GET", "/").status == 200


def test_sweep_finds_rows_that_were_replaced_in_place(http):
    restore_before(http, "a narrower visibility")
    with http.world.catalogue.transaction() as connection:
        position.set_compared(connection, position.incarnation_of(connection))
    assert sweep(http).status == download(http).status == http.call("catalogue", "GET", "/").status == 503


def test_sqlite_is_compared_again_after_a_restore_under_running_functions(http, tmp_path):
    with closing(sqlite3.connect(tmp_path / "catalogue.db")) as live, closing(sqlite3.connect(":memory:")) as copy:
        live.backup(copy)
        assert http.call(*CHANGES["a narrower visibility"]).status == 200
        copy.backup(live)
    assert download(http).status == 503


def test_a_change_whose_commit_failed_is_no_reason_to_refuse(http, monkeypatch):
    with monkeypatch.context() as outage:
        outage.setattr(http.store, "flush", unavailable)  # after the change is written
        assert http.call(*CHANGES["a narrower visibility"]).status == 503
    assert any("/change-" in item.key for item in http.store.list(Bucket.JOURNAL))
    restore(http.world.catalogue, dump(http.world.catalogue))
    assert download(http).status == 200


def test_sweep_adds_the_mark_that_a_crash_left_out_and_keeps_only_the_newest(http):
    last_night = dump(http.world.catalogue)
    http.world.govern("visibility", "acme%2Frows", {"visibility": "private"})  # without the steps of a request
    assert sweep(http).status == 204
    assert len(marks(http.world)) == len(http.world.rows(sa.select(advances))) == 1
    assert download(http).status == 404
    restore(http.world.catalogue, last_night)
    assert download(http).status == 503


def test_a_compared_database_is_read_while_the_store_is_down(http, monkeypatch):
    monkeypatch.setattr(http.store, "list", unavailable)
    assert sweep(http).status == 204
    assert download(http).status == 200


def test_a_journal_of_an_earlier_release_shows_lost_registrations(world):
    world.dataset()
    last_night = dump(world.catalogue)
    world.dataset()
    assert (marks(world), compare_database(world.ports)) == ([], 0)
    for lost, problem in ((last_night, "is older"), ({}, "is empty")):
        restore(world.catalogue, lost)
        with pytest.raises(OutdatedDatabase, match=problem):
            check_database(world.ports)


def test_a_rebuild_in_place_keeps_the_audit_log_but_no_revoked_token(http):
    restore_before(http, "a revoked token")
    logged = http.world.rows(sa.select(audit))
    empty_catalogue(http.world.ports, keep_credentials=False)
    assert "only partly rebuilt" in download(http).detail
    rebuild(http.world.ports)
    assert download(http).status == 200
    assert http.world.rows(sa.select(tokens)) == []
    assert http.world.rows(sa.select(audit)) == logged != []


def test_the_old_database_stays_refused_after_another_one_was_rebuilt(http):
    restore_before(http, "a narrower visibility")
    rebuild(replace(http.world.ports, catalogue=SqlCatalogue("sqlite://")))
    assert download(http).status == 503


def test_an_interrupted_rebuild_is_refused(world, monkeypatch):
    world.dataset()
    world.lose_database()
    monkeypatch.setattr(world.ledger, "asset", unavailable)
    with pytest.raises(Unavailable):
        rebuild(world.ports)
    with pytest.raises(OutdatedDatabase, match="only partly rebuilt"):
        check_database(world.ports)


def test_a_rebuild_withdraws_what_an_earlier_release_ingested_again(world, caplog):
    world.drop("acme/meters/", {"a.csv": b"1,2\n"}, b'{"visibility": "public"}')
    world.settle(sweeps=2)
    (first,) = world.rows(sa.select(assets.c.id))
    original = dump(world.catalogue)
    journalled = {item.key: world.store.get(Bucket.JOURNAL, item.key) for item in world.store.list(Bucket.JOURNAL)}
    world.store.delete(Bucket.JOURNAL, journalled)  # so that the empty database is accepted, as it was then
    world.lose_database()
    world.settle(sweeps=2)
    (again,) = world.rows(sa.select(assets.c.id))
    for key, document in journalled.items():
        world.store.put(Bucket.JOURNAL, key, document)
    restore(world.catalogue, original)
    world.govern("visibility", first.id, {"visibility": "organisation"}, ADMIN)

    world.lose_database()
    assert rebuild(world.ports).assets == 2
    world.settle(sweeps=2)
    assert f"{again.id} repeats acme/meters@1" in caplog.text
    assert world.get("fetch_asset", "/acme%2Fmeters").id == first.id
    assert world.readers(again.id) == set()
    assert len(world.rows(sa.select(assets))) == 2


@pytest.mark.slow
def test_postgresql_is_compared_again_after_a_restore_under_running_functions(postgres, tmp_path):
    url = postgres.make_database()
    upgrade(url)
    world, saved = World(settings={"database": url}), tmp_path / "last-night.dump"
    libpq_url = url.replace("+psycopg", "")
    with closing(world.catalogue):
        dataset = world.dataset(visibility="public")
        subprocess.run([postgres_server.BIN / "pg_dump", "-Fc", "-f", saved, libpq_url], check=True)
        world.govern("visibility", dataset.id, {"visibility": "private"})
        mark(world.ports)
        check_database(world.ports, has_store=False)
        subprocess.run([postgres_server.BIN / "pg_restore", "--clean", "-d", libpq_url, saved], check=True)
        with pytest.raises(Unavailable, match="has not been compared"):
            check_database(world.ports, has_store=False)
        with pytest.raises(OutdatedDatabase):
            check_database(world.ports)
        with world.catalogue.transaction() as connection:
            assert not position.has_any_comparison(connection)  # which `doctor` reports
            connection.exec_driver_sql("DROP SCHEMA public CASCADE")
        with pytest.raises(OutdatedDatabase, match="has no tables"):
            check_database(world.ports, has_store=False)
