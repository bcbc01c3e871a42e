"""Finds the previous version from a folder of the inbox, so that its unchanged files are not read or stored again."""

from __future__ import annotations

from dataclasses import dataclass

import sqlalchemy as sa

from polyshare.core.domain.assets import INBOX_OWNER, Caller, Role, State
from polyshare.core.domain.listing import Dropped
from polyshare.registry.catalogue.tables import assets, files, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.rule import READABLE, caller_values
from polyshare.registry.operations.uploads.damage import IS_MARKED

_IS_DAMAGED = sa.exists().where(files.c.asset == assets.c.id, IS_MARKED)
_USABLE = sa.select(assets.c.id).where(
    assets.c.state == State.REGISTERED, assets.c.erased.is_(None), READABLE, ~_IS_DAMAGED
)


@dataclass(frozen=True, slots=True)
class EarlierVersion:
    id: str
    fingerprints: Fingerprints | None

    def has(self, item: Dropped) -> bool:
        """Whether this version was made of the very same object."""
        return self.fingerprints is not None and item in self.fingerprints


def inbox_caller(organisation: str) -> Caller:
    """The owner of the datasets from an organisation's inbox."""
    return Caller(INBOX_OWNER + organisation, {organisation: Role.PUBLISHER})


def find_earlier(ports: Ports, organisation: str, source: str) -> EarlierVersion | None:
    """The newest version from a source that the inbox can build on."""
    of_source = assets.c.id.in_(sa.select(inbox_drops.c.asset).where(inbox_drops.c.prefix == source))
    newest = _USABLE.where(of_source).order_by(assets.c.created.desc()).limit(1)
    with ports.catalogue.reading() as connection:
        asset = connection.scalar(newest, caller_values(inbox_caller(organisation), ports.clock.now()))
    return None if asset is None else EarlierVersion(asset, Fingerprints.load(ports, organisation, asset))


def is_still_usable(connection: sa.Connection, organisation: str, asset: str, now: float) -> bool:
    values = caller_values(inbox_caller(organisation), now)
    return connection.scalar(_USABLE.where(assets.c.id == asset), values) is not None
