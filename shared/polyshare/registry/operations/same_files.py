"""Finds the other assets that have the same files as an asset: its *twins*.

A revocation, an erasure or a narrower visibility concerns the files, and not only one version number.
"""

from __future__ import annotations

from collections.abc import Iterable

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, Caller, Kind
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.weights import ModelFile
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.operations.rule import GOVERNABLE, READABLE, caller_values

_HAS_FILES = assets.c.state.in_(COMPLETE) & assets.c.erased.is_(None)
KNOWN = GOVERNABLE | READABLE  # the caller may learn of the asset


def twins_of(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> list[Asset]:
    """The other versions of an asset's name that have its files, if the caller can read or govern them."""
    root = asset.result_root or asset.content_root
    if asset.name is None or root is None or asset.state not in COMPLETE:
        return []
    others = (
        sa.select(assets).filter_by(organisation=asset.organisation, name=asset.name).where(assets.c.id != asset.id)
    )
    query = others.where(has_root(root), _HAS_FILES, KNOWN).order_by(assets.c.version)
    return find_assets(connection, query, caller_values(caller, now))


def revoked_with_files(
    connection: sa.Connection,
    caller: Caller,
    organisation: str,
    name: str | None,
    blobs: Iterable[ModelFile],
    now: float,
) -> list[Asset]:
    """The revoked datasets and models of an organisation that consist of these files and packs, newest first.

    A revocation doesn't concern the files if a version of its own name, or of this `name`, still has them.
    """
    wanted = _identity(blobs)
    _, digest = min(wanted, default=("", ""))
    has_file = sa.select(files.c.asset).where(files.c.digest == digest, files.c.part.in_(MAIN))
    matches = sa.select(assets).where(assets.c.id.in_(has_file), assets.c.organisation == organisation, _HAS_FILES)
    matches = matches.where(assets.c.kind.in_((Kind.DATASET, Kind.MODEL, Kind.IMPORTED_MODEL)), KNOWN)
    query = matches.where(assets.c.revoked.is_not(None)).order_by(assets.c.created.desc())
    found = []
    for revoked in find_assets(connection, query, caller_values(caller, now)):
        if _identity(file_rows(connection, revoked.id, MAIN)) != wanted:
            continue
        kept = matches.where(assets.c.name.in_({name, revoked.name} - {None}), assets.c.revoked.is_(None))
        kept = kept.where(has_root(revoked.result_root or revoked.content_root))
        if not connection.execute(kept.limit(1), caller_values(caller, now)).first():
            found.append(revoked)
    return found


def has_root(root: bytes | None) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset's files have this content root.

    The files of a trained model are its result. Its column `content_root` is the root of its request.
    """
    return sa.func.coalesce(assets.c.result_root, assets.c.content_root) == root


def _identity(blobs: Iterable[ModelFile]) -> set[tuple[str, str]]:
    """The paths and digests that identify a set of files, without the list of packed files.

    The same files give the same packs, but their list is compressed, and so can differ.
    """
    return {(blob.path, str(blob.digest)) for blob in blobs if blob.path != LIST}
