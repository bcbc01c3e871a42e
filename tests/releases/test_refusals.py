"""Data of format 1 or of a newer format are refused with the right advice, and stay unchanged."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.machines import releases
from harness.machines.machine import Machine
from harness.servers.postgres_server import MakeDatabase
from polyshare.errors import Conflict
from polyshare.registry.catalogue import migrate
from polyshare.stack.folder.formats import FORMAT
from tests.releases.registries import check_refused

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("marker", "advice"), [(f'{{"format": {FORMAT + 1}}}', "newer release"), ("{", "unreadable")])
def test_newer_or_damaged_marker(marker: str, advice: str, tmp_path: Path) -> None:
    machine = Machine(tmp_path, tmp_path / "registry")  # as in a backup
    machine.layout.make()
    machine.layout.trust_root.touch()
    machine.layout.format.write_text(marker)
    check_refused(machine, advice, ("restore", ".", "--data", "restored"))


@pytest.mark.parametrize("revision", ["0001", "0007"])
def test_database_of_format_1(revision: str, empty_database: MakeDatabase, tmp_path: Path) -> None:
    url = empty_database()
    program = f"from polyshare.catalogue import migrate; migrate.REVISION = {revision!r}; migrate.upgrade({url!r})"
    subprocess.run([sys.executable, "-c", program], env=releases.environ(releases.RELEASES[1]), timeout=60, check=True)
    with pytest.raises(Conflict, match="polyshare upgrade"):
        migrate.upgrade(url)
    machine = Machine(tmp_path, POLYSHARE_DATABASE=url)
    assert "polyshare upgrade" in machine.polyshare("up", expect=1, timeout=60).stderr
    assert not machine.layout.format.exists()
    with sa.create_engine(url, poolclass=sa.pool.NullPool).connect() as connection:
        assert connection.scalar(sa.text("SELECT version_num FROM alembic_version")) == revision
