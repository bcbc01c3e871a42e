"""Register a file or a folder, as a dataset or as an imported model."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any

from polyshare import api
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.files.next_version import Edited
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration import next_metadata
from polyshare.client.registration.request import Details, declared_files, signed, split_name, submit
from polyshare.disk import folder
from polyshare.disk.folder import Source
from polyshare.disk.progress import Progress
from polyshare.domain import inheritance
from polyshare.domain.selection import Selection
from polyshare.integrations import origins as download
from polyshare.integrations.huggingface import origin as hub


def add_dataset(
    connection: Connection,
    path: str | PathLike[str],
    details: Details,
    selection: Selection,
    progress: Progress,
    *,
    follow_links: bool = False,
    split: str | None = None,
) -> api.Registered:
    """See `Client.add_dataset`."""
    with download.local(path, progress, selection) as (found, detected):
        edited = Edited.read(found)
        sources = folder.hash_sources(found, progress, edited.selection(selection), links=follow_links)
        owner, short = _name(connection, "dataset", path, edited, details, progress)
        fields = _metadata(connection, edited.version_of(owner, short), found, sources, detected, details, progress)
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
        )
        registered = submit(connection, "register_dataset", "/", request, sources, progress, edited, details.unset)
        if split is None:
            edited.advance(registered, sources, partial(checked_document, connection, proven=False), progress)
        return registered


def import_model(
    connection: Connection,
    path: str | PathLike[str],
    details: Details,
    selection: Selection,
    progress: Progress,
    *,
    follow_links: bool,
    trained_on: Sequence[str],
    all_formats: bool,
) -> api.Registered:
    """See `Client.import_model`."""
    from polyshare.translation.translators import framework_of  # late: datasets don't need the readers of models

    with download.local(path, progress, selection, all_formats=all_formats) as (found, detected):
        edited = Edited.read(found)
        sources = folder.hash_sources(found, progress, edited.selection(selection), links=follow_links)
        owner, short = _name(connection, "imported_model", path, edited, details, progress)
        if not selection.exclude and (framework := framework_of(found)):  # otherwise the registry detects it
            detected["framework"] = framework
        fetched = edited.version_of(owner, short)
        fields = _metadata(connection, fetched, found, sources, detected, details, progress)
        if fetched and len(fetched.lineage) > 1 and not trained_on:
            progress.note(f"{next_metadata.label(fetched)} states its datasets, but this version has no --trained-on")
        fields = signed("imported_model", owner, short, fields, lambda: next_metadata.root(sources), details.sign)
        sources = folder.pack(sources)
        request = api.RegisterImportedModel(
            organisation=owner,
            name=short,
            metadata=fields,
            visibility=details.visibility,
            files=declared_files(sources),
            trained_on=list(trained_on),
        )
        registered = submit(
            connection, "register_model", "/imported", request, sources, progress, edited, details.unset
        )
        edited.advance(registered, sources, partial(checked_document, connection, proven=False), progress)
        return registered


def _name(
    connection: Connection, kind: str, path: str | PathLike[str], edited: Edited, details: Details, progress: Progress
) -> tuple[str | None, str | None]:
    """The organisation and the name of a registration."""
    own = details.organisation or connection.profile.organisation

    def versions(name: str) -> list[api.Listed]:
        return queries.assets(connection, organisation=own, name=name, show="origin").assets

    name: str | None
    if details.name:
        name = details.name
    elif hub.is_repository(path):
        name = hub.default_name(str(path), versions, progress)
    else:
        name = edited.name(kind, own)
    owner, short = split_name(connection, name, details.organisation)
    edited.check_complete(owner, short)
    return owner, short


def _metadata(
    connection: Connection,
    fetched: api.AssetDocument | None,
    path: Path,
    sources: Sequence[Source],
    detected: Mapping[str, Any],
    details: Details,
    progress: Progress,
) -> dict[str, Any]:
    """The metadata of files. Explicit fields come first, then detected ones, inherited ones and README.md."""
    card = next_metadata.card_in(sources)
    if card.problem:
        progress.note(card.problem)
    inherited = next_metadata.inherited(connection, fetched, path, sources) if fetched else {}
    if kept := inheritance.without(inherited, [*detected, *details.metadata, *details.unset]):
        progress.note(f"metadata kept from the fetched version (--unset removes one): {', '.join(sorted(kept))}")
    fields = inheritance.without(inheritance.merged(inherited, detected), details.unset)
    return next_metadata.with_card(inheritance.merged(fields, details.metadata), card, details.unset)
