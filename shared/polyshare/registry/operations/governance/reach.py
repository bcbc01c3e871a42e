"""The assets that a revocation or an erasure reaches: versions with the same files or paths, and descendants."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass

import sqlalchemy as sa

from polyshare.core.api import SameFiles
from polyshare.core.domain.assets import COMPLETE, UNACKNOWLEDGED, Caller, Kind, Reference
from polyshare.core.domain.recall import choice_needed
from polyshare.core.domain.selection import few, is_chosen
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.originals import EARLIER_IMPORTS, doubtful_sources
from polyshare.registry.operations.rule import GOVERNABLE, caller_values
from polyshare.registry.operations.same_files import KNOWN, twins_of
from polyshare.registry.operations.uploads.stored_files import StoredFiles


@dataclass(frozen=True, slots=True)
class Reach:
    """`roots` are revoked or erased themselves. Their descendants count too, except through the `doubtful` links.

    A doubtful link may have been made by mistake: see `originals.doubtful_sources`.
    """

    roots: Sequence[str]
    doubtful: Sequence[tuple[str, str]]  # the ids of an import and of a dataset

    @classmethod
    def of(cls, connection: sa.Connection, roots: Sequence[str]) -> Reach:
        """The reach of these roots.

        Call this before anything is erased, because the files of other models decide which links are doubtful.
        """
        linked = sa.select(parents.c.asset).where(parents.c.parent.in_(roots))
        imports = find_assets(connection, sa.select(assets).where(EARLIER_IMPORTS, assets.c.id.in_(linked)))
        return cls(roots, [(one.id, source) for one in imports for source in doubtful_sources(connection, one)])

    @property
    def family(self) -> sa.ColumnElement[bool]:
        """An SQL condition: the asset is registered, and is a root or was made from one in any number of steps."""
        found = sa.select(assets.c.id).where(assets.c.id.in_(self.roots)).cte(recursive=True)
        children = sa.select(parents.c.asset).where(parents.c.parent == found.c.id)
        if self.doubtful:
            children = children.where(sa.tuple_(parents.c.asset, parents.c.parent).not_in(self.doubtful))
        is_registered = assets.c.state.not_in(UNACKNOWLEDGED) & assets.c.record.is_not(None)
        return assets.c.id.in_(sa.select(found.union(children).c.id)) & is_registered

    def with_twins_of_descendants(self, connection: sa.Connection, caller: Caller, now: float) -> Reach:
        """Add the imports that have the name and files of a descendant, if the caller governs both.

        A training that got the same files from other data is left alone.
        """
        reach = self
        while True:
            query = sa.select(assets).where(reach.family, GOVERNABLE, assets.c.name.is_not(None))
            family = find_assets(connection, query, caller_values(caller, now))
            below = [member for member in family if member.id not in self.roots]
            twins = (twin for member in below for twin in twins_of(connection, caller, member, now))
            copies = {twin.id for twin in twins if twin.kind == Kind.IMPORTED_MODEL}
            further = governed_among(connection, caller, copies - {member.id for member in family}, now)
            if not further:
                return reach
            reach = Reach([*reach.roots, *further], self.doubtful)


def governed_among(connection: sa.Connection, caller: Caller, ids: Collection[str], now: float) -> list[str]:
    """The ids of those assets that the caller governs, in the order in which they are locked."""
    query = sa.select(assets.c.id).where(assets.c.id.in_(ids), GOVERNABLE).order_by(assets.c.id)
    return list(connection.scalars(query, caller_values(caller, now))) if ids else []


def chosen_twins(asset: Asset, twins: Sequence[Asset], choice: SameFiles) -> Sequence[Asset]:
    """The versions with an asset's files that a withdrawal takes too. Raises Conflict if the user must choose."""
    if twins and choice is None:
        raise choice_needed(asset.reference, [twin.reference for twin in twins])
    return twins if choice == "all" else []


def versions_containing(ports: Ports, caller: Caller, name: str, paths: Sequence[str]) -> list[Asset]:
    """The versions of a name that have one of these files, folders or patterns. The newest governed one is first.

    Raises Invalid, NotFound, Forbidden, and Conflict unless a later usable version keeps the other files.
    """
    reference = Reference.parse(name)
    if reference.name is None or reference.version or reference.alias:
        raise Invalid(f"{name} is a single version: to search all versions for paths, write org/name")
    now = ports.clock.now()
    query = sa.select(assets).filter_by(organisation=reference.organisation, name=reference.name, erased=None)
    query = query.where(assets.c.state.in_(COMPLETE), KNOWN).order_by(assets.c.version.desc())
    with ports.catalogue.reading() as connection:
        versions = find_assets(connection, query, caller_values(caller, now))
        governed = governed_among(connection, caller, [version.id for version in versions], now)
    wanted = [path.removeprefix("./") for path in paths]
    matches = {version.id: _first_matches(ports, version, wanted) for version in versions}
    if absent := [repr(path) for path in wanted if not any(path in matched for matched in matches.values())]:
        raise NotFound(f"no version of {name} that you can read contains {few(absent)}: paths start at its top folder")
    found = [version for version in versions if matches[version.id]]
    if not any(version.id in governed for version in found):
        raise Forbidden(f"only their registrants, or an admin of {reference.organisation}, may erase these versions")
    later = [version for version in versions[: versions.index(found[0])] if version.revoked is None]
    if not later:
        raise Conflict(
            f"{found[0].reference} contains {few(list(matches[found[0].id].values()))}, and no later version keeps its"
            " other files: first register a version without those paths"
        )
    _check_others_are_kept(ports, found[0], later, wanted)
    return sorted(found, key=lambda version: version.id not in governed)


def _first_matches(ports: Ports, version: Asset, wanted: Sequence[str]) -> dict[str, str]:
    """The first file of a version for each wanted path that it has."""
    found: dict[str, str] = {}
    for path in _paths_of(ports, version):
        found |= {one: path for one in wanted if one not in found and is_chosen(path, one)}
        if len(found) == len(wanted):
            break
    return found


def _check_others_are_kept(ports: Ports, last: Asset, later: Sequence[Asset], wanted: Sequence[str]) -> None:
    """Raises Conflict if the `last` version with the wanted paths has other paths that no later one has."""
    lost = {path for path in _paths_of(ports, last) if not any(is_chosen(path, one) for one in wanted)}
    for version in reversed(later):
        lost.difference_update(_paths_of(ports, version))
        if not lost:
            return
    raise Conflict(
        f"no later version keeps these other files of {last.reference}: {few(sorted(lost))}."
        " Register a version with them, or add their paths to erase them too"
    )


def _paths_of(ports: Ports, version: Asset) -> Iterator[str]:
    with ports.catalogue.reading() as connection:
        stored = StoredFiles.of_rows(file_rows(connection, version.id, MAIN))
    with closing(stored.each(ports)) as files:
        yield from (file.path for file in files)
