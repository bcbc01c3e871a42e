"""Records the moves of aliases on the ledger. Each record supersedes the alias's previous one, so they form a chain."""

from __future__ import annotations

import uuid
from collections.abc import Sequence
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.api import SealedMove, SignedMove
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import alias_reference
from polyshare.core.domain.signature import signing_key
from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.moves import Move, end_of_chain
from polyshare.registry.catalogue.tables import MOVE_ENTRY, aliases
from polyshare.registry.catalogue.writes import queue_write
from polyshare.registry.context import Ports
from polyshare.verify.ledger import MOVE_KIND, move_address, move_record, read_trust_root, statement_of

_KEY = aliases.c.organisation, aliases.c.name, aliases.c.alias


def lock_aliases(connection: sa.Connection, asset: Asset) -> None:
    """Lock all aliases of an asset's name. Lock the asset first."""
    lock(connection, f"alias {asset.organisation}/{asset.name}")


def seal(
    connection: sa.Connection,
    ports: Ports,
    asset: Asset,
    alias: str,
    *,
    removed: bool,
    signed: SignedMove | None = None,
    reason: str | None = None,
    approved_by: str | None = None,
) -> dict[str, Any]:
    """Queue the record of an alias's next move, and return its columns of `aliases`.

    Raises Conflict if the signature is for another place in the chain, Invalid if it is wrong.
    """
    last = end_of_chain(connection, asset, alias)
    move = SealedMove(
        reference=alias_reference(asset, alias),
        asset=None if removed else asset.on_ledger[1],
        number=last.sealed["number"] + 1 if last else 1,
        previous=last.address if last else None,
        salt=signed.salt if signed else ports.random.bytes(32).hex(),
        signature=signed.signature if signed else None,
        reason=reason,
        approved_by=approved_by,
    )
    if signed is not None:
        _check_signature(move, signed)
    columns = {
        "id": str(uuid.UUID(bytes=move_record(move).id)),
        "address": "0x" + move_address(move, read_trust_root(ports.settings.trust_root)).hex(),
        "sealed": msgspec.to_builtins(move),
    }
    _queue(connection, ports, move, last, is_anchored=False)
    # No asset is registered, but this event wakes the function `anchor`, which sends all queued writes to the ledger.
    outbox.append(connection, events.ASSET_REGISTERED, subject=asset.id, ports=ports)
    return columns


def restore_chains(ports: Ports) -> int:
    """After a rebuild, restore the writes of all moves. Returns the number of those that the ledger lacks."""
    recorded = sa.select(aliases).where(aliases.c.id.is_not(None))
    with ports.catalogue.reading() as connection:
        keys = connection.execute(recorded.with_only_columns(*_KEY).distinct()).all()
    queued = 0
    for key in keys:
        with ports.catalogue.reading() as connection:
            moves = connection.execute(recorded.where(sa.tuple_(*_KEY) == sa.tuple_(*key))).all()
        anchored = {move.id for move in moves if ports.ledger().asset(bytes.fromhex(move.address[2:])).code}
        chain = _chain(moves, anchored)
        with ports.catalogue.transaction() as connection:
            for previous, move in zip([None, *chain], chain, strict=False):
                sealed = decoding.convert(move.sealed, SealedMove)
                _queue(connection, ports, sealed, previous, is_anchored=move.id in anchored)
                queued += move.id not in anchored
            for row in {move.row for move in moves} - {move.row for move in chain}:
                connection.execute(
                    aliases.update().where(aliases.c.row == row).values(id=None, address=None, sealed=None)
                )
    return queued


def _chain(moves: Sequence[Move], anchored: set[str]) -> list[Move]:
    """The moves that follow each other, oldest first.

    The journal can also have a move whose commit failed. The move that replaced it must stay in the chain.
    """
    following: dict[str | None, list[Move]] = {}
    for move in moves:
        following.setdefault(move.sealed["previous"], []).append(move)
    chain: list[Move] = []
    address = None
    while candidates := following.get(address):
        chain.append(max(candidates, key=lambda move: (move.id in anchored, move.address in following, move.at)))
        address = chain[-1].address
    return chain


def _check_signature(move: SealedMove, signed: SignedMove) -> None:
    if signed.previous != move.previous:
        raise Conflict(
            f"the signature doesn't follow the newest move of {move.reference}: sign again", previous=move.previous
        )
    try:
        signing_key(signed.signature, statement_of(move))
    except Mismatch as error:
        raise Invalid(f"the signature is not that of this move of {move.reference}") from error


def _queue(
    connection: sa.Connection, ports: Ports, move: SealedMove, previous: Move | None, *, is_anchored: bool
) -> None:
    """Queue a move's record for the ledger, after the previous move.

    Otherwise the contract of the previous move would never learn of its successor.
    """
    record = move_record(move)
    move_id = str(uuid.UUID(bytes=record.id))
    entry = {"id": record.id.hex(), "kind": MOVE_KIND, "record": record.encode().hex(), MOVE_ENTRY: True}
    after = [previous.id] if previous else []
    queue_write(connection, move_id, "register", entry, after=after, now=ports.clock.now(), is_anchored=is_anchored)
