"""SQLite catalogues that start from a copy and share their compiled statements.

Most tests have a catalogue of their own. Creating its tables and compiling the same statements again would take a third
of the suite's time.
"""

from __future__ import annotations

import sqlite3
from functools import cache
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from polyshare.registry.catalogue import database, tables
from polyshare.registry.catalogue.engine import make_engine


def install() -> None:
    """Use them for all catalogues of this process."""
    database.make_engine = _engine  # type: ignore[attr-defined]


def _engine(url: str, **options: Any) -> sa.Engine:
    engine = make_engine(url, **options)
    if engine.dialect.name != "sqlite":
        return engine
    first, empty = _first()
    engine.dialect, engine._compiled_cache = first.dialect, first._compiled_cache
    path = engine.url.database
    if path in (None, "", ":memory:"):
        with engine.connect() as connection:
            driver = connection.connection.driver_connection
            assert isinstance(driver, sqlite3.Connection)
            driver.deserialize(empty)
    elif not Path(path).exists():
        Path(path).write_bytes(empty)
    return engine


@cache
def _first() -> tuple[sa.Engine, bytes]:
    engine = make_engine("sqlite://", pool=1)
    tables.create(engine)
    with engine.connect() as connection:
        driver = connection.connection.driver_connection
        assert isinstance(driver, sqlite3.Connection)
        return engine, driver.serialize()
