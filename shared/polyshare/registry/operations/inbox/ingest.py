"""Begins the registration of a complete upload to the inbox: adds its dataset, and queues the *ingest* job.

That job copies and hashes the files of the *source*, which is a folder or a single file.
"""

from __future__ import annotations

from io import BytesIO
from itertools import chain

import msgspec
import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain.assets import Action, Kind, State, Visibility
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.listing import write
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Misconfigured, NotFound, PolyshareError, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.asset_transitions import NewAsset, add_asset
from polyshare.registry.catalogue.jobs import IngestFiles, add_job
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.admission import Arrival, admit, check, read_document
from polyshare.registry.operations.inbox.earlier import find_earlier, inbox_caller
from polyshare.registry.operations.inbox.fingerprints import Fingerprints, key_of
from polyshare.registry.operations.inbox.known import known_drop
from polyshare.registry.operations.inbox.refusals import refuse, show_refusal
from polyshare.registry.operations.inbox.sources import Drop, SourceObjects, dropped, name_of
from polyshare.registry.operations.inbox.status import later_files_reason, note_later_files, show
from polyshare.registry.operations.inbox.withdrawals import restrict
from polyshare.registry.operations.registration.reserve import redeem, reserved_dataset
from polyshare.registry.operations.storage.room import DiskFull
from polyshare.registry.operations.uploads.blobs import prefix as blobs_of
from polyshare.registry.ports import Bucket, StoredObject


def begin(ports: Ports, marker: StoredObject, objects: SourceObjects) -> int:
    """Queue the ingest of a new source, or record its refusal. Returns 1 if this call queued it, else 0."""
    arrival = _arrival(ports, marker, objects)
    try:
        document = read_document(ports, objects)
        drop = check(ports, arrival, document)
    except (Misconfigured, NotFound, Unavailable):  # the marker can't be read now: this says nothing about the dataset
        raise
    except DiskFull as error:  # nothing is recorded, so a later look ingests the source when there is room
        show_refusal(ports, arrival, error)
        return 0
    except PolyshareError as error:
        refuse(ports, arrival, error)
        return 0
    job = ports.new_id()
    asset = ports.new_id()  # unless the dataset was reserved
    inbox = _save_list(ports, arrival, job, document)
    _save_fingerprints(ports, arrival, asset if arrival.reserved is None else arrival.reserved.id)
    queued = _queue(ports, arrival, drop, asset, job, inbox)
    if queued is None:
        ports.store().delete(Bucket.BLOBS, [inbox.key, key_of(arrival.organisation, asset)])
        return 0
    show(ports, objects, {"id": queued, "state": "ingesting"}, marker)
    return 1


def _arrival(ports: Ports, marker: StoredObject, objects: SourceObjects) -> Arrival:
    organisation, _, name = objects.source.rstrip("/").rpartition("/")
    now = ports.clock.now()
    if objects.is_single:
        return Arrival(marker, objects, organisation, name_of(name), None, now)
    with ports.catalogue.reading() as connection:
        reserved = reserved_dataset(connection, organisation, name)
    earlier = find_earlier(ports, organisation, objects.source)
    return Arrival(marker, objects, organisation, name, reserved, now, earlier)


def _save_list(ports: Ports, arrival: Arrival, job: str, document: bytes | None) -> IngestFiles:
    """Store the list of the files for the job."""
    target, objects = BytesIO(), arrival.objects
    write(arrival.files(), target)
    key, data = blobs_of(arrival.organisation, job) + LIST, target.getvalue()
    ports.store().put(Bucket.BLOBS, key, data)
    return IngestFiles(
        folder=objects.folder,
        files=objects.count,
        size=objects.size,
        key=key,
        key_size=len(data),
        key_digest=str(digest_bytes(data)),
        earlier=arrival.earlier.id if arrival.earlier else "",
        unchanged_size=arrival.unchanged_size,
        marker=arrival.marker.key,
        document_digest="" if document is None else str(digest_bytes(document)),
    )


def _save_fingerprints(ports: Ports, arrival: Arrival, asset: str) -> None:
    """Store the fingerprints of the upload's objects.

    They include dataset.json, so that the erasure of another version leaves this version's metadata in the inbox.
    """
    objects = arrival.objects
    document = [] if objects.document is None else [dropped(objects.folder, objects.document)]
    Fingerprints.of(chain(objects, document)).save(ports, arrival.organisation, asset)


def _queue(ports: Ports, arrival: Arrival, drop: Drop, asset: str, job: str, inbox: IngestFiles) -> str | None:
    """Add the dataset and its job. Returns the dataset's id, or None if another process has handled the drop."""
    marker, objects, now = arrival.marker, arrival.objects, arrival.now
    with ports.catalogue.transaction() as connection:
        lock(connection, f"drop {objects.source}")
        if known_drop(connection, marker, objects):
            return None
        if arrival.reserved is None:
            lock(connection, f"name {arrival.organisation}/{arrival.name}")
            limit = admit(connection, arrival, drop)
        else:
            limit = None
            asset = redeem(connection, arrival.reserved.id)
        _add_dataset(connection, asset, arrival, drop)
        add_job(connection, job, asset, Action.INGEST, now, inbox=msgspec.to_builtins(inbox))
        add_stage(connection, asset, State.UPLOADING, now, objects.source)
        if objects.later:
            note_later_files(connection, asset, later_files_reason(marker), now)
        if limit is not None:
            restrict(connection, asset, limit, now)
        connection.execute(inbox_drops.insert().values(asset=asset, **objects.identity(marker)))
        outbox.append(connection, events.JOB_READY, subject=asset, ports=ports)
    return asset


def _add_dataset(connection: sa.Connection, asset: str, arrival: Arrival, drop: Drop) -> None:
    """Add the row of the new dataset.

    A reserved one has no name, and keeps the owner and the fields of its reservation.
    """
    if arrival.reserved is None:
        owner, name, fields = inbox_caller(arrival.organisation).subject, arrival.name, drop.metadata
    else:
        owner, name, fields = arrival.reserved.owner, None, {**drop.metadata, **arrival.reserved.fields}
    dataset = NewAsset(
        id=asset,
        kind=Kind.DATASET,
        organisation=arrival.organisation,
        owner=owner,
        name=name,
        visibility=drop.visibility or Visibility.ORGANISATION,
        created=arrival.now,
        fields=fields,
    )
    add_asset(connection, dataset)
