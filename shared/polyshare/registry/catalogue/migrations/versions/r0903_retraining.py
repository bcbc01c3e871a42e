"""The retraining rules of aliases with their rounds, and grants that follow an alias."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0903"
down_revision = "0902"


def upgrade() -> None:
    op.add_column("grants", sa.Column("aliases", sa.JSON(none_as_null=True)))
    op.create_table(
        "retraining",
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("name", _word(64), primary_key=True),
        sa.Column("alias", _word(64), primary_key=True),
        sa.Column("topic", _word(36), primary_key=True),
        sa.Column("asset", _word(36), nullable=False),
        sa.Column("state", sa.JSON(none_as_null=True)),
        sa.Column("at", sa.Double, nullable=False),
    )
    op.create_index("retraining_by_topic", "retraining", ["topic"])


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
