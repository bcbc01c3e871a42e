"""A database whose password changes before the functions' file does, as on RDS every week."""

from __future__ import annotations

from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.servers.postgres_server import Server
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.database import SqlCatalogue


def test_open_connections_last_and_new_ones_wait_for_the_file(postgres: Server, tmp_path: Path) -> None:
    rules, file = postgres.folder / "data/pg_hba.conf", tmp_path / "password"
    rules.write_text("local all rotating scram-sha-256\n" + rules.read_text())
    admin = sa.create_engine(postgres.url("postgres"), isolation_level="AUTOCOMMIT", poolclass=sa.pool.NullPool)
    url = postgres.make_database(template="migrated").replace("polyshare@", "rotating@") + f"&password_file={file}"
    running, starting = SqlCatalogue(url), SqlCatalogue(url)

    def user(catalogue: SqlCatalogue) -> object:
        with catalogue.reading() as connection:
            return connection.scalar(sa.text("SELECT current_user"))

    with admin.connect() as connection:
        connection.execute(sa.text("CREATE ROLE rotating LOGIN PASSWORD 'first'"))
        connection.execute(sa.text("SELECT pg_reload_conf()"))
        file.write_text("first")
        assert user(running) == "rotating"
        connection.execute(sa.text("ALTER ROLE rotating PASSWORD 'second%#?&'"))
    assert user(running) == "rotating"
    with pytest.raises(Unavailable):  # 503, so clients and brokers retry
        user(starting)
    file.write_text("second%#?&")
    assert user(starting) == "rotating"
    running.close()
    starting.close()
