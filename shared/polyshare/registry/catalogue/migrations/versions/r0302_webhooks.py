"""Webhooks and their queues."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0302"
down_revision = "0301"


def upgrade() -> None:
    op.create_table(
        "webhooks",
        sa.Column("id", _word(36), primary_key=True),
        sa.Column("organisation", _word(64), nullable=False),
        sa.Column("subject", sa.Text, nullable=False),
        sa.Column("token", sa.LargeBinary(32)),
        sa.Column("at", sa.Double, nullable=False),
        sa.Column("url", sa.Text, nullable=False),
        sa.Column("secret", sa.Text, nullable=False),
        sa.Column("events", sa.JSON, nullable=False),
        sa.Column("scope", sa.Text),
        sa.Column("paused", sa.Double, nullable=False, server_default="0"),
        sa.Column("dropped", sa.Integer, nullable=False, server_default="0"),
        sa.Column("delivered", sa.Double),
        sa.Column("failed", sa.Double),
        sa.Column("failure", sa.Text),
        sa.Column("disabled", sa.Text),
    )
    op.create_table(
        "deliveries",
        sa.Column("row", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("id", _word(36), nullable=False),
        sa.Column("webhook", _word(36), nullable=False),
        sa.Column("event", _word(16), nullable=False),
        sa.Column("asset", _word(36), nullable=False),
        sa.Column("detail", sa.JSON, nullable=False),
        sa.Column("at", sa.Double, nullable=False),
        sa.Column("due", sa.Double, nullable=False),
        sa.Column("attempts", sa.Integer, nullable=False, server_default="0"),
        sa.Index("deliveries_by_webhook", "webhook", "row", "due"),
        sa.Index("deliveries_by_id", "id"),
    )


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
