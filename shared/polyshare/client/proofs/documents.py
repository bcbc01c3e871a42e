"""Check an asset's document against the pinned ledger, before its files are used."""

from __future__ import annotations

import time
from contextlib import suppress

from polyshare.api import AssetDocument
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.proofs.ledger import proof_source, prove_asset, trusted
from polyshare.errors import Conflict, Mismatch, NotFound, Unavailable
from polyshare.verify import LocalFiles, Report, verify_document
from polyshare.verify.document import content_of

_ANCHOR_SECONDS = 15.0  # to wait for the ledger before files are fetched without a proof
_NEW_SECONDS = 3600.0  # later, an asset that isn't on the ledger has a problem that does not pass soon
_POLL_SECONDS = 0.5


def checked_document(connection: Connection, ref: str | AssetDocument, *, proven: bool = True) -> AssetDocument:
    """An asset's document with its proof. Raises as `check` does."""
    return check(connection, ref, proven=proven)[0]


def check(connection: Connection, ref: str | AssetDocument, *, proven: bool) -> tuple[AssetDocument, Report]:
    """An asset's document with its proof, and the report of its verification.

    Raises Mismatch if the document is wrong. With `proven`, raises Conflict if a pinned ledger doesn't confirm it yet.
    """
    document = ref if isinstance(ref, AssetDocument) else queries.document(connection, ref)
    document = _wait_for_anchor(connection, document)
    document.proof = None  # it was not compared with what is known of the ledger
    with suppress(NotFound, Unavailable):  # nothing is proven then, but nothing refuted either
        document.proof = prove_asset(connection, document.address)
    _require_all_files(document)
    source = proof_source(connection)
    node = source if source.trusted else None  # otherwise the document has the registry's newest proof
    report = verify_document(
        LocalFiles(document, ()), trusted(connection).trust_root(), source=node, allow_revoked=True
    )
    _require_not_refuted(document, report)
    if proven and connection.profile.trust_root() is not None:
        _require_proven(document, report)
    document.revoked = report.revoked or document.revoked  # the ledger's word, if the registry hides it
    return document, report


def _wait_for_anchor(connection: Connection, document: AssetDocument) -> AssetDocument:
    """Read the document of a new asset again until the asset is on the ledger, for a limited time."""
    is_new = document.result is not None or document.created > time.time() - _NEW_SECONDS  # trainings take days
    if not is_new:
        return document
    end = time.monotonic() + _ANCHOR_SECONDS
    while not _is_anchored(document) and time.monotonic() < end:
        time.sleep(_POLL_SECONDS)
        document = queries.document(connection, document.id)
    return document


def _is_anchored(document: AssetDocument) -> bool:
    return document.anchored and (document.result is None or document.result.anchored)


def _require_all_files(document: AssetDocument) -> None:
    content = content_of(document)
    if content is not None and content.total is not None:
        raise Mismatch(f"nothing was fetched: the registry's document of {document.id} lists only some of the files")


def _require_not_refuted(document: AssetDocument, report: Report) -> None:
    for one in report.checks:
        if one.outcome == "refuted" and one.needed and one.name != "revocation":
            raise Mismatch(f"nothing was fetched: the registry's document of {document.id} is wrong: {one.detail}")


def _require_proven(document: AssetDocument, report: Report) -> None:
    needed = {"ledger", "result"} if document.result else {"ledger"}
    if needed <= {one.name for one in report.checks if one.outcome == "proven"}:
        return
    reasons = (
        one.detail for one in report.checks if one.outcome == "open" and one.name not in ("content", "signature")
    )
    raise Conflict(f"{document.id} is not proven yet: {next(reasons, 'the registry sent no proof')}")
