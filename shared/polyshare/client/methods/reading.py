"""Documents and files, checked against the ledger."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare import api
from polyshare.client.integrations.notebook import default_progress
from polyshare.client.methods.queries import Queries
from polyshare.client.profile import Profile
from polyshare.disk.progress import Progress
from polyshare.domain.assets import Kind
from polyshare.domain.changes import Changes
from polyshare.domain.training_log import read_metrics
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound, PolyshareError, Unavailable
from polyshare.ports import Log, TrustRoot, Validators

if TYPE_CHECKING:
    from polyshare.client.files.fetch import Fetched
    from polyshare.client.files.reader import File
    from polyshare.domain.listing import Listed, Listing
    from polyshare.translation.certificate import Certificate
    from polyshare.verify import ProofSource, Report

_ANCHOR_SECONDS = 15.0  # to wait for the ledger before files are fetched without a proof
_NEW_SECONDS = 3600.0  # later, an asset that isn't on the ledger has a problem that does not pass soon


class Reading(Queries):
    """Reading checks documents and files against the pinned ledger, and raises Mismatch if they differ.

    Args:
        progress: An object with `begin(what, total)`, `advance(count)`, `end()` and `note(text)`; counts are bytes.
            Default: a progress bar in notebooks; elsewhere, notes are warnings of the logger `polyshare`.
    """

    def fetch(
        self,
        ref: str | api.AssetDocument,
        folder: str | PathLike[str],
        *,
        paths: Sequence[str] = (),
        part: str = "main",
        force: bool = False,
        progress: Progress | None = None,
    ) -> Fetched:
        """Download and verify an asset's files, and save its document as polyshare.json. The same call resumes it.

        A folder with another version of the same name is updated: only changed files are downloaded. A file is
        overwritten or removed only if the registry can supply its bytes again. Processes that fetch into one folder
        take turns.

        It also fetches a revoked asset: check `document.revoked` and `revoked_sources` of the result.

        Raises Conflict if the asset has no files yet, or the folder has another asset, or files at its paths that the
        registry can't bring back.
        Raises Invalid if one of `paths` matches nothing, and Unavailable if the disk is too full.

        Args:
            folder: The destination.
            paths: Only these files, folders or patterns, such as `*.csv`. The saved document lists no others.
            part: `main`, `source` (the training code) or `report` (the job's logs).
            force: Overwrite your files at the paths of the asset. `replaced` of the result names them.
        """
        from polyshare.client.files.fetch import fetch

        progress = progress or default_progress()
        document, report = self._check(ref, proven=False)  # `verify` says what is open
        fetched = fetch(
            self._endpoint,
            document,
            Path(folder),
            paths,
            part=part,
            force=force,
            progress=progress,
            cache=self._cache,
            trust_root=self.trusted().trust_root(),
        )
        return replace(fetched, revoked_sources=report.revoked_sources, document=document)

    def files(self, ref: str | api.AssetDocument) -> Listing:
        """An iterable of an asset's files, sorted by path. Each has `path`, `size` and `sha256`."""
        from polyshare.client.files.download import open_listing

        return open_listing(self._endpoint, self.checked_document(ref), cache=self._cache)

    def diff(self, old: str, new: str | PathLike[str], *, progress: Progress | None = None) -> Changes:
        """The paths that were `added`, `removed` and `changed` from an asset to another one, or to a folder.

        Raises Conflict if an asset has no files.

        Args:
            old: The reference of the earlier asset.
            new: A reference as text, or a folder as a `Path`. Its files are those that registering it would take.
        """
        from polyshare.client.files.download import open_listing
        from polyshare.client.files.next_version import Edited
        from polyshare.disk.folder import hash_sources
        from polyshare.domain.selection import Selection

        def digests(ref: str) -> dict[str, str]:
            listing = open_listing(self._endpoint, self.checked_document(ref, proven=False))
            if found := {file.path: file.sha256 for file in listing}:
                return found
            raise Conflict(f"{ref} has no files: see polyshare status {ref}")

        before = digests(old)
        if isinstance(new, str):
            return Changes.between(before, digests(new))
        selection = Edited.read(Path(new)).selection(Selection())
        sources = hash_sources(Path(new), progress or default_progress(), selection, links=True)
        return Changes.between(before, {source.path: source.hashed.digest.sha256.hex() for source in sources})

    def open(self, ref: str | api.AssetDocument, path: str | Listed) -> File:
        """Open a file of an asset as a seekable binary file. Parts are downloaded and verified as you read them.

        Raises Invalid if the asset has no such file.

        Args:
            path: The file's path in the asset, or an item of `files(ref)`, which saves reading the list again.
        """
        from polyshare.client.files.download import open_listing
        from polyshare.client.files.reader import File, Reader

        if isinstance(ref, api.AssetDocument) and not isinstance(path, str):
            document = ref  # `files` has checked it
        else:
            document = self.checked_document(ref)
        listing = open_listing(self._endpoint, document) if isinstance(path, str) else [path]
        found = next((file for file in listing if path in (file, file.path)), None)
        if found is None:
            raise Invalid(f"{document.id} has no file {path!r}: polyshare show {document.id} --files lists them")
        return File(Reader(self._endpoint, document.id, found), 1 << 20)

    def log(self, ref: str) -> str:
        """The log of a finished job, or the newest 16 KiB of a running one's. Very long logs lack their middle."""
        status = self.status(ref)
        if not (status.finished and status.report):
            return status.log_tail
        with tempfile.TemporaryDirectory(prefix="polyshare-log-") as folder:
            self.fetch(status.id, folder, part="report")
            return "\n".join(path.read_text("utf-8", "replace") for path in sorted(Path(folder).glob("*.log")))

    def metrics(self, ref: str) -> Sequence[dict[str, float]]:
        """The metrics that a training printed, step by step: [{"epoch": 1, "loss": 0.7}, …]. They can be NaN."""
        return tuple(read_metrics(self.log(ref)))

    def translation(self, ref: str | api.AssetDocument) -> api.AssetDocument | None:
        """The newest ONNX translation of a model. Raises Mismatch if the registry names that of another model."""
        from polyshare.ledger.record import Record

        model = self.checked_document(ref)
        newest = self.status(model.id).translation
        if newest is None:
            return None
        document = self.checked_document(newest)
        record = Record.decode(Kind.TRANSLATION, bytes.fromhex(document.record))
        if bytes.fromhex(model.address[2:]) != record.parents[0]:
            raise Mismatch(f"the registry's translation of {model.id} was made from another model")
        return document

    def certificate(self, ref: str) -> Certificate:
        """The certificate of a translation, or of a model's newest one. Raises Conflict if there is none."""
        from polyshare.translation.certificate import decode

        document = self.translation(ref) or self.checked_document(ref)
        if document.kind != "translation":  # a model can contain any file
            raise Conflict(f"{ref} has no translation: polyshare translate {ref} --wait")
        with self.open(document, "certificate.json") as file:
            return decode(file.read())

    def checked_document(self, ref: str | api.AssetDocument, *, proven: bool = True) -> api.AssetDocument:
        """An asset's document with its proof. Waits up to 15 seconds until a new asset is on the ledger.

        Args:
            proven: Raise Conflict if a ledger is pinned and the asset is not proven by then.
        """
        return self._check(ref, proven=proven)[0]

    def _check(self, ref: str | api.AssetDocument, *, proven: bool) -> tuple[api.AssetDocument, Report]:
        from polyshare.verify import LocalFiles, verify_document
        from polyshare.verify.document import content_of

        document = ref if isinstance(ref, api.AssetDocument) else self.document(ref)
        is_new = document.result is not None or document.created > time.time() - _NEW_SECONDS  # trainings take days
        end = time.monotonic() + _ANCHOR_SECONDS if is_new else 0.0
        while not _is_anchored(document) and time.monotonic() < end:
            time.sleep(0.5)
            document = self.document(document.id)
        document.proof = None  # it was not compared with what is known of the ledger
        with suppress(NotFound, Unavailable):  # nothing is proven then, but nothing refuted either
            document.proof = self._prove_asset(document.address)
        content = content_of(document)
        if content is not None and content.total is not None:
            raise Mismatch(
                f"nothing was fetched: the registry's document of {document.id} lists only some of the files"
            )
        source = self.proofs()
        known = source if source.trusted else None  # otherwise the document has the registry's newest proof
        report = verify_document(
            LocalFiles(document, ()), self.trusted().trust_root(), source=known, allow_revoked=True
        )
        for check in report.checks:
            if check.outcome == "refuted" and check.needed and check.name != "revocation":
                detail = f"the registry's document of {document.id} is wrong: {check.detail}"
                raise Mismatch(f"nothing was fetched: {detail}")
        if proven and self.profile.trust_root() is not None:
            done = {check.name for check in report.checks if check.outcome == "proven"}
            if not done.issuperset(("ledger", "result") if document.result else ("ledger",)):
                others = "content", "signature"
                why = (one.detail for one in report.checks if one.outcome == "open" and one.name not in others)
                raise Conflict(f"{document.id} is not proven yet: {next(why, 'the registry sent no proof')}")
        document.revoked = report.revoked or document.revoked  # the ledger's word, if the registry hides it
        return document, report

    def prove(self, address: str) -> api.LedgerProof:
        """Prove the current state of a contract and of its ancestors. Raises NotFound if it isn't on the ledger yet.

        Raises Mismatch if the ledger's log was rewritten, or is older than at the last call.

        Args:
            address: The contract's address, `0x…`.
        """
        from polyshare.client.trust.memory import Memory
        from polyshare.ledger.proofs.headers import Header

        pinned = self.profile.trust_root()
        finality = pinned.finality if pinned is not None else None
        since = finality.block if isinstance(finality, Validators) else 0
        memory = Memory(finality.key) if isinstance(finality, Log) else None
        query = {"pinned": since, "logged": memory.size if memory else 0}
        proof = self._endpoint.call("GET", "prove", f"/proof/{address}", api.LedgerProof, query=query)
        if memory and proof.log:
            memory.extend(proof.log, Header(proof.block.header))
        return proof

    def _prove_asset(self, address: str) -> api.LedgerProof:
        """A proof that also shows whether the trainings of the next versions failed, if the caller can read them."""
        from polyshare.verify.versions import outcome_nodes

        def result_of(version: str) -> api.RelativeResult | None:
            return next((one.result for one in self.lineage(version).assets), None)

        proof = self.prove(address)
        with suppress(PolyshareError):  # the claim `newest` stays open then
            for node in outcome_nodes(proof, bytes.fromhex(address[2:]), result_of):
                proof.nodes.append(node)
        return proof

    def verify(
        self,
        path: str | PathLike[str],
        *,
        rpc: str | None = None,
        progress: Progress | None = None,
        partial: bool = False,
        allow_revoked: bool = False,
    ) -> Report:
        """Identify local files and check the claims about them, with the registry's newest proof.

        A refuted claim raises nothing: check the report's `verdict`. Raises Invalid if `path` does not exist.

        Args:
            path: A file or folder.
            rpc: The URL of a ledger node that supplies the proof instead.
            partial: Accept missing files.
            allow_revoked: Accept revoked sources, but no revoked asset.
        """
        from polyshare.verify import node_source, verify

        root = self.trusted().trust_root()
        source = node_source(rpc, root) if rpc and root else self.proofs()
        return verify(
            Path(path),
            root,
            client=self,
            source=source,
            progress=progress or default_progress(),
            partial=partial,
            allow_revoked=allow_revoked,
        )

    def trusted(self) -> Profile:
        """The profile that verification uses. If it pins contracts of format 1, it has their successors instead."""
        from polyshare.client.trust.successor import follow

        if self._successor is None and (found := follow(self.profile, self.chain)) is not self.profile:
            self._successor = found
        return self._successor or self.profile

    def proofs(self) -> ProofSource:
        """The source of new proofs: the registry, or the profile's node if the trust root has no validators or log."""
        from polyshare.verify import ProofSource, node_source

        profile = self.trusted()
        root = profile.trust_root()
        if root is not None and root.finality is None and profile.rpc:
            return node_source(profile.rpc, root)

        def prove(document: api.AssetDocument) -> api.LedgerProof:
            try:
                proof = self._prove_asset(document.address)
            except NotFound:
                self._check_not_lost(document, root)
                raise
            with suppress(PolyshareError):  # the document may be older than attestations and revocations
                current = self.document(document.id)
                document.attestations, document.revoked = current.attestations, current.revoked or document.revoked
                revoked = {one.address for one in current.lineage if one.revoked}
                for relative in document.lineage:
                    relative.revoked |= relative.address in revoked
            return proof

        return ProofSource(prove)

    def _check_not_lost(self, document: api.AssetDocument, root: TrustRoot | None) -> None:
        """Raises Rewritten if a document has a proof from an embedded ledger that now lacks its contract."""
        from polyshare.verify.proof import Rewritten

        if root is None or not isinstance(root.finality, Log) or document.proof is None:
            return
        if document.chain.registry.lower() == f"0x{root.registry.hex()}":
            self.prove(document.chain.registry)  # raises if this is not that ledger
            raise Rewritten("the registry's ledger has lost this asset, such as by a restore: register its files again")


def _is_anchored(document: api.AssetDocument) -> bool:
    return document.anchored and (document.result is None or document.result.anchored)
