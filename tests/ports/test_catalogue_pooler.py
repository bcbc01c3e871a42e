"""Statements are prepared on a direct connection to PostgreSQL, and not behind a pooler."""

from contextlib import ExitStack, closing

import pytest
import sqlalchemy as sa

from harness.servers.pooler import pooler
from polyshare.catalogue import Catalogue
from polyshare.catalogue.assets import get_assets

PREPARED = sa.text("SELECT count(*) FROM pg_prepared_statements")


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
    with closing(Catalogue(postgres.make_database(template="migrated"))) as catalogue:
        assert prepared_after_many_queries(catalogue) > 0


def test_functions_share_a_session_of_a_pooler(pooled):
    with ExitStack() as stack:
        functions = [stack.enter_context(closing(Catalogue(pooled))) for _ in range(2)]
        assert [prepared_after_many_queries(catalogue) for catalogue in functions] == [0, 0]
