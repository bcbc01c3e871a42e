"""The folder in which polyshare keeps its data on this machine."""

from __future__ import annotations

import os
from pathlib import Path


def find(data: str | Path | None = None) -> Path:
    """`data`, or $POLYSHARE_DATA, or ~/.local/share/polyshare."""
    chosen = data or os.environ.get("POLYSHARE_DATA") or Path.home() / ".local/share/polyshare"
    return Path(chosen).expanduser().absolute()


def environments(data: Path) -> Path:
    """Installed job environments, by name and digest. Stacks can share them through $POLYSHARE_ENVIRONMENTS."""
    return Path(os.environ.get("POLYSHARE_ENVIRONMENTS") or data / "environments")
