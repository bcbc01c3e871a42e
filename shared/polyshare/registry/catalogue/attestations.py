"""Reads the attestations of an asset."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import Attestation
from polyshare.core.domain import decoding
from polyshare.registry.catalogue.tables import attestations

_STATEMENTS = (
    sa.select(attestations.c.statement)
    .where(attestations.c.asset == sa.bindparam("asset"))
    .order_by(attestations.c.row)
)


def attestations_of(connection: sa.Connection, asset: str) -> list[Attestation]:
    """All statements about an asset, oldest first."""
    statements = connection.scalars(_STATEMENTS, {"asset": asset})
    return [decoding.convert(statement, Attestation) for statement in statements]
