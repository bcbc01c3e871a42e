"""The history of a repository on the Hub: its commits are the usable versions of a name, and its tags are aliases."""

from __future__ import annotations

from contextlib import suppress

import sqlalchemy as sa

from polyshare.core.api import SetAlias
from polyshare.core.domain.assets import COMPLETE, Caller
from polyshare.core.domain.foreign_aliases import from_alias, to_alias
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import aliases, assets
from polyshare.registry.context import Ports
from polyshare.registry.huggingface.operations.repositories import RevisionNotFound, find_version, tag_of
from polyshare.registry.operations.access import find_to_govern
from polyshare.registry.operations.governance.aliases import remove_alias, set_alias
from polyshare.registry.operations.rule import READABLE, caller_values

_USABLE = assets.c.state.in_(COMPLETE), assets.c.revoked.is_(None), assets.c.erased.is_(None)


def commits(ports: Ports, caller: Caller, kind: str, name: str, revision: str, limit: int) -> list[Asset]:
    """A revision and the versions before it, newest first. Raises NotFound."""
    last = find_version(ports, caller, kind, name, revision)
    if last.version is None:
        return [last] if last.address else []
    query = sa.select(assets).where(assets.c.organisation == last.organisation, assets.c.name == last.name)
    query = query.where(assets.c.version <= last.version, READABLE, *_USABLE)
    with ports.catalogue.reading() as connection:
        newest = query.order_by(assets.c.version.desc()).limit(limit)
        return find_assets(connection, newest, caller_values(caller, ports.clock.now()))


def tags(ports: Ports, caller: Caller, asset: Asset) -> dict[str, str]:
    """Return the tags of an asset's name, each with the commit that it points to."""
    query = _current(asset).where(READABLE, *_USABLE).order_by(aliases.c.alias)
    with ports.catalogue.reading() as connection:
        rows = connection.execute(query, caller_values(caller, ports.clock.now()))
        return {from_alias(alias): address.removeprefix("0x") for alias, address in rows}


def create_tag(ports: Ports, caller: Caller, kind: str, name: str, revision: str, tag: str) -> None:
    """Set a new alias. Raises Conflict if it exists: as in Git, a tag doesn't move.

    Also raises NotFound, Forbidden, Invalid.
    """
    if tag_of(tag) != tag:
        raise Invalid(f"the tag {tag[:100]!r} would be read as a version, commit or branch: use another, such as v1")
    asset, alias = find_version(ports, caller, kind, name, revision), to_alias(tag)
    if asset.address is None:
        raise RevisionNotFound(f"{name} has no commit yet: upload a file first")
    with ports.catalogue.reading() as connection:
        find_to_govern(connection, caller, asset.id, ports.clock.now())
        if connection.execute(_current(asset).where(aliases.c.alias == alias)).first():
            raise Conflict(f"{name} already has the tag {tag}: call delete_tag first, or use polyshare alias set")
    set_alias(ports, caller, asset.id, SetAlias(alias=alias))


def delete_tag(ports: Ports, caller: Caller, kind: str, name: str, tag: str) -> None:
    """Remove a tag's alias, even from a revoked version. Raises NotFound, Forbidden."""
    # This raises NotFound for an unknown repository. RevisionNotFound only means that its newest version is unusable.
    with suppress(RevisionNotFound):
        find_version(ports, caller, kind, name, "main")
    try:
        remove_alias(ports, caller, f"{name}@{to_alias(tag)}")
    except (Invalid, NotFound) as error:
        raise RevisionNotFound(f"{name[:200]} has no tag {tag[:100]!r}") from error


def _current(asset: Asset) -> sa.Select[str, str]:
    """The aliases of an asset's name, with the addresses of their versions."""
    later = aliases.alias()
    same = (later.c[column] == aliases.c[column] for column in ("organisation", "name", "alias"))
    query = sa.select(aliases.c.alias, assets.c.address).join(assets, assets.c.id == aliases.c.asset)
    query = query.where(aliases.c.organisation == asset.organisation, aliases.c.name == asset.name, ~aliases.c.removed)
    return query.where(~sa.exists().where(*same, later.c.at > aliases.c.at))
