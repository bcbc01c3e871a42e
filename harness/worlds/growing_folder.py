"""A folder of a World's inbox that gets new files every night."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from harness.worlds.world import ADMIN, World
from polyshare.registry.ports import Bucket

FOLDER = "acme/meters/"
STATUS = "polyshare.status.json"
LICENSED = b'{"metadata": {"licence": "MIT"}}'
MARKERS = [{"_SUCCESS": b""}, {"dataset.json": LICENSED}]


def night(world: World, contents: Mapping[str, bytes], marker: Mapping[str, bytes] = MARKERS[0]) -> Any:
    """Upload files and then a marker. Returns the folder's status."""
    for step in (contents, marker):
        world.clock.time += 2
        world.drop(FOLDER, dict(step), None)
    world.settle(sweeps=2)
    return json.loads(world.store.get(Bucket.INBOX, FOLDER + STATUS))


def inbox(world: World) -> set[str]:
    return {item.key.removeprefix(FOLDER) for item in world.store.list(Bucket.INBOX, FOLDER)} - {STATUS}


def revoke(world: World, version: Mapping[str, Any]) -> None:
    world.govern("revoke", version["id"], {"reason": "poisoned"}, ADMIN)


def erase(world: World, version: Mapping[str, Any]) -> None:
    world.govern("erase", version["id"], {"confirm": version["id"]}, ADMIN)
