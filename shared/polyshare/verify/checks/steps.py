"""The steps of a verification that need only an asset's document (polyshare.json) and a proof, and not its files.

asset.py lists all steps with their numbers, and calls `Steps`. It also runs step 1, which hashes the files, and step 6,
which checks the signatures of the proof's block.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import sha256

import rfc8785

from polyshare.core.api import AssetDocument, RevokedDocument
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.job_request import request_root
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.signature import describe_signer
from polyshare.core.domain.trust_root import AssetState, TrustRoot
from polyshare.errors import Invalid, Mismatch, PolyshareError, Unavailable
from polyshare.verify.checks.aliases import check_alias, check_move
from polyshare.verify.checks.attestations import check_attestations
from polyshare.verify.checks.lineage import Read, ancestors_of, check_lineage
from polyshare.verify.checks.proof import ProvenState
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.checks.revocation import check_revocation, check_sources, revocations
from polyshare.verify.checks.versions import check_newest
from polyshare.verify.document import check_content, content_of, manifest_of, sealed_count, signed_by
from polyshare.verify.earlier.format_1 import migration
from polyshare.verify.ledger.record import FAILED, Record, asset_address, clone_code, result_digest


@dataclass
class Steps:
    """Runs the steps in order. Each adds its checks to `checks`."""

    document: AssetDocument
    checks: list[Check]
    pinned: TrustRoot | None
    allow_revoked: bool = False
    revoked: RevokedDocument | None = None
    revoked_sources: dict[str, str] = field(default_factory=dict)  # their names by address
    _packed: Record = field(init=False)

    def check_document(self) -> bool:
        """Check the document against its record and its contract's address (steps 2 to 5). This needs no ledger.

        Returns whether the steps on the ledger can follow.
        """
        try:
            self._packed = Record.decode(_kind(self.document.kind).definition, bytes.fromhex(self.document.record))
        except (Invalid, ValueError) as error:
            self.add(CheckName.RECORD, Outcome.REFUTED, f"the document's record is malformed: {error}")
            return False
        self.guard(CheckName.CONTENT, self._content)
        self.guard(CheckName.DOCUMENT, lambda: self._claims(self._packed))
        self.guard(CheckName.RECORD, lambda: self._record(self._packed))
        # Only the platform makes the files of translations and evaluations, so no registrant's signature is expected.
        if _kind(self.document.kind) not in (Kind.TRANSLATION, Kind.EVALUATION):
            self.guard(CheckName.SIGNATURE, self._signature)
        self.guard(CheckName.ALIAS, self._move)
        return self._contract(self._packed)

    def check_ledger(self, read: Read) -> bool:
        """Check the record, the job's result, the revocations and the lineage on the ledger (steps 7 to 10).

        `read` returns the ledger's state of a contract. Returns whether the ledger has the asset.
        """
        assert self.pinned is not None
        try:
            state = read(self._address)
            if self._ledger(state):
                if self._packed.kind.is_made_by_job:
                    self.guard(CheckName.RESULT, lambda: self._result(state))
                digests = revocations(self._address, self._packed, read)
                check, self.revoked = check_revocation(self.document, digests, state.block)
                self.checks.append(check)
                ancestors = ancestors_of(self._packed, self.pinned, read, self.document.lineage)
                self.checks += check_lineage(self.document, self._packed, ancestors)
                self.checks += check_sources(ancestors, allow_revoked=self.allow_revoked)
                self.revoked_sources = {f"0x{each.address.hex()}": each.name for each in ancestors if each.is_revoked}
                return True
        except Unavailable as error:
            self.add(CheckName.LEDGER, Outcome.OPEN, error.message)
        except (Invalid, Mismatch) as error:
            self.add(CheckName.LEDGER, Outcome.REFUTED, f"the proof is malformed: {error.message}")
        return False

    def check_since(self, state: ProvenState, time: int) -> None:
        """Check for events since the registration: newer versions, repeated trainings and moves of the alias (step 11).

        `time` is the time of the proof, in Unix seconds.
        """
        self.guard(CheckName.NEWEST, lambda: self._newest(state))
        self.guard(CheckName.REPRODUCED, lambda: self._reproduced(state))
        self._alias(state, time)

    def count_revocations(self, read: Read) -> tuple[int, int]:
        """The number of revocations that a proof shows for the asset, and the number of its revoked sources."""
        assert self.pinned is not None
        own = sources = 0
        with suppress(Invalid, Mismatch):
            own = len(revocations(self._address, self._packed, read))
            sources = sum(one.is_revoked for one in ancestors_of(self._packed, self.pinned, read))
        return own, sources

    def add(self, name: CheckName, outcome: Outcome, detail: str, *, needed: bool = True) -> None:
        self.checks.append(Check(name, outcome, detail, needed))

    # Step 2: the listed files belong to the content root.
    def _content(self) -> None:
        document = self.document
        content = content_of(document)
        if content is None:
            self.add(
                CheckName.CONTENT,
                Outcome.OPEN,
                f"the {document.kind.replace('_', ' ')} has no content yet: its state is {document.state}",
            )
            return
        check_content(content)
        if content.total is not None and sealed_count(document) not in (None, content.total):
            raise Mismatch("its number of files differs from the sealed metadata")
        self.add(CheckName.CONTENT, Outcome.PROVEN, f"the files belong to content root {content.root[:16]}…")

    # Step 3: the document's fields match the metadata whose hash is in the record.
    def _claims(self, record: Record) -> None:
        document = self.document
        foreign = ("content",) if record.environment is not None else ("request", "result")
        if found := [name for name in foreign if getattr(document, name) is not None]:
            # Nothing on the ledger vouches for these, so they could bring other files with them.
            detail = f"a {record.kind.label.replace('_', ' ')} has no {' and no '.join(found)}"
            self.add(CheckName.DOCUMENT, Outcome.REFUTED, detail)
            return
        sealed = Metadata.from_json(document.metadata).values()
        shown = {
            "kind": document.kind,
            "organisation": document.organisation,
            "registrant": document.registrant,
            "name": document.name,
            "version": document.version,
        }
        wrong = [name for name, value in shown.items() if sealed.get(name) != value]
        if record.id.hex() != document.id.replace("-", ""):
            wrong.append("id")
        if document.source and not (document.request and document.request.request.get("source") == self._source_root()):
            wrong.append("source")
        if wrong:
            self.add(
                CheckName.DOCUMENT, Outcome.REFUTED, f"these fields differ from the sealed metadata: {', '.join(wrong)}"
            )
        else:
            self.add(
                CheckName.DOCUMENT,
                Outcome.PROVEN,
                "name, version, organisation and registrant match the sealed metadata",
            )

    # Step 4: the record commits to the metadata, and to the content or the job's request.
    def _record(self, record: Record) -> None:
        document = self.document
        if Metadata.from_json(document.metadata).root != record.metadata_root:
            self.add(CheckName.RECORD, Outcome.REFUTED, "the metadata does not match the record")
        elif document.request is not None:
            root = request_root(document.request.request)
            environment = str(document.request.request.get("environment", "")).rpartition(":")[2]
            if commitment(bytes.fromhex(document.request.salt), root) != record.commitment:
                self.add(CheckName.RECORD, Outcome.REFUTED, "the job's request does not match the record")
            elif environment != (record.environment or b"").hex():
                self.add(CheckName.RECORD, Outcome.REFUTED, "the job's environment does not match the record")
            else:
                detail = "the metadata and the job's inputs, environment and parameters match the record"
                self.add(CheckName.RECORD, Outcome.PROVEN, detail)
        elif document.content is not None:
            content = document.content
            if commitment(bytes.fromhex(content.salt), bytes.fromhex(content.root)) != record.commitment:
                self.add(CheckName.RECORD, Outcome.REFUTED, "the content does not match the record")
            else:
                self.add(CheckName.RECORD, Outcome.PROVEN, "content and metadata match the record")
        else:
            self.add(
                CheckName.RECORD,
                Outcome.OPEN,
                "the asset was erased: without its salt, files can't be compared with the record",
            )

    def _signature(self) -> None:
        """The registrant's signature, if there is one, or if the trust root asks for one."""
        signers = self.pinned.signers if self.pinned else {}
        key = signed_by(self.document)
        if key is None:
            if signers:
                self.add(CheckName.SIGNATURE, Outcome.OPEN, "no registrant signed it")
            return
        is_accepted, signer = describe_signer(key, signers)
        self.add(CheckName.SIGNATURE, Outcome.PROVEN if is_accepted else Outcome.OPEN, signer)

    def _move(self) -> None:
        if self.document.alias is not None:
            signers = self.pinned.signers if self.pinned else {}
            self.checks += check_move(self.document, self.document.alias.move, signers)

    # Step 5: the document's address is that of the record's contract on the pinned ledger.
    def _contract(self, record: Record) -> bool:
        document, pinned = self.document, self.pinned
        if pinned is None:
            detail = "your profile pins no ledger: pin the one you trust with polyshare trust pin"
            self.add(CheckName.CONTRACT, Outcome.OPEN, detail)
            return False
        if bytes.fromhex(document.chain.registry[2:]) != pinned.registry or document.chain.chain_id != pinned.chain_id:
            ledger = f"chain {document.chain.chain_id}, registry {document.chain.registry}"
            if migration(document):
                ledger += "; if your registry was upgraded, run polyshare trust pin FILE with its new trust root"
            self.add(
                CheckName.CONTRACT,
                Outcome.REFUTED,
                f"the asset is on a ledger that your profile does not pin: {ledger}",
            )
            return False
        try:
            address = asset_address(pinned, record.kind, record.encode())
        except Invalid as error:  # the pinned ledger has no contract for this kind of asset
            self.add(CheckName.CONTRACT, Outcome.OPEN, error.message)
            return False
        if address.hex() != document.address[2:].lower():
            detail = f"the record's contract address is 0x{address.hex()}, not {document.address}"
            self.add(CheckName.CONTRACT, Outcome.REFUTED, detail)
            return False
        self.add(CheckName.CONTRACT, Outcome.PROVEN, f"the record's contract address is {document.address}")
        return True

    # Step 7: the contract at that address has the record.
    def _ledger(self, state: AssetState) -> bool:
        assert self.pinned is not None
        record = bytes.fromhex(self.document.record)
        expected = clone_code(self.pinned.definitions[self._packed.kind], record)
        if not state.code:
            self.add(CheckName.LEDGER, Outcome.OPEN, "the asset is not on the ledger yet")
        elif state.code != expected:
            self.add(
                CheckName.LEDGER, Outcome.REFUTED, f"the contract at {self.document.address} holds a different record"
            )
        else:
            self.add(CheckName.LEDGER, Outcome.PROVEN, f"the record is on the ledger, as of block {state.block}")
        return state.code == expected

    # Step 8: the contract has the hash of the job's result.
    def _result(self, state: AssetState) -> None:
        result = self.document.result
        if result is None:
            self.add(CheckName.RESULT, Outcome.OPEN, f"the job has no result yet: its state is {self.document.state}")
            return
        if sha256(rfc8785.dumps(result.run)).hexdigest() != result.provenance:
            self.add(CheckName.RESULT, Outcome.REFUTED, "the run record does not match the result")
            return
        expected = result_digest(
            result.outcome,
            commitment(bytes.fromhex(result.content.salt), bytes.fromhex(result.content.root)),
            Metadata.from_json(result.metadata).root,
            bytes.fromhex(result.provenance),
        )
        if not any(state.result):
            self.add(CheckName.RESULT, Outcome.OPEN, "the result is not on the ledger yet")
        elif state.result != expected:
            self.add(CheckName.RESULT, Outcome.REFUTED, "the result does not match the ledger")
        elif result.outcome == FAILED:
            self.add(CheckName.RESULT, Outcome.PROVEN, "the job failed, according to the ledger")
        else:
            self.add(CheckName.RESULT, Outcome.PROVEN, "files, run record and result metadata match the ledger")

    # Step 11: events since the registration.
    def _newest(self, state: ProvenState) -> None:
        assert self.pinned is not None
        check = check_newest(self.document, state, self.pinned)
        if check.outcome != Outcome.PROVEN or self.document.version is not None:
            self.checks.append(check)

    def _reproduced(self, state: ProvenState) -> None:
        assert self.pinned is not None
        self.checks += check_attestations(self.document, state.attestations(self._address), self.pinned.signers)

    def _alias(self, state: ProvenState, time: int) -> None:
        assert self.pinned is not None
        is_forged = any(check.is_named(CheckName.ALIAS) for check in self.checks)
        if self.document.alias is not None and not is_forged:
            self.checks.append(check_alias(self.document.alias.move, state, self.pinned, time))

    @property
    def _address(self) -> bytes:
        return bytes.fromhex(self.document.address[2:])

    def _source_root(self) -> str:
        return manifest_of(self.document.source).content_root.hex()

    def guard(self, name: CheckName, step: Callable[[], None]) -> None:
        """Run a step. If a malformed document makes it raise an error, add a refuted check with this name instead."""
        try:
            step()
        except Unavailable:
            raise
        except (PolyshareError, ValueError, TypeError, AttributeError, rfc8785.CanonicalizationError) as error:
            self.add(name, Outcome.REFUTED, f"the document is malformed: {error}")


def _kind(label: str) -> Kind:
    """Raises Invalid."""
    for kind in Kind:
        if kind.label == label:
            return kind
    raise Invalid(f"unknown kind of asset: {label[:50]!r}")
