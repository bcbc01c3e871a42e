"""Register a file or a folder, as a dataset or as an imported model."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.files.next_version import Edited
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration import next_metadata
from polyshare.client.registration.origin import SourcedFiles
from polyshare.client.registration.request import Details, declared_files, signed, split_name, submit
from polyshare.core import api
from polyshare.core.disk import folder
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import inheritance
from polyshare.core.domain.assets import Visibility, reference_of
from polyshare.core.domain.selection import Selection


def add_dataset(
    connection: Connection,
    origin: SourcedFiles,
    details: Details,
    selection: Selection,
    progress: Progress,
    *,
    follow_links: bool = False,
    split: str | None = None,
    allow_revoked: bool = False,
) -> api.Registered:
    """See `Client.add_dataset`."""
    edited = Edited.read(origin.path)
    sources = folder.hash_sources(origin.path, progress, edited.selection(selection), links=follow_links)
    origins = edited.origins(source.path for source in sources)
    owner, short = _name(connection, "dataset", origin, edited, details)
    fetched = edited.version_of(owner, short)
    fields = _metadata(connection, fetched, origin, sources, details, progress)
    if split is not None:
        sources = folder.split(sources, split)
    fields = signed("dataset", owner, short, fields, lambda: next_metadata.root(sources), details.sign)
    sources = folder.pack(sources)
    request = api.RegisterDataset(
        organisation=owner,
        name=short,
        metadata=fields,
        visibility=details.visibility,
        files=declared_files(sources),
        based_on=fetched.id if fetched and not details.allow_stale else None,
        copy_of=origins,
        allow_revoked=allow_revoked,
    )
    registered = submit(connection, "register_dataset", "/", request, sources, progress, edited, details.unset)
    _note_privacy(connection, request, registered, progress)
    if split is None:
        edited.advance(registered, sources, partial(checked_document, connection, proven=False), progress)
    return registered


def import_model(
    connection: Connection,
    origin: SourcedFiles,
    details: Details,
    selection: Selection,
    progress: Progress,
    *,
    follow_links: bool,
    trained_on: Sequence[str],
    allow_revoked: bool,
) -> api.Registered:
    """See `Client.import_model`."""
    from polyshare.runner.translation import framework_of

    edited = Edited.read(origin.path)
    sources = folder.hash_sources(origin.path, progress, edited.selection(selection), links=follow_links)
    origins = edited.origins(source.path for source in sources)
    owner, short = _name(connection, "imported_model", origin, edited, details)
    if not selection.exclude and (framework := framework_of(origin.path)):  # otherwise the registry detects it
        origin = replace(origin, metadata={**origin.metadata, "framework": framework})
    fetched = edited.version_of(owner, short)
    fields = _metadata(connection, fetched, origin, sources, details, progress)
    fields = signed("imported_model", owner, short, fields, lambda: next_metadata.root(sources), details.sign)
    sources = folder.pack(sources)
    request = api.RegisterImportedModel(
        organisation=owner,
        name=short,
        metadata=fields,
        visibility=details.visibility,
        files=declared_files(sources),
        based_on=fetched.id if fetched and not details.allow_stale else None,
        copy_of=origins,
        trained_on=list(trained_on),
        allow_revoked=allow_revoked,
    )
    registered = submit(connection, "register_model", "/imported", request, sources, progress, edited, details.unset)
    edited.advance(registered, sources, partial(checked_document, connection, proven=False), progress)
    return registered


def _note_privacy(
    connection: Connection, request: api.RegisterDataset, registered: api.Registered, progress: Progress
) -> None:
    """Tell the user if a copy of a fetched asset under another name is private, which they may not expect."""
    if not request.copy_of or request.based_on or request.visibility:
        return
    if queries.status(connection, registered.id).visibility == Visibility.PRIVATE:
        name = reference_of(registered)
        progress.note(f"{name} is private; to share it, run polyshare visibility {name} organisation")


def _name(
    connection: Connection, kind: str, origin: SourcedFiles, edited: Edited, details: Details
) -> tuple[str | None, str | None]:
    """The organisation and the name of a registration."""
    own = details.organisation or connection.profile.organisation

    def versions(name: str) -> list[api.Listed]:
        return queries.assets(connection, organisation=own, name=name, show="origin").assets

    name: str | None
    if details.name:
        name = details.name
    elif origin.choose_name:
        name = origin.choose_name(versions)
    else:
        name = edited.name(kind, own)
    owner, short = split_name(connection, name, details.organisation)
    edited.check_complete(owner, short)
    return owner, short


def _metadata(
    connection: Connection,
    fetched: api.AssetDocument | None,
    origin: SourcedFiles,
    sources: Sequence[LocalSource],
    details: Details,
    progress: Progress,
) -> dict[str, Any]:
    """The metadata to register. By precedence: the user's fields, detected ones, inherited ones, and README.md's."""
    card = next_metadata.card_in(sources)
    if card.problem:
        progress.note(card.problem)
    inherited = next_metadata.inherited(connection, fetched, origin.path, sources) if fetched else {}
    if kept := inheritance.without(inherited, [*origin.metadata, *details.metadata, *details.unset]):
        progress.note(f"metadata kept from the fetched version (--unset removes one): {', '.join(sorted(kept))}")
    fields = inheritance.without(inheritance.merged(inherited, origin.metadata), details.unset)
    return next_metadata.with_card(inheritance.merged(fields, details.metadata), card, details.unset)
