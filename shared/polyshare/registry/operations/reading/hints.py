"""Tells a follower (a running `polyshare serve` or `fetch --watch`) whether it should request a new proof.

A hint's cursor is a digest of its content. So it holds across restarts and instances, and nothing is stored for it.
"""

from __future__ import annotations

from contextlib import suppress
from hashlib import sha256

import msgspec
import sqlalchemy as sa

from polyshare.core.api import Hint
from polyshare.core.domain.assets import Caller, alias_in
from polyshare.errors import NotFound, Unavailable
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.moves import newest_move
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.evaluations.pins import chosen_translation
from polyshare.registry.operations.reading.fetch_asset import revocation_of
from polyshare.registry.operations.reading.prove import parse_address
from polyshare.registry.operations.usable import has_revoked_source


def hint(ports: Ports, caller: Caller, reference: str, contract: str) -> Hint:
    """The hint for a follower of a reference, whose copy has this contract. Either can be "". Raises Invalid."""
    now, found = ports.clock.now(), Hint(cursor="", contract=contract)
    if contract:
        with suppress(Unavailable):  # the catalogue's revocations still count
            revoked = ports.ledger().revoked_in_lineage(parse_address(contract))
            found.revoked_contracts = [f"0x{address.hex()}" for address in revoked]
    with ports.catalogue.reading() as connection:
        if target := _readable(connection, caller, reference, now):
            found.target = _digest(_target_facts(connection, caller, target, reference, now))
        if copied := _readable(connection, caller, contract, now):
            found.revoked = revocation_of(copied)
            found.sources_revoked = has_revoked_source(connection, copied)
    private = found.target, found.revoked is not None, found.sources_revoked
    found.cursor = _digest(found.revoked_contracts) + "-" + (_digest(private) if any(private) else "")
    return found


def is_news(found: Hint, since: str) -> bool:
    """Whether a hint differs from the cursor `since`, so that a waiting request should end.

    A loss of access doesn't count, because its moment could reveal a change of the asset.
    """
    public, _, private = found.cursor.partition("-")
    known_public, _, known_private = since.partition("-")
    return public != known_public or private not in ("", known_private)


def _readable(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset | None:
    with suppress(NotFound):
        return find(connection, caller, reference, now) if reference else None
    return None


def _target_facts(connection: sa.Connection, caller: Caller, target: Asset, reference: str, now: float) -> object:
    """The facts that decide which copy a follower takes: the alias's move, the asset and its translation."""
    alias = alias_in(reference)
    move = newest_move(connection, target, alias) if alias else None
    translation = chosen_translation(connection, caller, target, now).translation
    forms = [target, get_asset(connection, translation)] if translation else [target]
    return move.id if move else None, [(form.id, form.is_finished, form.revoked is not None) for form in forms]


def _digest(facts: object) -> str:
    return sha256(msgspec.json.encode(facts)).hexdigest()[:12]
