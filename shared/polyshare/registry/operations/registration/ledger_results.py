"""An asset's result in the form that the ledger stores."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.writes import queue_write
from polyshare.registry.context import Ports


def queue_result(connection: sa.Connection, ports: Ports, asset: Asset) -> None:
    """Queue an asset's result for the ledger, after the asset itself."""
    result = asset.result
    assert result is not None
    entry = {
        "id": asset.id.replace("-", ""),
        "outcome": result.outcome,
        "commitment": commitment(result.salt, result.root).hex(),
        "metadata_root": Metadata.from_json(result.metadata).root.hex(),
        "provenance": result.provenance.hex(),
    }
    queue_write(connection, asset.id, "result", entry, after=[asset.id], now=ports.clock.now())
