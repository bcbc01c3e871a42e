"""An installed wheel, as locks and run records list it.

A cluster's sandbox containers (runner/sandbox/isolation/cell.py) get this module, so it must need no other package.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Wheel:
    """An installed wheel; its hash covers the hashes of its files in RECORD."""

    name: str
    version: str
    sha256: str

    @classmethod
    def of(cls, info: Path, rows: list[str]) -> Wheel:
        """The wheel of a .dist-info folder with these rows of RECORD."""
        name, _, version = info.stem.partition("-")
        return cls(re.sub(r"[-_.]+", "-", name).lower(), version, hashlib.sha256("\n".join(rows).encode()).hexdigest())

    @staticmethod
    def own_rows(info: Path) -> list[str]:
        """The rows of RECORD that are the same on every machine: not those that the installer adds or rewrites."""
        rows = (info / "RECORD").read_text(encoding="utf-8").splitlines()
        names = ("RECORD", "INSTALLER", "REQUESTED", "direct_url.json", "uv_cache.json")
        added = {f"{info.name}/{name}" for name in names}
        return sorted(
            row for row in rows if not row.startswith("../") and ".pyc," not in row and row.split(",")[0] not in added
        )
