"""The roles of people, and the tokens that belong to an organisation."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0902"
down_revision = "0901"


def upgrade() -> None:
    op.add_column("tokens", sa.Column("for_organisation", sa.Boolean))
    op.create_table(
        "roles",
        sa.Column("subject", _word(255), primary_key=True),
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("source", _word(8), primary_key=True),
        sa.Column("role", sa.SmallInteger, primary_key=True),
        sa.Column("at", sa.Double, nullable=False),
    )
    op.create_index("roles_by_organisation", "roles", ["organisation"])


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
