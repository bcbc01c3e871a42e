"""A registry on one machine with an object store and a database of one's own."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.servers import postgres_server, seaweedfs


@pytest.mark.slow
def test_registry_uses_own_object_store_and_database(tmp_path: Path) -> None:
    with seaweedfs.serving(tmp_path / "store") as store, postgres_server.server() as database:
        url = database.make_database()
        keys = {name: str(store.keyring.path(name.lower())) for name in ("S3_ACCESS_KEY", "S3_SECRET_KEY")}
        chosen = {"DATABASE": url, "S3_ENDPOINT": store.endpoint, **{f"{name}_FILE": key for name, key in keys.items()}}
        machine = Machine(tmp_path, **{f"POLYSHARE_{name}": value for name, value in chosen.items()})
        (tmp_path / "data.csv").write_bytes(b"x,y\n" * 100_000)
        try:
            machine.up()
            machine.polyshare("dataset", "add", "data.csv", "--name", "shared")
            machine.polyshare("down")
            machine.up()
            machine.polyshare("fetch", "local/shared", "-o", "copy")
            assert "PostgreSQL answers" in machine.polyshare("doctor").stdout
            assert set(machine.state["pids"]) == {"chain", "functions", "runner"}
            machine.polyshare("inbox", "credentials", expect=1)
            assert "POLYSHARE_INBOX_ROLE" in (machine.layout.log / "functions.log").read_text()
            assert "docs/server.md" in machine.polyshare("backup", "copy", expect=2).stderr
            machine.polyshare("down")
            assert "docs/server.md" in machine.polyshare("backup", "copy", expect=2).stderr
        finally:
            machine.clean()
