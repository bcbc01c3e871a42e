"""When a person's webhook ends. Earlier releases don't know the column, and leave it NULL."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0401"
down_revision = "0302"


def upgrade() -> None:
    op.add_column("webhooks", sa.Column("expires", sa.Double))
