"""Cancellations and the moves of retraining rules get columns. Until now, only a sentence showed them."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "1004"
down_revision = "1003"


def upgrade() -> None:
    op.add_column("assets", sa.Column("is_cancelled", sa.Boolean))
    op.add_column("aliases", sa.Column("by_rule", sa.Boolean))
    op.execute("UPDATE assets SET is_cancelled = TRUE WHERE state = 'failed' AND reason LIKE 'cancelled by %'")
    op.execute("""UPDATE aliases SET by_rule = TRUE WHERE "by" LIKE '% (retraining rule)'""")
