"""A dataset, a model trained on it and its translation, on any ledger."""

from __future__ import annotations

import hashlib
import os
import uuid
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import rfc8785

from polyshare.core.api import (
    AssetDocument,
    Attestation,
    Chain,
    ContentDocument,
    DisclosedField,
    FileDocument,
    LedgerProof,
    Relative,
    RelativeResult,
    RequestDocument,
    ResultDocument,
    RevokedDocument,
)
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.manifest import Entry, Manifest, commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.signature import training_root
from polyshare.registry.ports import AttestationEntry, Ledger, Register, Result, RevocationEntry
from polyshare.verify import ProofSource, Report, verify
from polyshare.verify.checks.attestations import attestation_digest
from polyshare.verify.ledger.record import Record, asset_address, revocation_digest

ENVIRONMENT = "uv:sklearn@sha256:" + "ab" * 32
FILES = {"train/a.csv": b"1,2\n", "test/b.csv": b"3,4\n"}


# Adds a signature to the metadata of a dataset or a model; the second argument is the root that it covers.
Signed = Callable[[str, dict[str, Any], bytes], dict[str, Any]]


class ProvenWorld:
    """Writes assets straight to a ledger, without a registry, and makes their documents and proofs."""

    environment = ENVIRONMENT  # that job requests name
    predicate: Mapping[str, Any] = {"times": 1}  # of run records

    def __init__(self, folder: Path, ledger: Ledger, signed: Signed = lambda kind, fields, root: fields) -> None:
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.ledger: Any = ledger
        self.signed = signed
        self.relatives: list[Relative] = []
        self.dataset = self.add(Kind.DATASET, "digits", FILES)
        self.model = self.add(Kind.MODEL, "model", {"model.skops": b"weights"}, parent=self.dataset)
        self.translation = self.add(Kind.TRANSLATION, None, {"model.onnx": b"graph"}, parent=self.model)

    def fetch(self, document: AssetDocument) -> Path:
        """Write an asset's files and document to a folder, as `polyshare fetch` does."""
        folder = self.folder / document.id
        for path, data in self.files[document.id].items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_bytes(data)
        self.save(document)
        return folder

    def save(self, document: AssetDocument) -> None:
        folder = self.folder / document.id
        folder.mkdir(exist_ok=True)
        (folder / "polyshare.json").write_bytes(msgspec.json.encode(document))

    def verify(self, path: Path, *, pinned: Any = None, node: bool = True, **options: Any) -> Report:
        root = pinned or self.ledger.trust_root()
        root = replace(root, finality=root.finality or self.ledger.finality())
        return verify(path, root, source=ProofSource(lambda document: self.ask(document)) if node else None, **options)

    def ask(self, document: AssetDocument) -> LedgerProof:
        return self.ledger.prove(bytes.fromhex(document.address[2:]))

    def write(self, entries: list[Any]) -> None:
        signed = self.ledger.sign(entries, self.ledger.next_nonce())
        self.ledger.send(signed.raw)
        receipt = self.ledger.receipt(signed.hash, wait=30)
        assert receipt is not None
        assert receipt.succeeded
        assert not receipt.rejected

    def proven(self, document: AssetDocument, since: int = 0) -> AssetDocument:
        """The document with a proof, as `polyshare fetch` saves it."""
        return msgspec.structs.replace(document, proof=self.ledger.prove(bytes.fromhex(document.address[2:]), since))

    def revoke(self, document: AssetDocument, reason: str, at: int) -> None:
        self.write([RevocationEntry(uuid.UUID(document.id).bytes, revocation_digest(reason, at))])

    def attested(self, document: AssetDocument, *made: Attestation) -> AssetDocument:
        """The document with attestations, which are on the ledger."""
        self.write([AttestationEntry(uuid.UUID(document.id).bytes, attestation_digest(one)) for one in made])
        return msgspec.structs.replace(document, attestations=[*document.attestations, *made])

    def supersede(self, document: AssetDocument) -> AssetDocument:
        """Register a next version. Only its id and its address are right in the document."""
        kind = Kind(next(kind for kind in Kind if kind.label == document.kind))
        record = replace(Record.decode(kind, bytes.fromhex(document.record)), id=os.urandom(16))
        following = replace(record, supersedes=bytes.fromhex(document.address[2:]))
        self.write([Register(record.id, kind, following.encode())])
        address = "0x" + asset_address(self.ledger.trust_root(), kind, following.encode()).hex()
        return msgspec.structs.replace(document, id=str(uuid.UUID(bytes=record.id)), address=address)

    def revoked(self, document: AssetDocument, reason: str, at: int) -> AssetDocument:
        return msgspec.structs.replace(document, revoked=RevokedDocument(reason, at, True))

    files: dict[str, dict[str, bytes]]

    def add(
        self, kind: Kind, name: str | None, files: dict[str, bytes], /, parent: AssetDocument | None = None, **more: Any
    ) -> AssetDocument:
        """Register an asset. `more` are metadata of its result, if it has one."""
        self.files = getattr(self, "files", {})
        root = self.ledger.trust_root()
        asset = str(uuid.uuid4())
        self.files[asset] = files
        manifest = Manifest.of(Entry(path, digest_bytes(data)) for path, data in files.items())
        listed = [FileDocument(e.path, e.size, str(e.digest)) for e in manifest.entries]
        content = ContentDocument(salt=os.urandom(32).hex(), root=manifest.content_root.hex(), files=listed)
        request, signed_root = None, manifest.content_root
        if parent is not None and kind != Kind.IMPORTED_MODEL:
            source = parent.result.content if parent.result else parent.content
            assert source is not None
            given = commitment(bytes.fromhex(source.salt), bytes.fromhex(source.root)).hex()
            job_request = {
                "environment": self.environment,
                "inputs": {parent.kind: given},
                "parameters": {},
                "source": None,
            }
            request = RequestDocument(
                salt=os.urandom(32).hex(),
                root=hashlib.sha256(rfc8785.dumps(job_request)).hexdigest(),
                request=job_request,
            )
            signed_root = training_root(job_request)
        fields = self.signed(kind.label, {"licence": "CC0"}, signed_root) if kind != Kind.TRANSLATION else {}
        fields |= {"kind": kind.label, "organisation": "local", "registrant": "me"}
        fields |= {"environment": ENVIRONMENT} if request else more
        if name:
            fields |= {"name": name, "version": 1}
        sealed = Metadata.seal(fields, os.urandom)
        committed: Any = request or content
        record = Record(
            id=uuid.UUID(asset).bytes,
            kind=kind,
            commitment=commitment(bytes.fromhex(committed.salt), bytes.fromhex(committed.root)),
            metadata_root=sealed.root,
            parents=(bytes.fromhex(parent.address[2:]),) if parent else (),
            environment=bytes.fromhex("ab" * 32) if request else None,
            opset=18 if kind == Kind.TRANSLATION else None,
        )
        address = "0x" + asset_address(root, kind, record.encode()).hex()
        self.write([Register(record.id, kind, record.encode())])
        result = kept_result = None
        if request is not None:
            run = {"subject": [], "predicate": self.predicate}
            measured = {"agreement": "agrees", "max_absolute_difference": 0.5} if kind == Kind.TRANSLATION else {}
            result_metadata = Metadata.seal({"accuracy": 0.97, **measured, **more}, os.urandom)
            provenance = hashlib.sha256(rfc8785.dumps(run)).digest()  # type: ignore[arg-type]
            kept = commitment(bytes.fromhex(content.salt), manifest.content_root)
            self.write([Result(record.id, 1, kept, result_metadata.root, provenance)])
            kept_result = RelativeResult(1, kept.hex(), result_metadata.root.hex(), provenance.hex())
            result = ResultDocument(
                outcome=1,
                anchored=True,
                content=content,
                metadata=result_metadata.to_json(),
                provenance=provenance.hex(),
                run=run,
            )
        relative = Relative(
            address=address,
            kind=kind.label,
            id=asset,
            organisation="local",
            name=name,
            version=1 if name else None,
            named=[DisclosedField.of(sealed, one) for one in ("organisation", "name", "version") if name],
            record=record.encode().hex(),
            result=kept_result,
            parents=[parent.address] if parent else [],
            roles=["dataset"] if parent else [],
        )
        self.relatives.insert(0, relative)
        return AssetDocument(
            schema="polyshare/asset/1",
            id=asset,
            kind=kind.label,
            organisation="local",
            name=name,
            version=1 if name else None,
            state="registered" if request is None else "trained",
            created=0.0,
            registrant="me",
            address=address,
            anchored=True,
            chain=Chain(root.chain_id, "0x" + root.registry.hex(), {}),
            record=record.encode().hex(),
            metadata=sealed.to_json(),
            content=None if request else content,
            request=request,
            result=result,
            source=[],
            report=[],
            lineage=list(self.relatives),
            revoked=None,
            erased=False,
        )


def attestation(organisation: str, outcome: str = "MATCH", **changes: Any) -> Attestation:
    fields = {"machine": {"cpu": "x86-64-v3"}, "detail": "", "signature": "", "at": 1_700_000_000, **changes}
    made = {"organisation": organisation, "outcome": outcome, "salt": os.urandom(32).hex(), **fields}
    return msgspec.convert(made, Attestation)
