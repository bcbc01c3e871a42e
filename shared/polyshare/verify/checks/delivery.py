"""Verifies a *delivery*: a folder that carries a model and its translation from a registry, its *origin*, to a site.

A delivery can also have the scores and the alias move that approved the model, and *recalls*: proofs of revocations.
The model and the translation are verified like any asset. Each other part has a proof of its own, which must lead to
one of these two. A registry that imports a delivery keeps these proofs, and `check_origin` verifies them again.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from uuid import UUID

from polyshare.core.api import (
    AssetDocument,
    Delivered,
    DeliveredScores,
    Delivery,
    DisclosedField,
    LedgerProof,
    ProvenMove,
    Recall,
    RevokedDocument,
)
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Kind, reference_of
from polyshare.core.domain.delivery import LICENCES, ORIGIN_CONTRACT, ORIGIN_TRUST, ledger_name
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.core.domain.scores import METRICS, OVERLAP, UNSEEN
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Misconfigured, Mismatch, PolyshareError
from polyshare.verify import verify_document
from polyshare.verify.checks.aliases import check_alias, check_move
from polyshare.verify.checks.delivery_files import compare_folders, read_delivery
from polyshare.verify.checks.lineage import Ancestor, Read, ancestors_of, record_at
from polyshare.verify.checks.local_files import LocalFiles
from polyshare.verify.checks.proof import ProofSource, ProvenState, check_block
from polyshare.verify.checks.report import Check, CheckName, OriginCheck, Outcome, Report, describe_scores, minute
from polyshare.verify.document import content_of
from polyshare.verify.ledger.record import COMPLETED, Record, read_trust_root, result_digest, revocation_digest

_OF_TRANSLATION = "identity", "agreement"  # the translation's claims that are listed even if they are proven
_OF_FILES = "identity", "ONNX identity"


@dataclass(frozen=True)
class DeliveryReport(Report):
    """Its `document` is the model's, and its `time` is that of the older one of the two assets' proofs."""

    listed: tuple[Check, ...] = ()
    translation: AssetDocument | None = None

    @cached_property
    def claims(self) -> tuple[Check, ...]:
        return *self.listed, *(check for check in self.checks if check.is_named(CheckName.FRESH))

    @property
    def subject(self) -> str:
        return f"delivery of the {super().subject}" if self.document else "delivery"

    @property
    def notice(self) -> str:
        return f"{super().notice.partition(' For the')[0]} The folder onnx runs no Python." if self.pickles else ""

    def adding(self, checks: Iterable[Check]) -> DeliveryReport:
        """The report with further checks, each of which is a claim too."""
        added = tuple(checks)
        return replace(self, checks=(*self.checks, *added), listed=(*self.listed, *added))


def verify_delivery(
    folder: Path, root: TrustRoot | None, source: ProofSource | None, progress: Progress, *, allow_revoked: bool
) -> DeliveryReport:
    """Verify a delivery's folder. The files of a recalled one don't count."""
    try:
        delivery = read_delivery(folder)
        _check_ledger(delivery, root)
    except PolyshareError as error:
        return DeliveryReport(str(folder), ()).adding([_failure(CheckName.DOCUMENT, error)])
    assert root is not None
    report = DeliveryReport("", ())
    if delivery.delivered is not None:
        files = compare_folders(folder, delivery.delivered, progress)
        report = check_delivered(delivery.delivered, root, files, source, allow_revoked=allow_revoked)
    return replace(_with_recalls(report, delivery, root), path=str(folder))


def check_delivered(
    delivered: Delivered,
    root: TrustRoot,
    files: Sequence[LocalFiles] = (),
    source: ProofSource | None = None,
    *,
    allow_revoked: bool = False,
) -> DeliveryReport:
    """Verify the model, the translation and the other delivered parts, apart from the recalls.

    `files` are the checks of the model's files and of the translation's. Without them, only the documents count.
    """
    found = files or (LocalFiles(delivered.model, ()), LocalFiles(delivered.translation, ()))
    model, translation = (verify_document(one, root, source=source, allow_revoked=allow_revoked) for one in found)
    of_translation = [
        replace(claim, name=f"ONNX {claim.name}")
        for claim in translation.claims
        if claim.name in _OF_TRANSLATION or _is_new_problem(claim, model)
    ]
    report = DeliveryReport(
        "",
        (*model.checks, *translation.checks),
        document=delivered.model,
        revoked=model.revoked or translation.revoked,
        block=model.block,
        time=model.time and translation.time and min(model.time, translation.time),
        vouched=model.vouched,
        revoked_sources=translation.revoked_sources,
        pickles=model.pickles,
        revoked_contracts=translation.revoked_contracts,
        listed=(*model.claims, *of_translation),
        translation=delivered.translation,
    )
    if model.time is None or translation.time is None:  # the other parts refer to these two
        return report
    return report.adding(_check_parts(delivered, root))


def check_origin(document: AssetDocument) -> list[Check]:
    """The origin's claims about an imported asset, under the trust root that the asset's own record commits to."""
    sealed = Metadata.from_json(document.metadata).values()
    if not document.delivered:
        detail = f"it was delivered as {sealed[ORIGIN_CONTRACT]}, but this document lacks the origin's proofs"
        return [Check(CheckName.ORIGIN, Outcome.OPEN, detail, needed=False)]
    root = read_trust_root(json.loads(str(sealed[ORIGIN_TRUST])))
    original = document.delivered.translation if document.kind == Kind.TRANSLATION.label else document.delivered.model
    own_files, original_files = content_of(document), content_of(original)
    has_same_files = own_files and original_files and own_files.root == original_files.root
    if original.address.lower() != sealed[ORIGIN_CONTRACT] or not has_same_files:
        return [Check(CheckName.ORIGIN, Outcome.REFUTED, "the origin's proofs are of another asset")]
    report = check_delivered(document.delivered, root)
    if report.verdict != "verified" or report.time is None:
        return [Check(CheckName.ORIGIN, Outcome.REFUTED, f"the origin's proofs don't verify it: {problem_of(report)}")]
    ledger = ledger_name(root.chain_id, f"0x{root.registry.hex()}")
    detail = (
        f"the same files as {reference_of(document.delivered.model)} on the ledger {ledger}, as of"
        f" {minute(report.time)}; vouched for by {report.vouched}, whom an admin of {document.organisation} has pinned"
    )
    claims = [claim for claim in report.claims if claim.name not in _OF_FILES]
    of_origin = [OriginCheck(f"origin: {claim.name}", claim.outcome, claim.detail, needed=False) for claim in claims]
    return [Check(CheckName.ORIGIN, Outcome.PROVEN, detail), *of_origin]


def origin_facts(document: AssetDocument) -> list[tuple[str, str]]:
    """`check_origin` as names and texts, for an overview."""
    return [
        (
            claim.name.removeprefix("origin: "),
            claim.detail + ("" if claim.outcome == Outcome.PROVEN else f" ({claim.outcome})"),
        )
        for claim in check_origin(document)
    ]


def problem_of(report: Report) -> str:
    """Why a report is not verified."""
    for outcome in (Outcome.REFUTED, Outcome.OPEN):
        for check in report.checks:
            if check.needed and check.outcome == outcome:
                return check.detail
    return report.summary


def check_recall(recall: Recall, root: TrustRoot) -> dict[str, str]:
    """The result of `revocations_in` for a recall. Raises Mismatch if that is empty, and as `check_block` does."""
    found = revocations_in(recall, proven_state(recall.proof, root).asset, root)
    if not found:
        raise Mismatch(f"the proof of the recall of {recall.address} shows no revocation")
    return found


def revocations_in(recall: Recall, read: Read, root: TrustRoot) -> dict[str, str]:
    """The revoked contracts among an asset and its sources, each with a text that has the reason if it is proven."""
    stated = recall.revoked
    digest = stated and revocation_digest(stated.reason, stated.at)
    found = {}
    for member in family_of(recall.address, read, root):
        if isinstance(member.record, Record) and any(member.state.revocation):
            reason = f": {stated.reason}" if stated and digest == member.state.revocation else ""
            found[f"0x{member.address.hex()}"] = f"the {_describe(member.record)} is revoked{reason}"
    return found


def family_of(address: str, read: Read, root: TrustRoot) -> list[Ancestor]:
    """An asset's contract, and then those of its ancestors. Raises Mismatch or Invalid."""
    own = bytes.fromhex(address[2:])
    record = record_at(read(own), own, root)
    return [Ancestor(own, read(own), record, None), *ancestors_of(record, root, read)]


def _check_ledger(delivery: Delivery, root: TrustRoot | None) -> None:
    ledger = ledger_name(delivery.chain.chain_id, delivery.chain.registry)
    if root is None or ledger != ledger_name(root.chain_id, f"0x{root.registry.hex()}"):
        raise Misconfigured(
            f"the delivery is from the ledger {ledger}, which you have not pinned: get the origin's trust root, and"
            " pin it with polyshare trust pin FILE, or pass it to verify, run or serve with --trust"
        )


def _with_recalls(report: DeliveryReport, delivery: Delivery, root: TrustRoot) -> DeliveryReport:
    """The report with a check for each recall. A recall of another version doesn't count against the delivered one."""
    lineage = delivery.delivered.translation.lineage if delivery.delivered else []
    own = {one.address.lower() for one in lineage}
    for recall in delivery.recalls:
        try:
            revoked = check_recall(recall, root)
        except PolyshareError as error:
            report = report.adding([_failure(CheckName.RECALL, error)])
            continue
        detail = "; ".join(revoked.values())
        if delivery.delivered is None or own & revoked.keys():
            report = report.adding([Check(CheckName.REVOCATION, Outcome.REFUTED, detail)])
            report = replace(report, revoked=report.revoked or RevokedDocument(detail, 0, True))
        else:
            report = report.adding([Check(CheckName.RECALL, Outcome.PROVEN, f"of an earlier delivery: {detail}")])
    return report


def _is_new_problem(claim: Check, model: Report) -> bool:
    return claim.outcome != Outcome.PROVEN and claim not in model.claims


def _check_parts(delivered: Delivered, root: TrustRoot) -> Iterator[Check]:
    steps: list[tuple[CheckName, Callable[[], Iterable[Check]]]] = [
        (CheckName.DOCUMENT, partial(_check_pair, delivered)),
        (CheckName.LICENCES, partial(_check_licences, delivered, root)),
        *((CheckName.SCORES, partial(_check_scores, one, delivered.translation, root)) for one in delivered.scores),
    ]
    if delivered.move is not None:
        steps.append((CheckName.ALIAS, partial(_check_move, delivered.move, delivered.model, root)))
    for name, step in steps:
        try:
            yield from step()
        except PolyshareError as error:
            yield _failure(name, error)


def _check_pair(delivered: Delivered) -> Iterable[Check]:
    model, translation = delivered.model, delivered.translation
    if model.kind not in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label) or translation.kind != Kind.TRANSLATION.label:
        raise Mismatch("a delivery has a model and a translation")
    if Record.decode(Kind.TRANSLATION, bytes.fromhex(translation.record)).parents[0].hex() != model.address[2:].lower():
        raise Mismatch("the translation was made from another model")
    for document in (model, translation):
        content = content_of(document)
        if content is None or content.total is not None or not content.files:
            raise Mismatch(f"the document of {document.id} doesn't list all its files")
    return ()


def _check_licences(delivered: Delivered, root: TrustRoot) -> Iterator[Check]:
    translation = delivered.translation
    if not delivered.licences or translation.proof is None:
        return
    family = family_of(translation.address, proven_state(translation.proof, root).asset, root)
    records = {f"0x{one.address.hex()}": one.record for one in family if isinstance(one.record, Record)}
    stated = []
    for licence in delivered.licences:
        record = records.get(licence.address.lower())
        if record is None or licence.field.name not in LICENCES or not licence.field.is_proven(record.metadata_root):
            raise Mismatch(f"{licence.address} is no source with this licence")
        stated.append(f"{licence.field.value} for the {_describe(record)}")
    yield Check(CheckName.LICENCES, Outcome.PROVEN, "; ".join(stated))


def _check_scores(scores: DeliveredScores, translation: AssetDocument, root: TrustRoot) -> Iterator[Check]:
    evaluation, *inputs = family_of(scores.address, proven_state(scores.proof, root).asset, root)
    record, result = evaluation.record, scores.result
    assert isinstance(record, Record)
    stated = _disclosed(scores.fields, record.metadata_root)
    is_of_translation = len(record.parents) > 1 and record.parents[0].hex() == translation.address[2:].lower()
    if stated.get("kind") != Kind.EVALUATION.label or not is_of_translation:
        raise Mismatch(f"{scores.address} is no evaluation of this translation")
    try:
        content, metadata, run = map(bytes.fromhex, (result.commitment, result.metadata_root, result.provenance))
    except ValueError as error:
        raise Invalid(f"the result of {scores.address} is malformed") from error
    if result_digest(COMPLETED, content, metadata, run) != evaluation.state.result:
        raise Mismatch(f"the result of {scores.address} does not match the ledger")
    measured = _disclosed(scores.measured, metadata)
    dataset = next(one for one in inputs if one.address == record.parents[1])
    name = _describe(dataset.record) if isinstance(dataset.record, Record) else dataset.name
    detail = f"on the {name}: {describe_scores(measured, stated.get(OVERLAP))}{_on_unseen_rows(measured)}"
    if evaluation.is_revoked or dataset.is_revoked:
        yield Check(CheckName.SCORES, Outcome.OPEN, f"revoked: {detail}", needed=False)
    else:
        yield Check(CheckName.SCORES, Outcome.PROVEN, detail)


def _on_unseen_rows(measured: Mapping[str, Scalar]) -> str:
    values = {metric: measured.get(UNSEEN + metric) for metric in METRICS}
    scores = [f"{metric} {value:.4f}" for metric, value in values.items() if isinstance(value, int | float)]
    return f"; on the other rows: {', '.join(scores)}" if scores else ""


def _check_move(proven: ProvenMove, model: AssetDocument, root: TrustRoot) -> Iterator[Check]:
    """Check the alias move in a delivery.

    The origin waits until the move is on the ledger. So a move that is not there is forged, unlike in a fetched folder.
    """
    yield from check_move(model, proven.move, root.signers)
    block = check_block(proven.proof, root)
    claim = check_alias(proven.move, ProvenState(proven.proof, block.header), root, block.time)
    if claim.outcome == Outcome.OPEN:
        raise Mismatch(claim.detail)
    yield claim


def _disclosed(fields: Sequence[DisclosedField], metadata_root: bytes) -> dict[str, Scalar]:
    for field in fields:
        if not field.is_proven(metadata_root):
            raise Mismatch(f"the evaluation has another value of {field.name[:100]}")
    return {field.name: field.value for field in fields}


def proven_state(proof: LedgerProof, root: TrustRoot) -> ProvenState:
    return ProvenState(proof, check_block(proof, root).header)


def _describe(record: Record) -> str:
    return f"{record.kind.noun} {UUID(bytes=record.id)}"


def _failure(name: CheckName, error: PolyshareError) -> Check:
    is_forged = isinstance(error, (Invalid, Mismatch))
    return Check(name, Outcome.REFUTED if is_forged else Outcome.OPEN, error.message)
