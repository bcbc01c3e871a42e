"""The inbox bucket: its folders and single files are registered as datasets, without an API call (docs/buckets.md).

A folder is complete when it has a marker that is no older than its files: `dataset.json` or Spark's `_SUCCESS`. Each
source gets a status file. Notifications only speed this up: `sweep` checks the inbox regularly.

A folder named after a reserved dataset is registered under that id. If its size or hash was announced, no
dataset.json is needed: the dataset is complete when it has the announced size or, without one, its first file.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Collection
from contextlib import suppress
from io import BytesIO
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare import events
from polyshare.api import Request, decode
from polyshare.catalogue import outbox
from polyshare.catalogue.jobs import Inbox as JobInbox
from polyshare.catalogue.jobs import add_job
from polyshare.catalogue.locks import lock
from polyshare.catalogue.tables import assets, inbox_drops, leases, stages
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Action, Caller, Kind, Role, State, Visibility, check_name
from polyshare.domain.hashing import digest_bytes
from polyshare.domain.listing import write
from polyshare.domain.manifest import LIST, Together, check_path
from polyshare.errors import Invalid, Misconfigured, Mismatch, NotFound, PolyshareError, TooLarge, Unavailable
from polyshare.operations.inbox.known import drops_of, known_drop, note_repetition, same_drop
from polyshare.operations.inbox.sources import (
    MARKER,
    SINCE,
    SUCCESS,
    Objects,
    completed_by,
    is_temporary,
    name_of,
    sources,
)
from polyshare.operations.inbox.status import LARGEST_DOCUMENT, OUTCOMES, TEMPORARY, outcome, show, tidy
from polyshare.operations.inbox.withdrawals import Limit, check_not_withdrawn, limit_of, restrict
from polyshare.operations.registration.declare import check_metadata
from polyshare.operations.registration.names import admit_version
from polyshare.operations.registration.reserve import details_of, fail, looks_like_an_id, redeem, reserved_dataset
from polyshare.operations.storage.room import check_room
from polyshare.operations.uploads.blobs import prefix as blobs_of
from polyshare.ports import Bucket, Listed

_MOST_LARGE = 100_000  # files of more than 1 MiB, which are not in packs: the job's result lists them
_LARGEST_COMMIT = 16 * 1024 * 1024  # bytes of a _committed_ file
_PAUSE = "inbox listing"  # a row of `leases`: the whole inbox is listed again when it expires
_LARGE_INBOX = 1000  # objects
_LISTED_PER_SECOND, _LONGEST_PAUSE = 250, 3600.0  # on average; seconds
_log = logging.getLogger("polyshare")


class Drop(Request):
    """The body of dataset.json."""

    metadata: dict[str, Any] = {}
    visibility: Visibility | None = None


class _Commit(msgspec.Struct):
    removed: list[str] = []


def look(ports: Ports, only: str = "") -> int:
    """Start an ingest for each complete new source, or `only` for one. Returns their number.

    A source that can't be read holds up no others: its error is raised at the end.
    """
    started = listed = 0
    failed: Exception | None = None
    since = start_time(ports)
    for marker, objects in sources(ports.inbox(), only):
        listed += objects.count + objects.skipped
        try:
            started += _look_at(ports, marker, objects, since)
        except Unavailable:
            raise
        except Exception as error:
            failed = failed or error
    if not only and listed >= _LARGE_INBOX:
        _pause(ports, min(listed / _LISTED_PER_SECOND, _LONGEST_PAUSE))
    if failed is not None:
        raise failed
    return started


def look_if_due(ports: Ports) -> None:
    """Look at the whole inbox. A large one is listed less often, because that slows everything else down."""
    with ports.catalogue.reading() as connection:
        due = connection.scalar(sa.select(leases.c.expires).where(leases.c.name == _PAUSE))
    if (due or 0.0) <= ports.clock.now():
        look(ports)


def look_at_keys(ports: Ports, keys: Collection[str]) -> None:
    """Look at the sources that a notification's keys may complete; at all, if its format is unknown."""
    failed: PolyshareError | None = None
    for source in dict.fromkeys(filter(None, map(completed_by, keys))) if keys else [""]:
        try:
            look(ports, source)
        except Unavailable:
            raise
        except PolyshareError as error:
            failed = failed or error
    if failed is not None:
        raise failed


def forward(ports: Ports, keys: Collection[str]) -> None:
    """Pass on a notification whose sender can't sign it, as events for `register_dataset`. Raises Unavailable."""
    bucket, now = ports.settings.bucket_inbox, ports.clock.now()
    sent = [
        events.Event(events.INBOX_CHANGED, ports.new_id(), data={"key": f"/buckets/{bucket}/{key}"}, time=now)
        for key in {completed_by(key): key for key in keys if completed_by(key)}.values()
    ]
    if sent and not all(ports.bus.publish(sent)):
        raise Unavailable("the notification could not be passed on to register_dataset: send it again")


def _pause(ports: Ports, seconds: float) -> None:
    with ports.catalogue.transaction() as connection:
        lock(connection, _PAUSE)
        connection.execute(leases.delete().where(leases.c.name == _PAUSE))
        connection.execute(leases.insert().values(name=_PAUSE, holder="", fence=0, expires=ports.clock.now() + seconds))


def start_time(ports: Ports) -> float:
    """The time from which single files and _SUCCESS count: earlier releases ignored them.

    It is kept in the inbox, so it is by the store's clock and outlasts the database.
    """
    found = ports.inbox().find(SINCE)
    if found is None:
        try:
            ports.inbox().put(SINCE, b"polyshare registers no single file or _SUCCESS that is older than this object\n")
        except Misconfigured as error:  # dataset.json works without it
            _log.warning("single files and %s are ignored until %s can be written: %s", SUCCESS, SINCE, error.message)
        found = ports.inbox().find(SINCE)
    return math.inf if found is None else found.modified


def _look_at(ports: Ports, marker: Listed | None, objects: Objects, since: float) -> int:
    def wait(reason: str) -> int:
        show(ports, objects, {"state": "waiting", "reason": reason}, marker)
        return 0

    if marker is None and not objects.count:
        if objects.is_single and objects.status is not None:
            tidy(ports, objects.status)
        return 0
    if marker is None:
        implied = _implied_marker(ports, objects)
        if isinstance(implied, str):
            return wait(implied)
        if implied is None:
            return 0
        marker = implied
    file = marker.key.removeprefix(objects.folder)
    if objects.is_single and is_temporary(file):
        show(ports, objects, TEMPORARY)
        return 0
    if objects.is_single and not marker.size:  # mounted buckets create a file before they write it
        return wait(f"{file} is empty: upload it with its content")
    changed = f"files were uploaded after {file}: upload {file} again when done"
    newest = -math.inf if objects.newest is None else objects.newest.modified
    with ports.catalogue.reading() as connection:
        known = known_drop(connection, marker, objects)
        is_return = known is None and same_drop(connection, marker, objects) is not None
    if newest > marker.modified and (known is None or known.state != State.FAILED):  # a failure stays visible
        return wait(changed)
    if known is None:
        if marker.modified < since and (is_return or _is_new_kind(marker, objects)):
            return wait(f"{file} was here before this registry was installed, upgraded or restored: upload it again")
        return _begin(ports, marker, objects)
    if known.erased is not None or not (known.asset or known.problem):
        return 0
    differs = known.listing != objects.identity(marker)["listing"] and known.state in (None, State.REGISTERED)
    if differs and since <= newest == marker.modified and not objects.is_reserved:  # stores count whole seconds
        return wait(changed)
    if known.state == State.REGISTERED and not objects.is_reserved:
        note_repetition(ports, marker, objects, known)
    show(ports, objects, outcome(known), marker)
    return 0


def _is_new_kind(marker: Listed, objects: Objects) -> bool:
    return objects.is_single or (marker.key == objects.folder + SUCCESS and not objects.is_reserved)


def _begin(ports: Ports, marker: Listed, objects: Objects) -> int:
    source, file = objects.source, marker.key.removeprefix(objects.folder)
    organisation, _, name = source.rstrip("/").rpartition("/")
    name = name_of(name) if objects.is_single else name
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        reserved = None if objects.is_single else reserved_dataset(connection, organisation, name)
    announced = {} if reserved is None else details_of(reserved)
    try:
        drop = Drop() if objects.document is None else _read(ports, objects.document)
        if objects.is_single and (not organisation or file == MARKER or looks_like_an_id(name)):
            raise Invalid(f"{file} can't be a dataset on its own: put it into a folder <organisation>/<name>/")
        check_name(organisation, "organisation")
        check_name(name)
        if reserved is None and looks_like_an_id(name):
            raise Invalid(f"{name} is not a reserved dataset of {organisation}: use a reserved id or another name")
        if not objects.count:
            raise Invalid(f"{source} has no files except {file}")
        if objects.large > _MOST_LARGE:
            raise TooLarge(f"{source} has over {_MOST_LARGE:,} files of more than 1 MiB: put them into archives")
        together = Together()
        for item in objects:
            together.add(check_path(item.path))
        together.check(item.path for item in objects)
        _check_commits(ports, objects)
        if reserved is None:
            with ports.catalogue.reading() as connection:
                _admit(connection, objects, organisation, name, drop, now)
                check_not_withdrawn(connection, marker, objects)
        _check_announced(announced, objects)
        check_room(ports, organisation, objects.size)
    except (Misconfigured, NotFound, Unavailable):  # the marker can't be read now: this says nothing about the dataset
        raise
    except PolyshareError as error:
        show(ports, objects, {"state": "refused", "reason": error.message}, marker)  # if it fails, all is repeated
        with ports.catalogue.transaction() as connection:
            lock(connection, f"drop {source}")
            if known_drop(connection, marker, objects):
                return 0
            connection.execute(inbox_drops.insert().values(asset="", problem=error.message, **objects.identity(marker)))
            if reserved is not None and isinstance(error, Mismatch):
                fail(connection, ports, reserved.id, error.message)
        return 0
    job = ports.new_id()
    inbox = _save(ports, f"{blobs_of(organisation, job)}{LIST}", objects, announced.get("hash", ""))
    with ports.catalogue.transaction() as connection:
        lock(connection, f"drop {source}")
        known = known_drop(connection, marker, objects)
        if not known:
            limit = None
            if reserved is None:
                lock(connection, f"name {organisation}/{name}")
                limit = _admit(connection, objects, organisation, name, drop, now)
            asset = ports.new_id() if reserved is None else redeem(connection, reserved.id)
            connection.execute(
                assets.insert().values(
                    id=asset,
                    kind=Kind.DATASET,
                    organisation=organisation,
                    owner=f"inbox:{organisation}" if reserved is None else reserved.owner,
                    name=name if reserved is None else None,
                    visibility=drop.visibility or Visibility.ORGANISATION,
                    state=State.UPLOADING,
                    created=now,
                    fields={**drop.metadata, **({} if reserved is None else reserved.fields)},
                )
            )
            add_job(connection, job, asset, Action.INGEST, now, inbox=msgspec.to_builtins(inbox))
            connection.execute(stages.insert().values(asset=asset, stage=State.UPLOADING, at=now, detail=source))
            if limit is not None:
                restrict(connection, asset, limit, now)
            connection.execute(inbox_drops.insert().values(asset=asset, **objects.identity(marker)))
            outbox.append(connection, events.JOB_READY, subject=asset, ports=ports)
    if known:  # to another process, since the first look
        ports.store().delete(Bucket.BLOBS, [inbox.key])
        return 0
    show(ports, objects, {"id": asset, "state": "ingesting"}, marker)
    return 1


def _admit(
    connection: sa.Connection, objects: Objects, organisation: str, name: str, drop: Drop, now: float
) -> Limit | None:
    """The limit of a drop's visibility. Raises Invalid if it would be private: its key is shared, so it has no user."""
    caller = Caller(f"inbox:{organisation}", {organisation: Role.PUBLISHER})
    visibility = admit_version(connection, caller, organisation, name, Kind.DATASET, drop.visibility, now)
    limit = limit_of(connection, organisation, name, visibility, objects)
    if limit is not None and limit.visibility == Visibility.PRIVATE:
        raise Invalid(
            f"{limit.reason}, and datasets from the inbox can't be private:"
            " change that with polyshare visibility, or use another name"
        )
    if visibility == Visibility.PRIVATE:
        raise Invalid(
            f"the last version of {organisation}/{name} is private, and datasets from the inbox can't be:"
            f" set visibility in a folder's {MARKER}, or use polyshare dataset add"
        )
    if objects.is_single:  # lone.json is no new version of lone.csv
        named = assets.c.organisation == organisation, assets.c.name == name, inbox_drops.c.prefix != objects.source
        alive = assets.c.state != State.FAILED, assets.c.erased.is_(None)
        if other := connection.execute(OUTCOMES.where(*named, *alive).limit(1)).first():
            raise Invalid(
                f"the dataset {organisation}/{name} comes from {other.prefix}: rename this file,"
                f" or add a version through the folder {organisation}/{name}/"
            )
    return limit


def _save(ports: Ports, key: str, objects: Objects, digest: str) -> JobInbox:
    """Store the list of the files for the job. `digest` is that of the only file, if it was announced."""
    target = BytesIO()
    write((msgspec.structs.replace(item, digest=digest) for item in objects), target)
    data = target.getvalue()
    ports.store().put(Bucket.BLOBS, key, data)
    return JobInbox(objects.folder, objects.count, objects.size, key, len(data), str(digest_bytes(data)))


def _read(ports: Ports, marker: Listed) -> Drop:
    body = ports.inbox().get(marker.key, limit=LARGEST_DOCUMENT)
    try:
        drop: Drop = decode(body or b"{}", Drop)
        check_metadata(drop.metadata)
    except Invalid as error:
        raise Invalid(f"{marker.key}: {error.message}") from error
    if drop.visibility == Visibility.PRIVATE:
        raise Invalid(f"{marker.key}: datasets from the inbox can't be private: set visibility to organisation")
    return drop


def _check_commits(ports: Ports, objects: Objects) -> None:
    """Databricks leaves the files of failed and overwritten jobs in the folder. They would be wrong rows."""
    if not objects.commits:
        return
    keys, removed = set(objects.commits), set[str]()
    failed = set[str]()  # ids of jobs
    for key in keys:
        folder, _, file = key.rpartition("/")
        if file.startswith("_committed_"):
            with suppress(msgspec.MsgspecError):
                listed = decoding.decode(ports.inbox().get(key, limit=_LARGEST_COMMIT), _Commit).removed
                removed.update(f"{folder}/{name}" for name in listed)
        elif f"{folder}/{file.replace('_started_', '_committed_')}" not in keys:
            failed.add(file.removeprefix("_started_"))
    for item in objects:
        if objects.folder + item.path in removed or item.path.partition("-tid-")[2].partition("-")[0] in failed:
            raise Invalid(f"{item.path} is from a failed or overwritten job: run VACUUM, and upload {SUCCESS} again")


def _implied_marker(ports: Ports, objects: Objects) -> Listed | str | None:
    """For a folder without a marker: the newest object of a complete reserved dataset, or the reason to wait.

    None if a reserved dataset has its outcome.
    """
    organisation, name = objects.folder.split("/")[:2]
    if not objects.is_reserved:
        return f"upload {MARKER} or {SUCCESS} to {objects.folder} when all files are there; not to a subfolder"
    with ports.catalogue.reading() as connection:
        reserved = reserved_dataset(connection, organisation, name)
        if reserved is None and connection.execute(drops_of(objects)).first():
            return None
    if reserved is None:
        return f"{name} is not a reserved dataset of {organisation}: use a reserved id or another name"
    announced = details_of(reserved)
    size = announced.get("size_bytes") or (0 if "hash" in announced else None)
    if size is None:
        return f"upload {MARKER} to {objects.folder} when all files are there"
    return f"{objects.size} of the announced {size} bytes are there" if objects.size < size else objects.newest


def _check_announced(announced: dict[str, Any], objects: Objects) -> None:
    """Raises Mismatch if the size or number of files differs from the announcement. The ingest compares the hash."""
    folder, size = objects.folder, objects.size
    if announced.get("size_bytes", size) != size:
        raise Mismatch(f"{folder} has {size} bytes, but {announced['size_bytes']} were announced: reserve another id")
    if "hash" in announced and objects.count != 1:
        raise Mismatch(f"{folder} has {objects.count} files, but the hash of one was announced: reserve another id")
