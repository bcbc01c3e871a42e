"""The lineage step of a verification: follow the links between records to every ancestor."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from uuid import UUID

from polyshare.core.api import AssetDocument, Relative
from polyshare.core.domain.trust_root import AssetState, TrustRoot
from polyshare.errors import Invalid, Mismatch
from polyshare.verify.checks.report import DECLARED, USED, Check, CheckName, Outcome
from polyshare.verify.ledger.record import COMPLETED, Record, asset_address, record_of, result_digest

MOST_ANCESTORS = 1000

Read = Callable[[bytes], AssetState]  # reads the contract at an address from a ledger node


@dataclass(frozen=True, slots=True)
class Ancestor:
    """An ancestor's contract, and the document's entry for it."""

    address: bytes
    state: AssetState
    record: Record | str  # or the reason why it is invalid
    relative: Relative | None

    @property
    def shown(self) -> Relative | None:
        """The entry, unless it is withheld from the reader."""
        relative = self.relative
        return relative if relative is not None and not relative.withheld and relative.record is not None else None

    @property
    def name(self) -> str:
        """Its kind, and its name if its record proves that; else its id or address."""
        at = "0x" + self.address.hex()
        if isinstance(self.record, str):
            return at
        name = proven_name(self.shown, self.record) if self.shown else at
        return f"{self.record.kind.label.replace('_', ' ')} {name}"

    @property
    def is_revoked(self) -> bool:
        """According to the ledger or to the document."""
        return any(self.state.revocation) or (self.relative is not None and self.relative.revoked)


def ancestors_of(record: Record, pinned: TrustRoot, read: Read, relatives: Sequence[Relative] = ()) -> list[Ancestor]:
    """Follow the links from contract to contract, nearest first. If there are too many, the last one is not read.

    A link is the CREATE2 address of the ancestor's record, so a clone of the pinned registry at that address proves the
    ancestor. This also works for ancestors that the caller can't read.
    """
    known = {relative.address.lower(): relative for relative in relatives}
    found: dict[bytes, Ancestor] = {}
    ahead = list(record.parents)
    for address in ahead:
        if address not in found and len(found) <= MOST_ANCESTORS:
            state = read(address) if len(found) < MOST_ANCESTORS else AssetState(b"", bytes(32), bytes(32), 0)
            parent = _ancestor(state, address, pinned)
            found[address] = Ancestor(address, state, parent, known.get("0x" + address.hex()))
            if isinstance(parent, Record):
                ahead += parent.parents
    return list(found.values())


def check_lineage(document: AssetDocument, record: Record, ancestors: Sequence[Ancestor]) -> Iterator[Check]:
    """Compare the document's lineage and the job's inputs with the ledger."""
    inputs = document.request.request.get("inputs") if document.request else None
    parents = ["0x" + address.hex() for address in record.parents]
    if any(one.address.lower() == document.address.lower() and one.parents != parents for one in document.lineage):
        yield Check(CheckName.LINEAGE, Outcome.REFUTED, "the document and the record have different inputs")
    if not ancestors:
        yield Check(CheckName.LINEAGE, Outcome.PROVEN, "its record names no sources", needed=False)
    used = _used_by_jobs(record, ancestors)
    for ancestor in ancestors[:MOST_ANCESTORS]:
        check = _check(ancestor, inputs if ancestor.address in record.parents else None)
        if check.outcome == Outcome.PROVEN and ancestor.address not in used:
            check = Check(CheckName.LINEAGE, Outcome.OPEN, check.detail + DECLARED, needed=False)
        yield check
    if len(ancestors) > MOST_ANCESTORS:
        yield Check(CheckName.LINEAGE, Outcome.OPEN, f"only the first {MOST_ANCESTORS} ancestors were checked")


def _used_by_jobs(record: Record, ancestors: Sequence[Ancestor]) -> set[bytes]:
    """The ancestors that a chain of jobs leads to. The parents of an imported model are only its registrant's word."""
    records = {one.address: one.record for one in ancestors if isinstance(one.record, Record)}
    used: set[bytes] = set()
    ahead = [record]
    for child in ahead:
        if child.environment is not None:
            used.update(child.parents)
            ahead += [records.pop(parent) for parent in child.parents if parent in records]
    return used


def record_at(state: AssetState, address: bytes, pinned: TrustRoot) -> Record:
    """The record in the contract at an address. Raises Mismatch unless it is an asset of the pinned registry."""
    record = _ancestor(state, address, pinned)
    if isinstance(record, str):
        raise Mismatch(f"0x{address.hex()} is not an asset of the registry that you trust")
    return record


def _ancestor(state: AssetState, address: bytes, pinned: TrustRoot) -> Record | str:
    """The record in the contract at an address, or the reason why it is invalid."""
    try:
        definition, packed = record_of(state.code)
        kind = next(k for k, at in pinned.definitions.items() if at == definition)
        record = Record.decode(kind, packed)
    except (Invalid, StopIteration):
        return "its contract does not belong to the pinned registry"
    if asset_address(pinned, kind, packed) != address:
        return "its contract holds a different record"
    return record


def _check(found: Ancestor, inputs: object) -> Check:
    """Check one ancestor. For a direct parent of a job's output, `inputs` has the job's content commitments by role."""
    name, shown, state, ancestor = found.name, found.shown, found.state, found.record
    if not state.code:
        return Check(CheckName.LINEAGE, Outcome.OPEN, f"{name} is not on the ledger yet")
    if isinstance(ancestor, str):
        return Check(CheckName.LINEAGE, Outcome.REFUTED, f"{name}: {ancestor}")
    if shown and (shown.record != ancestor.encode().hex() or (shown.id or "").replace("-", "") != ancestor.id.hex()):
        return Check(CheckName.LINEAGE, Outcome.REFUTED, f"{name}: the document and the ledger have different records")
    linked = name if shown else f"{name} (you can't read it)"
    if not isinstance(inputs, dict):
        return Check(CheckName.LINEAGE, Outcome.PROVEN, linked)
    try:
        content = _content(shown, state, ancestor)
    except (Mismatch, ValueError) as error:  # ValueError: not hexadecimal
        return Check(CheckName.LINEAGE, Outcome.REFUTED, f"{name}: {error}")
    if content is None:
        detail = f"{linked}; can't check that the job used its content"
        return Check(CheckName.LINEAGE, Outcome.OPEN, detail, needed=False)
    if content.hex() not in inputs.values():
        return Check(CheckName.LINEAGE, Outcome.REFUTED, f"{name}: the job used different content")
    return Check(CheckName.LINEAGE, Outcome.PROVEN, linked + USED)


def _content(shown: Relative | None, state: AssetState, ancestor: Record) -> bytes | None:
    """The ledger's commitment (a salted hash) to an ancestor's files, or None if it can't be checked. Raises Mismatch.

    For an uploaded asset, the commitment is in the record. For a job's output, such as a trained model, the contract
    stores only `state.result`: one hash of the job's outcome, the commitment, the metadata and the run record. So the
    document must supply all four values, and it lacks them if the ancestor is erased or the caller can't read it.
    """
    if ancestor.environment is None:
        return ancestor.commitment
    if shown is None or shown.result is None:
        return None
    result = shown.result
    content, metadata, provenance = map(bytes.fromhex, (result.commitment, result.metadata_root, result.provenance))
    if result_digest(result.outcome, content, metadata, provenance) != state.result or result.outcome != COMPLETED:
        raise Mismatch("its result does not match the ledger")
    return content


def proven_name(relative: Relative, ancestor: Record) -> str:
    """The ancestor's name with its version, if its record's metadata proves that name, and otherwise its id."""
    sealed = {field.name: field.value for field in relative.named if field.is_proven(ancestor.metadata_root)}
    if sealed.keys() != {"organisation", "name", "version"}:
        return str(UUID(bytes=ancestor.id))
    return f"{sealed['organisation']}/{sealed['name']}@{sealed['version']}"
