"""Reads the previous version of a dataset, so that an ingest can reuse its unchanged files."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from polyshare.core.domain.channels import EARLIER
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.manifest import LIST, Entry, is_pack, pack_path
from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.runner.jobs.files import fetch
from polyshare.runner.jobs.remote import Fenced, Remote


class EarlierFiles:
    """The files of the previous version. If a file can't be read here, the caller reads it from the inbox instead."""

    def __init__(self, remote: Remote, items: Sequence[Mapping[str, Any]], work: Path) -> None:
        """`items` are the manifest entries of the previous version. A first version has none."""
        self._remote = remote
        self.entries = {entry.path: entry for entry in map(Entry.from_json, map(dict, items))}
        self._packs = {entry.digest for entry in self.entries.values() if is_pack(entry.path)}
        self._last_object = "", b""
        self.files: dict[str, ListedFile] = {}
        try:
            self.files = self._read_list(work)
        except Fenced:
            raise
        except (Conflict, Invalid, Mismatch):  # erased meanwhile, or damaged
            pass

    def has_pack(self, pack: Entry) -> bool:
        return pack.digest in self._packs

    def read(self, file: ListedFile) -> bytes | None:
        """Returns the bytes of a small file, or None if that fails. Read files in order: only one pack is cached."""
        path = file.path if file.pack is None else pack_path(file.pack)
        if self._last_object[0] != path:
            self._last_object = path, b""
            with suppress(Conflict, Invalid, Mismatch):  # if the attempt has ended, the next request notices too
                self._last_object = path, self._remote.retry(lambda: self._read_object(path))
        data = self._last_object[1][file.offset : file.offset + file.size]
        return data if hashlib.sha256(data).hexdigest() == file.sha256 else None

    def _read_list(self, work: Path) -> dict[str, ListedFile]:
        if LIST not in self.entries:
            return {path: ListedFile.of(entry) for path, entry in self.entries.items()}
        target = work / f"earlier.{LIST}"
        try:
            fetch(self._remote, [(EARLIER, self.entries[LIST], target)])
            with target.open("rb") as text:
                return {file.path: file for file in FileList.read(text)}
        finally:
            target.unlink(missing_ok=True)

    def _read_object(self, path: str) -> bytes:
        (signed,) = self._remote.inputs([(EARLIER, path)])
        size = self.entries[path].size
        return self._remote.read(signed, 0, size, size, path)
