"""The inbox bucket: files dropped below `<org>/<name>/` are registered as a dataset, without an API call.

Each organisation has a key that can write only below its own prefix. `<org>/<name>/dataset.json` is uploaded last and
marks the dataset as complete: {"metadata": {...}, "visibility": "..."}, both optional. The outcome is written to
`polyshare.status.json` in the same folder. Notifications only speed this up: `sweep` checks the inbox regularly.

If <name> is the id of a reserved dataset, the files are registered under that id. If its size or hash was announced, no
dataset.json is needed: the dataset is complete when it has the announced size or, without one, its first file.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from io import BytesIO
from tempfile import SpooledTemporaryFile
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare import events
from polyshare.api import Request, decode
from polyshare.catalogue import outbox
from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.jobs import Inbox as JobInbox
from polyshare.catalogue.jobs import add_job
from polyshare.catalogue.locks import lock
from polyshare.catalogue.tables import assets, inbox_drops, stages
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Action, Caller, Kind, Role, State, Visibility, check_name
from polyshare.domain.hashing import digest_bytes
from polyshare.domain.listing import Dropped, write
from polyshare.domain.manifest import LIST, Together, check_path
from polyshare.errors import Invalid, Misconfigured, Mismatch, NotFound, PolyshareError, TooLarge, Unavailable
from polyshare.operations.registration.declare import check_metadata
from polyshare.operations.registration.names import admit_version
from polyshare.operations.registration.reserve import details_of, fail, looks_like_an_id, redeem, reserved_dataset
from polyshare.operations.uploads.blobs import prefix as blobs_of
from polyshare.ports import Bucket, Inbox, Listed
from polyshare.transport.packs import LARGEST_FILE

MARKER = "dataset.json"
STATUS = "polyshare.status.json"
_MOST_LARGE = 100_000  # files of more than 1 MiB, which are not in packs: the job's result lists them
_LARGEST_DOCUMENT = 256 * 1024  # bytes of dataset.json, and of polyshare.status.json
_ERASED = (
    sa.select(assets.c.id)
    .join(inbox_drops, inbox_drops.c.asset == assets.c.id)
    .where(inbox_drops.c.prefix == sa.bindparam("prefix"), inbox_drops.c.listing == sa.bindparam("listing"))
    .where(assets.c.erased.is_not(None), assets.c.record.is_not(None))
)


class Drop(Request):
    """The body of dataset.json."""

    metadata: dict[str, Any] = {}
    visibility: Visibility | None = None


class _Objects:
    """The files of a folder in the inbox, without its marker. They can be more than fit in memory."""

    def __init__(self, folder: str) -> None:
        self.folder, self.count, self.size, self.large = folder, 0, 0, 0
        self.newest: Listed | None = None
        self._listing = sha256()
        self._lines = SpooledTemporaryFile(max_size=1024 * 1024)  # noqa: SIM115 - deleted with this object

    def add(self, item: Listed) -> None:
        line = msgspec.json.encode(Dropped(item.key.removeprefix(self.folder), item.size, item.etag)) + b"\n"
        self._lines.write(line)
        self._listing.update(line)
        self.count, self.size = self.count + 1, self.size + item.size
        self.large += item.size > LARGEST_FILE
        if self.newest is None or item.modified > self.newest.modified:
            self.newest = item

    def __iter__(self) -> Iterator[Dropped]:
        self._lines.seek(0)
        return map(decoding.decoder(Dropped).decode, self._lines)

    def identity(self, marker: Listed) -> dict[str, str]:
        """The columns that identify a drop: its folder, this version of its marker, and a digest of its listing."""
        listing = sha256(f"{marker.key} {marker.etag} {self._listing.hexdigest()}".encode()).hexdigest()
        return {"prefix": self.folder, "etag": f"{marker.etag}@{marker.modified}", "listing": listing}


def look(ports: Ports, prefix: str = "") -> int:
    """Start an ingest for each complete new dataset below `prefix`. Returns their number.

    A folder that can't be read holds up no others: its error is raised at the end.
    """
    started = 0
    failed: Exception | None = None
    for marker, objects in _folders(ports.inbox(), prefix):
        try:
            started += _look_at(ports, marker, objects)
        except Unavailable:
            raise
        except Exception as error:
            failed = failed or error
    if failed is not None:
        raise failed
    return started


def _look_at(ports: Ports, marker: Listed | None, objects: _Objects) -> int:
    if marker is None:
        marker = _implied_marker(ports, objects)
        if marker is None:
            return 0
    elif objects.newest is not None and objects.newest.modified > marker.modified:
        _report_waiting(ports, objects.folder)
        return 0
    with ports.catalogue.reading() as connection:
        if _is_known(connection, marker, objects):
            return 0
    return _begin(ports, marker, objects)


def report(ports: Ports, asset: str) -> None:
    """Write the outcome of an ingest to the dataset's inbox folder."""
    with ports.catalogue.reading() as connection:
        row = connection.execute(
            sa.select(inbox_drops.c.prefix, assets.c.state, assets.c.reason, assets.c.version, assets.c.address)
            .join(assets, assets.c.id == inbox_drops.c.asset)
            .where(inbox_drops.c.asset == asset)
        ).first()
        replaced = is_replaced(connection, asset)
    if row is not None and not replaced:
        _write_status(
            ports,
            row.prefix,
            {"id": asset, "state": row.state, "version": row.version, "address": row.address, "reason": row.reason},
        )


def is_replaced(connection: sa.Connection, asset: str) -> bool:
    """Whether a later upload of the same inbox folder was registered first."""
    return connection.scalar(_later_drops(asset).where(assets.c.version.is_not(None))) is not None


def copy_of(ports: Ports, asset: str) -> list[str]:
    """The keys in the inbox that an asset was ingested from, unless a later version has them too."""
    with ports.catalogue.reading() as connection:
        mine = connection.execute(sa.select(inbox_drops).where(inbox_drops.c.asset == asset)).all()
        alive = assets.c.erased.is_(None), assets.c.state != State.FAILED
        if not mine or connection.scalar(_later_drops(asset).where(*alive)):
            return []
        erased = get_asset(connection, asset).erased or 0.0
    folder, until = mine[0].prefix, max(float(drop.etag.rpartition("@")[2]) for drop in mine)
    for marker, objects in _folders(ports.inbox(), folder):
        if marker and marker.modified <= erased and objects.identity(marker)["listing"] in (d.listing for d in mine):
            until = max(until, marker.modified)  # it was uploaded once more
    is_old = {item.key: item.modified <= until for item in ports.inbox().list(folder)}
    if is_old.get(folder + MARKER, True) and folder + STATUS in is_old:
        is_old[folder + STATUS] = True
    return [key for key in is_old if is_old[key]]


def is_ingested_again(connection: sa.Connection, asset: str) -> bool:
    """Whether the ingest of a later version reads an asset's inbox folder now."""
    return connection.scalar(_later_drops(asset).where(assets.c.state == State.UPLOADING)) is not None


def forget_refusals(connection: sa.Connection, asset: str) -> None:
    """Delete the reasons of refused drops in an asset's inbox folder: they quote file names."""
    folder = connection.scalar(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == asset).limit(1))
    refused = inbox_drops.c.prefix == folder, inbox_drops.c.asset.in_(("", asset))
    connection.execute(inbox_drops.update().where(*refused).values(problem=""))


def _later_drops(asset: str) -> sa.Select[tuple[str]]:
    """A later asset from the same inbox folder."""
    mine, first = inbox_drops.alias(), assets.alias()
    return (
        sa.select(assets.c.id)
        .join(inbox_drops, inbox_drops.c.asset == assets.c.id)
        .join(mine, mine.c.prefix == inbox_drops.c.prefix)
        .join(first, first.c.id == mine.c.asset)
        .where(first.c.id == asset, assets.c.created > first.c.created)
        .limit(1)
    )


def _begin(ports: Ports, marker: Listed, objects: _Objects) -> int:
    folder = objects.folder
    organisation, name = folder.split("/")[:2]
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        reserved = reserved_dataset(connection, organisation, name)
    announced = {} if reserved is None else details_of(reserved)
    try:
        drop = _read(ports, marker) if marker.key == folder + MARKER else Drop()
        check_name(organisation, "organisation")
        check_name(name)
        if reserved is None and looks_like_an_id(name):
            raise Invalid(f"{name} is not a reserved dataset of {organisation}: use a reserved id or another name")
        if not objects.count:
            raise Invalid(f"{folder} has no files except {MARKER}")
        if objects.large > _MOST_LARGE:
            raise TooLarge(f"{folder} has over {_MOST_LARGE:,} files of more than 1 MiB: put them into archives")
        together = Together()
        for item in objects:
            together.add(check_path(item.path))
        together.check(item.path for item in objects)
        if reserved is None:
            with ports.catalogue.reading() as connection:
                _admit(connection, organisation, name, drop, now)
                if connection.scalar(_ERASED, objects.identity(marker)):
                    raise Invalid(f"these files were erased: delete them, or change {MARKER} to register them again")
        _check_announced(announced, objects)
    except (Misconfigured, NotFound, Unavailable):  # the marker can't be read now: this says nothing about the dataset
        raise
    except PolyshareError as error:
        _write_status(ports, folder, {"state": "refused", "reason": error.message})  # if it fails, all is repeated
        with ports.catalogue.transaction() as connection:
            lock(connection, f"drop {folder}")
            if _is_known(connection, marker, objects):
                return 0
            connection.execute(inbox_drops.insert().values(asset="", problem=error.message, **objects.identity(marker)))
            if reserved is not None and isinstance(error, Mismatch):
                fail(connection, ports, reserved.id, error.message)
        return 0
    job = ports.new_id()
    inbox = _save(ports, f"{blobs_of(organisation, job)}{LIST}", objects, announced.get("hash", ""))
    with ports.catalogue.transaction() as connection:
        lock(connection, f"drop {folder}")
        known = _is_known(connection, marker, objects)
        if not known:
            visibility = drop.visibility or Visibility.ORGANISATION
            if reserved is None:
                lock(connection, f"name {organisation}/{name}")
                visibility = _admit(connection, organisation, name, drop, now)
            asset = ports.new_id() if reserved is None else redeem(connection, reserved.id)
            connection.execute(
                assets.insert().values(
                    id=asset,
                    kind=Kind.DATASET,
                    organisation=organisation,
                    owner=f"inbox:{organisation}" if reserved is None else reserved.owner,
                    name=name if reserved is None else None,
                    visibility=visibility,
                    state=State.UPLOADING,
                    created=now,
                    fields={**drop.metadata, **({} if reserved is None else reserved.fields)},
                )
            )
            add_job(connection, job, asset, Action.INGEST, now, inbox=msgspec.to_builtins(inbox))
            connection.execute(stages.insert().values(asset=asset, stage=State.UPLOADING, at=now, detail=folder))
            connection.execute(inbox_drops.insert().values(asset=asset, **objects.identity(marker)))
            outbox.append(connection, events.JOB_READY, subject=asset, ports=ports)
    if known:  # to another process, since the first look
        ports.store().delete(Bucket.BLOBS, [inbox.key])
        return 0
    _write_status(ports, folder, {"id": asset, "state": "ingesting"})
    return 1


def _admit(connection: sa.Connection, organisation: str, name: str, drop: Drop, now: float) -> Visibility:
    """The visibility of a drop. Its key is shared, so it has no user who could read a private dataset."""
    caller = Caller(f"inbox:{organisation}", {organisation: Role.PUBLISHER})
    visibility = admit_version(connection, caller, organisation, name, Kind.DATASET, drop.visibility, now)
    if visibility == Visibility.PRIVATE:
        raise Invalid(
            f"the last version of {organisation}/{name} is private, and datasets from the inbox can't be:"
            f" set visibility in {MARKER}, or use polyshare dataset add"
        )
    return visibility


def _save(ports: Ports, key: str, objects: _Objects, digest: str) -> JobInbox:
    """Store the list of the files for the job. `digest` is that of the only file, if it was announced."""
    target = BytesIO()
    write((msgspec.structs.replace(item, digest=digest) for item in objects), target)
    data = target.getvalue()
    ports.store().put(Bucket.BLOBS, key, data)
    return JobInbox(objects.folder, objects.count, objects.size, key, len(data), str(digest_bytes(data)))


def _is_known(connection: sa.Connection, marker: Listed, objects: _Objects) -> bool:
    """Whether this drop was handled before. Uploading the marker again makes a new drop only after a failure."""
    drop = objects.identity(marker)
    succeeded = sa.exists().where(assets.c.id == inbox_drops.c.asset, assets.c.state != State.FAILED)
    succeeded = succeeded.where(assets.c.erased.is_(None) | (assets.c.erased >= marker.modified))
    same = sa.or_(inbox_drops.c.etag == drop["etag"], (inbox_drops.c.listing == drop["listing"]) & succeeded)
    if looks_like_an_id(objects.folder.split("/")[1]):  # a reserved dataset has only one drop
        same = sa.or_(same, inbox_drops.c.asset != "")
    known = sa.select(inbox_drops.c.asset).where(inbox_drops.c.prefix == objects.folder, same)
    return connection.execute(known.limit(1)).first() is not None


def _report_waiting(ports: Ports, folder: str) -> None:
    """Write a status that explains why files newer than the marker are not ingested yet."""
    status = {"state": "waiting", "reason": f"files were uploaded after {MARKER}: upload {MARKER} again when done"}
    try:
        if ports.inbox().get(folder + STATUS, limit=_LARGEST_DOCUMENT) == msgspec.json.encode(status):
            return
    except (NotFound, TooLarge):  # the organisation can overwrite the status file
        pass
    _write_status(ports, folder, status)


def _read(ports: Ports, marker: Listed) -> Drop:
    body = ports.inbox().get(marker.key, limit=_LARGEST_DOCUMENT)
    try:
        drop: Drop = decode(body or b"{}", Drop)
        check_metadata(drop.metadata)
    except Invalid as error:
        raise Invalid(f"{marker.key}: {error.message}") from error
    if drop.visibility == Visibility.PRIVATE:
        raise Invalid(f"{marker.key}: datasets from the inbox can't be private: set visibility to organisation")
    return drop


def drops(inbox: Inbox) -> Iterator[dict[str, str]]:
    """The columns that identify each drop in an inbox."""
    for marker, objects in _folders(inbox, ""):
        if marker is not None and marker.key == objects.folder + MARKER:
            yield objects.identity(marker)


def _folders(inbox: Inbox, prefix: str) -> Iterator[tuple[Listed | None, _Objects]]:
    """Each folder `<org>/<name>/` with its marker, if there is one, and its other objects."""
    marker, objects = None, _Objects("")
    for item in inbox.list(prefix):
        parts = item.key.split("/")
        if len(parts) < 3 or (not parts[-1] and not item.size):  # S3 consoles create an empty object for a folder
            continue
        here = f"{parts[0]}/{parts[1]}/"
        if here != objects.folder:
            if objects.folder:
                yield marker, objects
            marker, objects = None, _Objects(here)
        if item.key == here + MARKER:
            marker = item
        elif item.key != here + STATUS:
            objects.add(item)
    if objects.folder:
        yield marker, objects


def _implied_marker(ports: Ports, objects: _Objects) -> Listed | None:
    """The newest object of a reserved dataset that has the announced size; None if the dataset is not complete."""
    organisation, name = objects.folder.split("/")[:2]
    if not objects.count or not looks_like_an_id(name):
        return None
    with ports.catalogue.reading() as connection:
        reserved = reserved_dataset(connection, organisation, name)
    announced = {} if reserved is None else details_of(reserved)
    size = announced.get("size_bytes") or (0 if "hash" in announced else None)
    return None if size is None or objects.size < size else objects.newest


def _check_announced(announced: dict[str, Any], objects: _Objects) -> None:
    """Raises Mismatch if the size or number of files differs from the announcement. The ingest compares the hash."""
    folder, size = objects.folder, objects.size
    if announced.get("size_bytes", size) != size:
        raise Mismatch(f"{folder} has {size} bytes, but {announced['size_bytes']} were announced: reserve another id")
    if "hash" in announced and objects.count != 1:
        raise Mismatch(f"{folder} has {objects.count} files, but the hash of one was announced: reserve another id")


def _write_status(ports: Ports, folder: str, status: dict[str, Any]) -> None:
    ports.inbox().put(folder + STATUS, msgspec.json.encode(status))
