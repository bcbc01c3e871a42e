"""Compares the versions from one folder of the inbox by the paths and the bytes of their files.

The times and the ETags of objects are not enough for that: a restore or a repeated upload changes them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from operator import attrgetter

import sqlalchemy as sa

from polyshare.core.domain.assets import State
from polyshare.core.domain.listing import Dropped, ListedFile
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Invalid, Mismatch, NotFound
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.uploads.stored_files import StoredFiles, main_files

_DAMAGE = (NotFound, Invalid, Mismatch)  # of a stored list of files


def revoked_within(ports: Ports, dataset: Asset, files: StoredFiles) -> list[Asset]:
    """The revoked versions from a new dataset's folder whose files are all among its `files`, the newest first.

    A revoked version doesn't count if the newest usable version of the name has all its files too.
    """
    source = sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == dataset.id).correlate(None)
    of_source = assets.c.id.in_(sa.select(inbox_drops.c.asset).where(inbox_drops.c.prefix.in_(source)))
    versions = sa.select(assets).filter_by(organisation=dataset.organisation, name=dataset.name, erased=None)
    versions = versions.where(assets.c.state == State.REGISTERED).order_by(assets.c.created.desc())
    with ports.catalogue.reading() as connection:
        revoked = find_assets(connection, versions.where(of_source, assets.c.revoked.is_not(None)))
        usable = find_assets(connection, versions.where(assets.c.revoked.is_(None)).limit(1))
    within = [version for version in revoked if _has_all(ports, files, version)]
    for newest in usable:
        within = [version for version in within if not _has_all(ports, main_files(ports, newest.id), version)]
    return within


def kept_files(ports: Ports, erased: str, live: Asset) -> Fingerprints:
    """The files of a `live` version, except those that the version `erased` has with other bytes.

    Look up a file with `by_name`. Call `save_kept_files` before the erasure deletes that version's list of files.
    """
    if saved := Fingerprints.load(ports, live.organisation, live.id, erased):
        return saved
    pairs = _paired(ports, main_files(ports, live.id), main_files(ports, erased))
    kept = (file for file, other in pairs if other is None or other.sha256 == file.sha256)
    try:
        return Fingerprints.of(by_name(file.path, file.size) for file in kept)
    except _DAMAGE:
        return Fingerprints.of([])


def save_kept_files(ports: Ports, erased: str, live: Asset) -> None:
    """Store `kept_files` beside the live version, for the repetitions of the erasure."""
    kept_files(ports, erased, live).save(ports, live.organisation, live.id, erased)


def files_by_name(ports: Ports, asset: str) -> Fingerprints | None:
    """An asset's files, for a look-up with `by_name`. None if its list of files is erased or damaged."""
    stored = main_files(ports, asset)
    if not stored.blobs:
        return None
    try:
        return Fingerprints.of(by_name(file.path, file.size) for file in stored.each(ports))
    except _DAMAGE:
        return None


def by_name(path: str, size: int) -> Dropped:
    """A file with any ETag."""
    return Dropped(path, size, etag="")


def _has_all(ports: Ports, files: StoredFiles, version: Asset) -> bool:
    """Whether all files of a version are among `files`. A damaged list of files proves nothing."""
    pairs = _paired(ports, main_files(ports, version.id), files)
    try:
        return all(other is not None and other.sha256 == file.sha256 for file, other in pairs)
    except _DAMAGE:
        return False


def _paired(ports: Ports, first: StoredFiles, second: StoredFiles) -> Iterator[tuple[ListedFile, ListedFile | None]]:
    """Each file of `first`, with the file that `second` has at the same path."""
    others = iter(_by_path(ports, second))
    other = next(others, None)
    for file in _by_path(ports, first):
        while other is not None and other.path < file.path:
            other = next(others, None)
        is_paired = other is not None and other.path == file.path
        yield file, other if is_paired else None


def _by_path(ports: Ports, files: StoredFiles) -> Iterable[ListedFile]:
    if LIST in files.blobs:  # it is sorted, and can be larger than memory
        return files.each(ports)
    return sorted(files.each(ports), key=attrgetter("path"))
