"""Translations follow their models. Those whose visibility was set on their own keep it."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0301"
down_revision = "0001"


def upgrade() -> None:
    op.add_column("assets", sa.Column("access", sa.String(8).with_variant(sa.String(8, collation="C"), "postgresql")))
    changed = "SELECT asset FROM audit WHERE action = 'visibility'"
    op.execute(f"UPDATE assets SET access = 'own' WHERE kind = 4 AND id IN ({changed})")  # noqa: S608
