"""Statements are prepared on a direct connection to PostgreSQL, and not behind a pooler."""

import os
import shutil
import subprocess
from contextlib import ExitStack, closing

import pytest
import sqlalchemy as sa

from polyshare.catalogue import Catalogue
from polyshare.catalogue.assets import get_assets
from polyshare.waiting import wait_until
from tests.support.postgres_server import NOBODY

PREPARED = sa.text("SELECT count(*) FROM pg_prepared_statements")
SETTINGS = """
[databases]
* = host={folder} user=polyshare
[pgbouncer]
unix_socket_dir = {folder}
listen_port = 6432
auth_type = any
pool_mode = transaction
default_pool_size = 1
ignore_startup_parameters = options
"""


def prepared_after_many_queries(catalogue):
    for _ in range(10):
        with catalogue.reading() as connection:
            assert get_assets(connection, ["none"]) == []
    with catalogue.reading() as connection:
        return connection.scalar(PREPARED)


@pytest.fixture
def pooled(postgres):
    """The URL of a database behind PgBouncer, whose clients share one session."""
    program = shutil.which("pgbouncer", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        pytest.skip("PgBouncer is not installed")
    settings = postgres.folder / "pgbouncer.ini"
    settings.write_text(SETTINGS.format(folder=postgres.folder))
    settings.chmod(0o644)
    with subprocess.Popen([program, "--quiet", settings], user=NOBODY if os.geteuid() == 0 else None) as process:
        try:
            assert wait_until((postgres.folder / ".s.PGSQL.6432").exists, 30, pause=0.05)
            yield postgres.make_database(template="migrated").replace("port=5432", "port=6432")
        finally:
            process.kill()


def test_direct_connection_prepares_statements(postgres):
    with closing(Catalogue(postgres.make_database(template="migrated"))) as catalogue:
        assert prepared_after_many_queries(catalogue) > 0


def test_functions_share_a_session_of_a_pooler(pooled):
    with ExitStack() as stack:
        functions = [stack.enter_context(closing(Catalogue(pooled))) for _ in range(2)]
        assert [prepared_after_many_queries(catalogue) for catalogue in functions] == [0, 0]
