"""Registration of assets that consist of uploaded files: datasets and imported models."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from polyshare.core.api import RegisterDataset, Registered, RegisterImportedModel, Uploading
from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.manifest import Manifest
from polyshare.errors import Invalid
from polyshare.registry.context import Ports
from polyshare.registry.operations.registration.declare import (
    Declaration,
    declare,
    inline_files,
    manifest_of,
    usable_parent,
)
from polyshare.registry.operations.registration.like import find_readable


def register_dataset(
    ports: Ports,
    caller: Caller,
    body: RegisterDataset,
    key: str | None,
    *,
    reserved: str | None = None,
    stored: Mapping[str, str] = {},
) -> Registered | Uploading:
    """Register a dataset. Raises Invalid, Forbidden, Conflict, TooLarge."""
    manifest = _not_empty(manifest_of(body.files))
    declaration = Declaration(
        Kind.DATASET,
        body,
        manifest,
        based_on=body.based_on,
        copy_of=body.copy_of,
        allow_revoked=body.allow_revoked,
        reserved=reserved,
        inline=inline_files(body.files),
        stored=stored,
    )
    return declare(ports, caller, declaration, key)


def register_imported(
    ports: Ports,
    caller: Caller,
    body: RegisterImportedModel,
    key: str | None,
    *,
    reserved: str | None = None,
    fields: Mapping[str, Any] = {},
    stored: Mapping[str, str] = {},
) -> Registered | Uploading:
    """Register a model trained elsewhere. The platform vouches for its files, not for its training."""
    manifest = _not_empty(manifest_of(body.files))
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        linked = [
            usable_parent(connection, caller, ref, Kind.DATASET, now, body.allow_revoked) for ref in body.trained_on
        ]
    declaration = Declaration(
        Kind.IMPORTED_MODEL,
        body,
        manifest,
        parents=[(parent.id, "dataset") for parent in linked],
        fields={"trained_by_platform": False, **fields},
        based_on=body.based_on,
        copy_of=body.copy_of,
        reserved=reserved,
        inline=inline_files(body.files),
        stored=stored,
        like=find_readable(ports, caller, body.visibility_like) if body.visibility_like else None,
        allow_revoked=body.allow_revoked,
    )
    return declare(ports, caller, declaration, key)


def _not_empty(manifest: Manifest) -> Manifest:
    if not manifest.entries:
        raise Invalid("there are no files: an asset has at least one")
    return manifest
