"""Decides whose code a job runs. On a machine without namespaces, the runner refuses that of other people."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset, read_asset
from polyshare.catalogue.tables import assets, parents
from polyshare.domain.assets import Kind
from polyshare.domain.channels import PACKAGES


def trust_in(connection: sa.Connection, asset: Asset, user: str) -> dict[str, str]:
    """The entries of `Job.requires` for an asset's job, on the personal registry of `user`."""
    if asset.kind == Kind.EVALUATION:  # it runs only the gate
        return {"trusted": "yes"}
    if not _is_own(connection, asset, user):
        return {}
    linked = sa.select(assets, parents.c.role).join(parents, parents.c.parent == assets.c.id)
    imported = []
    for row in connection.execute(linked.where(parents.c.asset == asset.id)).all():
        parent = read_asset(row)
        is_code = row.role == PACKAGES or parent.kind == Kind.MODEL
        if is_code and not _is_own(connection, parent, user):
            return {}
        if parent.kind == Kind.IMPORTED_MODEL:
            imported.append(row.role)
    return {"trusted": "yes", "imported": " ".join(imported)}


def _is_own(connection: sa.Connection, asset: Asset, user: str) -> bool:
    """A training with `--like` copies a source, which still belongs to the user who registered it first."""
    if asset.owner != user:
        return False
    source = (asset.request or {}).get("source")
    if not source:
        return True
    has_source = assets.c.kind == Kind.MODEL, assets.c.request["source"].as_string() == source
    first_owner = sa.select(assets.c.owner).where(*has_source).order_by(assets.c.created, assets.c.id).limit(1)
    return bool(connection.scalar(first_owner) == user)
