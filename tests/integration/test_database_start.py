"""The script that starts PostgreSQL on a cluster, in the folders of its pod."""

import os
import re
import signal
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.paths import BIN, ROOT
from harness.servers.postgres_server import NOBODY
from harness.waiting import wait_until

SCRIPT = ROOT / "infra/terraform/modules/database/start.sh"


@pytest.fixture
def pod(slow: None):
    with tempfile.TemporaryDirectory(prefix="pg-") as folder:  # short, for the socket
        for name in ("data", "secrets", "tmp"):
            Path(folder, name).mkdir()
        Path(folder, "secrets/password").write_text("s3cret")
        for path in Path(folder).glob("**") if os.geteuid() == 0 else ():
            os.chown(path, NOBODY, NOBODY)
        yield Path(folder)


@contextmanager
def running(pod):
    """A connection to the server, which is then killed."""
    script = SCRIPT.read_text().replace("'*'", "''")  # no port
    script = re.sub("(?<=[= ])/(data|secrets|tmp)", rf"{pod}/\1", script)
    environ = {"PATH": f"{BIN}:{os.defpath}", "CONNECTIONS": "10", "SHARED_BUFFERS": "8MB"}
    user = NOBODY if os.geteuid() == 0 else None
    engine = sa.create_engine(f"postgresql+psycopg://polyshare@/polyshare?host={pod}/tmp", poolclass=sa.pool.NullPool)
    with subprocess.Popen(["sh", "-c", script], env=environ, user=user, cwd=pod) as server:
        try:
            ready = [BIN / "pg_isready", "-qh", pod / "tmp"]
            wait_until(lambda: server.poll() is not None or subprocess.call(ready) == 0, 120)
            with engine.begin() as connection:
                yield connection
        finally:
            server.send_signal(signal.SIGQUIT)  # stops at once, without a checkpoint


def test_the_data_survive_a_mount_with_fs_group(pod):
    with running(pod) as connection:
        connection.exec_driver_sql("CREATE TABLE kept AS SELECT 7")
    subprocess.run(["chmod", "-R", "g+rwX", pod / "data"], check=True)  # as the kubelet does
    with running(pod) as connection:
        assert connection.exec_driver_sql("SELECT * FROM kept").scalar() == 7
