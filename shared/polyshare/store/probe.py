"""Tries the features of S3 that the registry relies on. Some stores lack them, and some ignore them silently."""

from __future__ import annotations

import os
from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256

from polyshare.errors import Misconfigured, PolyshareError, Unavailable
from polyshare.ports import Bucket, Signed
from polyshare.store.s3 import S3Store

_RIGHT, _WRONG = b"right bytes", b"wrong bytes"
_DIGEST = sha256(_RIGHT).digest()
_SECONDS = 60


def probe(store: S3Store) -> None:
    """Write, read and delete a few small blobs. Raises Misconfigured with all reasons, or Unavailable."""
    from botocore.exceptions import ClientError

    checks: dict[str, Callable[[S3Store, str], None]] = {
        "uploads": _uploads,
        "uploads in parts": _parts,
        "conditional writes": _conditional_writes,
        "downloads": _downloads,
        "deletion": _deletion,
    }
    folder, reasons = f".probe/{os.urandom(8).hex()}-", []
    for bucket in Bucket:
        next(store.list(bucket, folder), None)
    keys = [f"{folder}{number}" for number in range(len(checks))]
    for key, (name, check) in zip(keys, checks.items(), strict=True):
        try:
            check(store, key)
        except Unavailable:
            raise
        except (PolyshareError, ClientError) as error:
            reasons.append(f"{name}: {error}")
    with suppress(PolyshareError, ClientError):  # `_deletion` has reported it
        store.delete(Bucket.BLOBS, keys)
    if reasons:
        raise Misconfigured(f"polyshare can't use this object store (see docs/deploy.md). {'. '.join(reasons)}")


def _uploads(store: S3Store, key: str) -> None:
    _checksums(store, store.sign_put(Bucket.BLOBS, key, sha256=_DIGEST, seconds=_SECONDS))
    _expect(store.get(Bucket.BLOBS, key) == _RIGHT, "it keeps bytes that it refused")


def _parts(store: S3Store, key: str) -> None:
    upload = store.start_multipart(Bucket.BLOBS, key)
    try:
        _checksums(store, store.sign_part(Bucket.BLOBS, key, upload, 1, sha256=_DIGEST, seconds=_SECONDS))
        store.complete_multipart(Bucket.BLOBS, key, upload, [_DIGEST])
    finally:
        store.abort_multipart(Bucket.BLOBS, key, upload)
    _expect(store.get(Bucket.BLOBS, key) == _RIGHT, "it keeps bytes that it refused")


def _checksums(store: S3Store, signed: Signed) -> None:
    """The registry doesn't read uploaded files, so only the store can find wrong bytes."""
    status, _ = store.send("PUT", signed, _RIGHT)
    _expect(status == 200, f"it answers {status} to a signed URL with a SHA-256 checksum")
    other = dict.fromkeys(signed.headers, b64encode(sha256(_WRONG).digest()).decode())
    for headers, reason in (
        (signed.headers, "it accepts bytes that don't match their SHA-256 checksum"),
        (other, "it accepts another checksum than the signed one"),
        ({}, "it accepts a request without the signed checksum"),
    ):
        _expect(store.send("PUT", Signed(signed.url, headers), _WRONG)[0] >= 400, reason)


def _conditional_writes(store: S3Store, key: str) -> None:
    written = [store.put(Bucket.BLOBS, key, data, if_absent=True) for data in (_RIGHT, _WRONG)]
    _expect(written == [True, False], "it ignores If-None-Match, so the journal could be overwritten")


def _downloads(store: S3Store, key: str) -> None:
    store.put(Bucket.BLOBS, key, _RIGHT)
    listed = list(store.list(Bucket.BLOBS, key))
    _expect([(one.key, one.size) for one in listed] == [(key, len(_RIGHT))], "it doesn't list a new object")
    _expect(store.get_range(Bucket.BLOBS, key, 1, 3) == _RIGHT[1:4], "it ignores Range")
    signed = store.sign_get(Bucket.BLOBS, key, seconds=_SECONDS, if_match=listed[0].etag)
    status, data = store.send("GET", signed)
    _expect(data == _RIGHT, f"it answers {status} to a signed URL")
    _expect(store.send("GET", Signed(signed.url.partition("?")[0]))[1] != _RIGHT, "anyone can read the blobs")
    changed = store.sign_get(Bucket.BLOBS, key, seconds=_SECONDS, if_match="0" * 32)
    _expect(store.send("GET", changed)[0] == 412, "it ignores If-Match, so a file could change while it is registered")


def _deletion(store: S3Store, key: str) -> None:
    store.put(Bucket.BLOBS, key, _RIGHT)
    store.delete(Bucket.BLOBS, [key])
    _expect(store.head(Bucket.BLOBS, key) is None, "a deleted object is still there")


def _expect(is_true: bool, reason: str) -> None:
    if not is_true:
        raise Misconfigured(reason)
