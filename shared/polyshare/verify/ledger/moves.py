"""Encodes each *move* of an alias, a change of the version that it points to, as a record on the ledger.

A move has the record of a dataset without metadata, so the deployed contracts accept it. The record supersedes that of
the previous move, whose `successor` slot then shows that the alias has moved on. It has no link to the chosen version:
the ledger shows neither the alias nor its versions to somebody without the move's salt.
"""

from __future__ import annotations

from hashlib import sha256

import rfc8785

from polyshare.core.api import SealedMove
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.verify.ledger.record import Record, asset_address

MOVE_KIND = Kind.DATASET
_SCHEMA = "polyshare/alias/1"
_NO_METADATA = bytes(32)


def move_statement(reference: str, asset: str | None, previous: str | None, salt: str, reason: str | None) -> bytes:
    """The text that the mover of an alias signs. The arguments are the fields of a move."""
    fields = {"schema": _SCHEMA, "reference": reference, "asset": asset, "previous": previous, "salt": salt}
    if reason is not None:
        fields["reason"] = reason
    return rfc8785.dumps(fields)


def statement_of(move: SealedMove) -> bytes:
    return move_statement(move.reference, move.asset, move.previous, move.salt, move.reason)


def move_record(move: SealedMove) -> Record:
    """The record of a move.

    Its id comes from the signed statement. The ledger accepts an id once, so nobody can use a signature for two moves.
    """
    digest = sha256(statement_of(move)).digest()
    sealed: dict[str, str | int | None] = {
        "statement": digest.hex(),
        "number": move.number,
        "signature": move.signature,
    }
    if move.approved_by is not None:
        sealed["approved_by"] = move.approved_by
    commitment = sha256(rfc8785.dumps(sealed)).digest()
    previous = bytes.fromhex(move.previous[2:]) if move.previous else None
    return Record(digest[:16], MOVE_KIND, commitment, _NO_METADATA, supersedes=previous)


def move_address(move: SealedMove, trust_root: TrustRoot) -> bytes:
    """The address of a move's contract, deployed or not."""
    return asset_address(trust_root, MOVE_KIND, move_record(move).encode())
