"""Registration: declare, upload, confirm.

1. `operations.registration.declare` stores the request and the list of files to upload (state uploading).
2. `confirm` checks that all files are uploaded and freezes the record and its contract's address (registering). Packs
   of small files are read for this; if that takes long, the client repeats the request.
3. It then writes the journal and commits the registration with its events (registered, or queued if there is a job).

After a crash, `confirm` continues from the stored state; the client or `sweep` calls it again.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.api import Registered, Uploading
from polyshare.core.domain import signature
from polyshare.core.domain.assets import UNACKNOWLEDGED, Caller, Kind, State
from polyshare.core.domain.job_request import TRANSLATION_SCHEMA, request_root
from polyshare.core.domain.listing import Contents
from polyshare.core.domain.manifest import Manifest, commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.telemetry.tracing import traceparent
from polyshare.errors import Conflict, Erased, NotFound
from polyshare.registry.catalogue import outbox, search
from polyshare.registry.catalogue.asset_transitions import FrozenColumns, freeze_asset, move_asset
from polyshare.registry.catalogue.assets import Asset, find_asset, get_asset
from polyshare.registry.catalogue.files import insert_files
from polyshare.registry.catalogue.locks import lock, lock_asset
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import assets, jobs, uploads
from polyshare.registry.catalogue.uploads import close_upload
from polyshare.registry.catalogue.writes import queue_write
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.documents import links_of, registration_document
from polyshare.registry.operations.registration import definitions, received
from polyshare.registry.operations.registration.card import uploaded_card
from polyshare.registry.operations.registration.names import check_still_admitted
from polyshare.registry.operations.registration.reserve import is_reserved
from polyshare.registry.operations.registration.visibility import visibility_note
from polyshare.registry.operations.uploads.blobs import Stored
from polyshare.registry.operations.uploads.checks import check_contents, in_background
from polyshare.registry.operations.uploads.lifecycle import StillChecking, collect, missing, put_inline, sign_first
from polyshare.registry.operations.uploads.repair import repair_with
from polyshare.registry.operations.uploads.reuse import drop_damaged, drop_erased, erased_blobs
from polyshare.registry.operations.uploads.source_copies import source_copies
from polyshare.registry.operations.uploads.stored_files import StoredFiles
from polyshare.registry.operations.withholding import withhold
from polyshare.verify.ledger import Record, asset_address, read_trust_root

_CHECK_SECONDS = 20.0  # in one request
_UPLOAD = sa.select(uploads).where(uploads.c.id == sa.bindparam("asset"))


def progress(
    ports: Ports, asset: str, absent: Sequence[str] | None = None, inline: Mapping[str, bytes] = {}
) -> Registered | Uploading:
    """Confirm a registration if all its files are uploaded; otherwise list the missing files.

    `absent` are the missing paths, if already known; `inline` are the files in the request. Reused files that were
    erased in the meantime are missing again.
    """
    with ports.catalogue.reading() as connection:
        row = get_asset(connection, asset)
        if row.state not in UNACKNOWLEDGED:
            return registered(row)
        upload = connection.execute(_UPLOAD, {"asset": asset}).one()
    try:
        return _advance(ports, row, upload, absent, inline)
    except (Conflict, NotFound):
        if not drop_erased(ports, upload):
            raise
    return progress(ports, asset, None, inline)


def _advance(
    ports: Ports, row: Asset, upload: sa.Row[Any], absent: Sequence[str] | None, inline: Mapping[str, bytes]
) -> Registered | Uploading:
    asset = row.id
    stored: dict[str, str] = {}
    if row.state != State.UPLOADING:
        absent = []
    elif upload.reused and drop_damaged(ports, upload):
        return progress(ports, asset, None, inline)
    elif absent is None:
        absent = missing(ports, upload)
    if absent:
        manifest = Manifest.from_json(upload.files)
        sent = {path: inline[path] for path in absent if path in inline}
        stored = put_inline(ports, row.organisation, asset, manifest, sent)
        absent = [path for path in absent if path not in inline]
    if absent:
        urls = sign_first(ports, row.organisation, asset, manifest, absent)
        return Uploading(id=asset, missing=list(absent), urls=urls, expires=upload.expires)
    return _confirm(ports, row, upload, stored)


def uploading(connection: sa.Connection, caller: Caller, asset: str) -> Asset:
    """The caller's own registration. Raises NotFound for other callers' registrations, Forbidden without the role."""
    row = find_asset(connection, sa.select(assets).where(assets.c.id == asset, assets.c.owner == caller.subject))
    if row is None or row.organisation not in caller.organisations:
        raise NotFound(f"you have no upload {asset[:50]!r}")
    organisation_of(caller, row.organisation)
    if row.erased is not None:
        raise Erased(f"{asset} was erased")
    return row


def confirm(ports: Ports, asset: str, caller: Caller | None = None) -> Registered | Uploading:
    """Register an asset whose files are all uploaded. Idempotent.

    Returns an Uploading without missing files while the files are still being checked: then repeat the call.
    Raises Conflict naming the missing files, and NotFound if `caller` is set but does not own the asset.
    """
    with ports.catalogue.reading() as connection:
        if caller is not None:
            row = uploading(connection, caller, asset)
        else:
            row = get_asset(connection, asset)
        upload = connection.execute(_UPLOAD, {"asset": asset}).first()
    if is_reserved(row):
        raise Conflict(f"{asset} is only reserved: register its files before you confirm them")
    try:
        return _confirm(ports, row, upload)
    except (Conflict, NotFound):
        if upload is None or not drop_erased(ports, upload):
            raise
    return confirm(ports, asset, caller)  # names the files that are missing now


def _confirm(
    ports: Ports, row: Asset, upload: sa.Row[Any] | None, inline: Mapping[str, str] = {}
) -> Registered | Uploading:
    if row.state == State.UPLOADING:
        if upload is None or upload.closed:
            raise NotFound(f"the upload of {row.id} has expired: start a new one")
        unfinished = Uploading(id=row.id, missing=[], expires=upload.expires)
        try:
            stored = collect(ports, row.organisation, row.id, Manifest.from_json(upload.files), upload.reused, inline)
        except StillChecking:
            return unfinished
        contents = check_contents(ports, row.id, stored, upload.reused, _CHECK_SECONDS)
        if contents is None:
            return unfinished
        if row.origin_contracts is None:
            copies = source_copies(ports, row.id, StoredFiles.of_upload(stored)) if row.kind == Kind.MODEL else None
            row = freeze(ports, row.id, stored, contents, upload.reused, copies=copies)
        elif frozen := _freeze_received(ports, row, stored, contents, upload.reused):
            row = frozen
        else:
            return unfinished
    if row.state == State.REGISTERING:
        row = acknowledge(ports, row)
    return registered(row)


def _freeze_received(
    ports: Ports, row: Asset, stored: Sequence[Stored], contents: Contents, reused: Mapping[str, str]
) -> Asset | None:
    """`freeze` for an asset from a delivery. None while its operators are still being checked."""
    received.check_contents(row, contents)
    admit = partial(received.admit, ports=ports, asset=row, stored=stored)
    if row.kind != Kind.TRANSLATION:
        return freeze(ports, row.id, stored, contents, reused, admit)
    if not in_background((row.id, contents.root), partial(received.check_operators, ports, stored), _CHECK_SECONDS):
        return None
    return freeze(ports, row.id, [], replace(contents, files=0), reused, admit)  # the files are no source


def freeze(
    ports: Ports,
    asset: str,
    stored: Sequence[Stored],
    contents: Contents,
    reused: Mapping[str, str],
    also: Callable[[sa.Connection], None] = lambda connection: None,
    copies: list[str] | None = None,
) -> Asset:
    """Fix the record and with it the contract's address. `also` runs in the same transaction.

    `copies` are the paths of a training's source files that equal a file of its inputs: see `source_copies`.
    """
    card = uploaded_card(ports, stored)
    with ports.catalogue.transaction() as connection:
        row = lock_asset(connection, asset)
        assert row is not None
        if row.state != State.UPLOADING:
            return row
        if row.name is not None:  # concurrent registrations of a name get consecutive versions
            lock(connection, f"name {row.organisation}/{row.name}")
        if erased_blobs(connection, asset, reused):
            raise Conflict(f"files that {asset} shares with another asset were erased: upload them")
        if row.request is None and signature.FIELD not in row.fields:  # a signature covers all metadata
            row = msgspec.structs.replace(row, fields={**row.fields, **card.metadata(row.fields)})
        if row.request is not None:  # a request names the packs of its source, which a verifier finds in the document
            contents = replace(contents, root=Manifest.of(item.entry for item in stored).content_root)
        frozen = _frozen(connection, ports, row, contents)
        freeze_asset(connection, row, frozen | {"source_copies": copies})
        insert_files(connection, asset, [item.row(_part_of(row)) for item in stored])
        search.index(connection, asset, row.fields)
        close_upload(connection, asset)
        advance(connection)  # here, because the commit of `acknowledge` is not flushed
        also(connection)
        return get_asset(connection, asset)


def acknowledge(ports: Ports, row: Asset) -> Asset:
    """Write the journal, then commit the registration with its ledger write, job and event.

    Returns the asset as it was before the commit. The previous version is acknowledged first: if it were lost with the
    database, this version could never be anchored.

    The commit is not flushed to disk, since the frozen record and the journal are. If a power failure undoes it,
    `sweep` acknowledges the registration again, with the same result.
    """
    with ports.catalogue.reading() as connection:
        document = registration_document(connection, row)
        before = get_asset(connection, row.supersedes) if row.supersedes else None
    if before is not None and before.state == State.REGISTERING:
        acknowledge(ports, before)
    definitions.keep(ports, row)
    journal.register(ports, row.id, document)
    with ports.catalogue.transaction(flushed=False) as connection:
        now = ports.clock.now()
        state = _acknowledged_state(row)
        model = received.lock_model(connection, row) if state == State.TRANSLATED else None
        if not move_asset(connection, row.id, state, only_from=State.REGISTERING):
            return get_asset(connection, row.id)
        add_stage(connection, row.id, State.REGISTERED, now)
        note(connection, Caller(row.owner), "register", row, now)
        has_data = row.kind == Kind.IMPORTED_MODEL and (row.origin_contracts or links_of(connection, row))
        if row.source_copies or has_data:
            withhold(connection, ports, get_asset(connection, row.id))
        queue_registration(connection, ports, row)
        outbox.append(connection, events.ASSET_REGISTERED, subject=row.id, ports=ports)
        if model is not None:
            received.publish(connection, ports, model, row)
        if state == State.QUEUED:
            connection.execute(
                jobs.update().where(jobs.c.asset == row.id).values(traceparent=traceparent() or jobs.c.traceparent)
            )
            outbox.append(connection, events.JOB_READY, subject=row.id, ports=ports)
    repair_with(ports, row.id, row.organisation)
    return row


def _acknowledged_state(row: Asset) -> State:
    if row.request is None:
        return State.REGISTERED
    return State.TRANSLATED if row.origin_contracts else State.QUEUED


def queue_registration(connection: sa.Connection, ports: Ports, row: Asset) -> None:
    """Queue an asset's record for the ledger, after the assets it links to."""
    after = [link.parent for link in links_of(connection, row)]
    if row.supersedes:
        after.append(row.supersedes)
    entry = {"id": row.id.replace("-", ""), "kind": row.kind.definition, "record": row.on_ledger[0].hex()}
    queue_write(connection, row.id, "register", entry, after=after, now=ports.clock.now())


def registered(row: Asset) -> Registered:
    """Raises Conflict if the upload was cancelled or has expired."""
    if row.address is None:
        raise Conflict(f"{row.id} was not registered: {row.reason}")
    return Registered(
        id=row.id,
        kind=row.kind.label,
        address=row.on_ledger[1],
        anchored=row.anchored is not None,
        organisation=row.organisation,
        name=row.name,
        version=row.version,
        visibility_note=visibility_note(row),
    )


def last_version(connection: sa.Connection, organisation: str, name: str) -> sa.Row[Any] | None:
    """The asset with the highest version of a name, also if it can't be used."""
    named = assets.c.organisation == organisation, assets.c.name == name, assets.c.version.is_not(None)
    return connection.execute(sa.select(assets).where(*named).order_by(assets.c.version.desc()).limit(1)).first()


def _part_of(row: Asset) -> str:
    """The part that uploaded files belong to: training code for a job, otherwise content."""
    return "source" if row.request is not None else "content"


def _frozen(connection: sa.Connection, ports: Ports, row: Asset, contents: Contents) -> FrozenColumns:
    """Build an asset's record. Returns it with the other columns that never change afterwards."""
    fields = {**row.fields, "kind": row.kind.label, "organisation": row.organisation, "registrant": row.owner}
    before, version = None, None
    if row.name is not None:
        before = _version_before(connection, ports, row, row.name)
        version = before.version + 1 if before else 1
        fields |= {"name": row.name, "version": version}
    request = copy(row.job_request)
    if request is not None:
        request["source"] = contents.root.hex() if contents.files else None
        content_root = request_root(request)
    else:
        content_root = contents.root
        fields |= {"files": contents.files, "bytes": contents.size}
    sealed = Metadata.seal(fields, ports.random.bytes)
    salt = ports.random.bytes(32)
    record = Record(
        id=bytes.fromhex(row.id.replace("-", "")),
        kind=row.kind.definition,
        commitment=commitment(salt, content_root),
        metadata_root=sealed.root,
        supersedes=bytes.fromhex(before.address[2:]) if before else None,
        parents=tuple(bytes.fromhex(link.address[2:]) for link in links_of(connection, row)),
        environment=bytes.fromhex(request["environment"].rpartition(":")[2]) if request else None,
        opset=request["opset"] if request and request["schema"] == TRANSLATION_SCHEMA else None,
    ).encode()
    address = asset_address(read_trust_root(ports.settings.trust_root), row.kind.definition, record)
    return {
        "version": version,
        "supersedes": before.id if before else None,
        "salt": salt,
        "content_root": content_root,
        "metadata": sealed.to_json(),
        "request": request,
        "record": record,
        "address": "0x" + address.hex(),
    }


def _version_before(connection: sa.Connection, ports: Ports, row: Asset, name: str) -> sa.Row[Any] | None:
    """The version that an asset supersedes. Raises if a version that came since its declaration forbids that."""
    before = last_version(connection, row.organisation, name)
    if before is not None and before.owner != row.owner:
        check_still_admitted(connection, row.owner, row.organisation, name, ports.clock.now())
    newest = before.id if before else ""
    if row.supersedes not in (None, newest):
        raise Conflict(f"{row.organisation}/{name} has a newer version by now: fetch that one, and repeat your changes")
    return before
