"""URLs with several hosts, and a PostgreSQL that has turned read-only."""

from contextlib import closing

import pytest
import sqlalchemy as sa

from harness.servers.http_server import free_port
from harness.servers.postgres_server import BIN, server
from harness.worlds.catalogue_copies import note_as_compared
from harness.worlds.http_world import HttpWorld
from polyshare.catalogue import main
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.urls import parse_url, servers_of
from polyshare.stack.folder.database_dump import dump_postgresql


@pytest.fixture(scope="module")
def port(slow):
    """That of a second server, which listens on TCP."""
    port = free_port()
    with server(listen_addresses="127.0.0.1", port=str(port)):
        yield port


def set_read_only(url, is_read_only):
    """For new sessions. The present ones end, unless writes are allowed again."""
    with sa.create_engine(url, poolclass=sa.pool.NullPool).begin() as connection:
        connection.exec_driver_sql("SET TRANSACTION READ WRITE")
        name = sa.make_url(url).database
        connection.exec_driver_sql(f"ALTER DATABASE {name} SET default_transaction_read_only = {is_read_only}")
        if is_read_only:
            others = f"datname = '{name}' AND pid <> pg_backend_pid()"
            connection.exec_driver_sql(f"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE {others}")


@pytest.mark.parametrize(
    ("rest", "servers"),
    [
        ("a:1,b:2/db?sslmode=require", [("a", 1), ("b", 2)]),
        ("a:1,b/db", [("a", 1), ("b", None)]),
        ("a,b:2/db", [("a", None), ("b", 2)]),
        ("a,b/db", [("a", None), ("b", None)]),
        ("a,b/db?port=3", [("a", 3), ("b", 3)]),
        ("[::1]:1,[::2]/db", [("::1", 1), ("::2", None)]),
        ("%2Frun:1,b:2/db", [("/run", 1), ("b", 2)]),
        ("/db?host=a:1&host=b:2", [("a", 1), ("b", 2)]),
        ("/db?host=a,b&port=1,2", [("a", 1), ("b", 2)]),
        ("[::1]:1/db", [("::1", 1)]),
        ("a/db?application_name=x,y", [("a", None)]),
    ],
)
@pytest.mark.parametrize("password", ["", ":with,comma"])
def test_each_form_of_a_url_names_its_servers(rest, servers, password):
    url = parse_url(f"postgresql://me{password}@{rest}")
    assert (url.username, url.password, url.database) == ("me", password[1:] or None, "db")
    assert servers_of(url) == servers


@pytest.mark.parametrize("rest", ["a:x/db", "a:1,b:x/db", "/db?host=a,b&port=1,2,3"])
def test_invalid_url_is_refused_without_its_password(rest):
    with pytest.raises(Misconfigured, match="URL is not valid") as refusal:
        SqlCatalogue(f"postgresql://me:secret@{rest}")
    assert "secret" not in refusal.value.message


def test_migration_and_dump_pass_over_a_host_that_is_down(port, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("PATH", str(BIN), prepend=":")
    url = f"postgresql://polyshare@127.0.0.1:{free_port()},127.0.0.1:{port}/postgres"
    assert main(["upgrade", "--database", url]) == 0
    dump_postgresql(parse_url(url), tmp_path / "dump")
    assert b"inbox_drops" in (tmp_path / "dump").read_bytes()


def test_a_writable_server_is_preferred_to_a_read_only_one(postgres, port):
    first = postgres.make_database("switched")
    with sa.create_engine(f"postgresql+psycopg://polyshare@127.0.0.1:{port}/postgres").connect() as connection:
        connection.execution_options(isolation_level="AUTOCOMMIT").exec_driver_sql("CREATE DATABASE switched")
        connection.invalidate()
    both = f"postgresql://polyshare@/switched?host={postgres.folder}:{postgres.port}&host=127.0.0.1:{port}"

    def chosen_port():
        with closing(SqlCatalogue(both)) as catalogue, catalogue.reading() as connection:
            return connection.scalar(sa.text("SHOW port"))

    set_read_only(first, True)
    assert chosen_port() == str(port)
    set_read_only(f"postgresql+psycopg://polyshare@127.0.0.1:{port}/switched", True)
    assert chosen_port() == postgres.port


def test_read_only_database_is_read_and_takes_writes_after_its_recovery(postgres, tmp_path):
    url = note_as_compared(postgres.make_database(template="migrated"))
    http = HttpWorld(tmp_path)
    world = http.world
    with closing(SqlCatalogue(url, pool=1)) as world.catalogue:
        http.use(catalogue=world.catalogue)
        asset = world.dataset({"a.csv": b"1"}, visibility="public").id
        world.settle()
        assert http.call("webhooks", "POST", "/", {"url": "https://example.org/"}).status == 201
        world.clock.time += 1  # so that the next login is new, and would renew the webhook
        set_read_only(url, True)
        reads = [("catalogue", "/"), ("query_status", f"/{asset}"), ("fetch_asset", f"/{asset}/files/a.csv")]
        assert [http.call(function, "GET", path).status for function, path in reads] == [200] * len(reads)
        with pytest.raises(Unavailable, match="read-only"):
            world.govern("revoke", asset, {"reason": "wrong"})
        assert http.call("catalogue", "GET", "/").status == 200  # with a new session, which is read-only too
        set_read_only(url, False)
        with pytest.raises(Unavailable, match="read-only"):
            world.govern("revoke", asset, {"reason": "wrong"})
        world.govern("revoke", asset, {"reason": "wrong"})
