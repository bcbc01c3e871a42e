"""An index of the parts of names."""

from __future__ import annotations

import logging

import sqlalchemy as sa
from alembic import op

revision = "0501"
down_revision = "0403"

_SQLITE = (
    "CREATE VIRTUAL TABLE asset_names USING fts5(organisation UNINDEXED, name, tokenize = 'trigram')",
    "INSERT INTO asset_names SELECT DISTINCT organisation, name FROM assets WHERE name IS NOT NULL",
    """CREATE TRIGGER index_name BEFORE INSERT ON assets
    WHEN new.name IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM assets WHERE organisation = new.organisation AND name = new.name)
    BEGIN INSERT INTO asset_names VALUES (new.organisation, new.name); END""",
)


def upgrade() -> None:
    if op.get_bind().dialect.name == "sqlite":
        for statement in _SQLITE:
            op.execute(statement)
        return
    with op.get_context().autocommit_block():
        try:
            op.execute("CREATE EXTENSION IF NOT EXISTS pg_trgm")
        except (sa.exc.ProgrammingError, sa.exc.NotSupportedError) as error:
            logging.getLogger("polyshare").warning("without pg_trgm, a search reads all names: %s", error.orig)
            return
        op.execute("DROP INDEX CONCURRENTLY IF EXISTS assets_by_name_part")  # of an interrupted attempt
        op.execute("CREATE INDEX CONCURRENTLY assets_by_name_part ON assets USING gin (name gin_trgm_ops)")
