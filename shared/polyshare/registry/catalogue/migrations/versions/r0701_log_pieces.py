"""The logs of unfinished trainings."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0701"
down_revision = "0602"


def upgrade() -> None:
    op.create_table(
        "log_pieces",
        sa.Column("asset", sa.String(36).with_variant(sa.String(36, collation="C"), "postgresql"), primary_key=True),
        sa.Column("size", sa.BigInteger, primary_key=True),
        sa.Column("mark", sa.Text, nullable=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
