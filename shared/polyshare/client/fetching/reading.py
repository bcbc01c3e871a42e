"""Read the files of assets. Each function first checks the asset's document against the ledger."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from os import PathLike
from pathlib import Path

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.files import working_copy
from polyshare.client.files.download import open_listing
from polyshare.client.files.fetch import Fetched, fetch
from polyshare.client.files.next_version import Edited
from polyshare.client.files.remote_file import File, RawFile
from polyshare.client.proofs.documents import check, checked_document
from polyshare.client.proofs.ledger import trusted
from polyshare.core import api
from polyshare.core.disk.folder import hash_sources
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Kind, reference_of
from polyshare.core.domain.changes import Changes
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.recall import FETCH_ANYWAY, why_unusable
from polyshare.core.domain.selection import Selection
from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.verify.ledger import Record


def fetch_asset(
    connection: Connection,
    ref: str | api.AssetDocument,
    folder: Path,
    paths: Sequence[str],
    *,
    part: str,
    force: bool,
    progress: Progress,
    allow_revoked: bool,
    max_age: float | None = None,
) -> Fetched:
    """Download an asset's files into a folder.

    Unless `allow_revoked`, raises Conflict if the asset or a source is revoked before the files are in place.
    """
    document, report = check(connection, ref, proven=False, max_age=max_age)  # `verify` reports what is unproven
    name = reference_of(document)
    is_recalled = document.is_recalled() or report.revoked_sources  # the lineage can end at an unreadable source
    if is_recalled and not allow_revoked:
        working_copy.renew_proof(folder, document)
        raise Conflict(why_unusable(name, document.revoked.reason if document.revoked else None, FETCH_ANYWAY))

    def check_still_usable() -> None:
        current = queries.status(connection, document.id)
        if current.revoked or current.sources_revoked:
            raise Conflict(
                f"{name} or a source was revoked during the download, so no file in {folder} was changed: "
                f"see polyshare status {name}, or {FETCH_ANYWAY}"
            )

    fetched = fetch(
        connection.endpoint,
        document,
        folder,
        paths,
        part=part,
        force=force,
        progress=progress,
        cache=connection.cache,
        trust_root=trusted(connection).trust_root(),
        renew_proof=max_age is not None,
        last_check=None if allow_revoked else check_still_usable,
    )
    return replace(fetched, revoked_sources=report.revoked_sources, document=document)


def translation_of(connection: Connection, ref: str | api.AssetDocument) -> api.AssetDocument | None:
    """A model's current translation, or None. Raises Mismatch if the registry names another model's translation."""
    model = checked_document(connection, ref)
    if model.kind == Kind.EVALUATION.label:
        raise Invalid(f"{model.id} is an evaluation, not a model: polyshare evaluations {model.id} shows its model")
    newest = queries.status(connection, model.id).translation
    if newest is None:
        return None
    document = checked_document(connection, newest)
    record = Record.decode(Kind.TRANSLATION, bytes.fromhex(document.record))
    if bytes.fromhex(model.address[2:]) != record.parents[0]:
        raise Mismatch(f"the registry's translation of {model.id} was made from another model")
    return document


def list_files(connection: Connection, ref: str | api.AssetDocument) -> FileList:
    return open_listing(connection.endpoint, checked_document(connection, ref), cache=connection.cache)


def diff(connection: Connection, old: str, new: str | PathLike[str], progress: Progress) -> Changes:
    """Compare an asset with another one, if `new` is a text, or else with a folder."""

    def digests(ref: str) -> dict[str, str]:
        listing = open_listing(connection.endpoint, checked_document(connection, ref, proven=False))
        if found := {file.path: file.sha256 for file in listing}:
            return found
        raise Conflict(f"{ref} has no files: see polyshare status {ref}")

    before = digests(old)
    if isinstance(new, str):
        return Changes.between(before, digests(new))
    selection = Edited.read(Path(new)).selection(Selection())
    sources = hash_sources(Path(new), progress, selection, links=True)
    return Changes.between(before, {source.path: source.hashed.digest.sha256.hex() for source in sources})


def open_file(
    connection: Connection, ref: str | api.AssetDocument, path: str | ListedFile, *, allow_revoked: bool
) -> File:
    """Open a file of an asset. Raises Invalid if there is none at this path."""
    if isinstance(ref, api.AssetDocument) and not isinstance(path, str):
        document = ref  # `list_files` has checked it
    else:
        document = checked_document(connection, ref)
    if not allow_revoked:
        document.refuse_revoked(reference_of(document))
    listing = open_listing(connection.endpoint, document) if isinstance(path, str) else [path]
    found = next((file for file in listing if path in (file, file.path)), None)
    if found is None:
        raise Invalid(f"{document.id} has no file {path!r}: polyshare show {document.id} --files lists them")
    return File(RawFile(connection.endpoint, document.id, found, allow_revoked=allow_revoked), 1 << 20)
