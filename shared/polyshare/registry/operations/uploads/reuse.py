"""Files that need no upload, because the caller can read them in another asset."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, State
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.manifest import Manifest, is_pack
from polyshare.errors import TooLarge
from polyshare.registry.catalogue.files import REPORT, WORK
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.catalogue.uploads import reuse_only
from polyshare.registry.context import Ports
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values
from polyshare.registry.operations.uploads.blobs import is_of_pack, prefix, upload_of
from polyshare.registry.operations.uploads.damage import IS_MARKED, Blob, find_damaged, mark

_READ_BYTES = 64 * 1024 * 1024  # of reused blobs that are read to find damage, if a registration has no new file


def reusable(
    connection: sa.Connection, ports: Ports, caller: Caller, organisation: str, manifest: Manifest
) -> dict[str, str]:
    """As `stored_already`, for an upload. Raises TooLarge."""
    if manifest.size > ports.settings.most_upload_bytes:
        raise TooLarge(f"{manifest.size} bytes exceed the limit of {ports.settings.most_upload_bytes}")
    return stored_already(connection, ports, caller, organisation, manifest)


def stored_already(
    connection: sa.Connection, ports: Ports, caller: Caller, organisation: str, manifest: Manifest
) -> dict[str, str]:
    """Path → key of the files that are already in an asset of the organisation readable by the caller.

    A *pack* is a tar file of small files. Its digest is computed from their digests and positions, not from its bytes.
    So a pack can only reuse a pack, and another file never does, even if the digests are equal.
    """
    paths: dict[Digest, list[str]] = {}
    for entry in manifest.entries:
        paths.setdefault(entry.digest, []).append(entry.path)
    found: dict[str, str] = {}
    for digest, key in _shared(connection, caller, organisation, sorted(paths), ports.clock.now()):
        if key is not None:
            found |= {path: key for path in paths[digest] if is_pack(path) == is_of_pack(key)}
    return found


def erased_blobs(connection: sa.Connection, upload: str, reused: Mapping[str, str]) -> set[str]:
    """The keys of the blobs that an upload reuses, and that were erased since its declaration.

    Locks the assets that share the other blobs, so that none is erased before this transaction ends.

    A reused blob may be in no asset's list of files: a Hugging Face client can upload a file for one version, and
    commit it in a later one. Such a blob counts as erased if the version that it was uploaded for is erased or failed.
    """
    wanted = {key for key in reused.values() if upload_of(key) != upload}
    if not wanted:
        return set()
    in_use = connection.scalars(
        sa.select(files.c.key)
        .join(assets, assets.c.id == files.c.asset)
        .where(files.c.key.in_(wanted), assets.c.erased.is_(None))
        .order_by(assets.c.id)
        .with_for_update(read=True, of=assets)
    )
    unused = wanted - set(in_use)
    ended = set()
    for other in sorted(set(map(upload_of, unused))):
        row = lock_asset(connection, other)
        if row is None or row.erased is not None or row.state == State.FAILED:
            ended.add(other)
    return {key for key in unused if upload_of(key) in ended}


def drop_erased(ports: Ports, upload: sa.Row[Any]) -> bool:
    """Stop an upload from reusing erased blobs, so that its client sends them. Returns whether there were any."""
    if not upload.reused or upload.closed:
        return False
    with ports.catalogue.transaction(flushed=False) as connection:
        lock_asset(connection, upload.id)
        erased = erased_blobs(connection, upload.id, upload.reused)
        if erased:
            kept = {path: key for path, key in upload.reused.items() if key not in erased}
            reuse_only(connection, upload.id, kept)
    return bool(erased)


def drop_damaged(ports: Ports, upload: sa.Row[Any]) -> bool:
    """Stop an upload from reusing blobs that are missing or damaged, and mark them. Returns whether there were any.

    Somebody who registers only known files may want to repair them, so some of those are read too.
    """
    entries = Manifest.from_json(upload.files).entries
    own = prefix(upload.organisation, upload.id)  # of files that came with the request
    earlier = {path: key for path, key in upload.reused.items() if not key.startswith(own)}
    blobs = {Blob(earlier[entry.path], entry.digest) for entry in entries if entry.path in earlier}
    has_new_files = len(earlier) < len(entries)
    damaged = find_damaged(ports, blobs, read_bytes=0 if has_new_files else _READ_BYTES)
    if not damaged:
        return False
    mark(ports, damaged)
    intact = {path: key for path, key in upload.reused.items() if key not in damaged}
    with ports.catalogue.transaction() as connection:
        reuse_only(connection, upload.id, intact)
    return True


def _shared(
    connection: sa.Connection, caller: Caller, organisation: str, wanted: Sequence[Digest], now: float
) -> Iterable[tuple[Digest, str | None]]:
    """For each digest the key of one matching blob: many assets may contain the same file.

    A large file is uploaded in parts. Their digests are checked, but the whole file's SHA-256 is only the uploader's
    claim. So `parts_root`, the Merkle root of the parts' digests, must match too. Otherwise, somebody could store other
    bytes under a file's SHA-256, and later uploads of that file would reuse them.
    """
    listed = {
        str(number): (str(digest), str(digest.size), digest.parts_root.hex()) for number, digest in enumerate(wanted)
    }
    keys = {"first_key": f"{organisation}/", "after_keys": f"{organisation}0"}  # as in `blobs.below`
    values = {"wanted": listed, "organisation": organisation, **keys, **caller_values(caller, now)}
    return [(wanted[int(number)], key) for number, key in connection.execute(_query(), values)]


@cache
def _query() -> sa.Select[Any]:
    columns = sa.column("key", sa.String), sa.column("value", sa.JSON)
    row = sa.func.json_each(sa.bindparam("wanted", type_=sa.JSON)).table_valued(*columns, name="wanted").c
    digest, size, parts_root = (row.value[position].as_string() for position in range(3))
    blob = (
        sa.select(files.c.key)
        .join(assets, assets.c.id == files.c.asset)
        .where(files.c.digest == digest, files.c.size == sa.cast(size, sa.BigInteger), files.c.parts_root == parts_root)
        .where(files.c.key >= sa.bindparam("first_key"), files.c.key < sa.bindparam("after_keys"))
        .where(assets.c.organisation == sa.bindparam("organisation"), NOT_ERASED, READABLE, ~IS_MARKED)
        .where(files.c.part.not_in((WORK, REPORT)))  # a model's reader may have no access to its work files and report
        .order_by(files.c.key)
        .limit(1)
    )
    return sa.select(row.key, blob.scalar_subquery())
