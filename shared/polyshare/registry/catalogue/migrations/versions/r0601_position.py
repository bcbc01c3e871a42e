"""The tables by which the functions recognise a database that is older than the journal."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0601"
down_revision = "0501"


def upgrade() -> None:
    op.create_table(
        "advances",
        sa.Column("row", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("steps", sa.BigInteger, nullable=False),
    )
    op.create_table("comparisons", sa.Column("incarnation", sa.Text, nullable=False))
