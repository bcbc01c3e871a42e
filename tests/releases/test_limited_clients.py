"""The clients of all releases wait when they exceed the rate limit, and stop when they exceed the quota."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.machines import releases
from tests.support.machines.machine import Machine

pytestmark = pytest.mark.slow
BULK = Path(__file__).parent / "programs" / "bulk.py"


@pytest.mark.in_ci("oldest and newest")
@pytest.mark.parametrize("formats", [(1, max(releases.RELEASES)), releases.RELEASES], ids=["oldest and newest", "all"])
def test_clients_complete_a_bulk_job(formats, tmp_path: Path) -> None:
    server = Machine(tmp_path, POLYSHARE_REQUEST_LIMIT="25", POLYSHARE_QUOTA="1M")  # the job has 40 requests or more
    clients = {"today": {}, **{f"format-{n}": releases.environ(releases.RELEASES[n]) for n in formats}}
    with server.running():
        running = {}
        for name, environ in clients.items():
            (tmp_path / name).mkdir()
            profile = tmp_path / f"{name}.json"
            server.polyshare("login", "--user", name, "--save", str(profile))
            environ = {**server.environ, **environ, "POLYSHARE_CONFIG": str(profile)}
            command = [sys.executable, "-P", BULK, tmp_path / name]
            running[name] = subprocess.Popen(command, env=environ, stdout=subprocess.PIPE, text=True)
        printed = {name: process.communicate(timeout=200)[0] for name, process in running.items()}
        assert all("of its quota of 1.00 MiB" in text for text in printed.values()), json.dumps(printed)
