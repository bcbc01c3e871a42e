"""Whether somebody has set an asset's visibility. Earlier releases have that only in the audit log."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0702"
down_revision = "0701"


def upgrade() -> None:
    op.add_column("assets", sa.Column("is_visibility_set", sa.Boolean))
    op.execute(  # translations have the kind 4, and never get the flag
        "UPDATE assets SET is_visibility_set = TRUE"
        " WHERE kind <> 4 AND id IN (SELECT asset FROM audit WHERE action = 'visibility')"
    )
