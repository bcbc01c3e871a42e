"""The stored bytes by organisation and name."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import NameUsage, OrganisationUsage, Usage
from polyshare.core.domain.assets import Caller, Kind, Role
from polyshare.errors import Forbidden
from polyshare.registry.catalogue.files import REPORT, WORK
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.rule import GOVERNABLE, READABLE, caller_values, meets, reads_inputs
from polyshare.registry.operations.storage.open_uploads import open_uploads, uncommitted
from polyshare.registry.operations.storage.room import stored_bytes


def usage(ports: Ports, caller: Caller, organisation: str | None = None) -> Usage:
    """The usage of one organisation, or of all in which the caller can publish. Raises Forbidden.

    Totals include assets that the caller can't read, because they count for the caller's quota. Readers have no quota.
    """
    if organisation is None:
        chosen = sorted(name for name, role in caller.organisations.items() if role >= Role.PUBLISHER)
    else:
        chosen = [organisation_of(caller, organisation)]
    if not chosen:
        raise Forbidden("only publishers and admins can see the usage of their organisations")
    with ports.catalogue.reading() as connection:
        return Usage([_of_organisation(connection, ports, caller, name) for name in chosen], ports.free_bytes())


def operator_usage(ports: Ports, organisation: str | None = None) -> Usage:
    """The usage of one organisation or of all, for somebody who can open the database."""
    with ports.catalogue.reading() as connection:
        names = [organisation] if organisation else connection.scalars(sa.select(assets.c.organisation).distinct())
        operator = Caller("", dict.fromkeys(sorted(names), Role.ADMIN))
        found = [_of_organisation(connection, ports, operator, name) for name in operator.organisations]
    return Usage(found, ports.free_bytes())


def _of_organisation(connection: sa.Connection, ports: Ports, caller: Caller, organisation: str) -> OrganisationUsage:
    values = caller_values(caller, ports.clock.now())
    known = sa.select(assets.c.id, assets.c.name, assets.c.record, assets.c.erased).where(
        assets.c.organisation == organisation, assets.c.kind != Kind.TRANSLATION, GOVERNABLE | READABLE
    )
    name_of, versions = dict[str, str | None](), Counter[str | None]()
    for row in connection.execute(known, values):
        name_of[row.id] = row.name
        if row.record is not None and row.erased is None:
            versions[row.name] += 1

    stored = Counter[str | None]()
    registered = _bytes_by_asset(connection, known.with_only_columns(assets.c.id), values)
    for asset, size in (*registered, *uncommitted(connection, organisation)):
        if asset in name_of:
            stored[name_of[asset]] += size
    unfinished = open_uploads(connection, organisation)
    uploading = Counter[str | None]()
    for upload in unfinished:
        if upload.asset in name_of:
            uploading[name_of[upload.asset]] += upload.size

    names = [NameUsage(name, versions[name], stored[name], uploading[name]) for name in versions + stored + uploading]
    total = stored_bytes(connection, organisation)
    return OrganisationUsage(
        organisation=organisation,
        bytes=total,
        uploading_bytes=sum(upload.size for upload in unfinished),
        quota_bytes=ports.settings.quota_of(organisation),
        unlisted_bytes=total - stored.total(),
        names=sorted(names, key=lambda one: (-one.bytes, one.name or "")),
    )


def _bytes_by_asset(connection: sa.Connection, ids: sa.Select[str], values: Mapping[str, Any]) -> list[tuple[str, int]]:
    """The bytes of these assets, with their translations. A blob counts for the oldest: ids are ordered by time."""
    known = ids.cte()
    has_its_readers = files.c.part.not_in((WORK, REPORT))
    is_listed = sa.or_(has_its_readers, meets(files.c.asset, GOVERNABLE), reads_inputs(files.c.asset))
    own = sa.select(files.c.asset, files.c.key, files.c.size).join(known, known.c.id == files.c.asset)
    translated = (
        sa.select(parents.c.parent, files.c.key, files.c.size)
        .join(files, files.c.asset == parents.c.asset)
        .join(known, known.c.id == parents.c.parent)
        .where(parents.c.role == "model")
    )
    uses = sa.union_all(own.where(is_listed), translated).subquery()
    blobs = (
        sa.select(sa.func.min(uses.c.asset).label("asset"), uses.c.size).group_by(uses.c.key, uses.c.size).subquery()
    )
    sums = sa.select(blobs.c.asset, sa.func.sum(blobs.c.size)).group_by(blobs.c.asset)
    return [(asset, int(size)) for asset, size in connection.execute(sums, values)]
