"""Copies objects from a store into the folder of a backup. An intact file is never replaced, and none is removed."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from typing import BinaryIO, cast

from msgspec.structs import replace

from polyshare.errors import NotFound
from polyshare.registry.operations import MARKS, Blob, parts_key, pieces, read_damage
from polyshare.registry.ports import Bucket, Store, StoredObject
from polyshare.stack.backup.folder import OBJECTS, Backup, BackupFile, Index, copy_damage, stamp_of

_THREADS = 8


class Copier:
    """Copies what the folder doesn't have yet. `known` are the copies in the previous backup, by bucket and key."""

    def __init__(self, store: Store, folder: Path, known: Mapping[Bucket, Mapping[str, BackupFile]]) -> None:
        self._store, self._folder = store, folder
        self._known = {bucket: dict(known.get(bucket, {})) for bucket in Bucket}
        self._written: list[int] = []  # sizes; threads append to it

    @property
    def copied_bytes(self) -> int:
        return sum(self._written)

    def copy_bucket(self, bucket: Bucket, prefix: str = "") -> dict[str, BackupFile]:
        """Copy objects of the journal or the inbox; returns their copies by key."""
        listing = list(self._store.list(bucket, prefix))
        if bucket == Bucket.JOURNAL:  # the marks only detect an outdated database, and a restore rebuilds the database
            listing = [listed for listed in listing if not listed.key.startswith(MARKS)]
        with ThreadPoolExecutor(_THREADS) as threads:
            copies = threads.map(lambda listed: self._copy_object(bucket, listed), listing)
            found = {listed.key: copy for listed, copy in zip(listing, copies, strict=True) if copy}
        self._known[bucket] |= found
        return found

    def copy_blobs(self, blobs: Iterable[Blob]) -> tuple[dict[str, BackupFile], dict[str, str]]:
        """Returns the copies by key, and the problem of each blob that is intact neither here nor in the store."""
        wanted = list(blobs)
        with ThreadPoolExecutor(_THREADS) as threads:
            outcomes = dict(zip(wanted, threads.map(self._copy_blob, wanted), strict=True))
        problems = {blob.key: problem for blob, problem in outcomes.items() if problem}
        copies = {key: self._stamped(key) for blob in wanted if blob.key not in problems for key in _keys_of(blob)}
        self._known[Bucket.BLOBS] |= copies
        return copies, problems

    def _copy_object(self, bucket: Bucket, listed: StoredObject) -> BackupFile | None:
        """Copies an object, unless the backup has an intact copy.

        Returns the copy, or None if the object was deleted.
        """
        known = self._known[bucket].get(listed.key)
        if known and (known.size, known.modified, known.etag) == (listed.size, listed.modified, listed.etag):
            stamp = stamp_of(self._folder / known.path)
            if stamp == known.stamp or not copy_damage(self._folder, known):
                return replace(known, stamp=stamp)
        whole = sha256()
        try:
            with self._draft(bucket) as file:
                for piece in pieces(self._store, bucket, listed.key, 0, listed.size):
                    whole.update(piece)
                    file.write(piece)
                path, size = f"{OBJECTS}/{bucket}/{whole.hexdigest()}", file.tell()
                self._keep(file, path)
        except NotFound:
            return None
        return BackupFile(path, size, whole.hexdigest(), listed.modified, listed.etag, stamp_of(self._folder / path))

    def _copy_blob(self, blob: Blob) -> str | None:
        if self._has_intact(blob):
            return None
        with self._draft(Bucket.BLOBS) as file:
            if problem := read_damage(self._store, blob, file.write):
                return problem
            self._keep(file, _path_of(blob.key))
        if blob.digest.parts > 1:
            with self._draft(Bucket.BLOBS) as file:
                file.write(self._store.get(Bucket.BLOBS, parts_key(blob.key)))
                self._keep(file, _path_of(parts_key(blob.key)))
        return None

    def _has_intact(self, blob: Blob) -> bool:
        """Whether the folder has an intact copy of a blob.

        A file that is unchanged since the previous backup counts as intact. Other files are read: changed files, and
        the files of an interrupted backup or of a backup without an index.
        """
        here = {key: self._stamped(key) for key in _keys_of(blob)}
        if all(copy == self._known[Bucket.BLOBS].get(key) for key, copy in here.items()):
            return True
        as_store = Backup(self._folder, Index("", 0.0, "", [], {Bucket.BLOBS: here}))
        return read_damage(cast("Store", as_store), blob) is None

    def _stamped(self, key: str) -> BackupFile:
        path = self._folder / _path_of(key)
        size = path.stat().st_size if path.exists() else 0
        return BackupFile(_path_of(key), size, stamp=stamp_of(path))

    @contextmanager
    def _draft(self, bucket: Bucket) -> Iterator[BinaryIO]:
        """A new file, which is deleted unless `_keep` gets it."""
        path = self._folder / OBJECTS / bucket / f".draft-{threading.get_ident()}"
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            with path.open("wb") as file:
                yield file
        finally:
            path.unlink(missing_ok=True)

    def _keep(self, draft: BinaryIO, path: str) -> None:
        draft.flush()
        os.fsync(draft.fileno())
        target = self._folder / path
        target.parent.mkdir(parents=True, exist_ok=True)
        os.replace(draft.name, target)
        self._written.append(draft.tell())


def _keys_of(blob: Blob) -> list[str]:
    return [blob.key, parts_key(blob.key)] if blob.digest.parts > 1 else [blob.key]


def _path_of(key: str) -> str:
    return f"{OBJECTS}/{Bucket.BLOBS}/{key}"
