"""Folders with given files."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from pathlib import Path

from polyshare.core.disk.progress import Silent
from polyshare.core.domain.manifest import is_own


def write(folder: Path, files: Mapping[str, str | bytes]) -> Path:
    for path, data in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(data if isinstance(data, bytes) else data.encode())
    return folder


def read(folder: Path) -> dict[str, str]:
    """The text of each file and the target of each link, except polyshare's own files."""
    found = {}
    for place in folder.rglob("*"):
        path = place.relative_to(folder).as_posix()
        if is_own(path.partition("/")[0]):
            continue
        if place.is_symlink():
            found[path] = f"-> {os.readlink(place)}"
        elif place.is_file():
            found[path] = place.read_text()
    return found


class Meanwhile(Silent):
    """Progress that calls a function when the download has ended, and keeps the notes."""

    def __init__(self, act: Callable[[], object] = lambda: None) -> None:
        self.act, self.step, self.notes = act, "", ""

    def begin(self, what: str, total: int) -> None:
        self.step = what

    def end(self) -> None:
        if self.step == "fetching":
            self.act()

    def note(self, text: str) -> None:
        self.notes += text + "\n"
