"""When an alias moves to another version, gives that version the readers of the version that had the alias.

A model can contain values from the rows of its training data. Readers who can't read these data get such a model only
if its owner has *confirmed* the kinds of values, with `--reveal`. A transfer reveals nothing that was not confirmed.

The changes are planned first, and applied only when nothing can refuse the move any more. That is because a rebuild
repeats all journalled changes, even those of a transaction that was rolled back.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.domain.assets import Access, Caller, Visibility
from polyshare.core.domain.row_values import Reveal, RowValueFinding, kinds_of
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.governance.confirmation import revealed_to
from polyshare.registry.operations.governance.following import pass_on
from polyshare.registry.operations.journal.changes import Change, RowValuesConfirmed, Shared, VisibilitySet
from polyshare.registry.operations.readers import Audience, keeps_choice, read_grants


@dataclass(frozen=True, slots=True)
class ReaderTransfer:
    """Plans the changes for an alias that moves from the version `current` to the locked version `successor`.

    `findings` describe the values from its data's rows that the successor contains.
    """

    connection: sa.Connection
    alias: str
    current: Asset
    successor: Asset
    findings: Sequence[RowValueFinding]
    now: float

    def for_partners(self) -> list[Change]:
        """The changes that share the successor with the partners whose grants follow the alias.

        A partner to whom the successor would reveal unconfirmed values is left out.
        """
        changes: list[Change] = []
        for grant in self._grants():
            if self.alias in (grant.aliases or ()):
                with suppress(Conflict):
                    changes += self._for_partner(grant)
        return changes

    def for_all_readers(self) -> list[Change]:
        """The changes that give the successor the visibility and all unexpired grants of the current version.

        Raises Conflict if that would reveal more than was chosen or confirmed for the current version, or if the owner
        of a private current version would lose access to the alias.
        """
        current, successor = self.current, self.successor
        changes: list[Change] = []
        is_default = current.access == Access.INPUTS  # nobody chose its visibility: it is that of its data
        if current.visibility != Visibility.PRIVATE:
            audience = Audience.of(current.visibility, current.organisation)
            self._check_data(audience, is_chosen=not is_default)
            changes += self._confirmation(audience)
        elif current.owner != successor.owner:
            raise Conflict(f"{current.reference} is private, so its owner would lose the alias")
        is_successor_default = successor.access == Access.INPUTS
        if successor.visibility != current.visibility or is_successor_default != is_default:
            changes.append(VisibilitySet(at=self.now, visibility=current.visibility, access=current.access))
        for grant in self._grants():
            follows_alias = self.alias in (grant.aliases or ())
            self._check_data(Audience(grant.organisation), is_chosen=True, for_any_name=follows_alias)
            changes += self._for_partner(grant)
        return changes

    def _grants(self) -> list[Shared]:
        found = read_grants(self.connection, self.current.id).values()
        return [grant for grant in found if grant.expires is None or grant.expires > self.now]

    def _for_partner(self, grant: Shared) -> list[Change]:
        """The changes that copy a grant to the successor. Raises as `_confirmation` does.

        The copy follows this alias if the grant does, and all aliases that the partner's earlier grant on the successor
        follows.
        """
        own = read_grants(self.connection, self.successor.id).get(grant.organisation)
        aliases = {self.alias}.intersection(grant.aliases or ())
        if own is not None:
            aliases.update(own.aliases or ())
        return [*self._confirmation(Audience(grant.organisation)), replace(grant, aliases=sorted(aliases) or None)]

    def _check_data(self, audience: Audience, *, is_chosen: bool, for_any_name: bool = False) -> None:
        """Raises Conflict if an audience can't read the successor's data, unless an earlier choice permits that.

        `is_chosen` means that somebody chose this audience for the current version. `readers.keeps_choice` then decides
        whether the choice holds for the successor's data. With `for_any_name`, these may be datasets of other names.
        """
        if audience.reads_data(self.connection, self.successor.id, self.now):
            return
        is_kept = is_chosen and keeps_choice(
            self.connection, audience, self.current, self.successor.id, self.now, for_any_name=for_any_name
        )
        if not is_kept:
            raise self._refusal(audience, "they can't read its data")

    def _confirmation(self, audience: Audience) -> list[Change]:
        """The change that copies the current version's confirmed kinds of values to the successor, if it lacks any.

        The confirmation counts only if the audience can't read the current version's data. Raises Conflict if the
        successor would reveal other kinds to an audience that can't read it yet.
        """
        was_needed = not audience.reads_data(self.connection, self.current.id, self.now)
        confirmed = set(self.current.revealed or ()) if was_needed else set()
        kinds = kinds_of(revealed_to(self.connection, self.successor, audience, self.findings, self.now))
        reveals_more = not confirmed.issuperset(kinds)
        if reveals_more and not audience.reads(self.connection, self.successor.id, self.now):
            raise self._refusal(audience, f"it contains {' and '.join(kinds)} of its data")
        own = set(self.successor.revealed or ())
        if confirmed <= own:
            return []
        return [RowValuesConfirmed(at=self.now, kinds=[kind for kind in Reveal if kind in confirmed | own])]

    def _refusal(self, audience: Audience, cause: str) -> Conflict:
        is_partner = audience.organisation not in (None, self.current.organisation)
        readers, command = ("a partner", "share") if is_partner else (audience, "visibility")
        return Conflict(
            f"{self.successor.reference} would reveal more than was confirmed to {readers}, because {cause}:"
            f" to deploy it anyway, run polyshare {command}, and then polyshare alias set"
        )


def give_readers(connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, plan: Sequence[Change]) -> None:
    """Apply the changes of a `ReaderTransfer` to its successor."""
    for change in plan:
        detail = {"with": change.organisation, "expires": change.expires} if isinstance(change, Shared) else None
        note(connection, caller, change.tag(), asset, ports.clock.now(), detail=detail)
        journal.record(connection, ports, asset, change)
    if plan:
        pass_on(connection, ports, get_asset(connection, asset.id), older=True)
