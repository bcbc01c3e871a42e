"""Finds and reads an asset's files in the store. Callers check the access first.

Each blob has a row in the catalogue. A blob is a single file, a pack of small files, or the list that locates the files
in the packs.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LIST, pack_path
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import Stored, opened_list
from polyshare.registry.ports import Bucket


@dataclass(frozen=True, slots=True)
class StoredFiles:
    """An asset's blobs and their keys, by path. Methods that take `ports` use the store, so release the database."""

    blobs: dict[str, ListedFile] = field(default_factory=dict)
    keys: dict[str, str] = field(default_factory=dict)

    @classmethod
    def of_rows(cls, rows: Iterable[sa.Row[Any]]) -> StoredFiles:
        found = cls()
        for row in rows:
            found.blobs[row.path] = ListedFile(row.path, row.size, row.digest.removeprefix("sha256:"), row.parts_root)
            found.keys[row.path] = row.key
        return found

    @classmethod
    def of_upload(cls, stored: Collection[Stored]) -> StoredFiles:
        blobs = {blob.entry.path: ListedFile.of(blob.entry) for blob in stored}
        return cls(blobs, {blob.entry.path: blob.key for blob in stored})

    def each(self, ports: Ports) -> Generator[ListedFile, None, None]:
        """The files as the user registered them, without the packs and the list."""
        if LIST not in self.blobs:
            yield from self.blobs.values()
            return
        with opened_list(ports, self.keys[LIST]) as listing:
            yield from listing

    def find(self, ports: Ports, paths: Collection[str]) -> dict[str, ListedFile]:
        """The files and blobs at these paths, without the missing ones."""
        found = {path: self.blobs[path] for path in paths if path in self.blobs}
        missing = set(paths) - found.keys()
        if missing and LIST in self.blobs:
            last = max(missing)
            with closing(self.each(ports)) as in_order:
                searched = takewhile(lambda file: file.path <= last, in_order)
                found |= {file.path: file for file in searched if file.path in missing}
        return found

    def blob_of(self, file: ListedFile) -> ListedFile:
        """The file's pack, or the file itself."""
        return self.blobs[file.path if file.pack is None else pack_path(file.pack)]

    def key(self, file: ListedFile) -> str:
        """The key of the blob that contains the file."""
        return self.keys[self.blob_of(file).path]

    def read(self, ports: Ports, file: ListedFile, limit: int, start: int = 0) -> bytes:
        """At most `limit` bytes of a file. Raises NotFound if it was erased meanwhile."""
        length = min(limit, file.size - start)
        if length <= 0:
            return b""
        return ports.store().get_range(Bucket.BLOBS, self.key(file), file.offset + start, length)


def files_to_find(connection: sa.Connection, asset: str, parts: Collection[str], paths: Collection[str]) -> StoredFiles:
    """Only the blobs that `StoredFiles.find` needs for these paths."""
    named = StoredFiles.of_rows(file_rows(connection, asset, parts, [*paths, LIST]))
    needs_packs = LIST in named.blobs and not named.blobs.keys() >= set(paths)
    return StoredFiles.of_rows(file_rows(connection, asset, parts)) if needs_packs else named


def main_files(ports: Ports, asset: str) -> StoredFiles:
    """An asset's content, or the result of its job."""
    with ports.catalogue.reading() as connection:
        return StoredFiles.of_rows(file_rows(connection, asset, MAIN))


def stored_paths(ports: Ports, asset: str) -> Iterator[str]:
    """The paths of `main_files`."""
    for file in main_files(ports, asset).each(ports):
        yield file.path
