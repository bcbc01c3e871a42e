"""Commits by clients of the Hugging Face Hub: a commit registers the next version of an asset.

Files of up to 1 MiB are in the commit itself. Clients send larger ones before it: see `large_files`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import Registered, Registration, Uploading
from polyshare.core.disk import folder
from polyshare.core.disk.packs import LARGEST_FILE
from polyshare.core.domain import inheritance
from polyshare.core.domain.assets import Access, Caller, Kind, State, Visibility
from polyshare.core.domain.card import CARD_NAMES, Card
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import Manifest
from polyshare.errors import Invalid
from polyshare.registry.catalogue.assets import Asset, read_asset
from polyshare.registry.context import Ports
from polyshare.registry.huggingface.bodies import Change, Operation
from polyshare.registry.huggingface.operations.changes import StoredFile, next_files, read_operations
from polyshare.registry.huggingface.operations.large_files import sent_before
from polyshare.registry.huggingface.operations.repositories import Repository, kinds
from polyshare.registry.huggingface.operations.reservations import REGISTERED_AS, newest
from polyshare.registry.operations.registration.declare import Declaration, declare
from polyshare.registry.operations.registration.frameworks import detect
from polyshare.registry.operations.registration.lost_versions import lost_visibility
from polyshare.registry.operations.registration.names import admit_version
from polyshare.registry.operations.registration.register import acknowledge, confirm, last_version
from polyshare.registry.operations.registration.reserve import reserved_name
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.operations.uploads.lifecycle import put_inline
from polyshare.registry.ports import Bucket

_LONGEST_MESSAGE = 2000  # characters; they always fit into a metadata field


def commit(ports: Ports, caller: Caller, kind: str, name: str, body: Iterator[bytes]) -> tuple[str, list[str]]:
    """Register the next version: the newest version's files, with the changes in `body`.

    Returns the new commit id, and the paths that were left out. If nothing changed, the id is that of the newest
    version. Raises NotFound, Forbidden, Invalid, Conflict.
    """
    kinds(kind)
    left_out: list[str] = []
    with Staging(ports, caller, REGISTERED_AS[kind], name.partition("/")[0]) as staging:
        return _commit(ports, caller, kind, name, list(read_operations(body, staging, left_out))), left_out


def _commit(ports: Ports, caller: Caller, kind: str, name: str, operations: Sequence[Operation | StoredFile]) -> str:
    organisation, _, short = name.partition("/")
    last = _last_version(ports, organisation, short)
    base = newest(ports, caller, kind, name)
    reserved = reserved_name(ports, caller, organisation, short)
    visibility: Visibility | None = _visibility(ports, caller, base.asset, last, reserved)
    if visibility == Visibility.ORGANISATION and _has_default_readers(base):
        visibility = None  # like any imported model, it then never has more readers than its data
    changed = next_files(ports, base, partial(sent_before, ports, caller, name), operations)
    if not changed:
        raise Invalid(f"{name} would have no files left: an asset has at least one")
    if _has_same_files(base, changed):
        return base.commit
    sources = folder.pack(changed)
    manifest = folder.manifest_of(sources)
    metadata = _inherited(ports, base, REGISTERED_AS[kind], changed) | _message(operations)
    declaration = Declaration(
        REGISTERED_AS[kind],
        Registration(organisation=organisation, name=short, visibility=visibility, metadata=metadata),
        manifest,
        fields=_model_fields(ports, changed) if kind == "models" else {},
        copy_of=[base.asset.id] if base.files else [],
        reserved=reserved.id if reserved else None,
        supersedes=last.id if last else "",  # otherwise it could undo a concurrent commit
        stored={one.path: one.key for one in sources if isinstance(one, StoredFile) and one.key},
    )
    answer = declare(ports, caller, declaration, None)
    if isinstance(answer, Uploading):
        answer = _upload(ports, organisation, answer, manifest, sources)
    return answer.address.removeprefix("0x")


def _visibility(
    ports: Ports, caller: Caller, base: Asset, last: sa.Row[Any] | None, reserved: Asset | None
) -> Visibility:
    """Choose the new version's visibility: the narrowest that applies, because a commit never adds readers.

    As with other ways to register, a new version of a dataset is public only if the client asks for that.
    """
    organisation, name = base.organisation, str(base.name)
    with ports.catalogue.reading() as connection:
        default = admit_version(connection, caller, organisation, name, base.kind, None, ports.clock.now())
        limits = [base.visibility, lost_visibility(connection, organisation, name)]
    limits += [Visibility(one.visibility) for one in (last, reserved) if one]  # the base can be older than the last
    if default == Visibility.PRIVATE or (base.kind == Kind.DATASET and reserved is None):
        limits.append(default)
    return next(visibility for visibility in Visibility if visibility in limits)


def _has_default_readers(base: Repository) -> bool:
    """Whether the repository is a model for which nobody has chosen the readers."""
    return base.asset.kind != Kind.DATASET and (base.asset.access == Access.INPUTS or not base.files)


def _last_version(ports: Ports, organisation: str, name: str) -> sa.Row[Any] | None:
    """The highest version of a name. If its registration was interrupted, it is completed now."""
    with ports.catalogue.reading() as connection:
        last = last_version(connection, organisation, name)
    if last is not None and last.state == State.REGISTERING:
        acknowledge(ports, read_asset(last))
    return last


def _has_same_files(base: Repository, changed: Sequence[folder.LocalSource]) -> bool:
    before = {path: file.entry.digest for path, file in base.files.items()}
    return before == {one.path: one.hashed.digest for one in changed}


def _upload(
    ports: Ports, organisation: str, upload: Uploading, manifest: Manifest, sources: Sequence[folder.LocalSource]
) -> Registered:
    """Store the missing files, and complete the registration."""
    missing = set(upload.missing)
    for source in sources:
        if source.path in missing:
            put_inline(ports, organisation, upload.id, manifest, {source.path: source.read()})
    while True:
        answer = confirm(ports, upload.id)
        if isinstance(answer, Registered):
            return answer


def _inherited(ports: Ports, base: Repository, kind: Kind, changed: Sequence[folder.LocalSource]) -> dict[str, Any]:
    """The metadata that a commit keeps of the version that it changes."""
    if not base.files or base.asset.kind != kind:
        return {}
    old = next((base.read(ports, base.files[name]) for name in CARD_NAMES if _is_card(base.files.get(name))), b"")
    new = next((one.read() for one in changed if one.path in CARD_NAMES and _is_card(one)), b"")
    return inheritance.after_card_change(inheritance.lasting(base.asset.fields), Card.read(old), Card.read(new))


def _is_card(file: ListedFile | folder.LocalSource | None) -> bool:
    """Whether a README.md exists, and is small enough to be read at once."""
    return file is not None and file.size <= LARGEST_FILE


def _message(operations: Sequence[Operation | StoredFile]) -> dict[str, Any]:
    """A commit's message as metadata."""
    header = next((one.value for one in operations if isinstance(one, Operation) and one.key == "header"), Change())
    texts = {"commit_message": header.summary, "commit_description": header.description}
    return {name: text[:_LONGEST_MESSAGE] for name, text in texts.items() if text}


def _model_fields(ports: Ports, sources: Sequence[folder.LocalSource]) -> dict[str, Any]:
    by_path = {one.path: one for one in sources}

    def read(path: str, offset: int, length: int) -> bytes:
        source = by_path[path]
        if isinstance(source, StoredFile) and source.blob:
            return ports.store().get_range(Bucket.BLOBS, source.blob, offset, length)
        return source.read()[offset : offset + length]

    fields: dict[str, Any] = {"trained_by_platform": False}
    if framework := detect({one.path: one.entry.size for one in sources}, read):
        fields["framework"] = framework
    return fields
