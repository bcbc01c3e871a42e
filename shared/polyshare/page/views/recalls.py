"""The marks beside the assets that a page mentions. The macro `mark` of parts.html asks for them while it renders."""

from __future__ import annotations

from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.errors import Invalid, NotFound
from polyshare.operations.access import find
from polyshare.operations.usable import has_revoked_source


def recall_of(ports: Ports, caller: Caller, reference: str) -> str:
    """`erased`, `revoked` or `source revoked`. Empty if the asset is usable, or if the caller can't read it."""
    with ports.catalogue.reading() as connection:
        try:
            asset = find(connection, caller, reference, ports.clock.now())
        except (Invalid, NotFound):
            return ""
        if asset.erased is not None:
            return "erased"
        if asset.revoked is not None:
            return "revoked"
        return "source revoked" if has_revoked_source(connection, asset) else ""
