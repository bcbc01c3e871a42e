"""Aliases: movable names for versions, such as `production`. The ledger records each move.

An alias can have requirements, such as minimum scores. Its version then *pins* a translation that meets them, and
serves no other: see `evaluations.pins`.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Aliases, Require, SetAlias, SignedMove, Unrequire
from polyshare.core.domain.assets import COMPLETE, Caller, Reference, Role, alias_reference, check_alias
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.moves import Move, current_moves, newest_move, versions_of
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.catalogue.writes import WriteState
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find_to_govern, organisation_of, readable_among
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations import admission, pins, requirements
from polyshare.registry.operations.evaluations.parameters import check_parameters
from polyshare.registry.operations.governance import certificates
from polyshare.registry.operations.governance.alias_history import history
from polyshare.registry.operations.governance.approval import approver_of, awaits_approval
from polyshare.registry.operations.governance.confirmation import findings_about
from polyshare.registry.operations.governance.govern import check_registered, governed, locked
from polyshare.registry.operations.governance.moves import lock_aliases, seal
from polyshare.registry.operations.governance.reader_transfer import ReaderTransfer, give_readers
from polyshare.registry.operations.journal.changes import AliasMoved, Change, Shared
from polyshare.registry.operations.readers import Audience, audiences_of
from polyshare.registry.operations.registration.scorers import pin_scorer
from polyshare.registry.operations.usable import check_answers, check_usable
from polyshare.registry.operations.webhooks.queue import announce


def set_alias(ports: Ports, caller: Caller, reference: str, body: SetAlias) -> Aliases:
    """Point an alias to this version. Idempotent. Raises Conflict if it is unusable, or doesn't meet a requirement.

    The alias's partners get the version. Raises Conflict if another reader of the alias can't read it, unless the
    request accepts fewer readers.

    If the version has the alias already, an admin's request pins a newer translation that meets the requirements.
    """
    check_alias(body.alias)
    now = ports.clock.now()
    findings = findings_about(ports, caller, reference)
    with ports.catalogue.transaction() as connection:
        asset = usable_version(connection, caller, reference, body, now)
        current = version_with_alias(connection, asset, body.alias)
        plan: list[Change] = []
        if current is not None and current.id != asset.id:
            transfer = ReaderTransfer(connection, body.alias, current, asset, findings, now)
            plan = _new_readers(transfer, may_lose_readers=body.fewer_readers)
        previous = move_alias(
            connection,
            ports,
            caller,
            asset,
            body.alias,
            removed=False,
            signed=body.signed,
            reason=body.reason,
            plan=plan,
        )
        warnings = admission.warnings_of(connection, caller, asset, body.alias, now)
        found = history(connection, caller, asset, ports.clock.now())
    if previous is not None and asset.kind.noun == "model":  # this reads the store, so it must hold no lock
        warnings += certificates.input_warnings(ports, caller, previous, asset, body.alias)
    return replace(found, warnings=warnings)


def usable_version(connection: sa.Connection, caller: Caller, reference: str, body: SetAlias, now: float) -> Asset:
    """Lock a version and the aliases of its name, if it can get an alias."""
    asset = governed(connection, caller, reference, now)
    if asset.name is None:
        raise Invalid(f"{reference} has no name, so its versions can't have aliases")
    if asset.revoked is not None or asset.state not in COMPLETE:
        state = "revoked" if asset.revoked is not None else asset.state
        raise Conflict(f"{reference} is {state}: choose a usable version for the alias")
    if not body.allow_revoked:
        check_usable(connection, asset, reference)
        check_answers(pins.served_translation(connection, asset, now), reference)
    lock_aliases(connection, asset)
    return asset


def version_with_alias(connection: sa.Connection, asset: Asset, alias: str) -> Asset | None:
    """The version of an asset's name that has the alias."""
    last = newest_move(connection, asset, alias)
    return None if last is None or last.removed else get_asset(connection, last.asset)


def _new_readers(transfer: ReaderTransfer, *, may_lose_readers: bool) -> list[Change]:
    """Plan the changes of readers for the version that gets the alias. Normally, only the alias's partners carry over.

    A retrained model that is approved by this move gets all the readers that its rule would have given it, unless
    somebody has set its visibility. Raises as `_check_readers` does, unless the alias `may_lose_readers`.
    """
    version = transfer.successor
    if awaits_approval(transfer.connection, version, transfer.alias) and not version.is_visibility_set:
        with suppress(Conflict):
            return transfer.for_all_readers()
    plan = transfer.for_partners()
    if not may_lose_readers:
        _check_readers(transfer.connection, transfer.current, version, transfer.alias, plan, transfer.now)
    return plan


def _check_readers(
    connection: sa.Connection, current: Asset, asset: Asset, alias: str, plan: list[Change], now: float
) -> None:
    """Raises Conflict if a reader of `current`, which has the alias, can't read `asset`, even after the plan."""
    kept = {Audience(change.organisation) for change in plan if isinstance(change, Shared)}
    others = [audience for audience in audiences_of(connection, current, now) if audience not in kept]
    lost = [audience for audience in others if not audience.reads(connection, asset.id, now)]
    owner = Caller(current.owner, {current.organisation: Role.READER})
    if lost and lost[0].organisation in (None, asset.organisation):
        readers, command = str(lost[0]), f"visibility {asset.reference} {current.visibility}"
    elif lost:  # the caller may not govern that version, and so must not learn its partners
        readers, command = "a partner", f"share {asset.reference} PARTNER"
    elif not readable_among(connection, owner, [asset.id], now):
        readers, command = "the owner of its present version", f"visibility {asset.reference} organisation"
    else:
        return
    raise Conflict(
        f"{readers} can read {alias_reference(asset, alias)} now, but would lose it with {asset.reference}:"
        f" first run polyshare {command},"
        f" or accept that with polyshare alias set {asset.reference} {alias} --fewer-readers"
    )


def remove_alias(ports: Ports, caller: Caller, reference: str, reason: str | None = None) -> Aliases:
    """Remove an alias, `org/name@alias`, also from a revoked or erased version."""
    alias = Reference.parse(reference).alias
    if alias is None:
        raise Invalid(f"{reference[:200]!r} is not an alias: write org/name@alias")
    with ports.catalogue.transaction() as connection:
        asset = locked(connection, caller, reference, ports.clock.now())
        move_alias(connection, ports, caller, asset, alias, removed=True, reason=reason)
        return history(connection, caller, asset, ports.clock.now())


def require(ports: Ports, caller: Caller, reference: str, body: Require) -> Aliases:
    """Let an alias of a model's name move only to versions with good scores or an approval. Only for admins.

    A version that has the alias keeps it, and pins the translation that it serves now.
    """
    check_alias(body.alias)
    with ports.catalogue.reading() as connection:
        named = find_to_govern(connection, caller, reference, ports.clock.now())
    classes = certificates.classes_of(ports, caller, named)  # this reads the store, so it must hold no lock
    if body.scorer:
        body = replace(body, scorer=pin_scorer(ports, caller, body.scorer))
    with ports.catalogue.transaction() as connection:
        now = ports.clock.now()
        model = administered(connection, caller, reference, now)
        with_alias = _versions_with_alias(connection, model, body.alias)
        served = [pins.served_translation(connection, current, now) for current in with_alias]
        check_parameters(body.parameters)
        requirements.require(connection, ports, caller, model, body, classes)
        for current, translation in zip(with_alias, served, strict=True):
            pins.pin_translation(connection, ports, current, translation)
        return history(connection, caller, model, ports.clock.now())


def unrequire(ports: Ports, caller: Caller, reference: str, body: Unrequire) -> Aliases:
    """Remove requirements of an alias. Raises Forbidden unless by an admin."""
    with ports.catalogue.transaction() as connection:
        model = administered(connection, caller, reference, ports.clock.now())
        requirements.unrequire(connection, ports, caller, model, body)
        for current in _versions_with_alias(connection, model, body.alias):
            pins.unpin_unless_guarded(connection, ports, current)
        return history(connection, caller, model, ports.clock.now())


def administered(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock all versions and aliases of a model's name, if the caller administers it. The version may be erased."""
    model = find_to_govern(connection, caller, reference, now)
    organisation_of(caller, model.organisation, role=Role.ADMIN)
    if model.kind.noun != "model" or model.name is None:
        raise Invalid(f"{reference} is not a model with a name: only the aliases of those can require scores")
    check_registered(model, reference)
    connection.execute(versions_of(model).order_by(assets.c.id).with_for_update()).all()
    lock_aliases(connection, model)
    return get_asset(connection, model.id)


def _versions_with_alias(connection: sa.Connection, model: Asset, alias: str) -> list[Asset]:
    """The versions to which a requirement of this alias applies, except erased ones."""
    moves = connection.execute(current_moves(model, assets.c.erased.is_(None))).all()
    ids = {move.asset for move in moves if alias in requirements.guarding_names(move.alias)}
    return [get_asset(connection, asset) for asset in sorted(ids)]


def move_alias(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    asset: Asset,
    alias: str,
    *,
    removed: bool,
    signed: SignedMove | None = None,
    reason: str | None = None,
    plan: Sequence[Change] = (),
) -> Asset | None:
    """Point an alias to a locked asset, or remove the alias from it, after checking its approval and requirements.

    `plan` has the changes of a `ReaderTransfer`. Returns the other version that had the alias until now, or None.
    """
    lock_aliases(connection, asset)
    last = newest_move(connection, asset, alias)
    has_it = last is not None and last.asset == asset.id and not last.removed
    if has_it and not removed:
        admission.replace_on_request(connection, ports, caller, asset)
    if last is not None and (last.asset, last.removed) == (asset.id, removed) and _suffices(last, signed, reason):
        return None
    if removed and (last is None or last.removed or last.asset != asset.id):
        raise NotFound(f"{alias} was moved or removed in the meantime: see polyshare alias list")
    approver = None if removed else approver_of(connection, caller, asset, alias)
    if not has_it:
        is_approved = awaits_approval(connection, asset, alias)  # `approver_of` has accepted the caller
        admission.admit(connection, ports, caller, asset, alias, is_approved=is_approved)
    record = seal(connection, ports, asset, alias, removed=removed, signed=signed, reason=reason, approved_by=approver)
    give_readers(connection, ports, caller, asset, plan)
    record_move(connection, ports, caller, asset, alias, record)
    if last is None or last.removed or has_it:
        return None
    return get_asset(connection, last.asset)


def record_move(
    connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, alias: str, record: dict[str, Any]
) -> None:
    """Store and announce a move that nothing can refuse any more. `record` is the result of `seal`."""
    now = ports.clock.now()
    last = newest_move(connection, asset, alias)
    at = now if last is None else max(now, math.nextafter(last.at, math.inf))  # machines' clocks differ
    removed = record["sealed"]["asset"] is None
    stated = {name: record["sealed"][name] for name in ("reason", "approved_by") if record["sealed"][name]}
    detail = {"alias": alias, "version": asset.version, **stated}
    note(connection, caller, "remove alias" if removed else "set alias", asset, now, detail=detail)
    evidence = None if removed else admission.evidence_of(connection, asset, alias, now)
    move = AliasMoved(
        at=at, alias=alias, removed=removed, by=caller.subject, by_rule=caller.is_rule, evidence=evidence, **record
    )
    journal.record(connection, ports, asset, move)
    announce(connection, ports, "alias", [asset.id], {"alias": alias, "removed": removed})


def _suffices(last: Move, signed: SignedMove | None, reason: str | None) -> bool:
    """Whether the last move already satisfies a request for the same version.

    A new signature or reason needs a new move.
    """
    sealed = last.sealed or {}
    if last.state == WriteState.REJECTED or reason not in (None, sealed.get("reason")):
        return False
    return signed is None or sealed.get("signature") == signed.signature
