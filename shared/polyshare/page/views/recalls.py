"""Finds the label beside an asset on a page: `erased`, `revoked`, `source revoked`, or "" for a usable asset."""

from __future__ import annotations

from collections.abc import Collection

from polyshare.core.domain.assets import Caller
from polyshare.errors import Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, get_assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.usable import has_revoked_source, with_revoked_source


def recall_of(ports: Ports, caller: Caller, reference: str) -> str:
    """Return the label of one asset, or "" if the caller can't read the asset.

    The macro `mark` in parts.html calls this function while a page is rendered.
    """
    with ports.catalogue.reading() as connection:
        try:
            asset = find(connection, caller, reference, ports.clock.now())
        except (Invalid, NotFound):
            return ""
        return _mark(asset, is_source_revoked=has_revoked_source(connection, asset))


def recalls_among(ports: Ports, versions: Collection[str]) -> dict[str, str]:
    """Return the labels of many versions, by id. The versions must be ones that the caller can read."""
    with ports.catalogue.reading() as connection:
        recalled = with_revoked_source(connection, versions)
        return {one.id: _mark(one, is_source_revoked=one.id in recalled) for one in get_assets(connection, versions)}


def _mark(asset: Asset, *, is_source_revoked: bool) -> str:
    if asset.erased is not None:
        return "erased"
    if asset.revoked is not None:
        return "revoked"
    return "source revoked" if is_source_revoked else ""
