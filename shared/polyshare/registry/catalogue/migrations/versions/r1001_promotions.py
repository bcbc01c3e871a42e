"""Marks the models that retraining rules have registered, and the readers who are auditors."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "1001"
down_revision = "0903"


def upgrade() -> None:
    word = sa.String(64).with_variant(sa.String(64, collation="C"), "postgresql")
    op.add_column("assets", sa.Column("retrained_for", word))
    op.add_column("roles", sa.Column("is_auditor", sa.Boolean, nullable=False, server_default=sa.false()))
    assets = sa.table("assets", sa.column("id"), sa.column("retrained_for"))
    retraining = sa.table("retraining", sa.column("alias"), sa.column("state", sa.JSON))
    rounds = sa.select(retraining.c.alias, retraining.c.state["model"].as_string())
    for alias, model in op.get_bind().execute(rounds).all():
        if model is not None:
            op.execute(assets.update().where(assets.c.id == model).values(retrained_for=alias))
