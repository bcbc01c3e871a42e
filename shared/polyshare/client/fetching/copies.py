"""Downloads and verifies copies of a version for `load`, `serve` and `fetch --watch`, and checks them again later.

A copy is a local folder with an asset's verified files. A recall is the revocation of the asset or of one of its
sources. A hint is the registry's unproven notice of a change. A contract is an asset's address on the ledger.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching import reading
from polyshare.client.fetching.untranslated import why_untranslated
from polyshare.client.proofs import documents
from polyshare.client.proofs.ledger import proof_source, trusted
from polyshare.core.api import AssetDocument, Hint
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Kind, reference_of
from polyshare.core.domain.delivery import ONNX_FOLDER
from polyshare.core.domain.translations import without_standalone
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Invalid, Misconfigured, Mismatch, PolyshareError, Undecided
from polyshare.verify import LocalFiles, Outcome, Report, verify, verify_document
from polyshare.verify.checks import (
    CheckName,
    Rewritten,
    check_freshness,
    is_delivery,
    proven_name,
    with_accepted_log,
    with_freshness,
)
from polyshare.verify.document import DOCUMENT, files_of
from polyshare.verify.ledger import Record


@dataclass(frozen=True, slots=True)
class Revocation:
    name: str  # of the revoked asset
    reason: str = ""


class CopyRevoked(Conflict):
    """The version, or one of its sources, is revoked. `revocations` has the revoked contracts."""

    def __init__(self, message: str, revocations: Mapping[str, Revocation] = {}) -> None:
        super().__init__(message)
        self.revocations = revocations


@dataclass(frozen=True, slots=True)
class Policy:
    """What a proof must show, besides that the version is not revoked."""

    max_age: float | None = None  # of the proof's block, in seconds
    allow_revoked: bool = False  # accept revoked sources

    def __post_init__(self) -> None:
        if not isinstance(self.max_age, int | float | None):
            raise Invalid(f"max_age is a number of seconds, such as 3600, not {self.max_age!r}")

    def is_too_old(self, proven_at: int) -> bool:
        if self.max_age is None:
            return False
        return check_freshness(proven_at, self.max_age, time.time()).outcome != Outcome.PROVEN

    def is_recall(self, copy: Copy, hint: Hint) -> bool:
        """Whether the hint, if it is true, reports a revocation that forbids using this copy."""
        if hint.contract != copy.document.address:
            return False
        revoked = {address.lower() for address in hint.revoked_contracts}
        if hint.revoked or revoked & {copy.document.address.lower(), copy.contract.lower()}:
            return True
        return not self.allow_revoked and (hint.sources_revoked or bool(revoked))

    def refuse_revoked(self, name: str, report: Report) -> None:
        """Raises CopyRevoked if a revocation in the report forbids use, even one that is not on the ledger yet."""
        own = {}
        if report.revoked is not None and report.document is not None:
            own[report.document.address] = Revocation(name, report.revoked.reason)
        sources = dict(zip(report.revoked_contracts, map(Revocation, report.revoked_sources), strict=True))
        self.refuse(name, own, sources)

    def refuse(self, name: str, own: Mapping[str, Revocation], sources: Mapping[str, Revocation]) -> None:
        """Raises CopyRevoked if the revocations of a version (`own`) or its sources, by contract, forbid its use."""
        for revocation in own.values():
            raise CopyRevoked(
                f"{name} is revoked: {revocation.reason or 'the reason is not available'}", {**sources, **own}
            )
        if sources and not self.allow_revoked:
            names = ", ".join(source.name for source in sources.values())
            raise CopyRevoked(f"{name} was made from a revoked source, {names}: --allow-revoked accepts that", sources)


@dataclass(frozen=True, slots=True)
class Copy:
    """A folder with the verified files of an asset. `version` and `contract` of a translation are its model's."""

    folder: Path
    document: AssetDocument
    version: str  # such as acme/late@4, or the id of a model without a name
    contract: str
    proven_at: int  # the last time at which it is proven not to be revoked, in Unix seconds
    revoked_sources: tuple[str, ...] = ()  # only if the policy allows them

    @property
    def translation(self) -> str | None:
        """The asset's own contract, if it is a translation."""
        return self.document.address if self.document.kind == Kind.TRANSLATION.label else None

    def onnx(self) -> Path:
        """The path of a translation's ONNX file.

        Raises Invalid for other assets, because the platform checks the ONNX operators only of translations.
        """
        if self.translation is None:
            raise Invalid(f"{self.folder} has no ONNX translation: get it with polyshare fetch {self.version} --onnx")
        return self.folder / "model.onnx"


@dataclass(frozen=True, slots=True)
class CopiedRegistry:
    """The registry from which copies are downloaded. With `onnx`, the copy of a model has its translation's files."""

    connection: Connection
    policy: Policy
    onnx: bool
    progress: Progress
    paths: tuple[str, ...] = ()  # if only some files are wanted

    def trust_root(self) -> TrustRoot:
        """The profile's trust root. Raises Misconfigured if it has none."""
        return required(trusted(self.connection).trust_root())

    def describe(self, ref: str) -> str:
        """A key for the copies of `ref`. It differs for another ledger or other files, to keep their copies apart."""
        root = self.trust_root()
        return " ".join([ref, "onnx" if self.onnx else "files", str(root.chain_id), root.registry.hex(), *self.paths])

    def check(self, ref: str) -> AssetDocument:
        """The proven document of a reference. Raises CopyRevoked, or as `documents.check` does."""
        document, report = documents.check(self.connection, ref, proven=True, max_age=self.policy.max_age)
        name = identify(document)[0]
        self.policy.refuse_revoked(name, report)
        for check in report.checks:
            lacks_signer = check.is_named(CheckName.SIGNATURE) and check.needed and check.outcome != Outcome.PROVEN
            if lacks_signer:  # a translation has no signature of its own
                raise Undecided(f"{name} is not verified: {check.detail}")
        return document

    def wanted(self, ref: str, known: Copy | None) -> AssetDocument:
        """The proven document of the asset to copy for a reference. Raises as `check` and `translation` do."""
        document = self.check(ref)
        if not self.onnx:
            return document
        if known is not None and known.contract.lower() == document.address.lower():
            is_unchanged = queries.status(self.connection, document.id).translation == known.document.id
            if is_unchanged:  # this spares two proofs
                return known.document
        return self.translation(document)

    def proven_again(self, copy: Copy, hint: Hint | None = None) -> Copy:
        """Get a new proof, and return the copy with that proof's time. Returns the same object if there is no proof.

        It needs only the ledger, so a recall also reaches a copy whose asset is erased, or no longer shared.
        Raises CopyRevoked, and Rewritten if the ledger contradicts an earlier proof.
        """
        explains = hint and self.policy.is_recall(copy, hint) and (hint.revoked or hint.revoked_contracts)
        files, source = LocalFiles(copy.document, ()), proof_source(self.connection, hint if explains else None)
        report = verify_document(files, self.trust_root(), source=source, allow_revoked=self.policy.allow_revoked)
        report = with_freshness(report, self.policy.max_age)
        self.policy.refuse_revoked(copy.version, report)
        if problems := [check for check in report.checks if check.is_named(CheckName.NEWER_PROOF)]:
            self._refuse_if_stated_revoked(copy)
            if problems[0].outcome == Outcome.REFUTED:
                raise Rewritten(problems[0].detail)
            return copy
        if report.verdict != "verified" or report.time is None:
            return copy
        return replace(copy, proven_at=max(copy.proven_at, report.time))

    def download(self, document: AssetDocument, folder_of: Callable[[str], Path]) -> Copy:
        """Fetch and verify a version, into the folder for its asset's id. Raises as `verified` and `fetch` do."""
        if self.onnx:
            document = self.translation(document)
        folder = folder_of(document.id)
        only = self.paths or for_predictor(document)
        reading.fetch_asset(  # the policy decides below, with a newer proof
            self.connection, document, folder, only, part="main", force=True, progress=self.progress, allow_revoked=True
        )
        root, source = self.trust_root(), proof_source(self.connection)
        report = verify(
            folder, root, source=source, progress=self.progress, reduced=True, allow_revoked=self.policy.allow_revoked
        )
        return _copy(folder, report, self.policy)

    def translation(self, document: AssetDocument) -> AssetDocument:
        """A model's translation, or the document itself if it is one. Raises Invalid, Conflict or CopyRevoked."""
        name = identify(document)[0]
        if document.kind == Kind.DATASET.label:
            raise Invalid(why_untranslated(document, name))
        if document.kind == Kind.TRANSLATION.label:
            return document
        found = reading.translation_of(self.connection, document)
        if found is None or not queries.status(self.connection, found.id).finished:
            raise Conflict(why_untranslated(document, name))
        if found.revoked is not None:
            revocation = Revocation(f"the translation of {name}", found.revoked.reason)
            self.policy.refuse(revocation.name, {found.address: revocation}, {})
        return found

    def _refuse_if_stated_revoked(self, copy: Copy) -> None:
        """Raises CopyRevoked if the registry reports a revocation. While the ledger is down, that needs no proof."""
        stated = None
        with suppress(PolyshareError):
            stated = queries.document(self.connection, copy.document.id).revoked
        if stated is not None:
            self.policy.refuse(copy.version, {copy.document.address: Revocation(copy.version, stated.reason)}, {})


def verified(folder: Path, trust_root: TrustRoot, policy: Policy) -> Copy:
    """Verify a fetched folder, or a delivery, with the proofs in it. Raises CopyRevoked, Mismatch or Undecided.

    The copy of a delivery is its translation.
    """
    report = verify(folder, with_accepted_log(trust_root), reduced=True, allow_revoked=policy.allow_revoked)
    if not is_delivery(folder):
        return _copy(folder, report, policy)
    from polyshare.verify.checks import DeliveryReport

    assert isinstance(report, DeliveryReport)
    if report.translation is None and report.revoked is not None:
        raise CopyRevoked(f"the delivery {folder} has only a recall: {report.revoked.reason}")
    return replace(_copy(folder, replace(report, document=report.translation), policy), folder=folder / ONNX_FOLDER)


def has_proofs(folder: Path) -> bool:
    """Whether this is a fetched folder or a delivery."""
    return (folder / DOCUMENT).is_file() or is_delivery(folder)


def required(trust_root: TrustRoot | None) -> TrustRoot:
    if trust_root is None:
        raise Misconfigured("no ledger is pinned, so nothing can be verified: run polyshare trust pin")
    return trust_root


def for_predictor(document: AssetDocument) -> list[str]:
    """The paths to fetch for predictions: a translation's files without its standalone copy for devices.

    Returns an empty list, which means all files, if the asset has no such copy.
    """
    paths = [file.path for file in files_of(document)] if document.kind == Kind.TRANSLATION.label else []
    needed = without_standalone(paths)
    return needed if needed != paths else []


def _copy(folder: Path, report: Report, policy: Policy) -> Copy:
    if report.verdict == "mismatch":
        raise Mismatch(f"{folder} is not verified: {_reason(report, Outcome.REFUTED)}")
    document = report.document
    if document is None:
        problem = "is not verified" if is_delivery(folder) else "is not a fetched folder"
        raise Undecided(f"{folder} {problem}: {_reason(report, Outcome.OPEN)}")
    version, contract = identify(document)
    policy.refuse_revoked(version, report)
    if report.verdict != "verified" or report.time is None:
        raise Undecided(f"{version} is not verified: {_reason(report, Outcome.OPEN)}")
    return Copy(folder, document, version, contract, report.time, report.revoked_sources)


def _reason(report: Report, outcome: Outcome) -> str:
    return next((one.detail for one in report.checks if one.needed and one.outcome == outcome), report.summary)


def identify(document: AssetDocument) -> tuple[str, str]:
    """The name and the contract address of a checked document's version. For a translation, returns its model's."""
    if document.kind != Kind.TRANSLATION.label:
        return reference_of(document), document.address
    contract = "0x" + Record.decode(Kind.TRANSLATION, bytes.fromhex(document.record)).parents[0].hex()
    model = next((one for one in document.lineage if one.address.lower() == contract), None)
    if model is None or model.withheld or model.record is None:
        return document.id, contract
    kind = Kind.MODEL if model.kind == Kind.MODEL.label else Kind.IMPORTED_MODEL
    return proven_name(model, Record.decode(kind, bytes.fromhex(model.record))), contract
