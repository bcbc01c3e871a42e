"""The marks beside the assets that a page mentions: `erased`, `revoked`, `source revoked`, or "" for a usable one."""

from __future__ import annotations

from collections.abc import Collection

from polyshare.core.domain.assets import Caller
from polyshare.errors import Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, get_assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.usable import has_revoked_source, with_revoked_source


def recall_of(ports: Ports, caller: Caller, reference: str) -> str:
    """The macro `mark` of parts.html asks this while it renders. An asset that the caller can't read has no mark."""
    with ports.catalogue.reading() as connection:
        try:
            asset = find(connection, caller, reference, ports.clock.now())
        except (Invalid, NotFound):
            return ""
        return _mark(asset, is_source_revoked=has_revoked_source(connection, asset))


def recalls_among(ports: Ports, versions: Collection[str]) -> dict[str, str]:
    """By id, for a long list of versions that the caller can read."""
    with ports.catalogue.reading() as connection:
        recalled = with_revoked_source(connection, versions)
        return {one.id: _mark(one, is_source_revoked=one.id in recalled) for one in get_assets(connection, versions)}


def _mark(asset: Asset, *, is_source_revoked: bool) -> str:
    if asset.erased is not None:
        return "erased"
    if asset.revoked is not None:
        return "revoked"
    return "source revoked" if is_source_revoked else ""
