"""Implements `Client.edit`: registers a next version with other metadata. The registry reuses the stored files."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from msgspec.json import encode

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.files.download import StoredPart
from polyshare.client.files.upload import register
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration import next_metadata
from polyshare.client.registration.request import Details, signed
from polyshare.core import api
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import inheritance
from polyshare.core.domain.assets import Visibility, reference_of
from polyshare.core.domain.inheritance import Fields
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.signature import FIELD
from polyshare.errors import Conflict, Invalid
from polyshare.verify.document import files_of, manifest_of


def edit(connection: Connection, ref: str, details: Details, progress: Progress) -> api.Registered:
    """See `Client.edit`."""
    document = _editable(connection, ref)
    before = next_metadata.fields_of(document)
    fields = _edited_fields(connection, document, details.metadata, details.unset)
    if details.sign is None and encode(fields, order="sorted") == encode(inheritance.stated(before), order="sorted"):
        raise Conflict(f"{ref} already has this metadata: change a field with --meta, or remove one with --unset")
    if details.sign is None and FIELD in before:
        progress.note(f"{reference_of(document)} is signed, but the new version is not: that needs --sign")
    assert document.content is not None
    root = bytes.fromhex(document.content.root)
    common: dict[str, Any] = {
        "organisation": document.organisation,
        "name": document.name,
        "metadata": signed(document.kind, document.organisation, document.name, fields, lambda: root, details.sign),
        "files": _same_files(connection, document),
        "based_on": document.id,
    }
    if document.kind == "dataset":
        visibility = Visibility(queries.status(connection, document.id).visibility or Visibility.PRIVATE)
        dataset = api.RegisterDataset(**common, visibility=visibility)
        return register(connection.endpoint, "register_dataset", "/", dataset, (), progress)
    request = api.RegisterImportedModel(**common, visibility_like=document.id)
    return register(connection.endpoint, "register_model", "/imported", request, (), progress)


def _editable(connection: Connection, ref: str) -> api.AssetDocument:
    """The checked document. Raises Invalid or Conflict if a next version with its files would mislead."""
    document = checked_document(connection, ref)
    if document.kind not in ("dataset", "imported_model"):
        raise Invalid(
            f"{ref} was made by a job, so its metadata can't be edited. "
            f"To train a model again with other metadata, run polyshare model add --like {ref} --meta KEY=VALUE"
        )
    if document.delivered:
        raise Invalid(
            f"{ref} came in a delivery, and an edited version would lose its translation and its origin's proofs"
        )
    if document.name is None:
        raise Invalid(f"{ref} has no name, so it has no next version: fetch it, and register the folder with --name")
    document.refuse_revoked(ref)
    newest = queries.document(connection, f"{document.organisation}/{document.name}")
    if newest.id != document.id:
        raise Conflict(f"an edit of {ref} would undo later versions: edit {reference_of(newest)}")
    return document


def _edited_fields(
    connection: Connection, document: api.AssetDocument, changes: Fields, unset: Collection[str]
) -> dict[str, Scalar]:
    """The metadata after the changes and removals. Raises Invalid for a field that can't be removed."""
    before = inheritance.stated(next_metadata.fields_of(document))
    if unknown := [name for name in unset if inheritance.without(before, [name]) == before]:
        known = ", ".join(sorted(before)) or "none"
        raise Invalid(f"{reference_of(document)} has no field {unknown[0]!r} to remove; its fields: {known}")
    fields = inheritance.merged(inheritance.without(before, unset), changes)
    return next_metadata.with_card(fields, next_metadata.card_of(connection, document), unset) if unset else fields


def _same_files(connection: Connection, document: api.AssetDocument) -> list[api.File]:
    """The stored objects of an asset, as a registration declares them."""
    objects = list(FileList.of(manifest_of(files_of(document))))
    batches = StoredPart(connection.endpoint, document.id).signed(one for one in objects if one.parts_root)
    parts = {one.path: signed.parts for batch in batches for one, signed in batch}
    return [
        api.File(path=one.path, size=one.size, digest=str(one.digest), parts=parts.get(one.path, [])) for one in objects
    ]
