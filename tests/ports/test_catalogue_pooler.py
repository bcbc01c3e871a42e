"""Prepared statements, time limits and migrations, on a direct connection to PostgreSQL and behind a pooler."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
import sqlalchemy as sa

from harness.servers.pooler import pooler
from polyshare.registry.catalogue import migrate, tables
from polyshare.registry.catalogue.assets import get_assets
from polyshare.registry.catalogue.database import SqlCatalogue

PREPARED = sa.text("SELECT count(*) FROM pg_prepared_statements")
LIMITS = sa.text(
    "SELECT current_setting('statement_timeout'), current_setting('lock_timeout'),"
    " current_setting('idle_in_transaction_session_timeout')"
)


def prepared_after_many_queries(catalogue):
    for _ in range(10):
        with catalogue.reading() as connection:
            assert get_assets(connection, ["none"]) == []
    with catalogue.reading() as connection:
        return connection.scalar(PREPARED)


@pytest.fixture
def pooled(postgres):
    """The URL of a database behind PgBouncer, whose clients share one session."""
    with pooler(postgres, sessions=1) as pooled_url:
        yield pooled_url(postgres.make_database(template="migrated"))


def test_direct_connection_prepares_statements(postgres):
    with closing(SqlCatalogue(postgres.make_database(template="migrated"))) as catalogue:
        assert prepared_after_many_queries(catalogue) > 0


def test_functions_share_a_session_of_a_pooler(pooled):
    with ExitStack() as stack:
        functions = [stack.enter_context(closing(SqlCatalogue(pooled))) for _ in range(2)]
        assert [prepared_after_many_queries(catalogue) for catalogue in functions] == [0, 0]


def limits(url):
    """Those of a read, which a later write must have too."""
    with closing(SqlCatalogue(url, pool=1)) as catalogue:
        with catalogue.reading() as connection:
            found = connection.execute(LIMITS).one()
        with catalogue.transaction(flushed=False) as connection:
            assert connection.execute(LIMITS).one() == found
    return found


def test_direct_connection_has_time_limits_unless_its_url_sets_others(postgres):
    url = postgres.make_database()
    assert limits(url) == ("30s", "10s", "1min")
    assert limits(f"{url}&options=-cstatement_timeout%3D5min") == ("5min", "10s", "1min")


def test_time_limits_hold_behind_a_pooler_and_leave_its_session_unchanged(pooled):
    assert limits(pooled) == ("30s", "10s", "1min")
    with sa.create_engine(pooled, poolclass=sa.pool.NullPool).connect() as other_program:
        assert other_program.execute(LIMITS).one() == ("0", "0", "0")


def test_concurrent_migrations_behind_a_pooler_run_once_and_leave_no_lock(postgres):
    url = postgres.make_database()
    with pooler(postgres, sessions=2) as pooled_url, ThreadPoolExecutor(3) as threads:
        before = [revision for revision, _ in threads.map(migrate.upgrade, [pooled_url(url)] * 3)]
        assert sorted(before, key=str) == [tables.REVISION, tables.REVISION, None]
        with closing(SqlCatalogue(url)) as catalogue, catalogue.reading() as connection:
            locks = "SELECT count(*) FROM pg_locks JOIN pg_database ON oid = database WHERE locktype = 'advisory'"
            assert connection.scalar(sa.text(f"{locks} AND datname = current_database()")) == 0
