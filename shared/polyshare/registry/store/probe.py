"""Tests whether an object store has the features that the registry needs. Some stores ignore them silently.

An S3 store that can't check the digests of uploads gets a staging area, in which the registry checks them (see
`staging`). The probe saves that decision as a note in the store, where the functions read it.
"""

from __future__ import annotations

import os
from base64 import b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cached_property, partial
from hashlib import sha256
from typing import Any, cast

from polyshare.errors import Misconfigured, NotFound, PolyshareError, Unavailable
from polyshare.registry.ports import Bucket, Signed, Store
from polyshare.registry.store.cloud import CloudStore
from polyshare.registry.store.s3 import S3Store
from polyshare.registry.store.staging import StagingStore

Service = S3Store | CloudStore
_Check = Callable[[Service, str], None]  # gets a key that it may use

_RIGHT, _WRONG = b"right bytes", b"wrong bytes"
_SIGNED: dict[str, Any] = {"sha256": sha256(_RIGHT).digest(), "size": len(_RIGHT), "seconds": 60}
_NOTE = ".probed"  # the key of the note; it contains the endpoint at which the store checked digests, or else _STAGED
_STAGED = b"staged"


def probe_store(service: Service) -> str:
    """Write, read and delete a few small blobs.

    Returns a sentence for the operator, which says whether the store or the registry checks uploads. Raises
    Misconfigured with all reasons, or Unavailable.
    """
    for bucket in Bucket:
        next(service.list(bucket, ".probe/"), None)
    checks: dict[str, _Check] = {
        "conditional writes": _conditional_writes,
        "downloads": _downloads,
        "deletion": _deletion,
    }
    if isinstance(service, CloudStore):
        _require(service, _STAGED_UPLOADS | checks)
    elif service.is_own:
        _require(service, _DIRECT_UPLOADS | checks)
        return "the store checks uploads"
    elif _choose(service, checks):
        return "the store checks uploads"
    return "the registry checks uploads, because the store can't check their digests"


def as_store(service: Service) -> Store:
    """Return the port `Store` for a service's adapter, with a staging area if the service needs one."""
    if isinstance(service, CloudStore):
        return StagingStore(service)
    if service.is_own:
        return service
    return cast("Store", _ProbedStore(service))


class _ProbedStore:
    """An S3 store, with a staging area if it needs one. A process reads the probe's note when it first needs it."""

    def __init__(self, service: S3Store) -> None:
        self._service = service
        self.sign_get = service.sign_get  # needs no request, so a download doesn't wait for the import of boto3

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    @cached_property
    def _store(self) -> Store:
        note = _read_note(self._service)
        is_direct = note == self._service.endpoint.encode()
        if not is_direct and note != _STAGED:  # the probe has not run yet
            is_direct = _choose(self._service.nearby(), {})
        return self._service if is_direct else StagingStore(self._service.without_digests())


def _choose(service: S3Store, checks: Mapping[str, _Check]) -> bool:
    """Decide whether the store can check uploads itself, run the other `checks`, and save and return the decision.

    A store that once had a staging area keeps it, because its blobs lack the store's own checksums.
    """
    earlier = _read_note(service)
    is_direct = earlier != _STAGED and not _failures(service, _DIRECT_UPLOADS)
    if is_direct:
        _require(service, checks)
        note = service.endpoint.encode()
    else:
        service, note = service.without_digests(), _STAGED
        _require(service, {**_STAGED_UPLOADS, "conditional writes": _conditional_writes, **checks})
    if note != earlier:
        service.put(Bucket.BLOBS, _NOTE, note)
    return is_direct


def _read_note(service: S3Store) -> bytes:
    try:
        return service.without_digests().get(Bucket.BLOBS, _NOTE)
    except NotFound:
        return b""


def _require(service: Service, checks: Mapping[str, _Check]) -> None:
    if reasons := _failures(service, checks):
        raise Misconfigured(f"polyshare can't use this object store (see docs/stores.md). {'. '.join(reasons)}")


def _failures(service: Service, checks: Mapping[str, _Check]) -> list[str]:
    from botocore.exceptions import ClientError

    folder = f".probe/{os.urandom(8).hex()}-"
    names_by_reason: dict[str, list[str]] = {}  # a missing role fails every check
    for number, (name, check) in enumerate(checks.items()):
        try:
            check(service, f"{folder}{number}")
        except Unavailable:
            raise
        except (PolyshareError, ClientError) as error:
            names_by_reason.setdefault(str(error), []).append(name)
    with suppress(PolyshareError, ClientError):  # `_deletion` reports it
        service.delete(Bucket.BLOBS, StagingStore(service).all_keys(Bucket.BLOBS, folder))
    return [f"{', '.join(names)}: {reason}" for reason, names in names_by_reason.items()]


def _upload(service: Service, key: str, *, is_staged: bool, in_parts: bool) -> None:
    store: Store = service if isinstance(service, S3Store) and not is_staged else StagingStore(service)

    def send(signed: Signed) -> None:
        status, _ = service.send("PUT", signed, _RIGHT)
        _expect(status in (200, 201), f"it answers {status} to a signed URL")
        if is_staged:
            store.take_uploads(Bucket.BLOBS, key, seconds=_SIGNED["seconds"])
        else:
            _send_wrong_bytes(service, signed)

    if in_parts:
        upload = store.start_multipart(Bucket.BLOBS, key)
        try:
            send(store.sign_part(Bucket.BLOBS, key, upload, 1, **_SIGNED))
            store.complete_multipart(Bucket.BLOBS, key, upload, [_SIGNED["sha256"]])
        finally:
            store.abort_multipart(Bucket.BLOBS, key, upload)
    else:
        send(store.sign_put(Bucket.BLOBS, key, **_SIGNED))
    _expect(store.get(Bucket.BLOBS, key) == _RIGHT, "it keeps other bytes than those that it accepted")


_DIRECT_UPLOADS: dict[str, _Check] = {
    "uploads": partial(_upload, is_staged=False, in_parts=False),
    "uploads in parts": partial(_upload, is_staged=False, in_parts=True),
}
_STAGED_UPLOADS: dict[str, _Check] = {
    "uploads": partial(_upload, is_staged=True, in_parts=False),
    "uploads in parts": partial(_upload, is_staged=True, in_parts=True),
}


def _send_wrong_bytes(service: Service, signed: Signed) -> None:
    other = dict.fromkeys(signed.headers, b64encode(sha256(_WRONG).digest()).decode())
    for headers, reason in (
        (signed.headers, "it accepts bytes that don't match their SHA-256 checksum"),
        (other, "it accepts another checksum than the signed one"),
        ({}, "it accepts a request without the signed checksum"),
    ):
        _expect(service.send("PUT", Signed(signed.url, headers), _WRONG)[0] >= 400, reason)


def _conditional_writes(service: Service, key: str) -> None:
    written = [service.put(Bucket.BLOBS, key, data, if_absent=True) for data in (_RIGHT, _WRONG)]
    _expect(written == [True, False], "it ignores If-None-Match, so the journal could be overwritten")


def _downloads(service: Service, key: str) -> None:
    service.put(Bucket.BLOBS, key, _RIGHT)
    listed = list(service.list(Bucket.BLOBS, key))
    _expect([(one.key, one.size) for one in listed] == [(key, len(_RIGHT))], "it doesn't list a new object")
    _expect(service.get_range(Bucket.BLOBS, key, 1, 3) == _RIGHT[1:4], "it ignores Range")
    signed = service.sign_get(Bucket.BLOBS, key, seconds=_SIGNED["seconds"], if_match=listed[0].etag)
    status, data = service.send("GET", signed)
    _expect(data == _RIGHT, f"it answers {status} to a signed URL")
    if isinstance(service, S3Store) or service.checks_signatures:
        _expect(service.send("GET", Signed(signed.url.partition("?")[0]))[1] != _RIGHT, "anyone can read the blobs")
    service.put(Bucket.BLOBS, key, _WRONG)
    _, data = service.send("GET", signed)
    _expect(data != _WRONG, "it ignores If-Match, so a file could change while it is registered")


def _deletion(service: Service, key: str) -> None:
    service.put(Bucket.BLOBS, key, _RIGHT)
    service.delete(Bucket.BLOBS, [key])
    _expect(service.head(Bucket.BLOBS, key) is None, "a deleted object is still there")
    if isinstance(service, CloudStore):
        service.check_soft_delete(key)


def _expect(is_true: bool, reason: str) -> None:
    if not is_true:
        raise Misconfigured(reason)
