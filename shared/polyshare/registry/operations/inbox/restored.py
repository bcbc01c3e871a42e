"""Links the datasets in a restored inbox to the assets that they became before the backup.

Otherwise they would be registered again. A *drop* is one complete upload to the inbox, and its *marker* is the object
that completed it, such as dataset.json.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy.dialects.sqlite import insert  # noqa: TID251  # only for inbox_drops

from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import inbox_drops
from polyshare.registry.operations.inbox.sources import MarkerVersion

_SAME_TIME = 0.01  # seconds within which two times count as the same
_REPORTED = ""  # the `problem` of a drop whose outcome needs no further report


@dataclass(frozen=True, slots=True)
class RestoredDrop:
    """A complete dataset in the restored inbox."""

    identity: Mapping[str, str]  # its columns of `inbox_drops`, with the new ETags
    uploaded: float  # the time of its marker before the backup


def mark_as_ingested(database: Path, drops: Sequence[RestoredDrop]) -> None:
    """Give the restored drops the assets that they were ingested as before the backup."""
    with closing(SqlCatalogue(f"sqlite:///{database}")) as catalogue, catalogue.transaction() as connection:
        for drop in drops:
            for asset in _assets_of(connection, drop):
                row = {**drop.identity, "asset": asset, "problem": _REPORTED}
                connection.execute(insert(inbox_drops).values(row).on_conflict_do_nothing())


def _assets_of(connection: sa.Connection, drop: RestoredDrop) -> list[str]:
    """The ids of the assets that a drop became.

    The restore has changed the ETags, so the folder and the marker's time identify the drop.
    """
    of_source = sa.select(inbox_drops).where(inbox_drops.c.prefix == drop.identity["prefix"])
    found = []
    for earlier in connection.execute(of_source):
        uploaded = MarkerVersion.parse(earlier.etag).uploaded
        if abs(uploaded - drop.uploaded) < _SAME_TIME:
            found.append(earlier.asset)
    return found
