"""Decides which metadata a next version inherits from an earlier one, and tells the user which fields it loses.

A card is an asset's README.md, which can set metadata fields too.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.reading import open_file
from polyshare.client.files import working_copy
from polyshare.client.files.download import open_listing
from polyshare.client.proofs.documents import checked_document
from polyshare.core.api import AssetDocument, Registered
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import inheritance
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card
from polyshare.core.domain.inheritance import Fields
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import content_root
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.errors import Invalid, NotFound, PolyshareError
from polyshare.verify.document import content_of


def inherited(
    connection: Connection, fetched: AssetDocument, folder: Path, sources: Sequence[LocalSource]
) -> dict[str, Scalar]:
    """The fields that the files of a fetched folder keep when they become the next version."""
    base = _corrected(connection, fetched)
    if _root_of(base) == root(sources).hex():
        return inheritance.stated(fields_of(base))
    fields, card = inheritance.lasting(fields_of(base)), card_in(sources)
    known_files = working_copy.files(folder, fetched) if base is fetched else ()
    with suppress(PolyshareError):
        return inheritance.after_card_change(fields, card_of(connection, base, known_files), card)
    return inheritance.without(fields, card.metadata({}))  # the registry no longer has the earlier card


def with_card(fields: Fields, card: Card, unset: Collection[str]) -> dict[str, Scalar]:
    """The fields, completed from README.md. Raises Invalid if README.md sets a field that is in `unset`.

    The client adds these fields, because the registry can't add them to signed metadata.
    """
    added = card.metadata(fields)
    if returning := sorted(added.keys() - inheritance.without(added, unset).keys()):
        raise Invalid(f"README.md sets {', '.join(returning)}: remove it there, and register the folder")
    return {**fields, **added}


def note_losses(
    connection: Connection,
    registered: Registered,
    fetched: AssetDocument | None,
    handled: Collection[str],
    progress: Progress,
) -> None:
    """Tell the user which fields of the fetched or the previous version are lost: those that are not in `handled`."""
    named = {*handled, "framework"}  # the registry can detect it
    if registered.kind == "model":
        named.add("environment")

    def note(document: AssetDocument, fields: Fields) -> None:
        if lost := sorted(inheritance.without(fields, named)):
            progress.note(f"metadata of {reference_of(document)} that this version doesn't have: {', '.join(lost)}")
            named.update(lost)

    with suppress(PolyshareError):  # the registration has succeeded
        if fetched is not None:
            note(fetched, inheritance.stated(fields_of(fetched)))
        if (number := (registered.version or 0) - 1) > 0:
            previous = queries.document(connection, reference_of(replace(registered, version=number)))
            note(previous, inheritance.lasting(fields_of(previous)))


def fields_of(document: AssetDocument) -> dict[str, Scalar]:
    return Metadata.from_json(document.metadata).values()


def root(sources: Sequence[LocalSource]) -> bytes:
    """The content root of files."""
    return content_root(sorted((source.entry for source in sources), key=lambda entry: entry.path.encode()))


def card_in(sources: Sequence[LocalSource]) -> Card:
    return Card.read(next((source.read() for source in sources if source.path in CARD_NAMES), b""))


def card_of(connection: Connection, document: AssetDocument, known_files: Sequence[ListedFile] = ()) -> Card:
    """The card of a registered version; an empty one if it has none. `known_files` saves downloading their list."""
    files = known_files or open_listing(connection.endpoint, document)
    listed = next((file for file in files if file.path in CARD_NAMES), None)
    if listed is None:
        return Card("")
    with open_file(connection, document, listed, allow_revoked=True) as file:
        return Card.read(file.read(MAX_CARD_BYTES))


def _corrected(connection: Connection, fetched: AssetDocument) -> AssetDocument:
    """The newest version if it has the same files as the fetched one; otherwise the fetched version."""
    with suppress(NotFound):
        newest = queries.document(connection, f"{fetched.organisation}/{fetched.name}")
        if (newest.version or 0) > (fetched.version or 0) and _root_of(newest) == _root_of(fetched):
            return checked_document(connection, newest, proven=False)
    return fetched


def _root_of(document: AssetDocument) -> str | None:
    content = content_of(document)
    return content.root if content else None
