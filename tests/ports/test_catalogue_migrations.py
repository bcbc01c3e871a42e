"""Migrations produce the schema that the code expects, from any revision and when run concurrently."""

from __future__ import annotations

import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from alembic.config import Config
from alembic.script import ScriptDirectory

from harness.machines import releases
from harness.servers.http_server import free_port
from harness.servers.postgres_server import MakeDatabase, Server, server
from harness.worlds import retrained
from harness.worlds.world import World
from polyshare.catalogue import main
from polyshare.errors import Conflict, Misconfigured, Unavailable
from polyshare.registry.catalogue import engine, migrate, names, tables
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.stack.folder.formats import FORMAT

FOLDER = Path(migrate.__file__).with_name("migrations")


def schema(url: str) -> dict[str, Any]:
    """The schema of a database: columns, keys, and indexes with their conditions."""
    connected = engine.make_engine(url, pool=1)
    with connected.connect() as connection:
        inspected = sa.inspect(connection)
        found: dict[str, Any] = {
            name: {
                "columns": {c["name"]: _column(c) for c in inspected.get_columns(name)},
                "key": inspected.get_pk_constraint(name)["constrained_columns"],
                "unique": sorted(tuple(u["column_names"]) for u in inspected.get_unique_constraints(name)),
            }
            for name in inspected.get_table_names()
        }
        statement = (
            "SELECT indexname, indexdef FROM pg_indexes WHERE schemaname = 'public'"
            if connection.dialect.name == "postgresql"
            else "SELECT name, sql FROM sqlite_master WHERE type IN ('index', 'trigger') AND sql IS NOT NULL"
        )
        found["indexes"] = {name: " ".join(sql.split()) for name, sql in connection.execute(sa.text(statement))}
        if connection.dialect.name == "postgresql":
            assert not connection.scalar(sa.text("SELECT count(*) FROM pg_index WHERE NOT indisvalid"))
    connected.dispose()
    return found


def _column(column: Any) -> tuple[str, str | None, bool, str | None]:
    return repr(column["type"]), getattr(column["type"], "collation", None), column["nullable"], column["default"]


def create(url: str) -> None:
    connected = engine.make_engine(url, pool=1)
    tables.create(connected)
    connected.dispose()


def test_migrations_produce_the_same_schema_as_create_all(empty_database: MakeDatabase) -> None:
    migrated, made = empty_database(), empty_database()
    assert migrate.upgrade(migrated) == (None, tables.REVISION)
    create(made)
    assert schema(migrated) == schema(made)
    assert migrate.upgrade(made) == (tables.REVISION, tables.REVISION)


@pytest.mark.slow
@pytest.mark.parametrize("number", releases.SINCE_FORMAT_2)
def test_database_of_a_release_migrates_to_the_same_schema(number: int, empty_database: MakeDatabase) -> None:
    released, made = empty_database(), empty_database()
    command = [sys.executable, "-m", "polyshare.catalogue", "upgrade", "--database", released]
    subprocess.run(command, env=releases.environ(releases.RELEASES[number]), timeout=120, check=True)
    before, after = migrate.upgrade(released)
    create(made)
    assert schema(released) == schema(made)
    assert before == after or number < FORMAT, "a migration needs a new format, so that `up` saves the database first"


@pytest.mark.slow
def test_upgrade_command_needs_a_backup_of_an_earlier_release(tmp_path, monkeypatch, capsys):
    arguments = ["upgrade", "--database", f"sqlite:///{tmp_path}/catalogue.sqlite"]
    command = [sys.executable, "-m", "polyshare.catalogue", *arguments]
    subprocess.run(command, env=releases.environ(releases.RELEASES[8]), timeout=120, check=True)
    for forgotten in ("", "yes", "6"):
        monkeypatch.setenv("POLYSHARE_BACKED_UP_FORMAT", forgotten)
        assert main(arguments) == 1
        assert "nothing was migrated" in capsys.readouterr().err
    monkeypatch.setenv("POLYSHARE_BACKED_UP_FORMAT", "8")
    assert main(arguments) == 0
    assert capsys.readouterr().out == f"revision 0702 -> {tables.REVISION}\n"
    monkeypatch.delenv("POLYSHARE_BACKED_UP_FORMAT")
    assert main(arguments) == 0


def drop_format_10(connection):
    added = {"retrained_for": "assets", "is_linked_by_weights": "assets", "is_auditor": "roles", "evidence": "aliases"}
    added |= {"origin_contracts": "assets", "origin_proofs": "assets", "is_cancelled": "assets", "by_rule": "aliases"}
    for column, table in added.items():
        connection.execute(sa.text(f"ALTER TABLE {table} DROP COLUMN {column}"))
    for table in (tables.lost_versions, tables.made_deliveries, tables.origins, tables.origin_recalls):
        table.drop(connection)


def test_migration_finds_the_set_visibilities_in_the_audit_log(empty_database):
    url = empty_database()
    create(url)
    world = World(settings={"database": url})
    narrowed = world.dataset(name="narrowed", visibility="public")
    world.govern("visibility", narrowed.id, {"visibility": "organisation"})
    world.govern("share", world.dataset(name="shared").id, {"organisation": "other"})
    with world.catalogue.transaction() as connection:
        drop_format_10(connection)
        for later in ("is_visibility_set", "revealed", "source_copies", "erases_reports"):
            connection.execute(sa.text(f"ALTER TABLE assets DROP COLUMN {later}"))
        connection.execute(sa.text("ALTER TABLE tokens DROP COLUMN for_organisation"))
        connection.execute(sa.text("ALTER TABLE grants DROP COLUMN aliases"))
        tables.roles.drop(connection)
        tables.retraining.drop(connection)
        connection.execute(tables.revisions.update().values(version_num="0701"))
    migrate.upgrade(url)
    assert world.rows(sa.select(tables.assets.c.name).where(tables.assets.c.is_visibility_set)) == [("narrowed",)]


def test_the_plain_name_skips_the_rejected_models_of_format_9(empty_database):
    url = empty_database()
    create(url)
    world = World(settings={"database": url})
    retrained.prepare(world)
    assert retrained.night(world, is_good=False).outcome == "not good enough"
    with world.catalogue.transaction() as connection:
        drop_format_10(connection)
        connection.execute(tables.revisions.update().values(version_num="0903"))
    migrate.upgrade(url)
    assert retrained.plain_version(world) == 1


def test_cancellations_and_the_moves_of_rules_get_their_columns(empty_database):
    url = empty_database()
    create(url)
    world = World(settings={"database": url})
    retrained.prepare(world)
    assert retrained.night(world).outcome == "promoted"
    cancelled = world.model(world.dataset().id)
    world.govern("cancel", cancelled.id, {})
    world.settle()
    with world.catalogue.transaction() as connection:
        drop_format_10(connection)
        connection.execute(tables.revisions.update().values(version_num="0903"))
    migrate.upgrade(url)
    assert world.rows(sa.select(tables.assets.c.id).where(tables.assets.c.is_cancelled)) == [(cancelled.id,)]
    assert world.rows(sa.select(tables.aliases.c.by_rule).order_by(tables.aliases.c.at)) == [(None,), (True,)]


def test_migrations_are_frozen_and_named_after_their_format() -> None:
    for script in ScriptDirectory(str(FOLDER)).walk_revisions():
        assert not re.search(r"(from|import) polyshare", Path(script.path).read_text())
        if script.down_revision is not None:
            assert re.fullmatch(r"\d{4}", script.revision)
            assert max("0300", str(script.down_revision)) < script.revision <= f"{FORMAT:02}99"


def test_schema_revision_is_the_newest_migration() -> None:
    config = Config()
    config.set_main_option("script_location", str(FOLDER))
    config.set_main_option("path_separator", "os")
    assert ScriptDirectory.from_config(config).get_heads() == [tables.REVISION]


def test_concurrent_migrations_run_once(empty_database: MakeDatabase) -> None:
    url = empty_database()
    if url.startswith("sqlite"):
        pytest.skip("the embedded stack's folder has one holder")
    with ThreadPoolExecutor(3) as pool:
        before = sorted(str(done[0]) for done in pool.map(migrate.upgrade, [url] * 3))
    assert before == [tables.REVISION, tables.REVISION, "None"]


def test_database_of_a_newer_release_is_not_changed(empty_database: MakeDatabase) -> None:
    url = empty_database()
    create(url)
    connected = engine.make_engine(url, pool=1)
    with connected.begin() as connection:
        connection.execute(sa.text("UPDATE alembic_version SET version_num = '9999'"))
    connected.dispose()
    with pytest.raises(Conflict, match="9999"):
        migrate.upgrade(url)


def test_invalid_database_file_is_reported_without_traceback(tmp_path: Path) -> None:
    (tmp_path / "catalogue.sqlite").write_bytes(b"not a database" * 1000)
    with pytest.raises(Unavailable, match="not a database"):
        migrate.upgrade(f"sqlite:///{tmp_path}/catalogue.sqlite")


@pytest.mark.slow
def test_upgrade_command_migrates_and_prints_revisions(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path}/catalogue.sqlite"
    command = [sys.executable, "-m", "polyshare.catalogue", "upgrade"]
    done = subprocess.run([*command, "--database", url], capture_output=True, text=True, timeout=120, check=True)
    assert done.stdout == f"revision none -> {tables.REVISION}\n"
    wrong = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, env={})
    assert wrong.returncode == 64
    assert "POLYSHARE_DATABASE" in wrong.stderr


@pytest.mark.slow
def test_in_a_pod_the_command_waits_until_the_network_admits_it(monkeypatch):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    port = free_port()
    with ThreadPoolExecutor() as threads:
        status = threads.submit(main, ["upgrade", "--database", f"postgresql://polyshare@127.0.0.1:{port}/postgres"])
        with server(listen_addresses="127.0.0.1", port=str(port)):
            assert status.result() == 0


def test_missing_migration_is_reported(empty_database: MakeDatabase) -> None:
    url = empty_database()
    if url.startswith("sqlite"):
        pytest.skip("SQLite's tables are made when it is opened")
    catalogue = SqlCatalogue(url)
    with pytest.raises(Misconfigured, match="catalogue upgrade"), catalogue.reading() as connection:
        connection.execute(sa.select(tables.assets))
    catalogue.close()


def test_password_file_is_read_for_each_connection(tmp_path: Path) -> None:
    path = tmp_path / "password"
    connected = engine.make_engine(f"postgresql://polyshare@db.invalid/polyshare?password_file={path}", pool=1)
    assert "password_file" not in str(connected.url)
    for password in ("first", "second"):
        path.write_text(password + "\n")
        given: dict[str, Any] = {}
        for listener in connected.dialect.dispatch.do_connect:
            listener(connected.dialect, None, (), given)
        assert given == {"password": password}
    path.unlink()
    with pytest.raises(Misconfigured, match="POLYSHARE_DATABASE"):
        connected.connect()


@pytest.mark.slow
def test_names_of_an_earlier_release_are_found(empty_database: MakeDatabase) -> None:
    url = empty_database()
    command = [sys.executable, "-m", "polyshare.catalogue", "upgrade", "--database", url]
    subprocess.run(command, env=releases.environ(releases.RELEASES[4]), timeout=120, check=True)
    add_name(url, "late-parcels")
    migrate.upgrade(url)
    add_name(url, "lost-parcels")
    assert names_with(url, "parcel") == ["late-parcels", "lost-parcels"]


def test_migration_needs_no_right_to_create_extensions(postgres: Server, caplog: pytest.LogCaptureFixture) -> None:
    url = postgres.make_database()
    connected = engine.make_engine(url, pool=1)
    with connected.begin() as connection:
        connection.execute(sa.text("CREATE ROLE modest LOGIN; GRANT ALL ON SCHEMA public TO modest"))
    connected.dispose()
    url = url.replace("polyshare@", "modest@")
    assert migrate.upgrade(url) == (None, tables.REVISION)
    assert "without pg_trgm, a search reads all names" in caplog.text
    add_name(url, "late-parcels")
    assert names_with(url, "parcel") == ["late-parcels"]


def add_name(url: str, name: str) -> None:
    row = {"id": name, "name": name, "kind": 1, "organisation": "acme", "owner": "alice", "fields": {}, "created": 0}
    with closing(SqlCatalogue(url)) as catalogue, catalogue.transaction() as connection:
        connection.execute(tables.assets.insert(), row | {"visibility": "public", "state": "registered"})


def names_with(url: str, text: str) -> list[str]:
    with closing(SqlCatalogue(url)) as catalogue, catalogue.reading() as connection:
        return sorted(row.name for row in names.containing(connection, text, 10))
