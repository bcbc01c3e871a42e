"""Makes and verifies *disclosures*, which prove chosen metadata fields of an asset to somebody who can't read it.

A disclosure has the fields with their salts, their Merkle proofs to the metadata root in the record, and the proof that
the record is on the ledger. docs/proofs.md says what it reveals besides.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from polyshare.core.api import AssetDocument, DisclosedField, Disclosure, RevokedDocument
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Invalid, Mismatch, PolyshareError
from polyshare.verify.checks.lineage import ancestors_of
from polyshare.verify.checks.proof import ProvenState, check_block
from polyshare.verify.checks.report import Check, CheckName, FieldCheck, Outcome, Report, minute
from polyshare.verify.checks.revocation import check_sources, revocations
from polyshare.verify.ledger.record import Record, asset_address, clone_code, record_of


def disclose(document: AssetDocument, names: Iterable[str]) -> Disclosure:
    """A disclosure of the named fields. Raises Invalid for an unknown field, Conflict if the asset has no proof yet."""
    if document.proof is None:
        raise Conflict(f"{document.id} is not on the ledger yet: try again in some seconds")
    sealed = Metadata.from_json(document.metadata)
    fields = [DisclosedField.of(sealed, name) for name in names]
    return Disclosure(schema="polyshare/disclosure/1", address=document.address, fields=fields, proof=document.proof)


def verify_disclosure(
    disclosure: Disclosure, trust_root: TrustRoot, *, path: str = "", allow_revoked: bool = False
) -> Report:
    """A report with a claim for each field, and claims that the asset is on the ledger and not revoked."""
    try:
        block = check_block(disclosure.proof, trust_root)
        address = bytes.fromhex(disclosure.address[2:])
        read = ProvenState(disclosure.proof, block.header).asset
        state = read(address)
        definition, packed = record_of(state.code)
        kind = next((kind for kind, known in trust_root.definitions.items() if known == definition), 0)
        if clone_code(definition, packed) != state.code or asset_address(trust_root, kind, packed) != address:
            raise Mismatch(f"{disclosure.address} is not an asset of the registry that you trust")
        record = Record.decode(kind, packed)
        revoked, ancestors = revocations(address, record, read), ancestors_of(record, trust_root, read)
    except PolyshareError as error:
        is_forged = isinstance(error, (Invalid, Mismatch))
        return Report(path, (Check(CheckName.ASSET, Outcome.REFUTED if is_forged else Outcome.OPEN, error.message),))
    label = record.kind.label.replace("_", " ")
    checks = [Check(CheckName.ASSET, Outcome.PROVEN, f"the {label} {disclosure.address} is on the ledger")]
    checks += _fields(disclosure, record.metadata_root)
    if revoked:
        checks.append(Check(CheckName.REVOCATION, Outcome.REFUTED, f"the asset is {next(iter(revoked.values()))}"))
    else:
        checks.append(Check(CheckName.REVOCATION, Outcome.PROVEN, f"not revoked as of {minute(block.time)}"))
    checks += check_sources(ancestors, allow_revoked=allow_revoked)
    revocation = RevokedDocument("", 0, True) if revoked else None
    sources = tuple(one.name for one in ancestors if one.is_revoked)
    return Report(path, tuple(checks), None, revocation, block.header.number, block.time, block.by, sources)


def _fields(disclosure: Disclosure, root: bytes) -> Iterator[Check]:
    for field in disclosure.fields:
        is_proven = field.is_proven(root)
        outcome = Outcome.PROVEN if is_proven else Outcome.REFUTED
        yield FieldCheck(field.name, outcome, str(field.value) if is_proven else "the asset has another value")
