"""Deliveries: those that were made, the origins that organisations trust, and what has come from them."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "1003"
down_revision = "1002"


def upgrade() -> None:
    op.add_column("assets", sa.Column("origin_contracts", sa.JSON(none_as_null=True)))
    op.add_column("assets", sa.Column("origin_proofs", sa.JSON(none_as_null=True)))
    op.create_table(
        "made_deliveries",
        sa.Column("row", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("asset", _word(36), nullable=False),
        sa.Column("at", sa.Double, nullable=False),
        sa.Column("contents", _word(64)),
        sa.Column("proofs", sa.JSON(none_as_null=True)),
    )
    op.create_index("made_deliveries_by_asset", "made_deliveries", ["asset"])
    op.create_table(
        "origins",
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("ledger", _word(128), primary_key=True),
        sa.Column("origin", _word(64), primary_key=True),
        sa.Column("trust_root", sa.JSON(none_as_null=True)),
        sa.Column("by", _word(255), nullable=False),
        sa.Column("at", sa.Double, nullable=False),
    )
    op.create_table(
        "origin_recalls",
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("ledger", _word(128), primary_key=True),
        sa.Column("address", _word(42), primary_key=True),
        sa.Column("reason", sa.Text, nullable=False),
    )


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
