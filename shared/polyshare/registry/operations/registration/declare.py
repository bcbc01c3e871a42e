"""Declarations: the first step of a registration, see `operations.registration.register`.

A repeated declaration with the same idempotency key continues the first one.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import MAX_INLINE_BYTES, MAX_INLINE_FILES, File, Registered, Registration, Uploading
from polyshare.core.domain.assets import Access, Action, Caller, Kind, State, Visibility, check_name
from polyshare.core.domain.delivery import OriginContracts, check_no_delivery
from polyshare.core.domain.hashing import hash_bytes
from polyshare.core.domain.inheritance import DERIVED
from polyshare.core.domain.job_request import JobRequest
from polyshare.core.domain.manifest import Manifest, commitment
from polyshare.core.domain.metadata import check_fields
from polyshare.core.domain.row_values import Reveal
from polyshare.errors import Conflict, Invalid, Mismatch, TooLarge
from polyshare.registry.catalogue.asset_transitions import NewAsset, add_asset
from polyshare.registry.catalogue.assets import Asset, OriginProofs
from polyshare.registry.catalogue.jobs import add_job
from polyshare.registry.catalogue.locks import lock, lock_asset
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import idempotency, parents
from polyshare.registry.catalogue.uploads import open_upload
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_content, find, hold_source, organisation_of
from polyshare.registry.operations.registration import copies
from polyshare.registry.operations.registration.names import admit_version
from polyshare.registry.operations.registration.register import last_version, progress
from polyshare.registry.operations.registration.reserve import redeem
from polyshare.registry.operations.registration.stale import check_not_stale
from polyshare.registry.operations.registration.visibility import with_default_readers
from polyshare.registry.operations.storage.room import check_declared, check_disk
from polyshare.registry.operations.tallies import counting_refusal
from polyshare.registry.operations.uploads.reuse import reusable
from polyshare.registry.operations.usable import check_usable

_MOST_FIELDS = 240  # of a request; the registry adds up to 10, and seals at most 256


@dataclass(frozen=True, slots=True)
class Declaration:
    """A registration request whose parents and environment are resolved."""

    kind: Kind
    registration: Registration
    manifest: Manifest  # files to upload: the content, or the training source
    parents: Sequence[tuple[str, str]] = ()  # (asset id, role)
    request: JobRequest | None = None
    job: Action | None = None
    fields: Mapping[str, Any] = field(default_factory=dict)  # further metadata
    once: str | None = None  # idempotency key shared by all callers
    reserved: str | None = None  # reserved id
    supersedes: str | None = None  # id of the only version that it may follow; empty: it must be the first
    based_on: str | None = None  # id of the version whose files were edited
    copy_of: Sequence[str] = ()  # ids of the assets, of any name, from which the files come
    inline: Mapping[str, bytes] = field(default_factory=dict)  # path → bytes of the files in the request
    stored: Mapping[str, str] = field(default_factory=dict)  # path → blob key of checked files that were sent before
    admit: Callable[[sa.Connection], None] | None = None  # replaces the check of the caller's role in the organisation
    like: Asset | None = None  # the model whose visibility it may keep
    reveal: Sequence[Reveal] = ()  # the confirmed kinds of row values
    allow_revoked: bool = False  # accept revoked files, and those of a recalled model
    retrained_for: str | None = None  # the alias whose rule registers this model
    origin: tuple[OriginContracts, OriginProofs] | None = None  # of an asset from a delivery


def manifest_of(listed: Sequence[File]) -> Manifest:
    """The manifest of a file list. Raises Invalid or Mismatch naming the path."""
    return Manifest.from_json(
        [{name: getattr(file, name) for name in ("path", "size", "digest", "parts")} for file in listed]
    )


def inline_files(listed: Sequence[File]) -> dict[str, bytes]:
    """Path → bytes of the files in a request. Raises TooLarge, or Mismatch naming the path."""
    found = {file.path: file.data for file in listed if file.data is not None}
    if len(found) > MAX_INLINE_FILES or sum(map(len, found.values())) > MAX_INLINE_BYTES:
        limit = f"{MAX_INLINE_FILES} files of {MAX_INLINE_BYTES} bytes together"
        raise TooLarge(f"a request can contain at most {limit}: leave out `data` and upload the files")
    for file in listed:
        if file.path in found and str(hash_bytes(found[file.path]).digest) != file.digest:
            raise Mismatch(f"the data of {file.path!r} does not match its digest {file.digest}")
    return found


def declare(ports: Ports, caller: Caller, declaration: Declaration, key: str | None) -> Registered | Uploading:
    """Start a registration, or continue the one with the same idempotency key.

    Raises Invalid, Forbidden, and Conflict if the key was used for a different request.
    """
    registration = declaration.registration
    organisation = registration.organisation
    is_for_partners = declaration.kind == Kind.TRANSLATION or declaration.admit is not None
    if organisation is None or not is_for_partners:
        organisation = organisation_of(caller, organisation)
    name = _name_of(registration.name, organisation)
    check_metadata(registration.metadata)
    now = ports.clock.now()
    subject, key = ("", declaration.once) if declaration.once else (caller.subject, key)
    asset = declaration.reserved or ports.new_id()
    values: NewAsset = {
        "id": asset,
        "kind": declaration.kind,
        "organisation": organisation,
        "owner": caller.subject,
        "name": name,
        "visibility": registration.visibility or Visibility.ORGANISATION,
        "created": now,
        "fields": {**registration.metadata, **declaration.fields},
        "request": declaration.request,
        "supersedes": declaration.supersedes,
        "revealed": declaration.reveal or None,
        "retrained_for": declaration.retrained_for,
    }
    if declaration.origin:
        values["origin_contracts"], values["origin_proofs"] = declaration.origin
    request = _fingerprint(declaration, organisation)
    # It needs no flush, because nothing is acknowledged yet.
    with counting_refusal(ports), ports.catalogue.transaction(flushed=False) as connection:
        entry = {"subject": subject, "key": key, "request": request, "asset": asset, "at": now}
        earlier = _claim_key(connection, entry) if key else None
        absent = None if earlier else _begin(connection, ports, caller, declaration, values)
    return progress(ports, earlier or asset, absent, declaration.inline)


def check_declaration(ports: Ports, caller: Caller, declaration: Declaration) -> Visibility:
    """Raises as `declare` does for the organisation, the name and the metadata. Returns the name's visibility."""
    registration = declaration.registration
    organisation = organisation_of(caller, registration.organisation)
    name = _name_of(registration.name, organisation)
    check_metadata(registration.metadata)
    if name is None:
        return registration.visibility or Visibility.ORGANISATION
    with ports.catalogue.reading() as connection:
        wanted = registration.visibility
        return admit_version(connection, caller, organisation, name, declaration.kind, wanted, ports.clock.now())


def _begin(
    connection: sa.Connection, ports: Ports, caller: Caller, declaration: Declaration, values: NewAsset
) -> list[str]:
    """Store a declaration; returns the paths to upload."""
    asset, organisation, now = values["id"], values["organisation"], values["created"]
    if declaration.kind == Kind.IMPORTED_MODEL:
        check_no_delivery(entry.path for entry in declaration.manifest.entries)
    if declaration.admit:
        declaration.admit(connection)
    if declaration.reserved:
        redeem(connection, declaration.reserved)
    if values["name"] is not None:
        lock(connection, f"name {organisation}/{values['name']}")
        kind, wanted = declaration.kind, declaration.registration.visibility
        values["visibility"] = admit_version(connection, caller, organisation, values["name"], kind, wanted, now)
        if declaration.based_on:
            check_not_stale(
                connection, caller, organisation, values["name"], declaration.based_on, declaration.manifest
            )
            last = last_version(connection, organisation, values["name"])
            values["supersedes"] = last.id if last else ""  # `freeze` refuses if another one comes during the upload
    if declaration.kind == Kind.TRANSLATION and (model := lock_asset(connection, declaration.parents[0][0])):
        own = declaration.registration.visibility
        values |= {"access": Access.OWN if own else Access.MODEL, "visibility": own or model.visibility}
    for position, (parent, role) in enumerate(declaration.parents):
        if role != "model":  # a translation is erased with its model, whenever it was declared
            hold_source(connection, parent)
        connection.execute(parents.insert(), {"asset": asset, "position": position, "parent": parent, "role": role})
    if not declaration.kind.is_made_by_job:
        values = _as_copy(connection, caller, declaration, values)
    if declaration.kind.noun == "model" and declaration.registration.visibility is None:
        values = with_default_readers(connection, values, declaration.like)
    if declaration.job:
        organisations = caller.read_access
        add_job(connection, ports.new_id(), asset, declaration.job, now, organisations=organisations)
    manifest = declaration.manifest
    reused = {**reusable(connection, ports, caller, organisation, manifest), **declaration.stored}
    absent = [entry for entry in manifest.entries if entry.path not in reused]
    check_disk(connection, ports, sum(entry.size for entry in absent))
    add_stage(connection, asset, State.UPLOADING, now)
    add_asset(connection, values)
    expires = ports.clock.now() + ports.settings.upload_seconds
    open_upload(connection, asset, organisation, manifest.to_json(), reused, expires)
    check_declared(connection, ports, organisation, asset, trains=declaration.job is Action.TRAIN)
    return [entry.path for entry in absent]


def _as_copy(connection: sa.Connection, caller: Caller, declaration: Declaration, values: NewAsset) -> NewAsset:
    """The columns of a dataset or an import, with what it takes over from the assets whose files it has."""
    manifest = declaration.manifest
    origins = list(filter(None, (*declaration.copy_of, declaration.based_on)))
    is_default = declaration.registration.visibility is None
    if is_default and any(copies.is_hidden_from_members(connection, origin, values) for origin in origins):
        values = values | {"visibility": Visibility.PRIVATE}
    if not declaration.allow_revoked:
        copies.check_not_revoked(connection, caller, values, manifest)
    if declaration.kind == Kind.DATASET:
        return values
    return copies.link_to_originals(
        connection, caller, values, manifest, origins, allow_revoked=declaration.allow_revoked
    )


def _claim_key(connection: sa.Connection, entry: Mapping[str, Any]) -> str | None:
    """Insert a row of `idempotency`; returns the asset of an earlier request with the same key.

    Raises Conflict if that request was different.
    """
    lock(connection, f"idempotency {entry['subject']} {entry['key']}")
    same_key = idempotency.c.subject == entry["subject"], idempotency.c.key == entry["key"]
    earlier = connection.execute(sa.select(idempotency).where(*same_key)).first()
    if earlier is None:
        connection.execute(idempotency.insert(), entry)
        return None
    if earlier.request != entry["request"]:
        raise Conflict("this Idempotency-Key was used for another request: use a new one")
    return str(earlier.asset)


def _fingerprint(declaration: Declaration, organisation: str) -> bytes:
    request = msgspec.structs.asdict(declaration.registration)
    content = {"files": None, "source": None, "manifest": declaration.manifest.content_root.hex()}
    return sha256(msgspec.json.encode({**request, **content, "kind": declaration.kind, "for": organisation})).digest()


def _name_of(name: str | None, organisation: str) -> str | None:
    if name is None:
        return None
    owner, slash, short = name.rpartition("/")
    if slash and owner != organisation:
        raise Invalid(f"name {name[:200]!r} belongs to {owner[:100]!r}, but the asset is for {organisation!r}")
    return check_name(short)


def check_metadata(fields: Mapping[str, Any]) -> None:
    """Raises Invalid for invalid metadata fields, and for those that only the registry sets."""
    if len(fields) > _MOST_FIELDS:
        raise Invalid(f"metadata has at most {_MOST_FIELDS} fields, not {len(fields)}")
    check_fields(fields)
    derived = sorted(set(fields) & set(DERIVED))
    if derived:
        raise Invalid(f"metadata fields {', '.join(derived)} are set by the registry: leave them out")


def commitment_of(asset: Asset) -> str:
    """The salted commitment to an asset's files on the ledger. Without the salt it reveals nothing about them."""
    if asset.result is not None:
        return commitment(asset.result.salt, asset.result.root).hex()
    return commitment(asset.sealed.salt, asset.sealed.content_root).hex()


def usable_parent(
    connection: sa.Connection,
    caller: Caller,
    reference: str,
    kind: Kind | None,
    now: float,
    allow_revoked: bool,
    *,
    allow_failed: bool = False,
) -> Asset:
    parent = find(connection, caller, reference, now)
    if parent.kind == Kind.EVALUATION:
        raise Invalid(f"{reference} is an evaluation, which can't be the source of another asset")
    if kind is not None and parent.kind != kind:
        raise Invalid(f"{reference} is {parent.kind.with_article}, not a {kind.noun}")
    check_content(connection, parent, reference, allow_revoked=True)
    if not allow_revoked:
        check_usable(connection, parent, reference)
    if parent.state == State.FAILED and not allow_failed:
        raise Conflict(f"{reference} failed, so it can't be used. For the cause, run polyshare status {reference}")
    return parent
