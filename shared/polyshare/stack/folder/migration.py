"""Migrates a data folder to this release's format: save the registry, write format.json, migrate the database.

After a kill, the next start continues from the database's revision.
"""

from __future__ import annotations

from collections.abc import Callable

from polyshare.registry.catalogue import check_revision, upgrade
from polyshare.stack.folder.earlier_format import leave_earlier_format
from polyshare.stack.folder.formats import check_format, write_format
from polyshare.stack.folder.layout import Layout


def migrate(layout: Layout, database: str, *, has_own_store: bool, say: Callable[[str], None]) -> None:
    """Migrate a locked data folder and its database.

    Raises Conflict if either has format 1 or a newer one, and as `leave_earlier_format` does. Nothing has changed then.
    """
    check_format(layout)
    check_revision(database)
    leave_earlier_format(layout, database, has_own_store=has_own_store, say=say)
    if not layout.format.exists():
        write_format(layout)
    upgrade(database)
