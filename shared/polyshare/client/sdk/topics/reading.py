"""The methods that download and verify assets."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.client.calls import queries
from polyshare.client.calls.endpoint import segment
from polyshare.client.fetching.untranslated import why_untranslated
from polyshare.client.files.notebook import default_progress
from polyshare.client.profile import Profile
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.api.logs import LogReader, resumed_trainings
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.training_log import read_metrics
from polyshare.errors import Conflict

if TYPE_CHECKING:
    from polyshare.client.files.fetch import Fetched
    from polyshare.client.files.remote_file import File
    from polyshare.client.serving.model import Model
    from polyshare.core.domain.changes import Changes
    from polyshare.core.domain.listing import FileList, ListedFile
    from polyshare.runner.translation import Certificate
    from polyshare.toolkit.inference import Answers
    from polyshare.verify import ProofSource, Report


class Reading(Session):
    """Reading checks documents and files against the pinned ledger, and raises Mismatch if they differ."""

    def fetch(
        self,
        ref: str | api.AssetDocument,
        folder: str | PathLike[str],
        *,
        paths: Sequence[str] = (),
        part: str = "main",
        force: bool = False,
        progress: Progress | None = None,
        max_age: float | None = None,
        allow_revoked: bool = False,
    ) -> Fetched:
        """Download and verify an asset's files, and save its document as polyshare.json. The same call resumes it.

        A folder with another version of the same name is updated: only changed files are downloaded. A file is
        overwritten or removed only if the registry can supply its bytes again. Processes that fetch into one folder
        take turns.

        Raises Conflict if the asset or a source is revoked, even if that happens during the download.
        Raises Conflict if the asset has no files yet, or the folder has another asset, or files at its paths that the
        registry can't bring back.
        Raises Invalid if one of `paths` matches nothing, and Unavailable if the disk is too full.

        Args:
            folder: The destination.
            paths: Only these files, folders or patterns, such as `*.csv`. The saved document lists no others.
            part: `main`, `source` (the training code), `report` (the job's logs, and what a training saved) or
                `work` (the rest of a training's working folder; raises Forbidden unless you can read all its inputs).
            force: Overwrite your files at the paths of the asset. `replaced` of the result names them.
            allow_revoked: Accept a recalled asset. The result has `document.revoked` and `revoked_sources`.
        """
        from polyshare.client.fetching import reading

        progress = progress or default_progress()
        return reading.fetch_asset(
            self._connection,
            ref,
            Path(folder),
            paths,
            part=part,
            force=force,
            progress=progress,
            max_age=max_age,
            allow_revoked=allow_revoked,
        )

    def files(self, ref: str | api.AssetDocument) -> FileList:
        """An iterable of an asset's files, sorted by path. Each has `path`, `size` and `sha256`."""
        from polyshare.client.fetching import reading

        return reading.list_files(self._connection, ref)

    def diff(self, old: str, new: str | PathLike[str], *, progress: Progress | None = None) -> Changes:
        """The paths that were `added`, `removed` and `changed` from an asset to another one, or to a folder.

        Raises Conflict if an asset has no files.

        Args:
            old: The reference of the earlier asset.
            new: A reference as text, or a folder as a `Path`. Its files are those that registering it would take.
        """
        from polyshare.client.fetching import reading

        return reading.diff(self._connection, old, new, progress or default_progress())

    def open(self, ref: str | api.AssetDocument, path: str | ListedFile, *, allow_revoked: bool = False) -> File:
        """Open a file of an asset as a seekable binary file. Parts are downloaded and verified as you read them.

        Raises Invalid if the asset has no such file, and Conflict if it or a source is revoked.

        Args:
            path: The file's path in the asset, or an item of `files(ref)`, which saves reading the list again.
            allow_revoked: Accept a recalled asset.
        """
        from polyshare.client.fetching import reading

        return reading.open_file(self._connection, ref, path, allow_revoked=allow_revoked)

    def log(self, ref: str) -> str:
        """A job's log, with all attempts of a training. A running translation has only the newest 16 KiB.

        Raises Forbidden for a training unless you can read all its inputs.
        """
        status = self._client.status(ref)
        document = self._client.document(status.id) if status.finished and status.report else None
        report = document.report if document else ()
        logs = sorted(file.path for file in report if file.path.endswith(".log") and "/" not in file.path)
        if document is None or not logs:
            return "".join(LogReader(self.log_piece, status.id).news(is_final=True)) or status.log_tail
        with tempfile.TemporaryDirectory(prefix="polyshare-log-") as folder:
            self.fetch(document, folder, paths=logs, part="report", allow_revoked=True)
            return "\n".join(Path(folder, path).read_text("utf-8", "replace") for path in logs)

    def reader_messages(self, ref: str) -> str:
        """How a built-in trainer or a translation read its data, and why it refused or skipped files.

        The lines have the form `topic: text`, and can quote the data. You get none unless you can read all inputs.
        """
        return queries.reader_messages(self._connection, ref)

    def log_piece(self, ref: str, start: int = 0) -> api.LogPiece:
        """At most 2 MiB of a training's log, also while it runs. They are not verified.

        Args:
            start: The position of the first byte.
        """
        return queries.log_piece(self._connection, ref, start)

    def work_files(self, ref: str) -> Sequence[api.FileDocument]:
        """The files of the part `work`, the oldest first. Raises Forbidden unless you can read all inputs."""
        return self._endpoint.call("GET", "fetch_asset", segment(ref) + "/work", api.WorkFiles).files

    def metrics(self, ref: str) -> Sequence[dict[str, float]]:
        """The metrics that a training printed, step by step: [{"epoch": 1, "loss": 0.7}, …]. They can be NaN.

        Those of the trainings that it has resumed come first, if you can read them.
        """
        trainings = resumed_trainings(self.log_piece, self._client.status(ref).id)
        return tuple(step for training in trainings for step in read_metrics(self.log(training)))

    def translation(self, ref: str | api.AssetDocument) -> api.AssetDocument | None:
        """The ONNX translation of a model: the one that an alias's requirement has pinned, or else the newest.

        Raises Mismatch if the registry names that of another model.
        """
        from polyshare.client.fetching import reading

        return reading.translation_of(self._connection, ref)

    def load(
        self,
        model: str | PathLike[str],
        *,
        provider: str = "cpu",
        options: Mapping[str, str] | None = None,
        allow_cpu: bool = False,
        threads: int | None = None,
        max_age: float | None = None,
        allow_revoked: bool = False,
    ) -> Model:
        """Fetch a model's ONNX translation, verify it, and load it in this process. Needs the extra `predict`.

        `polyshare.load` does the same with the saved profile and the cache.

        Raises Conflict if the model is revoked or has no translation, and Mismatch or Undecided if it is not verified.

        Args:
            model: A reference, or a folder from `polyshare fetch --onnx` or a delivery, which need no network.
            provider: `cpu`, `openvino`, `cuda` or `migraphx`. The installed ONNX Runtime must have it.
            options: The provider's options, such as `{"device_id": "1"}`.
            allow_cpu: Run nodes that the provider does not support on the CPU.
            threads: For one prediction. Default: one for each core.
            allow_revoked: Accept revoked sources, but no revoked model.
        """
        from polyshare.client.fetching.copies import Policy
        from polyshare.client.serving.model import load_from
        from polyshare.client.serving.runtime import RuntimeOptions

        hardware = RuntimeOptions(provider, options or {}, allow_cpu, threads)
        return load_from(self._connection, model, Policy(max_age, allow_revoked), hardware)

    def predict(self, /, model: str | PathLike[str], data: Any, **parameters: object) -> Answers:
        """Load a model and predict once. To predict several times, keep the result of `load`.

        Keyword arguments say how to read the data, such as `dates="dmy"`.

        Args:
            model: As for `load`.
            data: As for `Model.predict`.
        """
        return self.load(model).predict(data, **parameters)

    def certificate(self, ref: str) -> Certificate:
        """The certificate of a translation, or of a model's newest one. Raises Conflict if there is none."""
        from polyshare.runner.translation import decode_certificate

        document = self.translation(ref) or self.checked_document(ref)
        if document.kind != "translation":  # a model can contain any file
            raise Conflict(why_untranslated(document, ref))
        with self.open(document, "certificate.json", allow_revoked=True) as file:
            return decode_certificate(file.read())

    def checked_document(
        self, ref: str | api.AssetDocument, *, proven: bool = True, max_age: float | None = None
    ) -> api.AssetDocument:
        """An asset's document with its proof. Waits up to 15 seconds until a new asset or move is on the ledger.

        For `org/name@alias`, it proves that the alias points to this version. Raises Mismatch if the registry withholds
        a move, and Conflict if the newest move is not on the ledger by then.

        Args:
            proven: Raise Conflict if a ledger is pinned and the asset is not proven by then.
        """
        from polyshare.client.proofs import documents

        return documents.checked_document(self._connection, ref, proven=proven, max_age=max_age)

    def prove(self, address: str) -> api.LedgerProof:
        """Prove the current state of a contract and of its ancestors. Raises NotFound if it isn't on the ledger yet.

        Raises Mismatch if the ledger's log was rewritten, or is older than at the last call.

        Args:
            address: The contract's address, `0x…`.
        """
        from polyshare.client.proofs import ledger

        return ledger.prove(self._connection, address)

    def verify(
        self,
        path: str | PathLike[str],
        *,
        rpc: str | None = None,
        progress: Progress | None = None,
        partial: bool = False,
        allow_revoked: bool = False,
        max_age: float | None = None,
    ) -> Report:
        """Identify local files and check the claims about them, with the registry's newest proof.

        A refuted claim raises nothing: check the report's `verdict`. Raises Invalid if `path` does not exist.

        Args:
            path: A file or folder.
            rpc: The URL of a ledger node that supplies the proof instead.
            partial: Accept missing files.
            allow_revoked: Accept revoked sources, but no revoked asset.
            max_age: The verdict is undecided if the proof is older than this many seconds.
        """
        from polyshare.verify import node_source, verify

        root = self.trusted().trust_root()
        source = node_source(rpc, root) if rpc and root else self.proofs()
        return verify(
            Path(path),
            root,
            client=self._client,
            source=source,
            progress=progress or default_progress(),
            partial=partial,
            allow_revoked=allow_revoked,
            max_age=max_age,
        )

    def trusted(self) -> Profile:
        """The profile that verification uses. If an upgrade has replaced its contracts, it has the new ones."""
        from polyshare.client.proofs import ledger

        return ledger.trusted(self._connection)

    def proofs(self) -> ProofSource:
        """The source of new proofs: the registry, or the profile's node if the trust root has no validators or log."""
        from polyshare.client.proofs import ledger

        return ledger.proof_source(self._connection)
