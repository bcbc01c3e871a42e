"""A local user of the deployment: the command line and the SDK, through its address."""

from __future__ import annotations

import json
import os
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

from harness.cluster.world import wait
from harness.machines.machine import Machine
from polyshare import Client
from polyshare.client import Profile
from tests.infra.platform.deployment import NAMESPACE


class User(Machine):
    """Commands resolve the platform's names by `names` (names/sitecustomize.py)."""

    def __init__(self, home: Path, names: dict[str, str]) -> None:
        folder = str(Path(__file__).with_name("names"))
        super().__init__(home, PYTHONPATH=folder, NAMES=json.dumps(names), XDG_STATE_HOME=str(home / "state"))

    def client(self, token: str = "") -> Client:
        profile = Profile.read({"POLYSHARE_CONFIG": str(self.home / ".config/polyshare/profile.json")})
        return Client(replace(profile, token=token) if token else profile)

    def status(self, asset: str) -> dict[str, Any]:
        time.sleep(1)  # tests poll it, and each command takes the node a second of CPU
        return dict(json.loads(self.polyshare("status", asset, "--json", expect=None).stdout or "{}"))

    def until(self, asset: str, *states: str, seconds: float = 600) -> dict[str, Any]:
        found: dict[str, Any] = {}

        def over() -> bool:
            nonlocal found
            found = self.status(asset)
            return found.get("state") in states

        wait(over, seconds, lambda: f"{asset} is not {states}: {json.dumps(found)[:3000]}")
        return found

    def finished(self, asset: str, state: str) -> None:
        """Wait until a job has ended in this state, and verify its result."""
        status = self.until(asset, state, "failed", seconds=1500)
        assert status["state"] == state, status
        self.verified(asset)

    def on_cluster(self, *command: str) -> dict[str, Any]:
        """The answer of an operator's command, which uses KUBECONFIG."""
        given = {name: os.environ[name] for name in ("KUBECONFIG", "PATH")}
        options = "--cluster", "--namespace", NAMESPACE, "--json"
        answer = json.loads(self.polyshare(*command, *options, expect=None, timeout=3600, environ=given).stdout)
        assert "error" not in answer, answer
        return dict(answer)

    def verified(self, asset: str) -> dict[str, Any]:
        """Wait until an asset is on the ledger, then fetch it again and verify it. Returns its document."""
        wait(lambda: self.status(asset).get("finished"), 600)  # while validators restart, a round can take minutes
        folder = self.home / f"fetched-{asset.replace('/', '-')}"
        self.polyshare("fetch", asset, "-o", str(folder))
        self.polyshare("verify", str(folder))
        return dict(json.loads((folder / "polyshare.json").read_bytes()))
