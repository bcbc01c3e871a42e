"""Reads a backup of format 3 or an earlier one. It has no index, but only `registry/` and `objects/<bucket>/<key>`."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from polyshare.registry.ports import Bucket
from polyshare.stack.folder.layout import Layout, read_json

_STATE = "registry"


def made_up_index(folder: Path) -> dict[str, Any] | None:
    """The index that such a backup would have today, without digests; None if the folder has no such backup."""
    state = Layout(folder / _STATE)
    if not any((state.data / name).exists() for name in ("ledger", "secrets", "trust_root.json")):
        return None

    def entry_of(path: Path) -> dict[str, Any]:
        status = path.stat()
        return {"path": path.relative_to(folder).as_posix(), "size": status.st_size, "modified": status.st_mtime}

    def objects_of(bucket: Path) -> dict[str, Any]:
        paths = (path for path in _files_below(bucket) if path.parent != bucket)  # each key has a folder; drafts don't
        return {path.relative_to(bucket).as_posix(): entry_of(path) for path in paths}

    written = state.database if state.database.exists() else state.data
    return {
        "registry": (read_json(state.trust_root) or {}).get("registry", ""),
        "time": written.stat().st_mtime,
        "state": _STATE,
        "files": [entry_of(path) for path in _files_below(state.data)],
        "objects": {bucket: objects_of(folder / "objects" / bucket) for bucket in Bucket},
    }


def _files_below(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())
