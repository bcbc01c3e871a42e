"""The row values of a model's source, those that its owner has confirmed, and the reach of an erasure."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0901"
down_revision = "0702"


def upgrade() -> None:
    op.add_column("assets", sa.Column("revealed", sa.JSON(none_as_null=True)))
    op.add_column("assets", sa.Column("source_copies", sa.JSON(none_as_null=True)))
    op.add_column("assets", sa.Column("erases_reports", sa.Boolean))
