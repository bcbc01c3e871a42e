"""The ancestors and children of an asset.

Of an unreadable relative, the caller gets only the address, kind and revocation, which are public on the ledger.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
import sqlalchemy as sa

from polyshare.api import DisclosedField, Lineage, Relative, RelativeResult
from polyshare.catalogue.assets import Asset, find_assets, read_asset
from polyshare.catalogue.tables import assets, parents
from polyshare.context import Ports
from polyshare.domain.assets import UNACKNOWLEDGED, Caller, State
from polyshare.domain.manifest import commitment
from polyshare.domain.metadata import Metadata
from polyshare.operations.access import find
from polyshare.operations.rule import BY_READER, readable, reader, standing

_MAX_DEPTH = 64
_MAX_RELATIVES = 1000


def lineage(ports: Ports, caller: Caller, reference: str) -> Lineage:
    """An asset, its ancestors nearest first, and its children. Raises NotFound."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        shown = ancestry(connection, caller, asset, now)
        below, has_more = children(connection, caller, asset.id, now)
    return Lineage(
        address=asset.address or "", assets=shown, children=below, truncated=has_more or lacks_ancestors(shown)
    )


def lacks_ancestors(family: Sequence[Relative]) -> bool:
    """Whether `ancestry` stopped at one of its limits."""
    known = {relative.address for relative in family}
    return any(not known.issuperset(relative.parents) for relative in family if not relative.withheld)


def children(connection: sa.Connection, caller: Caller, asset: str, now: float) -> tuple[list[Relative], bool]:
    """The oldest readable assets that were made from an asset, and whether there are more."""
    below = find_assets(
        connection,
        sa.select(assets)
        .join(parents, parents.c.asset == assets.c.id)
        .where(parents.c.parent == asset, readable(caller, now), assets.c.state.not_in(UNACKNOWLEDGED))
        .order_by(assets.c.created)
        .limit(_MAX_RELATIVES + 1),
    )
    listed = _relatives(connection, caller, [(child, True) for child in below[:_MAX_RELATIVES]])
    return listed, len(below) > _MAX_RELATIVES


def ancestry(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> list[Relative]:
    """The asset and its ancestors, each once, nearest first. Superseded versions are not ancestors."""
    seen, found, level = {asset.id}, [(asset, True)], [asset.id]
    for _ in range(_MAX_DEPTH):
        rows = connection.execute(
            sa.select(assets, BY_READER.label("shown"))
            .join(parents, parents.c.parent == assets.c.id)
            .where(parents.c.asset.in_(level))
            .order_by(parents.c.asset, parents.c.position),
            reader(caller, now),
        ).all()
        level = []
        for row in rows:
            if row.id in seen or len(found) >= _MAX_RELATIVES:
                continue
            seen.add(row.id)
            found.append((read_asset(row), row.shown))
            if row.shown:
                level.append(row.id)
        if not level:
            break
    own, *ancestors = _relatives(connection, caller, found)
    return [own, *map(_as_ancestor, ancestors)]


def _as_ancestor(relative: Relative) -> Relative:
    """A failed training is an ancestor by its checkpoints. Its result has no files, and verifiers would refute it."""
    return msgspec.structs.replace(relative, result=None) if relative.state == State.FAILED else relative


def _relatives(connection: sa.Connection, caller: Caller, found: Sequence[tuple[Asset, bool]]) -> list[Relative]:
    """Describe assets. The flag is False for those without read access."""
    links: dict[str, list[tuple[str, str]]] = {row.id: [] for row, shown in found if shown}
    for child, address, role in connection.execute(
        sa.select(parents.c.asset, assets.c.address, parents.c.role)
        .join(assets, assets.c.id == parents.c.parent)
        .where(parents.c.asset.in_(list(links)))
        .order_by(parents.c.position)
    ):
        links[child].append((address, role))
    return [_relative(row, links.get(row.id)) for row in standing(connection, caller, [row for row, _ in found])]


def _relative(row: Asset, links: Sequence[tuple[str, str]] | None) -> Relative:
    if links is None:
        return Relative(address=row.address or "", kind=row.kind.label, withheld=True, revoked=row.revoked is not None)
    return Relative(
        address=row.address or "",
        kind=row.kind.label,
        id=row.id,
        organisation=row.organisation,
        name=row.name,
        version=row.version,
        named=_named(row),
        state=row.state,
        revoked=row.revoked is not None,
        record=row.record.hex() if row.record else None,
        result=_result(row),
        parents=[address for address, _ in links],
        roles=[role for _, role in links],
    )


def _named(row: Asset) -> list[DisclosedField]:
    if row.name is None or row.metadata is None:
        return []
    sealed = Metadata.from_json(row.metadata)
    return [DisclosedField.of(sealed, field) for field in ("organisation", "name", "version")]


def _result(row: Asset) -> RelativeResult | None:
    if (result := row.result) is None:
        return None
    return RelativeResult(
        outcome=result.outcome,
        commitment=commitment(result.salt, result.root).hex(),
        metadata_root=Metadata.from_json(result.metadata).root.hex(),
        provenance=result.provenance.hex(),
    )
