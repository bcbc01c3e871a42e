"""Writes an asset's files into the destination folder of an MLflow download.

MLflow's callers expect the model's files there, whatever the folder had before, and they have no option `force`. So
files in the way that the registry can't supply again are moved to a hidden folder, with a warning.
"""

from __future__ import annotations

import filecmp
import logging
import os
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from polyshare.client import Client
from polyshare.client.files.survey import folders_above
from polyshare.client.files.update import Occupied
from polyshare.core.api import AssetDocument
from polyshare.core.domain.manifest import is_own
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict

_REPLACED = ".polyshare-replaced"
_log = logging.getLogger(__name__)


class Destination:
    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._folder = folder

    def fetch(self, client: Client, document: AssetDocument) -> None:
        """Download a whole asset."""
        while True:
            try:
                client.fetch(document, self._folder)
                return
            except Occupied as occupied:
                self._set_aside(occupied.paths)

    def add(self, client: Client, document: AssetDocument, path: str) -> None:
        """Download a file or a subfolder, and leave the folder's other files as they are."""
        with self._staging() as staging:
            client.fetch(document, staging, paths=[path])
            paths = (file.relative_to(staging).as_posix() for file in staging.rglob("*") if file.is_file())
            self._place(staging, [one for one in paths if not is_own(one)])

    def write(self, name: str, text: str, is_generated: Callable[[str], bool]) -> None:
        """Write a generated file. An existing one is overwritten if its text `is_generated`, or else moved away."""
        target = self._folder / name
        present = target.read_text("utf-8", "replace") if target.is_file() else None
        if present == text:
            return
        with self._staging() as staging:
            (staging / name).write_text(text, "utf-8")
            if present is not None and is_generated(present):
                (staging / name).replace(target)
            else:
                self._place(staging, [name])

    def _place(self, staging: Path, paths: Sequence[str]) -> None:
        new = [path for path in paths if not _is_same(staging / path, self._folder / path)]
        if links := sorted(above for above in folders_above(new) if (self._folder / above).is_symlink()):
            raise Conflict(f"a download never writes through a symbolic link: remove {few(links)} from {self._folder}")
        if taken := [path for path in new if os.path.lexists(self._folder / path)]:
            self._set_aside(taken)
        _move(new, staging, self._folder)

    def _set_aside(self, paths: Sequence[str]) -> None:
        (self._folder / _REPLACED).mkdir(exist_ok=True)
        aside = Path(tempfile.mkdtemp(prefix="", dir=self._folder / _REPLACED))
        _move(paths, self._folder, aside)
        _log.warning("the download replaces %s: the former content is in %s", few(paths), aside)

    @contextmanager
    def _staging(self) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(prefix=".polyshare-", dir=self._folder) as name:
            yield Path(name)


def _is_same(new: Path, old: Path) -> bool:
    return old.is_file() and filecmp.cmp(new, old, shallow=False)


def _move(paths: Sequence[str], source: Path, target: Path) -> None:
    for path in paths:
        (target / path).parent.mkdir(parents=True, exist_ok=True)
        (source / path).replace(target / path)
