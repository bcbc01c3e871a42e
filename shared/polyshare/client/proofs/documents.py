"""Checks an asset's document against the ledger in the user's trust root, before the asset's files are used.

That ledger is called pinned. An asset, or a move (a change) of an alias, is anchored once the ledger has its record.
"""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import replace

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.proofs.aliases import AliasMemory
from polyshare.client.proofs.ledger import proof_source, prove_asset, trusted
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import alias_in
from polyshare.core.waiting import polls
from polyshare.errors import Conflict, Mismatch, NotFound, Unavailable, Undecided
from polyshare.verify import Check, LocalFiles, Outcome, Report, verify_document
from polyshare.verify.checks import CheckName, with_freshness
from polyshare.verify.document import content_of

_ANCHOR_SECONDS = 15.0  # to wait for the ledger before files are fetched without a proof
_NEW_SECONDS = 3600.0  # an older asset that isn't on the ledger has a lasting problem, so don't wait for it
_POLL_SECONDS = 0.5


def checked_document(
    connection: Connection, ref: str | AssetDocument, *, proven: bool = True, max_age: float | None = None
) -> AssetDocument:
    """An asset's document with its proof. Raises as `check` does."""
    return check(connection, ref, proven=proven, max_age=max_age)[0]


def check(
    connection: Connection, ref: str | AssetDocument, *, proven: bool, max_age: float | None = None
) -> tuple[AssetDocument, Report]:
    """An asset's document with its proof, and the report of its verification. A revoked asset raises nothing.

    For `org/name@alias`, it also proves that the alias points to this version. A document as `ref` stands for its
    version, even if its alias has moved on.

    Raises Mismatch if the document is wrong, or the registry withholds a move. Raises Conflict if the alias's newest
    move is not on the ledger yet, and with `proven` if a pinned ledger doesn't confirm the asset yet. Raises Undecided
    unless the proof is at most `max_age` seconds old.
    """
    if isinstance(ref, str) and alias_in(ref):
        document, report = _check_alias(connection, ref, max_age)
    else:
        document = ref if isinstance(ref, AssetDocument) else queries.document(connection, ref)
        document = _wait_for_anchor(connection, document)
        report = _verify(connection, document, max_age)
    if proven and connection.profile.trust_root() is not None:
        _require_proven(document, report)
    return document, report


def _check_alias(connection: Connection, ref: str, max_age: float | None) -> tuple[AssetDocument, Report]:
    root = trusted(connection).trust_root()
    memory = AliasMemory(connection, root, ref) if root else None
    end = time.monotonic() + _ANCHOR_SECONDS
    document = _resolve(connection, ref, end)
    while True:
        if memory is not None:
            memory.check_not_older(document)
        report = _verify(connection, document, max_age)
        claim = next((check for check in report.checks if check.is_named(CheckName.ALIAS)), None)
        if claim is None or claim.outcome != Outcome.REFUTED:
            break
        document = _resolve_again(connection, ref, document, claim, end)
    if memory is None or document.alias is None:
        return document, _without_alias(ref, report, max_age)
    if claim is not None and claim.outcome == Outcome.PROVEN:
        memory.extend(document.alias.move)
    elif claim is not None or not document.alias.anchored:
        raise Conflict(f"the newest move of {ref} is not on the ledger yet: try again, or name a version")
    elif memory.was_proven or max_age is not None:
        raise _not_proven(ref, report)
    return document, report


def _resolve(connection: Connection, ref: str, end: float) -> AssetDocument:
    """The document for an alias. Waits until `end`, a monotonic time, for its newest move to be on the ledger."""
    for _ in polls(end - time.monotonic(), _POLL_SECONDS):
        document = queries.document(connection, ref)
        if not _is_on_its_way(document):
            break
    return document


def _resolve_again(
    connection: Connection, ref: str, outdated: AssetDocument, claim: Check, end: float
) -> AssetDocument:
    """Resolve an alias again after the proof has refuted its move. Raises Mismatch unless the move is now a later one.

    Even at an honest registry, an alias can move between the requests for the document and for the proof.
    """
    document = _resolve(connection, ref, end)
    if document.alias is None or outdated.alias is None or document.alias.move.number <= outdated.alias.move.number:
        raise Mismatch(f"nothing was fetched: the registry withholds the newest move of the alias: {claim.detail}")
    if time.monotonic() > end + _ANCHOR_SECONDS:
        raise Conflict(f"{ref} moves faster than it can be proven: try again, or name a version")
    return document


def _without_alias(ref: str, report: Report, max_age: float | None) -> Report:
    """The report if the alias can't be proven: its move has no record yet, or no ledger is pinned."""
    detail = f"only the registry says that {ref} points to this version"
    if max_age is not None:
        raise Undecided(f"{detail}: it sent no proof of the alias")
    return replace(report, checks=(*report.checks, Check(CheckName.ALIAS, Outcome.OPEN, detail, needed=False)))


def _verify(connection: Connection, document: AssetDocument, max_age: float | None) -> Report:
    """Add a new proof to a document, and verify both. Raises Mismatch, and Undecided if the proof is too old."""
    document.proof = None  # a proof that came with it was not compared with the remembered ledger
    with suppress(NotFound, Unavailable):  # nothing is proven then, but nothing refuted either
        document.proof = prove_asset(connection, document)
    _require_all_files(document)
    source = proof_source(connection)
    node = source if source.trusted else None  # otherwise the document has the registry's newest proof
    report = verify_document(
        LocalFiles(document, ()), trusted(connection).trust_root(), source=node, allow_revoked=True
    )
    _require_not_refuted(document, report)
    report = with_freshness(report, max_age)
    _require_fresh(document, report)
    document.revoked = report.revoked or document.revoked  # the ledger's word, if the registry hides it
    for relative in document.lineage:
        relative.revoked |= relative.address in report.revoked_contracts
    return report


def _wait_for_anchor(connection: Connection, document: AssetDocument) -> AssetDocument:
    """Read the document of a new asset again until the asset is on the ledger, for a limited time."""
    if not _is_asset_on_its_way(document):
        return document
    for _ in polls(_ANCHOR_SECONDS, _POLL_SECONDS):
        document = queries.document(connection, document.id)
        if not _is_asset_on_its_way(document):
            break
    return document


def _is_on_its_way(document: AssetDocument) -> bool:
    """Whether the ledger will soon have the asset or the move of its alias."""
    is_move_pending = document.alias is not None and not document.alias.anchored
    return is_move_pending or _is_asset_on_its_way(document)


def _is_asset_on_its_way(document: AssetDocument) -> bool:
    is_new = document.result is not None or document.created > time.time() - _NEW_SECONDS  # trainings take days
    is_anchored = document.anchored and (document.result is None or document.result.anchored)
    return is_new and not is_anchored


def _require_all_files(document: AssetDocument) -> None:
    content = content_of(document)
    if content is not None and content.total is not None:
        raise Mismatch(f"nothing was fetched: the registry's document of {document.id} lists only some of the files")


def _require_not_refuted(document: AssetDocument, report: Report) -> None:
    for check in report.checks:
        if check.outcome == Outcome.REFUTED and check.needed and not check.is_named(CheckName.REVOCATION):
            raise Mismatch(f"nothing was fetched: the registry's document of {document.id} is wrong: {check.detail}")


def _require_proven(document: AssetDocument, report: Report) -> None:
    needed = {CheckName.LEDGER, CheckName.RESULT} if document.result else {CheckName.LEDGER}
    if needed <= {check.name for check in report.checks if check.outcome == Outcome.PROVEN}:
        return
    raise _not_proven(document.id, report)


def _require_fresh(document: AssetDocument, report: Report) -> None:
    for check in report.checks:
        if check.is_named(CheckName.FRESH) and check.outcome != Outcome.PROVEN:
            cause = "" if report.time is not None else f" ({_open_reason(report)})"
            raise Undecided(f"the current state of {document.id} is unknown: {check.detail}{cause}")


def _not_proven(subject: str, report: Report) -> Conflict:
    return Conflict(f"{subject} is not proven yet: {_open_reason(report)}")


def _open_reason(report: Report) -> str:
    unrelated = CheckName.CONTENT, CheckName.SIGNATURE, CheckName.ALIAS_SIGNED
    reasons = (one.detail for one in report.checks if one.outcome == "open" and one.name not in unrelated)
    return next(reasons, "the registry sent no proof")
