"""Saves the operator's own PostgreSQL database in a file."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path
from urllib.parse import quote, urlencode

import sqlalchemy as sa

from polyshare.core.disk.private_files import read_secret
from polyshare.errors import Misconfigured

_DUMP_SECONDS = 3600.0


def dump_postgresql(database: sa.URL, path: Path) -> None:
    """Runs pg_dump, and writes its output to `path`. Raises Misconfigured, OSError or TimeoutExpired."""
    if shutil.which("pg_dump") is None:
        raise Misconfigured("pg_dump is needed to save the database first: install PostgreSQL's client")
    options = dict(database.query)
    password = options.pop("password", database.password)
    if password_file := options.pop("password_file", None):
        password = read_secret(str(password_file), "database")
    server = sa.URL.create("postgresql", database.username, None, database.host, database.port, database.database)
    url = f"{server}?{urlencode(options, doseq=True, quote_via=quote)}"
    with path.open("wb") as file:
        done = subprocess.run(
            ["pg_dump", "--format=custom", "--no-password", url],
            env=os.environ | ({"PGPASSWORD": str(password)} if password else {}),  # other users can read arguments
            stdout=file,
            stderr=subprocess.PIPE,
            text=True,
            timeout=_DUMP_SECONDS,
            check=False,
        )
    if done.returncode:
        raise OSError(done.stderr.strip())
