"""Database engines with their pools and timeouts."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa
from sqlalchemy.pool import ConnectionPoolEntry, PoolProxiedConnection

from polyshare.core.disk.private_files import read_secret
from polyshare.core.domain import decoding
from polyshare.registry.catalogue import sqlalchemy_internals
from polyshare.registry.catalogue.urls import parse_url, servers_of

READ_ONLY = "25006"  # the SQLSTATE of a write in a read-only transaction
_PURPOSE = "polyshare_purpose"  # key in Connection.info
# Key in Connection.info, for the statements that set the time limits of each transaction behind a pooler.
_LOCAL_LIMITS = "polyshare_limits"
_STATEMENT_SECONDS = 30
_LOCK_SECONDS = 10
_IDLE_SECONDS = 60  # for idle transactions, which block others with their locks


def make_engine(url: str, *, pool: int, statement_seconds: int = _STATEMENT_SECONDS) -> sa.Engine:
    """An engine for SQLite, or for PostgreSQL with psycopg and at most `pool` connections. Raises Misconfigured."""
    parsed = parse_url(url)
    if parsed.get_backend_name() == "sqlite":
        return _sqlite(parsed)
    return _postgresql(parsed, pool, statement_seconds)


def _sqlite(url: sa.URL) -> sa.Engine:
    memory = url.database in (None, "", ":memory:")
    sizes: dict[str, Any] = {} if memory else {"pool_size": 16, "max_overflow": 32}
    engine = sa.create_engine(
        url,
        connect_args={"check_same_thread": False, "timeout": 30},
        hide_parameters=True,  # they contain salts and metadata, and errors are logged
        json_serializer=_json,
        json_deserializer=decoding.decoder(Any).decode,
        paramstyle="named",  # so that a parameter is converted once, however often a statement uses it
        poolclass=sa.pool.StaticPool if memory else sa.pool.QueuePool,
        **sizes,
    )
    sa.event.listen(engine, "connect", _tune_sqlite)
    _begin_by(engine, _begin_sqlite)
    sqlalchemy_internals.reuse_sqlite_plans(engine)
    return engine


def purpose(connection: sa.Connection, *, writes: bool, flushed: bool = True) -> None:
    """Set the kind of a connection's transactions, before the first one begins."""
    connection.info[_PURPOSE] = writes, flushed


def _begin_by(engine: sa.Engine, begin: Callable[[PoolProxiedConnection, bool | None, bool], None]) -> None:
    """Begin transactions with `begin(connection, writes, flushed)`. `writes` is None if no purpose was set."""

    def begin_for_purpose(connection: PoolProxiedConnection) -> None:
        writes, flushed = connection.info.get(_PURPOSE, (None, True))
        begin(connection, writes, flushed)

    sqlalchemy_internals.begin_with(engine, begin_for_purpose)


def _postgresql(url: sa.URL, pool: int, statement_seconds: int) -> sa.Engine:
    """Create an engine for PostgreSQL.

    Each function has few connections, since functions scale out. The timeouts handle failovers.

    `?password_file=` is our own option, because libpq ignores a passfile that is readable by others, such as a secret
    mounted for a non-root user. The file is read for each connection, so the password can change at run time.
    """
    password_file = url.query.get("password_file")
    url = url.difference_update_query(["password_file"])
    connect = {
        "connect_timeout": 10,
        "target_session_attrs": "primary",  # a read-only primary is accepted, but a standby may lack a revocation
        "tcp_user_timeout": 20_000,
        "keepalives_idle": 30,
        "application_name": "polyshare",
    }
    engine = sa.create_engine(
        url.set(drivername="postgresql+psycopg"),
        connect_args={name: value for name, value in connect.items() if name not in url.query},
        pool_size=pool,
        max_overflow=0,
        pool_timeout=_LOCK_SECONDS,
        pool_recycle=1800,
        hide_parameters=True,
        json_serializer=_json,
        json_deserializer=decoding.decoder(Any).decode,
    )
    milliseconds = {
        "statement_timeout": statement_seconds * 1000,
        "lock_timeout": _LOCK_SECONDS * 1000,
        "idle_in_transaction_session_timeout": _IDLE_SECONDS * 1000,
    }
    _begin_by(engine, _begin_postgresql)
    sa.event.listen(engine, "connect", partial(_tune_postgresql, milliseconds), insert=True)
    sa.event.listen(engine, "handle_error", _reconnect_if_read_only)
    if password_file:
        sa.event.listen(engine, "do_connect", partial(_give_password, str(password_file)))
    if len(servers_of(url)) > 1 and "target_session_attrs" not in url.query:
        sa.event.listen(engine, "do_connect", _connect_to_writable)
    return engine


def _json(value: object) -> str:
    return msgspec.json.encode(value).decode()


def _give_password(path: str, _dialect: object, _record: object, _args: object, parameters: dict[str, Any]) -> None:
    parameters["password"] = read_secret(path, "database")


def _connect_to_writable(_dialect: object, _record: object, _args: object, parameters: dict[str, Any]) -> object:
    """Connect to the first server that accepts writes.

    Returns None if that fails. SQLAlchemy then connects to the first primary, even a read-only one.
    """
    import psycopg  # late: SQLite doesn't need it

    writable: dict[str, Any] = {**parameters, "target_session_attrs": "read-write"}
    try:
        return psycopg.connect(**writable)
    except psycopg.OperationalError:
        return None


def _reconnect_if_read_only(context: sa.engine.ExceptionContext) -> None:
    """Discard the connection after an error that says that its session is read-only.

    A session can stay read-only after its server has recovered, or after another server has taken over.
    """
    if getattr(context.original_exception, "sqlstate", None) == READ_ONLY:
        context.is_disconnect = True


def _tune_postgresql(milliseconds: Mapping[str, int], connection: Any, record: ConnectionPoolEntry) -> None:
    """Set the time limits with SQL statements, because connection poolers refuse or ignore libpq's `options`.

    A pooler is recognised by its process id, which differs from the server's. It may give each transaction another
    session. So behind a pooler, each transaction sets the limits, and psycopg must not prepare statements. Without a
    pooler, psycopg prepares repeated statements, because PostgreSQL takes longer to plan them than to run them.
    """
    (process,) = connection.execute("SELECT pg_backend_pid()").fetchone()
    limits = _missing_limits(connection, milliseconds)
    if process == connection.info.backend_pid:
        for limit in limits:
            connection.execute(f"SET {limit}")
    else:
        connection.prepare_threshold = None
        record.info[_LOCAL_LIMITS] = [f"SET LOCAL {limit}" for limit in limits]
    connection.commit()


def _missing_limits(connection: Any, milliseconds: Mapping[str, int]) -> list[str]:
    """Return a `name = value` for each limit that the session lacks. Limits from the URL's `options` are kept."""
    query = "SELECT name, setting FROM pg_settings WHERE name = ANY(%s) AND source <> 'client'"
    current = connection.execute(query, [list(milliseconds)]).fetchall()
    return [f"{name} = {milliseconds[name]}" for name, value in current if int(value) != milliseconds[name]]


def _tune_sqlite(connection: object, _record: object) -> None:
    connection.isolation_level = None  # type: ignore[attr-defined]  # we send BEGIN ourselves
    cursor = connection.cursor()  # type: ignore[attr-defined]
    for pragma in ("journal_mode=WAL", "synchronous=FULL", "foreign_keys=ON", "busy_timeout=30000"):
        cursor.execute(f"PRAGMA {pragma}")
    # Checkpoint every 4000 pages (16 MB): a registration writes 40 pages, mostly the same ones each time.
    cursor.execute("PRAGMA wal_autocheckpoint=4000")
    cursor.close()


def _begin_sqlite(connection: PoolProxiedConnection, writes: bool | None, flushed: bool) -> None:
    driver, info = connection.driver_connection, connection.info
    assert driver is not None
    level = "FULL" if flushed else "NORMAL"
    if writes and info.get("synchronous", "FULL") != level:
        driver.execute(f"PRAGMA synchronous={level}")
        info["synchronous"] = level
    driver.execute("BEGIN IMMEDIATE" if writes else "BEGIN")


def _begin_postgresql(connection: PoolProxiedConnection, writes: bool | None, flushed: bool) -> None:
    """Begin and configure a transaction in one round trip. Raises OperationalError if the connection is broken.

    The driver would send BEGIN only with the first statement. Sent now, it finds a broken connection while nothing is
    lost yet, and so replaces a ping.
    """
    import psycopg  # late: SQLite doesn't need it

    driver = connection.driver_connection
    assert driver is not None
    if driver.autocommit:
        return
    is_reading = writes is False
    # A write begins with a plain BEGIN, because BEGIN READ WRITE would override a read-only server.
    statements = ["BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY" if is_reading else "BEGIN"]
    statements += connection.info.get(_LOCAL_LIMITS, ())
    if writes and not flushed:
        statements.append("SET LOCAL synchronous_commit = off")
    result = driver.pgconn.exec_("; ".join(statements).encode())
    if result.status != psycopg.pq.ExecStatus.COMMAND_OK:
        raise psycopg.OperationalError(result.get_error_message())
