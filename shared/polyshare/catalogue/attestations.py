"""Reads the attestations of an asset."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.api import Attestation
from polyshare.catalogue.tables import attestations
from polyshare.domain import decoding


def attestations_of(connection: sa.Connection, asset: str) -> list[Attestation]:
    """All statements about an asset, oldest first."""
    mine = sa.select(attestations.c.statement).where(attestations.c.asset == asset).order_by(attestations.c.row)
    return [decoding.convert(statement, Attestation) for statement in connection.scalars(mine)]
