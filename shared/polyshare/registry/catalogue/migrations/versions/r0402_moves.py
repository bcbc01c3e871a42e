"""The records of aliases' moves. Earlier releases leave the columns NULL, and `sweep` fills them."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0402"
down_revision = "0401"


def upgrade() -> None:
    op.add_column("aliases", sa.Column("id", _word(36)))
    op.add_column("aliases", sa.Column("address", _word(42)))
    op.add_column("aliases", sa.Column("sealed", sa.JSON(none_as_null=True)))
    op.create_index("aliases_by_id", "aliases", ["id"])


def _word(length: int) -> sa.types.TypeEngine[str]:
    return sa.String(length).with_variant(sa.String(length, collation="C"), "postgresql")
