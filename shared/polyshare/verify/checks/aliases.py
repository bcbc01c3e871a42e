"""Verifies that an alias points to an asset.

A *move* is one change of the alias. The move in the asset's document (polyshare.json) must be on the ledger, and no
later move may supersede it. A copy of a version stays verified when its alias moves on, so only a forged move changes
the verdict.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from polyshare.core.api import AssetDocument, SealedMove
from polyshare.core.domain.signature import describe_signer, signing_key
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Mismatch
from polyshare.verify.checks.proof import ProvenState
from polyshare.verify.checks.report import Check, CheckName, Outcome, minute
from polyshare.verify.ledger.moves import move_address, statement_of


def check_move(document: AssetDocument, move: SealedMove, signers: Mapping[str, str]) -> Iterator[Check]:
    """The checks that need no ledger. Raises Mismatch or Invalid for a forged move."""
    name, _, _ = move.reference.partition("@")
    if name != f"{document.organisation}/{document.name}" or move.asset != document.address.lower():
        raise Mismatch("its move of an alias is about another asset")
    if move.signature is not None:
        is_accepted, signer = describe_signer(signing_key(move.signature, statement_of(move)), signers)
        yield Check(CheckName.ALIAS_SIGNED, Outcome.PROVEN if is_accepted else Outcome.OPEN, signer, needed=False)
    elif signers:
        yield Check(CheckName.ALIAS_SIGNED, Outcome.OPEN, "nobody signed the move", needed=False)


def check_alias(move: SealedMove, state: ProvenState, pinned: TrustRoot, time: int) -> Check:
    """The claim `alias`, as of the proof's `time`."""
    try:
        outcome, detail = _standing(move, state, pinned)
    except (Invalid, Mismatch):  # such as a proof that doesn't cover the alias
        outcome, detail = Outcome.OPEN, f"the proof doesn't show move {move.number} of {move.reference}"
    if outcome == Outcome.PROVEN:
        detail += f" as of {minute(time)}"
        if move.approved_by:
            detail += f"; approved by {move.approved_by}"
        if move.reason:
            detail += f"; reason: {move.reason}"
    return Check(CheckName.ALIAS, outcome, detail, needed=False)


def _standing(move: SealedMove, state: ProvenState, pinned: TrustRoot) -> tuple[Outcome, str]:
    address, named = move_address(move, pinned), f"move {move.number} of {move.reference}"
    if not state.asset(address).code:  # the address is a hash of the move, so no other code can be there
        return Outcome.OPEN, f"{named} is not on the ledger yet"
    if move.previous and state.successor(bytes.fromhex(move.previous[2:])) != address:
        return Outcome.REFUTED, f"{named} is not the move that followed the one before it"
    if any(state.successor(address)):
        return Outcome.REFUTED, f"{move.reference} has moved on since it pointed to this version (move {move.number})"
    return Outcome.PROVEN, f"{move.reference} points to this version (move {move.number}), with no later move"
