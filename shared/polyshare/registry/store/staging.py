"""Checks the uploads to a store that can't check a digest itself.

An upload URL names an object below `.staging/`, never a final key. That name contains the part's destination, size and
digest. `take_uploads` reads each staged part, stores the bytes that it has hashed, and deletes the staged copy. So a
URL that is used again can't change a stored file. The staged objects are the only state, so any process can continue.

A part with wrong bytes is replaced by an empty object, so that a later request can still report it.
"""

from __future__ import annotations

import enum
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from hashlib import file_digest, sha256
from typing import TYPE_CHECKING
from urllib.parse import quote, unquote
from weakref import WeakValueDictionary

from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import NotFound
from polyshare.registry.ports import Bucket, Intake, Signed, StoredObject

if TYPE_CHECKING:
    from polyshare.registry.store.cloud import CloudStore
    from polyshare.registry.store.s3 import S3Store

STAGING = ".staging/"  # no organisation's name starts with a dot
_WHOLE = "whole"  # replaces the multipart upload's id, for an object that is uploaded in one piece
_AT_ONCE = 4  # parts in the memory of a process
_IN_MEMORY = threading.Semaphore(_AT_ONCE)
_ON_DISK = threading.Lock()  # for the parts of very large files, which have up to 1 GiB


class _Outcome(enum.Enum):
    TAKEN = enum.auto()
    REFUSED = enum.auto()
    POSTPONED = enum.auto()


@dataclass(frozen=True, slots=True)
class _Part:
    """The destination, size and digest for which an upload URL was signed."""

    key: str
    upload: str
    number: int
    size: int
    sha256: bytes

    @property
    def staged_key(self) -> str:
        return f"{STAGING}{self.key}/{quote(self.upload, safe='')}/{self.number}_{self.size}_{self.sha256.hex()}"

    @classmethod
    def of(cls, staged: StoredObject) -> _Part:
        key, upload, name = staged.key.removeprefix(STAGING).rsplit("/", 2)
        number, size, digest = name.split("_")
        return cls(key, unquote(upload), int(number), int(size), bytes.fromhex(digest))


class StagingStore:
    """The port `Store` on a store that checks no digests. Thread-safe."""

    def __init__(self, store: S3Store | CloudStore) -> None:
        self._store = store
        self._turns: WeakValueDictionary[str, threading.Lock] = WeakValueDictionary()  # by prefix
        # Only uploads differ.
        self.put = store.put
        self.get = store.get
        self.get_range = store.get_range
        self.head = store.head
        self.list = store.list
        self.flush = store.flush
        self.delete = store.delete
        self.sign_get = store.sign_get
        self.start_multipart = store.start_multipart
        self.put_part = store.put_part
        self.list_parts = store.list_parts
        self.complete_multipart = store.complete_multipart
        self.abort_multipart = store.abort_multipart

    def all_keys(self, bucket: Bucket, prefix: str) -> set[str]:
        return self._store.all_keys(bucket, prefix) | self._store.all_keys(bucket, STAGING + prefix)

    def recoverable_until(self, bucket: Bucket, prefix: str) -> float:
        return max(self._store.recoverable_until(bucket, start) for start in (prefix, STAGING + prefix))

    def sign_put(self, bucket: Bucket, key: str, *, sha256: bytes, size: int, seconds: int) -> Signed:
        return self.sign_part(bucket, key, _WHOLE, 1, sha256=sha256, size=size, seconds=seconds)

    def sign_part(
        self, bucket: Bucket, key: str, upload: str, part: int, *, sha256: bytes, size: int, seconds: int
    ) -> Signed:
        staged_key = _Part(key, upload, part, size, sha256).staged_key
        return self._store.sign_unchecked(bucket, staged_key, size=size, seconds=seconds)

    def take_uploads(self, bucket: Bucket, prefix: str, *, seconds: float) -> Intake:
        turn = self._turns.setdefault(prefix, threading.Lock())  # concurrent requests would read the same parts
        if not turn.acquire(timeout=seconds):
            return Intake(is_complete=False)
        try:
            staged = list(self.list(bucket, STAGING + prefix))
            with ThreadPoolExecutor(_AT_ONCE, thread_name_prefix="staging") as threads:
                outcomes = list(threads.map(partial(self._take, bucket, time.monotonic() + seconds), staged))
        finally:
            turn.release()
        refused = (item for item, outcome in zip(staged, outcomes, strict=True) if outcome is _Outcome.REFUSED)
        return Intake(_Outcome.POSTPONED not in outcomes, frozenset(_Part.of(item).key for item in refused))

    def expire_uploads(self, bucket: Bucket, *, before: float) -> None:
        staged = list(self.list(bucket, STAGING))
        self.delete(bucket, [item.key for item in staged if item.modified < before])
        for item in staged:
            if item.modified >= before and item.size > _Part.of(item).size:  # Azure's URLs can't limit the size
                self._refuse(bucket, item)

    def _take(self, bucket: Bucket, deadline: float, staged: StoredObject) -> _Outcome:
        part = _Part.of(staged)
        if staged.size == 0 and part.size > 0:
            return _Outcome.REFUSED
        if time.monotonic() > deadline:
            return _Outcome.POSTPONED
        try:
            if staged.size != part.size or not self._store_if_right(bucket, part):
                self._refuse(bucket, staged)
                return _Outcome.REFUSED
        except NotFound:  # another process has taken the part, or its upload has ended
            pass
        self.delete(bucket, [staged.key])
        return _Outcome.TAKEN

    def _store_if_right(self, bucket: Bucket, part: _Part) -> bool:
        if part.size > SMALLEST_PART and part.upload != _WHOLE:
            return self._store_through_disk(bucket, part)
        with _IN_MEMORY:
            data = self.get_range(bucket, part.staged_key, 0, part.size) if part.size else b""
            if len(data) != part.size or sha256(data).digest() != part.sha256:
                return False
            if part.upload == _WHOLE:
                self.put(bucket, part.key, data)
            else:
                self.put_part(bucket, part.key, part.upload, part.number, data)
        return True

    def _store_through_disk(self, bucket: Bucket, part: _Part) -> bool:
        with _ON_DISK, tempfile.TemporaryFile(prefix="polyshare-") as file:
            for start in range(0, part.size, SMALLEST_PART):
                file.write(self.get_range(bucket, part.staged_key, start, min(SMALLEST_PART, part.size - start)))
            size = file.tell()
            file.seek(0)
            if size != part.size or file_digest(file, "sha256").digest() != part.sha256:
                return False
            file.seek(0)
            self.put_part(bucket, part.key, part.upload, part.number, file)
        return True

    def _refuse(self, bucket: Bucket, staged: StoredObject) -> None:
        self.delete(bucket, [staged.key])
        self.put(bucket, staged.key, b"", if_absent=True)
