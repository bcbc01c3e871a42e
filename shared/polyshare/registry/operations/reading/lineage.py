"""The ancestors and children of an asset.

Of an unreadable relative, the caller gets only the address, kind and revocation, which are public on the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import DisclosedField, Lineage, Relative, RelativeResult
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, State
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.registry.catalogue.assets import Asset, find_assets, read_asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.rule import ACKNOWLEDGED, READABLE, caller_values, standing
from polyshare.registry.operations.usable import with_revoked_source

_MAX_DEPTH = 64
_MAX_RELATIVES = 1000
_KEPT_TREES = 128

_Links = Mapping[str, Sequence[sa.Row[Any]]]  # by asset, the `address` and `role` of each of its parents
_LINKS: sa.Select[Any] = (
    sa.select(parents.c.asset.label("child"), parents.c.role, assets.c.address)
    .join(assets, assets.c.id == parents.c.parent)
    .where(in_list(parents.c.asset, "children"))
    .order_by(parents.c.asset, parents.c.position)
)
_PARENTS = _LINKS.with_only_columns(parents.c.asset.label("child"), parents.c.role, assets, READABLE.label("shown"))
_CHILDREN = (
    sa.select(assets)
    .where(assets.c.id.in_(sa.select(parents.c.asset).where(parents.c.parent == sa.bindparam("asset"))))
    .where(READABLE, ACKNOWLEDGED)
    .order_by(assets.c.created)
    .limit(_MAX_RELATIVES + 1)
)


def lineage(ports: Ports, caller: Caller, reference: str) -> Lineage:
    """An asset, its ancestors nearest first, and its children. Raises NotFound."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        shown = ancestry(connection, caller, asset, now)
        below, has_more = children(connection, caller, asset.id, now)
        readable = {relative.id: relative for relative in (*shown, *below) if relative.id}
        recalled = with_revoked_source(connection, readable)
        moves = current_aliases(connection, [known for known, relative in readable.items() if relative.name])
    found = Lineage(asset.address or "", shown, below, truncated=has_more or lacks_ancestors(shown))
    found.sources_revoked = sorted(readable[made].address for made in recalled)
    for move in sorted(moves, key=lambda move: move.alias):
        found.aliases.setdefault(readable[move.asset].address, []).append(move.alias)
    return found


def lacks_ancestors(family: Sequence[Relative]) -> bool:
    """Whether `ancestry` stopped at one of its limits."""
    known = {relative.address for relative in family}
    return any(not known.issuperset(relative.parents) for relative in family if not relative.withheld)


def children(connection: sa.Connection, caller: Caller, asset: str, now: float) -> tuple[list[Relative], bool]:
    """The oldest readable assets that were made from an asset, and whether there are more."""
    below = find_assets(connection, _CHILDREN, {"asset": asset, **caller_values(caller, now)})
    if not below:
        return [], False
    listed = below[:_MAX_RELATIVES]
    links: dict[str, list[sa.Row[Any]]] = {child.id: [] for child in listed}
    for link in connection.execute(_LINKS, {"children": list(links)}):
        links[link.child].append(link)
    return _relatives(connection, caller, listed, links), len(below) > _MAX_RELATIVES


def ancestry(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> list[Relative]:
    """The asset and its ancestors, each once, nearest first. Superseded versions are not ancestors.

    It takes one query for each generation of models.
    """
    found, generation = {asset.id: asset}, [asset]
    links: dict[str, list[sa.Row[Any]]] = {asset.id: []}
    for depth in range(_MAX_DEPTH + 1):
        made = [member.id for member in generation if member.kind != Kind.DATASET]  # a dataset has no parents
        if not made:
            break
        generation = []
        for row in connection.execute(_PARENTS, {"children": made, **caller_values(caller, now)}):
            links[row.child].append(row)
            if row.id in found or len(found) >= _MAX_RELATIVES or depth == _MAX_DEPTH:
                continue
            found[row.id] = read_asset(row)
            if row.shown:
                links[row.id] = []
                generation.append(found[row.id])
    own, *ancestors = _relatives(connection, caller, list(found.values()), links)
    return [own, *map(_as_ancestor, ancestors)]


def _as_ancestor(relative: Relative) -> Relative:
    """An ancestor, without its result if it has failed.

    A failed training is an ancestor if it was resumed. Its result has no files, and verifiers would refute it.
    """
    return msgspec.structs.replace(relative, result=None) if relative.state == State.FAILED else relative


def _relatives(connection: sa.Connection, caller: Caller, found: Sequence[Asset], links: _Links) -> list[Relative]:
    """Describe assets. Those without an entry in `links` are unreadable, and get only their public fields."""
    return [_relative(row, links.get(row.id)) for row in standing(connection, caller, found)]


def _relative(row: Asset, links: Sequence[sa.Row[Any]] | None) -> Relative:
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
        result=relative_result(row),
        parents=[link.address for link in links],
        roles=[link.role for link in links],
    )


def _named(row: Asset) -> list[DisclosedField]:
    if row.name is None or row.metadata is None:
        return []
    sealed = _tree(msgspec.json.encode(row.metadata))
    return [DisclosedField.of(sealed, field) for field in ("organisation", "name", "version")]


def relative_result(row: Asset) -> RelativeResult | None:
    if (result := row.result) is None:
        return None
    return RelativeResult(
        outcome=result.outcome,
        commitment=commitment(result.salt, result.root).hex(),
        metadata_root=_tree(msgspec.json.encode(result.metadata)).root.hex(),
        provenance=result.provenance.hex(),
    )


@lru_cache(_KEPT_TREES)
def _tree(document: bytes) -> Metadata:
    """Parse sealed metadata. The cache saves the hundred hashes that its Merkle tree takes."""
    return Metadata.from_json(decoding.decode(document, object))
