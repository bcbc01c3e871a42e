"""A copy of this checkout with a new format, two migrations and other contracts opens the data of this one."""

from __future__ import annotations

import itertools
import json
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.machines.machine import Machine
from harness.paths import ROOT, STARTUP
from harness.servers.postgres_server import MakeDatabase
from polyshare.registry.catalogue.migrate import upgrade
from polyshare.registry.catalogue.tables import REVISION
from polyshare.stack.folder.formats import FORMAT, format_of, write_format
from polyshare.stack.folder.layout import Layout, read_json

pytestmark = pytest.mark.slow

NEXT = FORMAT + 1
FIRST, SECOND = f"{NEXT:02}01", f"{NEXT:02}02"
MIGRATION = """
import sqlalchemy as sa
from alembic import op
down_revision, revision = {!r}, {!r}
def upgrade():
    op.add_column({!r}, sa.Column("note", sa.Text))
    op.execute("UPDATE leases SET fence = fence + 1")
    for _ in range(2):  # lines at which a kill finds the transaction open
        pass
"""
STATE = "SELECT version_num, fence FROM alembic_version, leases"


@pytest.fixture(scope="module")
def next_release(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The variables that run it."""
    shared = shutil.copytree(ROOT / "shared", tmp_path_factory.mktemp("next") / "shared")
    shared.with_name("functions").symlink_to(ROOT / "functions")
    package = shared / "polyshare"
    formats = package / "stack/folder/formats.py"
    formats.write_text(formats.read_text().replace(f"FORMAT = {FORMAT}", f"FORMAT = {NEXT}"))
    for before, after, table in ((REVISION, FIRST, "audit"), (FIRST, SECOND, "tokens")):
        (package / f"registry/catalogue/migrations/versions/r{after}.py").write_text(
            MIGRATION.format(before, after, table)
        )
        with (package / "registry/catalogue/tables.py").open("a") as file:
            file.write(f"REVISION = {after!r}\n{table}.append_column(sa.Column('note', sa.Text))\n")
    kept = package / f"verify/ledger/contracts/format-{FORMAT}"
    kept.mkdir(exist_ok=True)
    for path in kept.parent.glob("*.json"):
        artifact = read_json(Path(shutil.copy(path, kept)))
        path.write_text(json.dumps(artifact | {"deployedBytecode": artifact["deployedBytecode"] + "00"}))
    return {"PYTHONPATH": f"{shared}:{STARTUP}"}


def execute(url: str, *statements: str) -> list[Any]:
    with sa.create_engine(url, poolclass=sa.pool.NullPool).begin() as connection:
        *_, result = (connection.exec_driver_sql(statement) for statement in statements)
        return list(result) if result.returns_rows else []


def saved_database(saved: Layout, empty_database: MakeDatabase) -> str:
    if (saved.data / "own.sqlite").exists():
        return f"sqlite:///{saved.data}/own.sqlite"
    url = empty_database()
    subprocess.run(["pg_restore", "-d", url.replace("+psycopg", ""), saved.data / "catalogue.dump"], check=True)
    return url


def test_upgrade_and_restore(next_release: dict[str, str], tmp_path: Path) -> None:
    this, later = Machine(tmp_path), Machine(tmp_path, **next_release)
    restored = Machine(tmp_path, tmp_path / "restored", **next_release)
    data = this.layout.data
    try:
        this.up()
        this.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "before")
        this.polyshare("token", "create", "ci")
        this.polyshare("backup", "backup")
        this.polyshare("down")

        (data / "saved").touch()
        assert "nothing was migrated" in later.polyshare("up", expect=2).stderr
        assert format_of(this.layout) == FORMAT
        (data / "saved").unlink()

        later.up()
        later.polyshare("fetch", "local/before")
        later.polyshare("verify", "before", "--rpc", read_json(later.layout.profile)["ledger"]["rpc"])
        later.polyshare("down")
        assert f"has format {NEXT}" in this.polyshare("up", expect=1).stderr
    finally:
        this.clean()
    restored.polyshare("restore", "backup", "--undo-later-changes")
    assert format_of(restored.layout) == NEXT
    assert execute(f"sqlite:///{restored.layout.database}", "SELECT name, note FROM tokens") == [("ci", None)]


@pytest.mark.parametrize("step", [5, pytest.param(1, marks=pytest.mark.exhaustive)])
def test_migration_survives_a_kill(
    step: int, next_release: dict[str, str], empty_database: MakeDatabase, tmp_path: Path
) -> None:
    machine, url = Machine(tmp_path, **next_release), empty_database()
    layout, saved = machine.layout, Layout(machine.layout.data / f"saved/format-{FORMAT}")
    upgrade(url)
    execute(url, "INSERT INTO leases (name, holder, fence, expires) VALUES ('anchor', 'me', 0, 0)")
    command = [sys.executable, str(Path(__file__).with_name("programs") / "killed_migration.py"), str(layout.data), url]
    pipe, interrupted = subprocess.PIPE, set()
    with subprocess.Popen(command, env=machine.environ, stdin=pipe, stdout=pipe, text=True) as program:

        def migrate(kill_at: int = 0) -> int:
            assert program.stdout is not None
            print(kill_at, file=program.stdin, flush=True)
            return int(program.stdout.readline())

        for line in itertools.count(1, step):
            layout.make()
            write_format(layout)
            if (code := migrate(kill_at=line)) == 0:
                break
            assert code == -signal.SIGKILL
            interrupted.add((format_of(layout), *execute(url, STATE)[0]))
            assert migrate() == 0
            assert (format_of(layout), execute(url, STATE)) == (NEXT, [(SECOND, 2)])
            assert format_of(saved) == FORMAT
            assert execute(saved_database(saved, empty_database), STATE) == [(REVISION, 0)]

            shutil.rmtree(layout.data)
            execute(url, "ALTER TABLE audit DROP note", "ALTER TABLE tokens DROP note", "UPDATE leases SET fence = 0")
            execute(url, f"UPDATE alembic_version SET version_num = '{REVISION}'")
    assert interrupted - {(NEXT, SECOND, 2)} == {(FORMAT, REVISION, 0), (NEXT, REVISION, 0), (NEXT, FIRST, 1)}
