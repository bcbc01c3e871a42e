"""A dataset of many small files, which the client registers in packs."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from harness.worlds.world import Files, World
from polyshare.core.api import Registered
from polyshare.core.disk import folder
from polyshare.core.disk.progress import Silent

SMALL = {f"train/{n:03}/é{n}.txt": f"file {n}".encode() * (n % 7) for n in range(300)} | {"large.bin": bytes(2**20 + 1)}


class Packed:
    """A folder with these files, as the client registers it."""

    def __init__(self, tmp_path: Path, contents: Mapping[str, bytes]) -> None:
        for path, data in contents.items():
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_bytes(data)
        self.sources = folder.pack(folder.hash_sources(tmp_path, Silent()))
        self.manifest = folder.manifest_of(self.sources)
        self.files = Files({source.path: source.read() for source in self.sources})

    def register(self, world: World, **more: Any) -> Registered:
        return world.register("register_dataset", "/", {"files": self.manifest.to_json(), **more}, self.files)
