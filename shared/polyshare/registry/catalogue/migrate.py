"""Migrate a database to this release. See `migrations` for how to write a migration."""

from __future__ import annotations

from pathlib import Path

import sqlalchemy as sa
from sqlalchemy.exc import DatabaseError

from polyshare.core.waiting import wait_until
from polyshare.errors import Conflict, Unavailable
from polyshare.registry.catalogue.engine import make_engine, purpose
from polyshare.registry.catalogue.tables import REVISION

_SCRIPTS = Path(__file__).with_name("migrations")
_LOCK = 0x706F6C7973686172  # number of PostgreSQL's advisory lock: "polyshar"
_LOCK_SECONDS = 600.0  # maximum wait for a concurrent migration
_INSUFFICIENT_PRIVILEGE = "42501"
_FORMAT_1 = ("0001", "0002", "0003", "0004", "0005", "0006", "0007")


def upgrade(url: str) -> tuple[str | None, str]:
    """Migrate a database to the newest revision; returns the revisions before and after. Safe to run concurrently.

    Raises Unavailable if the database does not answer or a concurrent migration takes too long, Conflict if the
    database has format 1 or belongs to a newer release.
    """
    engine = make_engine(url, pool=2, statement_seconds=0)
    try:
        with engine.connect() as connection:
            if revision_of(connection) == REVISION:
                return REVISION, REVISION
        with engine.connect() as guard, engine.connect() as connection:
            purpose(connection, writes=True)
            _lock(guard)
            return _upgrade(connection), REVISION
    except DatabaseError as error:
        raise Unavailable(f"the database could not be migrated: {error.orig}{_remedy(engine, error)}") from error
    finally:
        engine.dispose()


def _remedy(engine: sa.Engine, error: DatabaseError) -> str:
    """Return advice for a missing privilege, or "". In Azure, the owner of a database doesn't own its schema."""
    if getattr(error.orig, "sqlstate", None) != _INSUFFICIENT_PRIVILEGE:
        return ""
    return f"\nAs the server's admin, run this in that database: GRANT ALL ON SCHEMA public TO {engine.url.username}"


def check_revision(url: str) -> str | None:
    """Return a database's revision, after checking that `upgrade` accepts it. Changes nothing; raises as `upgrade`."""
    engine = make_engine(url, pool=1)
    try:
        with engine.connect() as connection:
            return _known_revision(connection)
    except DatabaseError as error:
        raise Unavailable(f"the database could not be read: {error.orig}") from error
    finally:
        engine.dispose()


def _upgrade(connection: sa.Connection) -> str | None:
    from alembic import command
    from alembic.config import Config

    config = Config()
    config.set_main_option("script_location", str(_SCRIPTS))
    config.set_main_option("path_separator", "os")
    config.attributes["connection"] = connection
    before = _known_revision(connection)
    connection.rollback()  # ends the transaction of the query
    command.upgrade(config, REVISION)
    return before


def revision_of(connection: sa.Connection) -> str | None:
    """The revision of a database; None if it has no tables yet. Raises Conflict if it has format 1."""
    if not sa.inspect(connection).has_table("alembic_version"):
        return None
    found: str | None = connection.scalar(sa.text("SELECT version_num FROM alembic_version"))
    if found in _FORMAT_1 and not sa.inspect(connection).has_table("field_values"):  # format 2 has a 0001 too
        raise Conflict("the database belongs to a registry of format 1: convert that with polyshare upgrade")
    return found


def _known_revision(connection: sa.Connection) -> str | None:
    found = revision_of(connection)
    if found is None or found == REVISION:
        return found
    from alembic.script import ScriptDirectory

    if found not in {script.revision for script in ScriptDirectory(str(_SCRIPTS)).walk_revisions()}:
        raise Conflict(  # Terraform's wait.sh looks for these words
            f"the database is at revision {found}, and this release knows revisions up to {REVISION}:"
            " install the release that last migrated it"
        )
    return found


def _lock(guard: sa.Connection) -> None:
    """Lock migrations on PostgreSQL until the connection `guard` closes.

    SQLite needs no lock, because one stack owns the folder.

    The lock belongs to a transaction, because a connection pooler would keep a session's lock. CREATE INDEX
    CONCURRENTLY waits for all older snapshots. So `guard` polls instead of waiting in a query, and keeps no snapshot.
    """
    if guard.dialect.name != "postgresql":
        return
    if not wait_until(lambda: _try_lock(guard), _LOCK_SECONDS, pause=0.2):
        raise Unavailable(f"another process has been migrating this database for {_LOCK_SECONDS:.0f} seconds")
    guard.exec_driver_sql("SET LOCAL idle_in_transaction_session_timeout = 0")  # also releases the query's snapshot


def _try_lock(guard: sa.Connection) -> bool:
    is_locked = bool(guard.scalar(sa.select(sa.func.pg_try_advisory_xact_lock(_LOCK))))
    if not is_locked:
        guard.rollback()  # so that a pooler can give the session to the running migration
    return is_locked
