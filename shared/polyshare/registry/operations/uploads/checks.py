"""Checks the files in an upload's *packs*, which are archives of small files. A check can outlast a request."""

from __future__ import annotations

import json
from collections.abc import Callable, Container, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from functools import partial
from hashlib import sha256
from typing import Any, TypeVar, cast

import sqlalchemy as sa

from polyshare.core.disk import packs
from polyshare.core.domain.listing import Contents
from polyshare.core.domain.manifest import LARGEST_PACK, LIST, Manifest, is_pack
from polyshare.errors import Mismatch, PolyshareError
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import multiparts
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import Stored, is_of_pack, opened_list, prefix
from polyshare.registry.operations.uploads.parts import completed_keys
from polyshare.registry.ports import Bucket

_CHECKERS = ThreadPoolExecutor(8, thread_name_prefix="check")
_checks: dict[tuple[str, bytes], Future[Any]] = {}  # by upload and blobs, until a request gets the result
_EARLY = b""  # in a key of `_checks`, instead of the digest of the blobs: the check of `check_early`
_UNUSED = 1000  # results to keep: a client that comes back later waits for a new check
T = TypeVar("T")


def check_contents(
    ports: Ports, upload: str, stored: Sequence[Stored], checked: Container[str] = (), seconds: float | None = None
) -> Contents | None:
    """The contents of an upload, or None if the check takes longer than `seconds`: call this again to continue.

    The packs in `checked` were checked before. Raises Invalid or Mismatch if a pack or the list is wrong.
    """
    manifest = Manifest.of(item.entry for item in stored)
    if not manifest.is_packed:
        return Contents(manifest.content_root, len(manifest.entries), manifest.size)
    keys = {item.entry.path: item.key for item in stored}
    if not ports.settings.background:
        if not _check_in_steps(ports, upload, [one for one in stored if one.entry.path not in checked], seconds):
            return None
        return _check_packs(ports, upload, manifest, keys, keys)
    work = partial(_check_packs, ports, upload, manifest, keys, checked)
    same = sha256(json.dumps([manifest.content_root.hex(), keys]).encode())  # the client can upload a pack again
    return in_background((upload, same.digest()), work, seconds)


def in_background(name: tuple[str, bytes], work: Callable[[], T], seconds: float | None = None) -> T | None:
    """The result of `work`, or None if it takes longer than `seconds`: it continues, so call this again."""
    check = _checks.get(name) or _begin(name, work)
    if not wait([check], seconds).done:
        return None
    _checks.pop(name, None)
    return cast("T", check.result())


def _begin(name: tuple[str, bytes], work: Callable[[], Any]) -> Future[Any]:
    done = [other for other, check in list(_checks.items()) if check.done()]
    for other in done[:-_UNUSED]:
        _checks.pop(other, None)
    check = _checks[name] = _CHECKERS.submit(work)
    return check


def _check_packs(
    ports: Ports, upload: str, manifest: Manifest, keys: Mapping[str, str], checked: Container[str]
) -> Contents:
    early = _checks.pop((upload, _EARLY), None)
    right = () if early is None or early.cancel() else early.result()  # waiting for one in the queue could take forever
    with opened_list(ports, keys[LIST]) as listing:
        contents = Contents.of(manifest, listing)
    for entry in manifest.entries:
        key = keys[entry.path]
        if is_pack(entry.path) and entry.path not in checked and key not in right:
            _check_or_delete(ports, Stored(entry, key))
    return contents


def _check_in_steps(ports: Ports, upload: str, stored: Sequence[Stored], seconds: float | None) -> bool:
    """Check packs for some seconds; True after the last. The catalogue has the progress, so any process continues."""
    began, right = ports.clock.now(), list[str]()
    with ports.catalogue.reading() as connection:
        known = completed_keys(connection, upload)
    for pack in (one for one in stored if is_pack(one.entry.path) and one.key not in known):
        if right and seconds is not None and ports.clock.now() - began > seconds:
            with ports.catalogue.transaction(flushed=False) as connection:
                lock(connection, f"upload {upload}")
                for key in set(right) - completed_keys(connection, upload):
                    connection.execute(multiparts.insert().values(key=key, upload=upload, multipart="", completed=True))
            return False
        _check_or_delete(ports, pack)
        right.append(pack.key)
    return True


def _check_or_delete(ports: Ports, pack: Stored) -> None:
    try:
        _check_pack(ports, pack.key, pack.entry.digest.sha256)
    except Mismatch:
        ports.store().delete(Bucket.BLOBS, [pack.key])  # so that the client can upload it again
        raise


def check_early(ports: Ports, upload: sa.Row[Any]) -> None:
    """Check packs while the client uploads others. `_check_packs` uses the result if it is in the same process."""
    before = _checks.get((upload.id, _EARLY))
    if ports.settings.background and (before is None or before.done()):
        known = before.result() if before and not before.cancelled() else set()
        _begin((upload.id, _EARLY), partial(_right_packs, ports, prefix(upload.organisation, upload.id), known))


def _right_packs(ports: Ports, start: str, known: set[str]) -> set[str]:
    """The keys of the packs below `start` that match their digests. Those in `known` are not checked again."""
    with suppress(PolyshareError):
        for key in [blob.key for blob in ports.store().list(Bucket.BLOBS, start) if is_of_pack(blob.key)]:
            if key not in known and not ports.ending():
                with suppress(Mismatch):
                    _check_pack(ports, key, bytes.fromhex(key.split("-")[-2]))
                    known.add(key)
    return known


def _check_pack(ports: Ports, key: str, digest: bytes) -> None:
    packs.check(ports.store().get_range(Bucket.BLOBS, key, 0, LARGEST_PACK), digest)
