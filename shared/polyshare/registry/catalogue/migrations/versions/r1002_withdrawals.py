"""The evidence of aliases' moves, the way in which an import got its sources, and the versions that a restore lost."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "1002"
down_revision = "1001"


def upgrade() -> None:
    op.add_column("assets", sa.Column("is_linked_by_weights", sa.Boolean))
    op.add_column("aliases", sa.Column("evidence", sa.JSON(none_as_null=True)))
    op.create_table(
        "lost_versions",
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("name", _word(64), primary_key=True),
        sa.Column("after", sa.Integer, primary_key=True),
        sa.Column("visibility", _word(16), primary_key=True),
    )


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
