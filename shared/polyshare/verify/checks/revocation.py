"""Checks on the ledger whether an asset is revoked, and whether one of the assets that it was made from is."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from polyshare.core.api import AssetDocument, RevokedDocument
from polyshare.core.domain.assets import Kind
from polyshare.verify.checks.lineage import Ancestor, Read
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.ledger.record import Record, revocation_digest


def revocations(address: bytes, record: Record, read: Read) -> dict[bytes, str]:
    """The digests that revoke an asset, each with its wording. A translation is also revoked with its model."""
    contracts = {record.parents[0]: "REVOKED with its model"} if record.kind == Kind.TRANSLATION else {}
    contracts[address] = "REVOKED"
    return {digest: words for one, words in contracts.items() if any(digest := read(one).revocation)}


def check_revocation(
    document: AssetDocument, digests: dict[bytes, str], block: int
) -> tuple[Check, RevokedDocument | None]:
    """Compare a document with the asset's `revocations`. The check shows a reason only if the ledger proves it."""
    stated = document.revoked
    if stated is not None and (words := digests.get(revocation_digest(stated.reason, stated.at))):
        day = time.strftime("%Y-%m-%d", time.gmtime(stated.at))
        return Check(CheckName.REVOCATION, Outcome.REFUTED, f"{words} on {day}: {stated.reason}"), stated
    if digests:
        detail = f"{next(iter(digests.values()))}; for the reason, run polyshare show {document.id}"
        return Check(CheckName.REVOCATION, Outcome.REFUTED, detail), RevokedDocument("", 0, True)
    if stated is not None:
        return Check(CheckName.REVOCATION, Outcome.OPEN, "revoked, but not on the ledger yet"), stated
    return Check(CheckName.REVOCATION, Outcome.PROVEN, f"not revoked as of block {block}"), None


def check_sources(ancestors: Sequence[Ancestor], *, allow_revoked: bool) -> Iterator[Check]:
    """One check of all ancestors, if there are any."""
    if revoked := [one.name for one in ancestors if any(one.state.revocation)]:
        yield Check(CheckName.SOURCES, Outcome.REFUTED, f"REVOKED: {', '.join(revoked)}", needed=not allow_revoked)
    elif pending := [one.name for one in ancestors if one.is_revoked]:
        detail = f"revoked, but not on the ledger yet: {', '.join(pending)}"
        yield Check(CheckName.SOURCES, Outcome.OPEN, detail, needed=not allow_revoked)
    elif any(isinstance(one.record, str) for one in ancestors):
        yield Check(CheckName.SOURCES, Outcome.OPEN, "some sources could not be checked")
    elif ancestors:
        yield Check(CheckName.SOURCES, Outcome.PROVEN, f"{len(ancestors)} checked")
