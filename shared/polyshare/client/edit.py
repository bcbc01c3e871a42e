"""A next version with the same files and other metadata. No file is transferred: the registry reuses them."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from polyshare import api
from polyshare.client import next_metadata
from polyshare.client.files.download import Remote
from polyshare.domain import inheritance
from polyshare.domain.inheritance import Fields
from polyshare.domain.listing import Listing
from polyshare.domain.metadata import Scalar
from polyshare.errors import Conflict, Invalid
from polyshare.verify.document import files_of, manifest_of

if TYPE_CHECKING:
    from polyshare.client.methods.reading import Reading


def editable(client: Reading, ref: str) -> api.AssetDocument:
    """The checked document. Raises Invalid or Conflict if a next version with its files would mislead."""
    document = client.checked_document(ref)
    if document.kind not in ("dataset", "imported_model"):
        raise Invalid(
            f"{ref} was made by a job, so a next version needs a job too: "
            "for a model, run polyshare model add --like with the metadata"
        )
    if document.name is None:
        raise Invalid(f"{ref} has no name, so it has no next version: fetch it, and register the folder with --name")
    document.refuse_revoked(ref, "its files can't become a new version by an edit")
    newest = client.document(f"{document.organisation}/{document.name}")
    if newest.id != document.id:
        raise Conflict(f"an edit of {ref} would undo later versions: edit {next_metadata.label(newest)}")
    return document


def edited_fields(
    client: Reading, document: api.AssetDocument, changes: Fields, unset: Collection[str]
) -> dict[str, Scalar]:
    """Raises Invalid for a field that can't be removed."""
    before = inheritance.stated(next_metadata.fields_of(document))
    if unknown := [name for name in unset if inheritance.without(before, [name]) == before]:
        known = ", ".join(sorted(before)) or "none"
        raise Invalid(f"{next_metadata.label(document)} has no field {unknown[0]!r} to remove; its fields: {known}")
    fields = inheritance.merged(inheritance.without(before, unset), changes)
    return next_metadata.with_card(fields, next_metadata.card_of(client, document), unset) if unset else fields


def same_files(client: Reading, document: api.AssetDocument) -> list[api.File]:
    """The stored objects of an asset, as a registration declares them."""
    objects = list(Listing.of(manifest_of(files_of(document))))
    batches = Remote(client._endpoint, document.id).signed(one for one in objects if one.parts_root)
    parts = {one.path: signed.parts for batch in batches for one, signed in batch}
    return [
        api.File(path=one.path, size=one.size, digest=str(one.digest), parts=parts.get(one.path, [])) for one in objects
    ]


def trained_on(document: api.AssetDocument) -> list[str]:
    """The datasets that an imported model states. Raises Conflict if the caller can't read one."""
    relatives = {relative.address: relative for relative in document.lineage}
    found = []
    for address in relatives[document.address].parents:
        dataset = relatives[address].id
        if dataset is None:
            raise Conflict(f"you can't read the dataset {address}, which the next version must state: ask its owner")
        found.append(dataset)
    return found
