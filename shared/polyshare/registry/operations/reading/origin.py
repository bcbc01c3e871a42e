"""Finds who wrote the code of a training and of its inputs: its *origin*, see `core.domain.origin`.

If a stored request doesn't record the origin, it is inferred from the catalogue.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.origin import Origin, author_digest, is_own_code
from polyshare.registry.catalogue.assets import Asset, find_asset, get_assets, read_asset
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.operations.rule import ACKNOWLEDGED, NOT_ERASED, READABLE, caller_values
from polyshare.registry.operations.uploads.blobs import upload_of


def find_original(connection: sa.Connection, caller: Caller, source: Manifest, now: float) -> Asset | None:
    """A model that has this source already, preferably the caller's own. Unreadable models must have no effect."""
    if not source.entries:
        return None
    largest = max(source.entries, key=lambda entry: entry.size)
    query = _with_source(source.content_root.hex(), str(largest.digest)).where(READABLE, ACKNOWLEDGED, NOT_ERASED)
    query = query.order_by(assets.c.owner != caller.subject, assets.c.created, assets.c.id)
    return find_asset(connection, query.limit(1), caller_values(caller, now))


def new_origin(connection: sa.Connection, user: str, original: Asset | None, inputs: Mapping[str, Asset]) -> Origin:
    """The origin of a training that the user registers. `inputs` are by role."""
    author = _author(connection, original) if original else author_digest(user)
    return Origin(author=author, foreign_inputs=has_foreign_code(connection, user, inputs))


def origin_of(connection: sa.Connection, asset: Asset) -> Origin | None:
    """The recorded origin of a training, or else the one that the catalogue shows. Other assets have none."""
    if asset.kind != Kind.MODEL:
        return None
    if recorded := _recorded(asset):
        return recorded
    return new_origin(connection, asset.owner, asset, inputs_by_role(connection, asset))


def inputs_by_role(connection: sa.Connection, asset: Asset) -> dict[str, Asset]:
    linked = sa.select(assets, parents.c.role).join(parents, parents.c.parent == assets.c.id)
    return {row.role: read_asset(row) for row in connection.execute(linked.where(parents.c.asset == asset.id))}


def has_foreign_code(connection: sa.Connection, user: str, inputs: Mapping[str, Asset]) -> bool:
    """Whether any packages or trained models among these inputs have code of others than the user."""
    waiting = list(inputs.items())
    seen = set()
    while waiting:
        role, asset = waiting.pop()
        has_code = role == PACKAGES or asset.kind == Kind.MODEL
        if not has_code or asset.id in seen:
            continue
        seen.add(asset.id)
        origin = _recorded(asset)
        if origin is None and asset.kind == Kind.MODEL:
            origin = Origin(author=_author(connection, asset), foreign_inputs=False)
            waiting += inputs_by_role(connection, asset).items()
        if not is_own_code(user, asset.owner, origin):
            return True
    return False


def _recorded(asset: Asset) -> Origin | None:
    return asset.training_request.get("origin") if asset.training_request else None


def _author(connection: sa.Connection, model: Asset) -> str:
    first = model if _recorded(model) else _first_with_same_source(connection, model)
    recorded = _recorded(first)
    return recorded["author"] if recorded else author_digest(first.owner)


def _first_with_same_source(connection: sa.Connection, model: Asset) -> Asset:
    """The oldest model that has or had this model's source code.

    An erased model has no request any more, but the blobs that its copies share still have its id in their keys.
    """
    root = model.training_request.get("source") if model.training_request else None
    source = file_rows(connection, model.id, ["source"])
    if not root or not source:
        return model
    candidates = [model]
    if first := find_asset(connection, _with_source(root, source[0].digest).order_by(assets.c.created).limit(1)):
        candidates.append(first)
    uploaders = get_assets(connection, {upload_of(file.key) for file in source})
    last_uploader = max(uploaders, key=lambda asset: asset.created, default=model)
    if last_uploader.kind == Kind.MODEL and last_uploader.erased is not None:
        candidates.append(last_uploader)
    return min(candidates, key=lambda asset: asset.created)


def _with_source(root: str, digest: str) -> sa.Select[Any]:
    """The models whose source has this content root. The digest of one of its files lets the search use an index."""
    with_file = sa.select(files.c.asset).where(files.c.digest == digest, files.c.part == "source")
    return sa.select(assets).where(assets.c.id.in_(with_file), assets.c.request["source"].as_string() == root)
