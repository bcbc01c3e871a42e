"""What the adapters for Azure and Google Cloud share: deletion of all versions, and uploads in parts.

Neither service has S3's multipart uploads with an id. Here, an upload is open while the empty object
`.parts/<key>/<id>` exists. The joined object has the id in its metadata, so that a repeated completion recognises it.
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from os.path import commonprefix
from typing import IO

import httpx

from polyshare.core.domain.manifest import LARGEST_DOCUMENT
from polyshare.errors import Conflict, Mismatch, NotFound, Unavailable
from polyshare.registry.ports import Bucket, Head, Signed, StoredObject
from polyshare.registry.store.answers import CHECK_STORE, check_size

PARTS = ".parts/"
UPLOAD_ID = "polyshare_upload"  # in an object's metadata
CONNECT_SECONDS, READ_SECONDS = 5, 60
CONNECTIONS = 32  # as many as a function has threads
_THREADS = 8


@dataclass(frozen=True, slots=True)
class Current:
    """The current version of an object."""

    size: int
    etag: str
    upload: str  # the id of the upload whose parts were joined to this object, or ""


@dataclass(frozen=True, slots=True)
class ObjectVersion:
    """A version of an object."""

    key: str
    version: str | None
    is_current: bool


class CloudStore(ABC):
    """Objects in three buckets, as the port `Store` describes them. `StagingStore` adds the uploads. Thread-safe."""

    def __init__(self, endpoint: str, buckets: Mapping[Bucket, str]) -> None:
        self.endpoint = endpoint
        self._buckets = dict(buckets)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.endpoint!r})"

    @property
    def checks_signatures(self) -> bool:
        return True

    def describe(self, bucket: Bucket) -> str:
        """Describe a bucket for its operator. Raises Misconfigured if the bucket can't be listed."""
        next(self.list(bucket, PARTS), None)
        return f"exists at {self.endpoint}"

    def send(self, method: str, signed: Signed, body: bytes = b"") -> tuple[int, bytes]:
        """Send a signed request. Returns the status and the body."""
        try:
            answer = httpx.request(method, signed.url, headers=dict(signed.headers), content=body, timeout=READ_SECONDS)
        except httpx.TransportError as error:
            raise self._unavailable() from error
        if answer.is_server_error or answer.status_code == httpx.codes.TOO_MANY_REQUESTS:
            raise self._unavailable(f"answered {answer.status_code}")
        return answer.status_code, answer.content

    def get(self, bucket: Bucket, key: str, *, limit: int = LARGEST_DOCUMENT) -> bytes:
        return check_size(self.get_range(bucket, key, 0, limit + 1), limit, key)

    def head(self, bucket: Bucket, key: str) -> Head | None:
        current = self._current(bucket, key)
        return None if current is None else Head(current.size, current.etag, None, keeps_digests=False)

    def flush(self, bucket: Bucket) -> None:  # noqa: B027 - a cloud acknowledges only durable writes
        pass

    def delete(self, bucket: Bucket, keys: Iterable[str], *, older: bool = False) -> set[str]:
        wanted = set(keys)
        copies = []
        for _, neighbours in groupby(sorted(wanted, key=_folder), _folder):
            start = commonprefix(list(neighbours))  # noqa: RUF071 - keys are no paths
            copies += [copy for copy in self._copies(bucket, start) if copy.key in wanted]
        with ThreadPoolExecutor(_THREADS) as threads:
            are_gone = threads.map(partial(self._remove, bucket, keep_current=older), copies)
            retained = {copy.key for copy, is_gone in zip(copies, are_gone, strict=True) if not is_gone}
        if retained and (older or bucket is not Bucket.BLOBS):
            raise Conflict(f"{min(retained)} is under retention in the store", key=min(retained))
        return retained

    def all_keys(self, bucket: Bucket, prefix: str) -> set[str]:
        return {copy.key for start in (prefix, PARTS + prefix) for copy in self._copies(bucket, start)}

    def recoverable_until(self, bucket: Bucket, prefix: str) -> float:
        ends = (end for start in (prefix, PARTS + prefix) for end in self._ends_of_soft_delete(bucket, start))
        return max(ends, default=0.0)

    def start_multipart(self, bucket: Bucket, key: str, *, checked: bool = True) -> str:
        upload = os.urandom(16).hex()
        self.put(bucket, marker_of(key, upload), b"")
        return upload

    def put_part(
        self, bucket: Bucket, key: str, upload: str, part: int, data: bytes | IO[bytes], *, checked: bool = True
    ) -> None:
        self._check_open(bucket, key, upload)
        self._put_part(bucket, key, upload, part, data)

    def list_parts(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        sizes = self._part_sizes(bucket, key, upload)
        if self._is_joined(bucket, key, upload):
            self._close(bucket, key, upload)  # a crash may have prevented that
        self._check_open(bucket, key, upload)
        return sizes

    def complete_multipart(self, bucket: Bucket, key: str, upload: str, parts: Sequence[bytes | None]) -> None:
        replaced = self._current(bucket, key)  # first, so that of two concurrent calls only one joins the parts
        try:
            sizes = self.list_parts(bucket, key, upload)
            for number in range(1, len(parts) + 1):
                if number not in sizes:
                    raise Mismatch(f"part {number} of {key} was not uploaded")
            if not self._join(bucket, key, upload, len(parts), replaced):
                raise Mismatch(f"the parts of {key} have changed: upload them again")
        except (Mismatch, NotFound):
            if not self._is_joined(bucket, key, upload):
                raise
        self._close(bucket, key, upload)

    def abort_multipart(self, bucket: Bucket, key: str, upload: str) -> None:
        self._close(bucket, key, upload)

    def _close(self, bucket: Bucket, key: str, upload: str) -> None:
        self.delete(bucket, [marker_of(key, upload)])
        self._discard_parts(bucket, key, upload)

    def _check_open(self, bucket: Bucket, key: str, upload: str) -> None:
        if self._current(bucket, marker_of(key, upload)) is None:
            raise NotFound(f"the upload of {key} was already completed or aborted")

    def _is_joined(self, bucket: Bucket, key: str, upload: str) -> bool:
        current = self._current(bucket, key)
        return current is not None and current.upload == upload

    def _unavailable(self, problem: str = "does not answer") -> Unavailable:
        return Unavailable(f"the object store at {self.endpoint} {problem}{CHECK_STORE}")

    @abstractmethod
    def create_buckets(self) -> None: ...

    @abstractmethod
    def check_soft_delete(self, deleted_blob: str) -> None:
        """Raises Misconfigured, with the remedy, if the service keeps deleted objects such as this one."""

    @abstractmethod
    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool: ...

    @abstractmethod
    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes: ...

    @abstractmethod
    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]: ...

    @abstractmethod
    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed: ...

    @abstractmethod
    def sign_unchecked(self, bucket: Bucket, key: str, *, size: int, seconds: int) -> Signed:
        """Sign a PUT of any bytes. Their size is limited if the service can do that."""

    @abstractmethod
    def _current(self, bucket: Bucket, key: str) -> Current | None: ...

    @abstractmethod
    def _copies(self, bucket: Bucket, prefix: str) -> Iterator[ObjectVersion]: ...

    @abstractmethod
    def _remove(self, bucket: Bucket, copy: ObjectVersion, *, keep_current: bool) -> bool:
        """Delete a version, unless it is current and `keep_current` is set. Returns False if it is under retention."""

    @abstractmethod
    def _ends_of_soft_delete(self, bucket: Bucket, prefix: str) -> Iterator[float]:
        """For each soft-deleted object with this prefix, yield the time at which the service deletes it for good."""

    @abstractmethod
    def _put_part(self, bucket: Bucket, key: str, upload: str, part: int, data: bytes | IO[bytes]) -> None: ...

    @abstractmethod
    def _part_sizes(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]: ...

    @abstractmethod
    def _join(self, bucket: Bucket, key: str, upload: str, count: int, replaced: Current | None) -> bool:
        """Join the parts to one object. Returns False if a part is missing, or if the key no longer has `replaced`."""

    @abstractmethod
    def _discard_parts(self, bucket: Bucket, key: str, upload: str) -> None: ...


def marker_of(key: str, upload: str) -> str:
    return f"{PARTS}{key}/{upload}"


def _folder(key: str) -> str:
    return key.rpartition("/")[0]
