"""Remembers the visibility of the versions that a restore has lost, so that a name's next version inherits it.

Otherwise the next nightly upload of a private dataset would be open to the organisation.
"""

from __future__ import annotations

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Visibility
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.tables import assets, lost_versions
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket

_FOLDER = "0-lost/"  # in the journal; it sorts before all ids, as that of `inbox.receipts` does
_LOST = lost_versions.c
_kept = assets.alias()
_KEPT_ROOTS = sa.select(_kept.c.content_root).filter_by(organisation=assets.c.organisation, name=assets.c.name)
_IS_EDIT = _KEPT_ROOTS.where(_kept.c.version <= _LOST.after, _kept.c.content_root == assets.c.content_root).exists()
_IS_CONTINUED = sa.exists().where(
    assets.c.organisation == _LOST.organisation,
    assets.c.name == _LOST.name,
    assets.c.version > _LOST.after,
    ~_IS_EDIT.correlate(assets, lost_versions),
)
PENDING = sa.select(lost_versions).where(~_IS_CONTINUED)
_OF_NAME = PENDING.where(_LOST.organisation == sa.bindparam("organisation"), _LOST.name == sa.bindparam("name"))


class LostVersion(msgspec.Struct, frozen=True):
    """The visibility of a lost version of a name. The journal stores it as JSON."""

    organisation: str
    name: str
    after: int  # the last version that the restore has kept; 0 if there is none
    visibility: Visibility


def lost_visibility(connection: sa.Connection, organisation: str, name: str) -> Visibility:
    """The widest default for the name's next version. It is public, which limits nothing, if no version was lost."""
    found = {row.visibility for row in connection.execute(_OF_NAME, {"organisation": organisation, "name": name})}
    return next((visibility for visibility in Visibility if visibility in found), Visibility.PUBLIC)


def record(ports: Ports, lost: LostVersion) -> None:
    with ports.catalogue.transaction() as connection:
        _save(connection, lost)
        advance(connection)
        ports.store().put(Bucket.JOURNAL, _FOLDER + ports.new_id(), msgspec.json.encode(lost), if_absent=True)
        ports.store().flush(Bucket.JOURNAL)


def restore(ports: Ports) -> None:
    """For a rebuild: read the records from the journal."""
    for item in ports.store().list(Bucket.JOURNAL, _FOLDER):
        lost = decoding.decode(ports.store().get(Bucket.JOURNAL, item.key), LostVersion)
        with ports.catalogue.transaction() as connection:
            _save(connection, lost)


def _save(connection: sa.Connection, lost: LostVersion) -> None:
    row = msgspec.structs.asdict(lost)
    connection.execute(lost_versions.delete().filter_by(**row))
    connection.execute(lost_versions.insert(), row)
