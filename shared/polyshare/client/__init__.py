"""The SDK: register, follow, fetch, verify and govern assets. Methods are named like the commands.

from polyshare import Client

client = Client()                       # uses the profile saved by polyshare up or polyshare login
digits = client.add_dataset("digits", name="digits", metadata={"licence": "CC BY 4.0"})
model = client.add_model(dataset=digits.id, image="uv:sklearn")
for status in client.follow(model.id): print(status.state)
client.fetch(model.id, "model")
"""

from __future__ import annotations

import secrets
import ssl
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from os import PathLike
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, TypeVar
from urllib.parse import urlencode

from polyshare import api
from polyshare.client.endpoint import Endpoint, segment
from polyshare.client.notebook import default_progress
from polyshare.client.profile import Profile as Profile
from polyshare.domain.assets import Kind, Reference, Visibility
from polyshare.domain.metadata import Metadata
from polyshare.domain.migrated import FORMER_ADDRESS, is_address
from polyshare.domain.training_log import read_metrics
from polyshare.domain.values import flat_parameters
from polyshare.errors import Conflict, Invalid, Misconfigured, Mismatch, NotFound, PolyshareError, Unavailable
from polyshare.ports import Log, Validators
from polyshare.settings import function_url
from polyshare.transport.connections import Connections
from polyshare.transport.progress import Progress as Progress

if TYPE_CHECKING:
    from polyshare.client.download import Fetched
    from polyshare.client.reader import File
    from polyshare.domain.listing import Listed, Listing
    from polyshare.translation.certificate import Certificate
    from polyshare.transport.folder import Source
    from polyshare.verify import ProofSource, Report

_LONG_POLL = 25.0  # seconds
_ANCHOR_SECONDS = 15.0  # to wait for the ledger before files are fetched without a proof
_NEW_SECONDS = 3600.0  # later, an asset that isn't on the ledger has a problem that does not pass soon
_T = TypeVar("_T")


class Client:
    """A client of one registry. Methods raise polyshare.errors.PolyshareError."""

    def __init__(self, profile: Profile | None = None, *, url: str | None = None, token: str = "") -> None:
        """Pass a profile, or a URL template and a token. The default is the saved profile."""
        self.profile = profile or (Profile(url, token) if url else Profile.read())
        authority = self.profile.authority or None
        self._connections = Connections(
            https_only=self.profile.url.startswith("https://"),
            tls=lambda: ssl.create_default_context(cadata=authority),
        )
        self._endpoint = Endpoint(self.profile, self._connections)
        self._successor: Profile | None = None

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        self._connections.close()

    # --- register ---------------------------------------------------------------------------------------------------

    def add_dataset(
        self,
        path: str | PathLike[str],
        *,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility = Visibility.ORGANISATION,
        split: str | None = None,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a file or a folder as a dataset. After an interruption, the same call resumes the upload.

        `path` can also be a URL that fsspec supports, such as hf://datasets/org/name or https://…#sha256=<hex>.
        `name` is a name or organisation/name. `split` sorts files into train/ and test/: a fraction such as 0.2, or
        test=GLOB. `sign` is the file of an Ed25519 SSH key: its signature shows that the registry changed nothing.
        """
        from polyshare.client import origin
        from polyshare.transport import folder

        progress = progress or default_progress()
        with origin.local(path, progress) as (found, fields):
            sources = folder.hash_sources(found, progress)
            fields = _with_card({**fields, **(metadata or {})}, sources, progress)
            if split is not None:
                sources = folder.split(sources, split)
            owner, short = self._owner(name, organisation)
            fields = _signed("dataset", owner, short, fields, lambda: _root(sources), sign)
            sources = folder.pack(sources)
            request = api.RegisterDataset(
                organisation=owner,
                name=short,
                metadata=fields,
                visibility=visibility,
                files=_files(sources),
            )
            return self._register("register_dataset", "/", request, sources, progress)

    def import_model(
        self,
        path: str | PathLike[str],
        *,
        trained_on: tuple[str, ...] = (),
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility = Visibility.ORGANISATION,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model that was trained elsewhere. It is always labelled as imported.

        Unless `metadata` has a framework, it is detected. `path` and `sign` are as for `add_dataset`.
        """
        from polyshare.client import origin
        from polyshare.translation.translators import framework_of
        from polyshare.transport import folder

        progress = progress or default_progress()
        with origin.local(path, progress) as (found, fields):
            sources = folder.hash_sources(found, progress)
            owner, short = self._owner(name, organisation)
            if framework := framework_of(found):
                fields["framework"] = framework
            fields = _with_card({**fields, **(metadata or {})}, sources, progress)
            fields = _signed("imported_model", owner, short, fields, lambda: _root(sources), sign)
            sources = folder.pack(sources)
            request = api.RegisterImportedModel(
                organisation=owner,
                name=short,
                metadata=fields,
                visibility=visibility,
                files=_files(sources),
                trained_on=list(trained_on),
            )
            return self._register("register_model", "/imported", request, sources, progress)

    def add_model(
        self,
        *,
        dataset: str | None = None,
        inputs: Mapping[str, str] | None = None,
        image: str | None = None,
        like: str | None = None,
        source: str | PathLike[str] | None = None,
        program: str | None = None,
        parameters: Mapping[str, Any] | None = None,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility = Visibility.ORGANISATION,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        cpus: int | None = None,
        gpus: int | None = None,
        gpu_type: str | None = None,
        allow_revoked: bool = False,
        translate: bool = True,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model and train it with `program` from `source`, or with the image's own trainer.

        `inputs` has datasets, and models to start from, by channel. `memory` and `disk` are in bytes. `like` is a model
        whose inputs, image, code, parameters and limits are used where none are given here; without a `name`, the new
        model is its next version. `sign` is as for `add_dataset`. A list or tuple in `parameters` becomes JSON text.

        client.add_model(like="acme/digits", parameters={"max_iter": 500})
        """
        progress = progress or default_progress()
        sources: list[Source] = []
        if source is not None:
            from polyshare.transport import folder

            sources = folder.hash_sources(Path(source), progress)
        given: dict[str, Any] = {
            "image": image,
            "source": _files(sources),
            "program": program,
            "seconds": seconds,
            "memory": memory,
            "disk": disk,
            "cpus": cpus,
            "gpus": gpus,
            "gpu_type": gpu_type,
        }
        if dataset is not None or inputs:
            given |= {"dataset": dataset, "inputs": dict(inputs or {})}
        known: dict[str, Any] = {"parameters": {}}
        source_root = None
        if like is not None:
            from polyshare.client.like import request_of

            document = self.document(like) if sign is None else self.checked_document(like)
            known = request_of(self._endpoint, document)
            source_root = document.request.request["source"] if document.request else None
            name, organisation = name or document.name, organisation or document.organisation
        known |= {field: value for field, value in given.items() if value not in (None, [])}
        if "image" not in known:
            raise Invalid("a training needs an image, such as uv:sklearn")
        owner, short = self._owner(name, organisation)
        request = api.RegisterModel(
            **{**known, "parameters": known["parameters"] | flat_parameters(parameters or {})},
            organisation=owner,
            name=short,
            metadata=dict(metadata or {}),
            visibility=visibility,
            allow_revoked=allow_revoked,
            translate=translate,
        )
        if sign is not None:
            from polyshare.client.signing import pin_training

            code = _root(sources).hex() if sources else source_root
            root = pin_training(self, request, code)
            request.metadata = _signed("model", owner, short, request.metadata, lambda: root, sign)
        return self._register("register_model", "/", request, sources, progress)

    def translate(
        self,
        model: str,
        *,
        example: str | PathLike[str] | None = None,
        opset: int | None = None,
        dtype: Literal["float32", "float64"] | None = None,
        allow_revoked: bool = False,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
    ) -> api.Registered:
        """Translate a trained model to ONNX. Returns the existing translation if there is one.

        The translation is compared on the model's own dataset, or on `example`: rows like those that the model is used
        on, as a file, a folder or a registered dataset. A file is registered for it. `dtype` is the type of
        floating-point inputs; the default is the type in which the model computes. `seconds`, `memory` and `disk`
        (bytes) replace the default limits. The translation fails if the example can't be read.
        """
        if example is not None and Path(example).exists():
            example = self.add_dataset(example).id
        reference = None if example is None else str(example)
        body = api.Translate(
            model=model,
            example=reference,
            opset=opset,
            dtype=dtype,
            allow_revoked=allow_revoked,
            seconds=seconds,
            memory=memory,
            disk=disk,
        )
        return self._endpoint.call("POST", "translate", "/", api.Registered, body, key=secrets.token_hex(16))

    def inbox_credentials(self, organisation: str | None = None) -> api.InboxCredentials:
        """Get an S3 key to upload datasets to the organisation's inbox."""
        body = api.AskInboxCredentials(organisation=organisation or self.profile.organisation)
        return self._endpoint.call("POST", "register_dataset", "/inbox", api.InboxCredentials, body)

    def web_link(self) -> str:
        """A link that opens the registry's page once, signed in as this client, within two minutes."""
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode).code
        page = function_url(self.profile.url, "page").rstrip("/")
        # Browsers send the cookies of 127.0.0.1 to every port there, also to servers of other users.
        page = page.replace("//127.0.0.1:", f"//{secrets.token_hex(8)}.localhost:")
        return f"{page}/sign-in?{urlencode({'code': code})}"

    def issuer(self) -> api.Issuer | None:
        """Where people sign in to this registry, if it has such an issuer."""
        return self._endpoint.call("GET", "page", "/invitation", api.Invitation).issuer

    def invitation(self, url: str | None = None) -> str:
        """A link for `polyshare join` that gives somebody this client's token, once and within a week.

        `url` is the registry's address for them, if it is another.
        """
        body = api.AskSignInCode(invitation=True)
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode, body).code
        pinned = self._endpoint.call("GET", "page", "/invitation", api.Invitation)
        return f"{function_url(url or self.profile.url, 'page').rstrip('/')}/#{code}.{pinned.digest}"

    # --- look -------------------------------------------------------------------------------------------------------

    def status(self, ref: str, *, wait: float = 0, since: int | None = None, patience: float = 2) -> api.Status:
        """An asset's status. `wait` waits up to 30 seconds for a change after cursor `since`."""
        query = {"wait": wait or None, "since": since}
        return self._endpoint.call("GET", "query_status", segment(ref), api.Status, query=query, patience=patience)

    def queue(self) -> api.Queue:
        """The jobs that run and that wait, for admins."""
        return self._endpoint.call("GET", "query_status", "/", api.Queue)

    def follow(self, ref: str, *, seconds: float | None = None) -> Iterator[api.Status]:
        """Yield each new status until the asset is finished. Raises Unavailable after `seconds`."""
        end = None if seconds is None else time.monotonic() + seconds
        status = self.status(ref)
        yield status
        while not status.finished:
            left = _LONG_POLL if end is None else end - time.monotonic()
            if left <= 0:
                raise Unavailable(f"{ref} is still {status.state} after {seconds:g} seconds: polyshare status {ref}")
            status = self.status(status.id, wait=min(_LONG_POLL, left), since=status.cursor, patience=60)
            yield status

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

    def document(self, ref: str) -> api.AssetDocument:
        """The document needed to check an asset against the ledger. Raises Mismatch if it is that of another asset."""
        found = self._endpoint.call("GET", "fetch_asset", segment(ref), api.AssetDocument)
        if is_address(ref):
            if ref.lower() not in (
                found.address.lower(),
                Metadata.from_json(found.metadata).values().get(FORMER_ADDRESS),
            ):
                raise Mismatch(f"the registry answered with another asset than {ref}: {found.id}")
            return found
        wanted = Reference.parse(ref)
        for field in ("id", "organisation", "name", "version"):
            if getattr(wanted, field) not in (None, getattr(found, field)):
                raise Mismatch(f"the registry answered with another asset than {ref}: {found.id}")
        return found

    def translation(self, ref: str | api.AssetDocument) -> api.AssetDocument | None:
        """The newest ONNX translation of a model. Raises Mismatch if the registry names that of another model."""
        from polyshare.ledger.record import Record

        model = self.checked_document(ref)
        newest = self.status(model.id).translation
        if newest is None:
            return None
        document = self.checked_document(newest)
        record = Record.decode(Kind.TRANSLATION, bytes.fromhex(document.record))
        if bytes.fromhex(model.address[2:]) not in record.parents:
            raise Mismatch(f"the registry's translation of {model.id} was made from another model")
        return document

    def certificate(self, ref: str) -> Certificate:
        """How closely a translation agrees with its model. `ref` is the translation, or a model with one."""
        from polyshare.translation.certificate import decode

        document = self.translation(ref) or self.checked_document(ref)
        if document.kind != "translation":  # a model can contain any file
            raise Conflict(f"{ref} has no translation: polyshare translate {ref} --wait")
        with self.open(document, "certificate.json") as file:
            return decode(file.read())

    def contract(self, ref: str) -> api.ContractState:
        """The current state of the asset's contract, as read by the server."""
        return self._endpoint.call("GET", "prove", segment(ref), api.ContractState)

    def chain(self) -> api.Chain:
        """The ledger that the server writes to, according to the server."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.Chain)

    def list(
        self,
        *,
        q: str | None = None,
        kind: str | None = None,
        organisation: str | None = None,
        name: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
        where: Sequence[str] = (),
        sort: str | None = None,
        show: Sequence[str] = (),
        sha256: str | None = None,
    ) -> api.Listing:
        """One page of the assets that the caller can read, newest first. Pass its `cursor` to get the next page.

        client.list(kind="model", where=["accuracy>0.9"], sort="accuracy") has the best models first. `sha256` is that
        of one of the asset's files.
        """
        query = {"q": q, "kind": kind, "organisation": organisation, "name": name, "cursor": cursor, "limit": limit}
        query |= {"where": ",".join(where) or None, "sort": sort, "show": ",".join(show) or None, "sha256": sha256}
        return self._endpoint.call("GET", "catalogue", "/", api.Listing, query=query)

    def lineage(self, ref: str) -> api.Lineage:
        """An asset's ancestors and children."""
        return self._endpoint.call("GET", "catalogue", segment(ref) + "/lineage", api.Lineage)

    def conformance(self, ref: str, *, cursor: str | None = None) -> api.Conformances:
        """One page of the conformance statements of a translation, or of a model's translations; newest first."""
        path = segment(ref) + "/conformance"
        return self._endpoint.call("GET", "translate", path, api.Conformances, query={"cursor": cursor})

    def by_content(self, content_root: bytes) -> api.Listing:
        """Assets with this content root that the caller can read."""
        return self._endpoint.call("GET", "catalogue", f"/content/{content_root.hex()}", api.Listing)

    # --- fetch and verify -------------------------------------------------------------------------------------------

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

        The document is first checked against the pinned ledger; raises Mismatch if that fails. `part` is main, source
        (the training code) or report. `paths` are files, folders or patterns such as *.csv, if not all files are
        wanted; the saved document then proves them without listing the others. `force` overwrites existing files.
        """
        from polyshare.client.download import fetch

        progress = progress or default_progress()
        document = self.checked_document(ref, proven=False)  # `verify` says what is open
        return fetch(self._endpoint, document, Path(folder), paths, part=part, force=force, progress=progress)

    def files(self, ref: str | api.AssetDocument) -> Listing:
        """The files of an asset, sorted by path, checked against the ledger. Each has a path, a size and a SHA-256."""
        from polyshare.client.download import open_listing

        return open_listing(self._endpoint, self.checked_document(ref))

    def open(self, ref: str | api.AssetDocument, path: str | Listed) -> File:
        """Open a file of an asset for reading. Only the parts that are read are downloaded, and each is verified.

        `path` can also be one of `files(ref)`, which saves reading the list again.

        with client.open("acme/digits@3", "train/digits.csv") as file: header = file.readline()
        """
        from polyshare.client.download import open_listing
        from polyshare.client.reader import File, Reader

        if isinstance(ref, api.AssetDocument) and not isinstance(path, str):
            document = ref  # `files` has checked it
        else:
            document = self.checked_document(ref)
        listing = open_listing(self._endpoint, document) if isinstance(path, str) else [path]
        found = next((file for file in listing if path in (file, file.path)), None)
        if found is None:
            raise Invalid(f"{document.id} has no file {path!r}: polyshare show {document.id} --files lists them")
        return File(Reader(self._endpoint, document.id, found), 1 << 20)

    def checked_document(self, ref: str | api.AssetDocument, *, proven: bool = True) -> api.AssetDocument:
        """An asset's document with its proof, checked against the pinned ledger. Raises Mismatch if it is wrong.

        Waits up to 15 seconds until a new asset is on the ledger. Raises Conflict if it is not proven then, unless
        `proven` is False or no ledger is pinned.
        """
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
            document.proof = self.prove(document.address)
        content = content_of(document)
        if content is not None and content.total is not None:
            raise Mismatch(
                f"nothing was fetched: the registry's document of {document.id} lists only some of the files"
            )
        source = self.proofs()
        known = source if source.trusted else None  # otherwise the document has the registry's newest proof
        report = verify_document(LocalFiles(document, ()), self.trusted().trust_root(), source=known)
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
        return document

    def prove(self, address: str) -> api.LedgerProof:
        """Prove the current state of a contract and of its ancestors. Raises NotFound if it isn't on the ledger yet.

        Raises Mismatch if the ledger's log no longer has what it had before, or shows an older state.
        """
        from polyshare.client.memory import Memory
        from polyshare.ledger.headers import Header

        pinned = self.profile.trust_root()
        finality = pinned.finality if pinned is not None else None
        since = finality.block if isinstance(finality, Validators) else 0
        memory = Memory(finality.key) if isinstance(finality, Log) else None
        query = {"pinned": since, "logged": memory.size if memory else 0}
        proof = self._endpoint.call("GET", "prove", f"/proof/{address}", api.LedgerProof, query=query)
        if memory and proof.log:
            memory.extend(proof.log, Header(proof.block.header).time)
        return proof

    def records(self) -> Iterator[api.Recorded]:
        """The contracts of all assets on the ledger, in any order, according to the registry."""
        page = api.Records([], "")
        while page.cursor is not None:
            page = self._endpoint.call("GET", "prove", "/records", api.Records, query={"cursor": page.cursor or None})
            yield from page.records

    def trust_root(self) -> api.TrustRootDocument:
        """What the registry says that its verifiers should trust. Compare it with a copy from another source."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.TrustRootDocument)

    def verify(self, path: str | PathLike[str], *, rpc: str | None = None, progress: Progress | None = None) -> Report:
        """Identify a file or folder and check what is claimed of it, with the newest proof that the registry has.

        `rpc` is the URL of a ledger node to ask for that proof instead.
        """
        from polyshare.verify import node_source, verify

        root = self.trusted().trust_root()
        source = node_source(rpc, root) if rpc and root else self.proofs()
        return verify(Path(path), root, client=self, source=source, progress=progress or default_progress())

    def trusted(self) -> Profile:
        """The profile that verification uses. If it pins contracts of format 1, it has their successors instead."""
        from polyshare.client.successor import follow

        if self._successor is None and (found := follow(self.profile, self.chain)) is not self.profile:
            self._successor = found
        return self._successor or self.profile

    def proofs(self) -> ProofSource:
        """The registry as a source of proofs; or the profile's node, if the trust root names nobody else to trust."""
        from polyshare.verify import ProofSource, node_source

        profile = self.trusted()
        root = profile.trust_root()
        if root is not None and root.finality is None and profile.rpc:
            return node_source(profile.rpc, root)

        def prove(document: api.AssetDocument) -> api.LedgerProof:
            proof = self.prove(document.address)
            with suppress(PolyshareError):  # the document may be older than attestations on the ledger
                document.attestations = self.document(document.id).attestations
            return proof

        return ProofSource(prove)

    # --- govern -----------------------------------------------------------------------------------------------------

    def share(self, ref: str, organisation: str, *, expires: float | None = None) -> api.Grants:
        """Let an organisation read an asset, until `expires` (Unix seconds)."""
        return self._govern(ref, "share", api.Grants, api.Share(organisation=organisation, expires=expires))

    def unshare(self, ref: str, organisation: str) -> api.Grants:
        """Revoke an organisation's grant."""
        return self._govern(ref, "unshare", api.Grants, api.Unshare(organisation=organisation))

    def set_visibility(self, ref: str, visibility: Visibility) -> api.Grants:
        """Set an asset's visibility. Grants are not affected."""
        return self._govern(ref, "visibility", api.Grants, api.SetVisibility(visibility=visibility))

    def grants(self, ref: str) -> api.Grants:
        """An asset's visibility and grants."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/grants", api.Grants)

    def aliases(self, ref: str) -> api.Aliases:
        """The history of all aliases of an asset's name, newest first."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/aliases", api.Aliases)

    def set_alias(self, ref: str, alias: str) -> api.Aliases:
        """Point `org/name@alias` at this version."""
        return self._govern(ref, "alias", api.Aliases, api.SetAlias(alias=alias))

    def remove_alias(self, ref: str) -> api.Aliases:
        """Remove an alias, `org/name@alias`."""
        return self._govern(ref, "unalias", api.Aliases, None)

    def cancel(self, ref: str) -> api.Governed:
        """Cancel an upload, a training or a translation."""
        return self._govern(ref, "cancel", api.Governed, None)

    def revoke(self, ref: str, reason: str) -> api.Governed:
        """Mark an asset on the ledger as not to be used, with a reason. This can't be undone."""
        return self._govern(ref, "revoke", api.Governed, api.Revoke(reason=reason))

    def attest(
        self,
        ref: str | api.AssetDocument,
        outcome: api.Repeated,
        machine: Mapping[str, str],
        *,
        detail: str = "",
        organisation: str | None = None,
        sign: str | PathLike[str] | None = None,
    ) -> api.Attestation:
        """State on the ledger what came of repeating a training, or of testing a translation on some hardware.

        `machine` is the class of the machine. `sign` is the file of an Ed25519 SSH key, as for `add_dataset`.
        """
        document = ref if isinstance(ref, api.AssetDocument) else self.document(ref)
        body = api.Attest(outcome=outcome, machine=dict(machine), detail=detail)
        body.organisation = organisation or self.profile.organisation
        if sign is not None:
            from polyshare.client.signing import sign as make
            from polyshare.verify.attestations import statement

            signer = _named(body.organisation)
            body.signature = make(Path(sign), statement(document.address, signer, outcome, machine, detail))
        return self._govern(document.id, "attest", api.Attestation, body)

    def conform(self, translation: str, statement: api.Statement) -> api.Conformance:
        """Attest a translation with the measured figures: the `statement` that `polyshare conform --json` prints."""
        path = segment(translation) + "/conformance"
        return self._endpoint.call("POST", "translate", path, api.Conformance, statement)

    def erase(self, ref: str, *, confirm: str) -> api.Governed:
        """Delete an asset's files and salts permanently. `confirm` repeats its UUID."""
        return self._govern(ref, "erase", api.Governed, api.Erase(confirm=confirm))

    def audit(
        self, *, organisation: str | None = None, asset: str | None = None, cursor: str | None = None
    ) -> api.AuditLog:
        """One page of the audit log, newest first."""
        query = {"organisation": organisation, "asset": asset, "cursor": cursor}
        return self._endpoint.call("GET", "govern", "/audit", api.AuditLog, query=query)

    def create_token(
        self, name: str, *, role: str = "publisher", organisation: str | None = None, seconds: float = 90 * 86_400
    ) -> api.MachineToken:
        """A token for a machine, such as a CI: a role in one organisation, for up to a year."""
        body = {"name": name, "role": role, "organisation": organisation, "seconds": seconds}
        return self._endpoint.call("POST", "govern", "/tokens", api.MachineToken, body)

    def tokens(self, organisation: str | None = None) -> api.MachineTokens:
        """The valid tokens of an organisation: all for its admins, for others their own."""
        query = {"organisation": organisation}
        return self._endpoint.call("GET", "govern", "/tokens", api.MachineTokens, query=query)

    def revoke_token(self, name: str, organisation: str | None = None) -> api.MachineTokens:
        """Revoke a token at once; returns the others."""
        query = {"organisation": organisation}
        return self._endpoint.call("POST", "govern", f"/tokens{segment(name)}/revoke", api.MachineTokens, query=query)

    # ----------------------------------------------------------------------------------------------------------------

    def _govern(self, ref: str, action: str, kind: type[_T], body: object) -> _T:
        return self._endpoint.call("POST", "govern", f"{segment(ref)}/{action}", kind, body)

    def _register(
        self, function: str, path: str, request: object, sources: Sequence[Source], progress: Progress
    ) -> api.Registered:
        from polyshare.client.upload import register

        return register(self._endpoint, function, path, request, sources, progress)

    def _owner(self, name: str | None, organisation: str | None) -> tuple[str | None, str | None]:
        """Split `org/name`; the default organisation is that of the profile."""
        if name is not None and "/" in name:
            owner, _, name = name.partition("/")
            if organisation not in (None, owner):
                raise Misconfigured(f"the name has organisation {owner!r}, but organisation is {organisation!r}")
            return owner, name
        return organisation or self.profile.organisation, name


def _with_card(metadata: Mapping[str, Any], sources: Sequence[Source], progress: Progress) -> dict[str, Any]:
    """The metadata with the fields of README.md. The registry can't add them to signed metadata."""
    from polyshare.domain.card import CARD_NAMES, Card

    card = Card.read(next((source.read() for source in sources if source.path in CARD_NAMES), b""))
    if card.problem:
        progress.note(card.problem)
    return {**metadata, **card.metadata(metadata)}


def _signed(
    kind: str,
    organisation: str | None,
    name: str | None,
    metadata: Mapping[str, Any],
    root: Callable[[], bytes],
    key: str | PathLike[str] | None,
) -> dict[str, Any]:
    """The metadata with the registrant's signature over all of it and the content's root, if there is a key."""
    if key is None:
        return dict(metadata)
    from polyshare.client.signing import sign
    from polyshare.verify.signature import FIELD, statement

    return {**metadata, FIELD: sign(Path(key), statement(kind, _named(organisation), name, metadata, root()))}


def _root(sources: Sequence[Source]) -> bytes:
    from polyshare.domain.manifest import content_root

    return content_root(sorted((source.entry for source in sources), key=lambda entry: entry.path.encode()))


def _named(organisation: str | None) -> str:
    if organisation is None:
        raise Misconfigured("to sign, name your organisation")
    return organisation


def _is_anchored(document: api.AssetDocument) -> bool:
    return document.anchored and (document.result is None or document.result.anchored)


def _files(sources: Sequence[Source]) -> list[api.File]:
    if not sources:
        return []
    from polyshare.transport.folder import manifest_of

    manifest = manifest_of(sources)
    data: dict[str, bytes] = {}
    is_small = manifest.size <= api.MAX_INLINE_BYTES and len(sources) <= api.MAX_INLINE_FILES
    if is_small and not manifest.is_packed:  # other files go to the store
        data = {source.path: source.read() for source in sources}
    return [
        api.File(
            path=e.path,
            size=e.size,
            digest=str(e.digest),
            parts=[part.hex() for part in e.parts] if len(e.parts) > 1 else [],
            data=data.get(e.path),
        )
        for e in manifest.entries
    ]
