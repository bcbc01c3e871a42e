"""Aliases: movable names for versions, such as `production`. The ledger records each move."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.api import Aliases, AliasMove, Require, SetAlias, SignedMove, Unrequire
from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.moves import CURRENT_MOVES, Move, newest_move
from polyshare.catalogue.tables import aliases, assets
from polyshare.catalogue.writes import WriteState
from polyshare.context import Ports
from polyshare.domain.assets import COMPLETE, Caller, Reference, Role, alias_reference, check_alias
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.operations import journal
from polyshare.operations.access import find, find_to_govern, organisation_of, readable_among
from polyshare.operations.audit import note
from polyshare.operations.evaluations import admission, pins, requirements
from polyshare.operations.evaluations.parameters import check_parameters
from polyshare.operations.governance import certificates
from polyshare.operations.governance.confirmation import findings_about
from polyshare.operations.governance.govern import check_registered, governed, locked
from polyshare.operations.governance.moves import lock_aliases, seal
from polyshare.operations.governance.succession import Succession, give_readers
from polyshare.operations.journal.changes import AliasMoved, Change, Shared
from polyshare.operations.readers import Audience, audiences_of
from polyshare.operations.rule import READABLE, caller_values
from polyshare.operations.usable import check_answers, check_usable
from polyshare.operations.webhooks.queue import announce

_MOST_MOVES = 1000


def set_alias(ports: Ports, caller: Caller, reference: str, body: SetAlias) -> Aliases:
    """Point an alias to this version. Idempotent. Raises Conflict if it is unusable, or lacks required scores.

    The alias's partners get the version. Raises Conflict if another reader of the alias can't read it, unless the
    request accepts fewer readers.

    If the version has the alias already, an admin's request pins a newer translation that meets the requirements.
    """
    check_alias(body.alias)
    now = ports.clock.now()
    findings = findings_about(ports, caller, reference)
    with ports.catalogue.transaction() as connection:
        asset = usable_version(connection, caller, reference, body, now)
        holder = holder_of(connection, asset, body.alias)
        plan: list[Change] = []
        if holder is not None and holder.id != asset.id:
            plan = Succession(connection, body.alias, holder, asset, findings, now).for_partners()
            if not body.fewer_readers:
                _check_readers(connection, holder, asset, body.alias, plan, now)
        previous = move_alias(
            connection, ports, caller, asset, body.alias, removed=False, signed=body.signed, plan=plan
        )
        warnings = admission.warnings_of(connection, caller, asset, body.alias, now)
        history = _history(connection, caller, asset, ports.clock.now())
    if previous is not None and asset.kind.noun == "model":  # this reads the store, so it must hold no lock
        warnings += certificates.input_warnings(ports, caller, previous, asset, body.alias)
    return replace(history, warnings=warnings)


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


def holder_of(connection: sa.Connection, asset: Asset, alias: str) -> Asset | None:
    """The version of an asset's name that has the alias."""
    last = newest_move(connection, asset, alias)
    return None if last is None or last.removed else get_asset(connection, last.asset)


def _check_readers(
    connection: sa.Connection, holder: Asset, asset: Asset, alias: str, plan: list[Change], now: float
) -> None:
    """Raises Conflict if a reader of the version that has the alias can't read this one, even after the plan."""
    kept = {Audience(change.organisation) for change in plan if isinstance(change, Shared)}
    others = [audience for audience in audiences_of(connection, holder, now) if audience not in kept]
    lost = [audience for audience in others if not audience.reads(connection, asset.id, now)]
    owner = Caller(holder.owner, {holder.organisation: Role.READER})
    if lost and lost[0].organisation in (None, asset.organisation):
        readers, command = str(lost[0]), f"visibility {asset.reference} {holder.visibility}"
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


def remove_alias(ports: Ports, caller: Caller, reference: str) -> Aliases:
    """Remove an alias, `org/name@alias`, also from a revoked or erased version."""
    alias = Reference.parse(reference).alias
    if alias is None:
        raise Invalid(f"{reference[:200]!r} is not an alias: write org/name@alias")
    with ports.catalogue.transaction() as connection:
        asset = locked(connection, caller, reference, ports.clock.now())
        move_alias(connection, ports, caller, asset, alias, removed=True)
        return _history(connection, caller, asset, ports.clock.now())


def require(ports: Ports, caller: Caller, reference: str, body: Require) -> Aliases:
    """Let an alias of a model's name move only to versions with good scores. Raises Forbidden unless by an admin.

    A version that has the alias keeps it, and pins the translation that it serves now.
    """
    check_alias(body.alias)
    with ports.catalogue.reading() as connection:
        named = find_to_govern(connection, caller, reference, ports.clock.now())
    classes = certificates.classes_of(ports, caller, named)  # this reads the store, so it must hold no lock
    with ports.catalogue.transaction() as connection:
        now = ports.clock.now()
        model = administered(connection, caller, reference, now)
        holders = _holders(connection, model, body.alias)
        served = [pins.served_translation(connection, holder, now) for holder in holders]
        check_parameters(body.parameters)
        requirements.require(connection, ports, caller, model, body, classes)
        for holder, translation in zip(holders, served, strict=True):
            pins.pin_translation(connection, ports, holder, translation)
        return _history(connection, caller, model, ports.clock.now())


def unrequire(ports: Ports, caller: Caller, reference: str, body: Unrequire) -> Aliases:
    """Remove requirements of an alias. Raises Forbidden unless by an admin."""
    with ports.catalogue.transaction() as connection:
        model = administered(connection, caller, reference, ports.clock.now())
        requirements.unrequire(connection, ports, caller, model, body)
        for holder in _holders(connection, model, body.alias):
            pins.unpin_unless_guarded(connection, ports, holder)
        return _history(connection, caller, model, ports.clock.now())


def administered(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """Lock all versions and aliases of a model's name, if the caller administers it. The version may be erased."""
    model = find_to_govern(connection, caller, reference, now)
    organisation_of(caller, model.organisation, role=Role.ADMIN)
    if model.kind.noun != "model" or model.name is None:
        raise Invalid(f"{reference} is not a model with a name: only the aliases of those can require scores")
    check_registered(model, reference)
    connection.execute(_versions(model).order_by(assets.c.id).with_for_update()).all()
    lock_aliases(connection, model)
    return get_asset(connection, model.id)


def _versions(asset: Asset) -> sa.Select[Any]:
    return sa.select(assets.c.id).where(assets.c.organisation == asset.organisation, assets.c.name == asset.name)


def _current(asset: Asset, condition: sa.ColumnElement[bool]) -> sa.Select[Any]:
    """The moves by which aliases point to those versions of an asset's name that meet a condition."""
    return CURRENT_MOVES.where(aliases.c.asset.in_(_versions(asset).where(condition)))


def _holders(connection: sa.Connection, model: Asset, alias: str) -> list[Asset]:
    """The versions to which a requirement of this alias applies, except erased ones."""
    moves = connection.execute(_current(model, assets.c.erased.is_(None))).all()
    ids = {move.asset for move in moves if alias in requirements.guarding_names(move.alias)}
    return [get_asset(connection, asset) for asset in sorted(ids)]


def list_aliases(ports: Ports, caller: Caller, reference: str) -> Aliases:
    """The alias history of a name, limited to versions readable by the caller. Raises NotFound."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        return _history(connection, caller, find(connection, caller, reference, now), now)


def _history(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> Aliases:
    moves = connection.execute(
        sa.select(aliases, assets.c.version)
        .join(assets, assets.c.id == aliases.c.asset)
        .where(aliases.c.organisation == asset.organisation, aliases.c.name == asset.name, READABLE)
        .order_by(aliases.c.at.desc())
        .limit(_MOST_MOVES + 1),
        caller_values(caller, now),
    ).all()
    found = [
        AliasMove(
            alias=m.alias, asset=m.asset, version=m.version, removed=m.removed, by=m.by, at=m.at, address=m.address
        )
        for m in moves
    ]
    history = Aliases(found[:_MOST_MOVES], truncated=len(found) > _MOST_MOVES)
    required = requirements.requirements_of(connection, asset) if caller.role(asset.organisation) else []
    if not required:
        return history
    current = connection.execute(_current(asset, READABLE), caller_values(caller, now)).all()
    holders = {move.alias: get_asset(connection, move.asset) for move in current}
    for requirement in required:
        if holder := holders.get(requirement.alias):
            requirement.met_by = admission.met_by(connection, caller, requirement, holder, now)
    warnings = []
    for alias, holder in sorted(holders.items()):
        if alias in requirements.guarded_aliases(connection, holder):
            warnings += admission.warnings_of(connection, caller, holder, alias, now)
    return replace(history, requirements=required, warnings=warnings)


def move_alias(
    connection: sa.Connection,
    ports: Ports,
    caller: Caller,
    asset: Asset,
    alias: str,
    *,
    removed: bool,
    signed: SignedMove | None = None,
    plan: Sequence[Change] = (),
) -> Asset | None:
    """Returns the other version that had the alias until now, if there is one. `plan` is that of a `Succession`."""
    lock_aliases(connection, asset)
    last = newest_move(connection, asset, alias)
    has_it = last is not None and last.asset == asset.id and not last.removed
    if has_it and not removed:
        admission.replace_on_request(connection, ports, caller, asset)
    if last is not None and (last.asset, last.removed) == (asset.id, removed) and _suffices(last, signed):
        return None
    if removed and (last is None or last.removed or last.asset != asset.id):
        raise NotFound(f"{alias} was moved or removed in the meantime: see polyshare alias list")
    now = ports.clock.now()
    if not has_it:
        admission.admit(connection, ports, caller, asset, alias)
    at = now if last is None else max(now, math.nextafter(last.at, math.inf))  # machines' clocks differ
    record = seal(connection, ports, asset, alias, removed=removed, signed=signed)
    give_readers(connection, ports, caller, asset, plan)
    detail = {"alias": alias, "version": asset.version}
    note(connection, caller, "remove alias" if removed else "set alias", asset, now, detail=detail)
    journal.record(
        connection, ports, asset, AliasMoved(at=at, alias=alias, removed=removed, by=caller.subject, **record)
    )
    announce(connection, ports, "alias", [asset.id], {"alias": alias, "removed": removed})
    if last is None or last.removed or has_it:
        return None
    return get_asset(connection, last.asset)


def _suffices(last: Move, signed: SignedMove | None) -> bool:
    """Whether a request for the same version needs no move of its own. A new signature needs one."""
    if last.state == WriteState.REJECTED:
        return False
    return signed is None or (last.sealed or {}).get("signature") == signed.signature
