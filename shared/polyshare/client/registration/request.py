"""The parts that all registrations share: name, signature, declared files, and the upload."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any

from polyshare.client.auth.signing import sign, signer
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.plain_values import plain_values
from polyshare.client.files import upload
from polyshare.client.files.next_version import Edited
from polyshare.client.registration.next_metadata import note_losses
from polyshare.core import api
from polyshare.core.disk.folder import LocalSource, manifest_of
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.metadata import check_fields
from polyshare.core.domain.signature import FIELD, statement
from polyshare.errors import Misconfigured


@dataclass(frozen=True, slots=True)
class Details:
    """The user's description of a new asset. The docstring of `Client` explains the fields."""

    name: str | None = None
    organisation: str | None = None
    metadata: Mapping[str, Any] = field(default_factory=dict)
    visibility: Visibility | None = None
    sign: str | PathLike[str] | None = None
    unset: Sequence[str] = ()
    allow_stale: bool = False

    def __post_init__(self) -> None:
        object.__setattr__(self, "metadata", plain_values(self.metadata))
        if isinstance(self.unset, str):  # a single name
            object.__setattr__(self, "unset", [self.unset])


def split_name(connection: Connection, name: str | None, organisation: str | None) -> tuple[str | None, str | None]:
    """Split `org/name`; the default organisation is that of the profile."""
    if name is not None and "/" in name:
        owner, _, name = name.partition("/")
        if organisation not in (None, owner):
            raise Misconfigured(f"the name has organisation {owner!r}, but organisation is {organisation!r}")
        return owner, name
    return organisation or connection.profile.organisation, name


def submit(
    connection: Connection,
    function: str,
    path: str,
    request: api.Registration,
    sources: Sequence[LocalSource],
    progress: Progress,
    edited: Edited | None = None,
    unset: Sequence[str] = (),
) -> api.Registered:
    """Send a registration with its files, and note the metadata of earlier versions that it lacks."""
    previous = None
    if edited and request.name:
        previous = partial(edited.previous, connection.endpoint, request.organisation, request.name)
    registered = upload.register(connection.endpoint, function, path, request, sources, progress, previous)
    if registered.visibility_note:
        progress.note(registered.visibility_note)
    fetched = edited.document if edited else None
    note_losses(connection, registered, fetched, [*request.metadata, *unset], progress)
    return registered


def signed(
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
    fields = check_fields(metadata)
    return {**fields, FIELD: sign(Path(key), statement(kind, signer(organisation), name, fields, root()))}


def declared_files(sources: Sequence[LocalSource]) -> list[api.File]:
    """The files as a request declares them. If they are few and small, the request also carries their bytes."""
    if not sources:
        return []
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
