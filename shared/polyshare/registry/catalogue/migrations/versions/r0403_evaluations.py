"""Grants to evaluate, and the requirements of aliases."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0403"
down_revision = "0402"


def upgrade() -> None:
    op.create_table(
        "evaluation_grants",
        sa.Column("asset", _word(36), primary_key=True),
        sa.Column("organisation", _word(64), primary_key=True),
        sa.Column("by", _word(255), nullable=False),
        sa.Column("at", sa.Double, nullable=False),
        sa.Column("expires", sa.Double),
        sa.Column("terms", sa.JSON(none_as_null=True), nullable=False),
    )
    op.create_table(
        "requirements",
        sa.Column("row", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("organisation", _word(64), nullable=False),
        sa.Column("name", _word(64), nullable=False),
        sa.Column("alias", _word(64), nullable=False),
        sa.Column("dataset", _word(36), nullable=False),
        sa.Column("asset", _word(36), nullable=False),
        sa.Column("terms", sa.JSON(none_as_null=True)),
        sa.Column("by", _word(255), nullable=False),
        sa.Column("at", sa.Double, nullable=False),
    )
    op.create_index("requirements_by_name", "requirements", ["organisation", "name"])


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
