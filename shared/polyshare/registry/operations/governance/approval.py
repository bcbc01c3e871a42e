"""Decides who approves the move of an alias.

An alias can demand an approval for every version. A retraining round can also ask for one, for the model that it has
trained.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Role, alias_reference
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.moves import approver_for, gains_of
from polyshare.registry.catalogue.retraining import round_of
from polyshare.registry.operations.evaluations.requirements import demands_approval, guarding_names


def approver_of(connection: sa.Connection, caller: Caller, version: Asset, alias: str) -> str | None:
    """The person who approves the caller's move of an alias; None if the move needs no approval.

    Raises Conflict if it needs one that the caller can't give.

    A version that has had the alias needs no new approval, and keeps its earlier one.
    """
    if gains_of(connection, version, alias):
        return approver_for(connection, version, alias)
    if not demands_approval(connection, version, alias) and not awaits_approval(connection, version, alias):
        return None
    if caller.role(version.organisation) != Role.ADMIN:
        cause = "you are no admin"
    elif caller.is_machine:
        cause = "a machine's token can't give one"
    elif version.retrained_for is None and caller.is_behind(version.owner):
        cause = "you have registered that version"
    else:
        return caller.subject
    raise Conflict(
        f"{version.reference} needs an approval for {alias_reference(version, alias)}, and {cause}:"
        f" ask an admin who didn't register it to run polyshare alias set {version.reference} {alias}"
    )


def awaits_approval(connection: sa.Connection, version: Asset, alias: str) -> bool:
    """Whether the round that trained a version for this alias has asked for an approval, which it still lacks."""
    if version.retrained_for not in guarding_names(alias):
        return False
    state = round_of(connection, version)
    return state is not None and state.outcome == "needs approval" and not gains_of(connection, version, alias)
