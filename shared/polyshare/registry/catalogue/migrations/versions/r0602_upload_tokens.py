"""The folder of the inbox to which a machine's token is limited."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0602"
down_revision = "0601"


def upgrade() -> None:
    op.add_column("tokens", sa.Column("inbox", sa.Text))
