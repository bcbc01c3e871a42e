"""Finds the registered models of which an import is a copy, such as a model with a new README.md.

A copy has the original's largest file. The recall, the erasure and the privacy of its data must reach it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset, find_asset
from polyshare.catalogue.tables import assets, files, parents
from polyshare.domain.assets import Caller, Kind
from polyshare.domain.channels import PACKAGES
from polyshare.domain.manifest import Manifest
from polyshare.operations.rule import NOT_ERASED, READABLE, caller_values, models_of

_LEAST_BYTES = 128  # smaller files can be equal by chance


def originals_of(
    connection: sa.Connection, caller: Caller, manifest: Manifest, organisation: str, name: str | None, now: float
) -> list[Asset]:
    """The first model with these weights that the caller can read, and the last version of this name that has them."""
    largest = max(manifest.entries, key=lambda entry: entry.size)
    if largest.size < _LEAST_BYTES:
        return []
    holders = _holders(str(largest.digest)).where(READABLE)
    versions = holders.where(assets.c.organisation == organisation, assets.c.name == (name or ""))
    queries = holders.order_by(assets.c.created), versions.order_by(assets.c.version.desc())
    values = caller_values(caller, now)
    return [found for query in queries if (found := find_asset(connection, query.limit(1), values))]


def datasets_of(connection: sa.Connection, originals: Sequence[Asset]) -> list[str]:
    """The ids of all datasets from which these models were made, without packages."""
    translated = models_of(connection, originals)
    models = [translated.get(original.id, original).id for original in originals]
    links = sa.select(parents.c.parent).where(parents.c.role != PACKAGES)
    above = links.where(parents.c.asset.in_(models)).cte(recursive=True)
    above = above.union(links.where(parents.c.asset == above.c.parent))
    datasets = sa.select(assets.c.id).where(assets.c.id.in_(above.select()), assets.c.kind == Kind.DATASET)
    return list(connection.scalars(datasets.order_by(assets.c.created)))


def trained_original(connection: sa.Connection, model: Asset) -> Asset:
    """For an import, the training whose findings of row values apply to it, if there is one. Otherwise `model`."""
    if model.kind != Kind.IMPORTED_MODEL:
        return model
    own = sa.select(files.c.digest).where(files.c.asset == model.id, files.c.size >= _LEAST_BYTES)
    largest = connection.scalar(own.order_by(files.c.size.desc(), files.c.path).limit(1))
    first = find_asset(connection, _holders(largest).order_by(assets.c.created).limit(1)) if largest else None
    return models_of(connection, [first]).get(first.id, first) if first else model


def _holders(digest: str) -> sa.Select[Any]:
    has_file = sa.select(files.c.asset).where(files.c.digest == digest, files.c.part.in_(("content", "result")))
    is_model = assets.c.kind.in_((Kind.MODEL, Kind.IMPORTED_MODEL, Kind.TRANSLATION))
    return sa.select(assets).where(assets.c.id.in_(has_file), is_model, assets.c.record.is_not(None), NOT_ERASED)
