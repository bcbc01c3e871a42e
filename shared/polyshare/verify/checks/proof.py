"""Reads the ledger's state from a proof. The state is as trustworthy as the proof's block header, whoever sent it.

1. block     those whom the trust root names vouch for the header: validators by their seals, or a log's signature and
             its witnesses'
2. accounts  the state root in the header leads to each asset's account, and that to its code and its slots
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import pairwise

from polyshare.core.api import AssetDocument, LedgerProof, LogProof, SealedHeader
from polyshare.core.domain import rlp, tree
from polyshare.core.domain.assets import LATEST_TIME
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import AssetState, Log, TrustRoot, Validators
from polyshare.errors import Invalid, Mismatch, Undecided
from polyshare.verify.ledger import trie
from polyshare.verify.ledger.headers import Header, confirms, faulty, quorum
from polyshare.verify.ledger.notes import Note, VerifierKey, check_checkpoint, signing_log
from polyshare.verify.ledger.record import (
    ATTESTATIONS,
    MOST_ATTESTATIONS,
    RESULT,
    REVOCATION,
    SUCCESSOR,
    attestation_slot,
)

_NO_CODE = keccak256(b"")


class Rewritten(Mismatch):
    """The ledger lacks blocks that its signed log showed before, so no proof from this ledger counts."""


@dataclass(frozen=True, slots=True)
class Vouched:
    """A block header, who vouches for it ("4 of 4 validators"), and the time at which it was the newest for them."""

    header: Header
    by: str
    time: int  # Unix seconds


@dataclass(frozen=True, slots=True)
class ProofSource:
    """A supplier of new proofs. It can add newer attestations and revocations to a document.

    `trusted` names a node that the user trusts, if the trust root has no validators or log.
    """

    prove: Callable[[AssetDocument], LedgerProof | None]
    trusted: str = ""


def check_block(proof: LedgerProof, trust_root: TrustRoot, node: str = "") -> Vouched:
    """Step 1: check that the signers whom the trust root names vouch for the proof's block header.

    Raises Undecided if required signatures are missing, and Invalid for wrong ones. `node` is the node that made the
    proof, if the user trusts it. The node's word counts only if the trust root names no signers.
    """
    header = Header(proof.block.header)
    match trust_root.finality:
        case Validators() as pinned:
            return Vouched(header, _check_seals(proof, header, pinned), header.time)
        case Log() as pinned:
            if proof.log is None:
                raise Undecided("the proof has no checkpoint of the log that the trust root names")
            return Vouched(header, _check_log(header, proof.log, pinned), _logged_time(header, proof.log, pinned))
    if node:
        return Vouched(header, f"{node} alone", header.time)
    raise Undecided("the trust root names nobody who vouches for blocks: run polyshare trust pin")


class ProvenState:
    """Step 2: reads contracts from the tries of a proof.

    Methods raise Mismatch if the proof lacks a part, Invalid if one is malformed.
    """

    def __init__(self, proof: LedgerProof, header: Header) -> None:
        self._nodes, self._header = {keccak256(node): node for node in proof.nodes}, header
        self.block = header.number

    def asset(self, address: bytes) -> AssetState:
        _, code_hash = self._account(address)
        if code_hash != _NO_CODE and code_hash not in self._nodes:
            raise Mismatch(f"the proof lacks the code of the contract 0x{address.hex()}")
        result, revocation = (self.word(address, slot) for slot in (RESULT, REVOCATION))
        return AssetState(self._nodes.get(code_hash, b""), result, revocation, self.block)

    def successor(self, address: bytes) -> bytes:
        """The first contract that superseded this one; zeros if there is none."""
        return self.word(address, SUCCESSOR)[12:]

    def attestations(self, address: bytes) -> list[bytes]:
        """The digests of all attestations of an asset."""
        count = int.from_bytes(self.word(address, ATTESTATIONS), "big")
        if count > MOST_ATTESTATIONS:  # no registry accepts so many: some could hide others
            raise Invalid(f"the asset has {count} attestations, more than {MOST_ATTESTATIONS}")
        return [self.word(address, attestation_slot(index)) for index in range(count)]

    def word(self, address: bytes, slot: bytes) -> bytes:
        """The 32 bytes in a contract's storage slot; zeros if there is nothing."""
        value = trie.read(self._nodes, self._account(address)[0], slot)
        return rlp.octets(rlp.decode(value)).rjust(32, b"\0") if value else bytes(32)

    def preimage(self, digest: bytes) -> bytes | None:
        """The bytes with this Keccak-256 digest, if the proof has them."""
        return self._nodes.get(digest)

    def _account(self, address: bytes) -> tuple[bytes, bytes]:
        """The root of a contract's storage, and the hash of its code."""
        account = trie.read(self._nodes, self._header.state_root, address)
        if not account:
            return trie.EMPTY, _NO_CODE
        fields = rlp.decode(account)
        if not isinstance(fields, list) or len(fields) != 4:
            raise Invalid("an account in the proof is malformed")
        return rlp.octets(fields[2], 32), rlp.octets(fields[3], 32)


def _check_seals(proof: LedgerProof, header: Header, pinned: Validators) -> str:
    """Follow the changes of the validators until enough known ones have sealed the header."""
    signers, known = header.signers(proof.block.keys), pinned.addresses
    for change in proof.changes:
        if len(signers & known) >= quorum(len(known)):
            break
        if (first := Header(change[0].header)).number > pinned.block:
            known = _changed(first, change, known)
    count, wanted = len(signers & known), quorum(len(known))
    if count < wanted:
        those = f"{wanted} of the {len(known)} validators that you trust must have sealed block {header.number}"
        raise Undecided(f"{those}, but only {count} did")
    return f"{count} of {len(known)} validators"


def _changed(first: Header, change: Sequence[SealedHeader], known: frozenset[bytes]) -> frozenset[bytes]:
    """The validators after a change. Raises Invalid, Undecided."""
    headers = [Header(sealed.header) for sealed in change]
    if any(after.parent != before.hash for before, after in pairwise(headers)):
        raise Invalid("the headers that change the validators are not consecutive")
    if any(header.validators != first.validators for header in headers[: faulty(len(known)) + 1]):
        raise Invalid("the headers that change the validators don't list the same ones")
    signers = [header.signers(sealed.keys) for header, sealed in zip(headers, change, strict=True)]
    if not first.validators or not confirms(signers, known):
        raise Undecided(f"too few of the validators that you trust confirm the change in block {first.number}")
    return frozenset(first.validators)


def _check_log(header: Header, proof: LogProof, pinned: Log) -> str:
    trusted = VerifierKey(pinned.key)
    log = signing_log(proof.checkpoint, trusted)
    checkpoint, witnesses = check_checkpoint(proof.checkpoint, log, [VerifierKey(key) for key in pinned.witnesses])
    tree.check(header.encoded, proof.index, checkpoint.size, proof.hashes, checkpoint.root)
    if log.since > trusted.since:
        raise Undecided(
            "the proof is of a log that replaced the one in your trust root. If its operator confirms a restore from a"
            " backup, run polyshare trust accept with the same --trust, if any. Offline, get the new trust root"
        )
    if len(witnesses) < pinned.quorum:
        wanted = f"{pinned.quorum} of the log's {len(pinned.witnesses)} witnesses must have signed its checkpoint"
        raise Undecided(f"{wanted}, but only {len(witnesses)} did")
    others = f"and {len(witnesses)} of {len(pinned.witnesses)} witnesses" if witnesses else "alone"
    replaced = ", in a log that was replaced since" if log.since < trusted.since else ""
    return f"the operator's key {others}{replaced}"


def _logged_time(header: Header, proof: LogProof, pinned: Log) -> int:
    """The time at which a header was the log's newest. An idle chain makes no blocks, so dated signatures show it.

    If the trust root requires witnesses, only theirs count.
    """
    note = Note.parse(proof.checkpoint)
    if pinned.quorum:
        signers = list({key.key: key for key in map(VerifierKey, pinned.witnesses)}.values())
    else:
        signers = [signing_log(proof.checkpoint, VerifierKey(pinned.key)).dating]
    times = sorted((at for key in signers if (at := note.signed_at(key)) is not None), reverse=True)
    needed = max(pinned.quorum, 1)
    if len(times) < needed:
        return header.time
    signed = min(times[needed - 1], int(LATEST_TIME))
    is_newest = proof.index == note.checkpoint.size - 1
    return signed if is_newest else min(signed, header.time)
