"""Checks on the ledger whether an asset has a newer version that is usable: complete, and not revoked.

The contract of a training stores only a hash of its result. A proof shows whether the training succeeded only if the
hashed values are among the proof's nodes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from polyshare.core.api import AssetDocument, LedgerProof, RelativeResult
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Mismatch
from polyshare.verify.checks.proof import ProvenState
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.ledger.headers import Header
from polyshare.verify.ledger.record import FAILED, SCHEMA, record_of

_MAX_VERSIONS = 100


def check_newest(document: AssetDocument, state: ProvenState, pinned: TrustRoot) -> Check:
    """Follow the links to later versions, and return the claim `newest`.

    A name without a version number can skip some versions. Only the registry says which, so these leave the claim open.
    Raises Mismatch or Invalid if the proof lacks the asset's own link to its next version.
    """
    stated = {one.address.lower(): one for one in document.skipped or ()}
    skipped: list[str] = []
    unusable = 0
    at = state.successor(bytes.fromhex(document.address[2:]))
    while any(at):
        try:
            usable = _is_usable(state, at, pinned) if unusable + len(skipped) < _MAX_VERSIONS else None
            if usable is False:
                at = state.successor(at)
                unusable += 1
                continue
            if version := stated.pop(f"0x{at.hex()}", None):
                at = state.successor(at)
                skipped.append(f"{version.version} ({version.cause})")
                continue
        except (Invalid, Mismatch):  # the proof ends here; a dataset gets its record only when it is complete
            usable = True if document.kind == Kind.DATASET.label else None
        if usable:
            return Check(CheckName.NEWEST, Outcome.REFUTED, f"there is a newer version, 0x{at.hex()}", needed=False)
        detail = f"the proof doesn't show whether the newer version 0x{at.hex()} is usable"
        return Check(CheckName.NEWEST, Outcome.OPEN, detail, needed=False)
    if skipped:
        detail = f"the registry says that the name skips all newer usable versions: {', '.join(skipped)}"
        return Check(CheckName.NEWEST, Outcome.OPEN, detail, needed=False)
    detail = "no newer version" + (f", except {unusable} failed, unfinished or revoked" if unusable else "")
    return Check(CheckName.NEWEST, Outcome.PROVEN, detail, needed=False)


def outcome_nodes(
    proof: LedgerProof, document: AssetDocument, result_of: Callable[[str], RelativeResult | None]
) -> Iterator[bytes]:
    """The nodes that show the outcomes of later trainings, up to the first success that the name doesn't skip.

    Raises Invalid, Mismatch.
    """
    address = bytes.fromhex(document.address[2:])
    skipped = {one.address.lower() for one in document.skipped or () if one.cause != "failed"}
    state = ProvenState(proof, Header(proof.block.header))
    for _ in range(_MAX_VERSIONS):
        if not any(address := state.successor(address)):
            return
        if "0x" + address.hex() in skipped:
            continue
        version = state.asset(address)
        if any(version.result) and not any(version.revocation) and (result := result_of("0x" + address.hex())):
            hashes = result.commitment + result.metadata_root + result.provenance
            try:
                node = bytes.fromhex(f"{SCHEMA:064x}{result.outcome:064x}{hashes}"[:320])
            except ValueError as error:
                raise Invalid(f"the result of 0x{address.hex()} is malformed") from error
            yield node
            if result.outcome != FAILED:
                return


def _is_usable(state: ProvenState, address: bytes, pinned: TrustRoot) -> bool | None:
    """Whether the version at an address is complete and not revoked; None if the proof lacks its training's outcome."""
    version = state.asset(address)
    if any(version.revocation):
        return False
    if not any(version.result):
        return record_of(version.code)[0] != pinned.definitions.get(Kind.MODEL)
    values = state.preimage(version.result)
    return None if values is None else int.from_bytes(values[32:64], "big") != FAILED
