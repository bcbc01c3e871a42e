"""PgBouncer in front of a test's PostgreSQL, with a session only for the time of a transaction.

Like Amazon's RDS Proxy, it refuses connections with libpq's parameter `options`.
"""

import os
import shutil
import subprocess
from contextlib import contextmanager

import pytest

from harness.servers.postgres_server import NOBODY
from polyshare.core.waiting import wait_until

SETTINGS = """
[databases]
* = host={folder} user=polyshare
[pgbouncer]
unix_socket_dir = {folder}
listen_port = 6432
auth_type = any
pool_mode = transaction
default_pool_size = {sessions}
"""


@contextmanager
def pooler(postgres, sessions):
    """Gives a function that turns the URL of a database into its URL behind the pooler."""
    program = shutil.which("pgbouncer", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        pytest.skip("PgBouncer is not installed")
    settings, socket = postgres.folder / "pgbouncer.ini", postgres.folder / ".s.PGSQL.6432"
    settings.write_text(SETTINGS.format(folder=postgres.folder, sessions=sessions))
    settings.chmod(0o644)
    socket.unlink(missing_ok=True)
    with subprocess.Popen([program, "--quiet", settings], user=NOBODY if os.geteuid() == 0 else None) as process:
        try:
            assert wait_until(socket.exists, 30, pause=0.05)
            yield lambda url: url.replace("port=5432", "port=6432")
        finally:
            process.kill()
