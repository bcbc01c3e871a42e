"""Scans the inbox bucket, and starts the registration of its folders and files as datasets (docs/buckets.md).

A *source* is a folder or a single file. A *marker*, `dataset.json` or Spark's `_SUCCESS`, makes a version of the files
that were in its folder when it was written. One such upload is a *drop*, and the job that reads it is an *ingest*. Each
source gets a status file. Notifications only speed this up: `sweep` checks the inbox regularly.

A folder named after a reserved dataset is registered under that id. If its size or hash was announced, no dataset.json
is needed: the dataset is complete when it has the announced size or, without one, its first file.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Collection
from typing import Any

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain.assets import State
from polyshare.errors import Misconfigured, PolyshareError, Unavailable
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox import ingest, pauses
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.inbox.known import drops_of, is_repetition, known_drop, note_repetition, same_drop
from polyshare.registry.operations.inbox.sources import (
    MARKER,
    SINCE,
    SUCCESS,
    MarkerVersion,
    SourceObjects,
    completed_by,
    is_temporary,
    sources,
)
from polyshare.registry.operations.inbox.status import (
    REPEATED,
    TEMPORARY,
    later_files_reason,
    note_later_files,
    outcome,
    show,
    tidy,
)
from polyshare.registry.operations.registration.reserve import details_of, reserved_dataset
from polyshare.registry.ports import StoredObject

_MARKER_SECONDS = 86_400.0  # after which a marker that files have followed makes no version any more
_log = logging.getLogger("polyshare")


def look(ports: Ports, only: str = "") -> int:
    """Start an ingest for each complete new source, or `only` for one. Returns their number.

    A source that can't be read delays no others: its error is raised at the end.
    """
    started = listed_sources = listed_objects = 0
    failed: Exception | None = None
    since = start_time(ports)
    settled = _await_markers(ports, only)
    for marker, objects in sources(ports.inbox(), only):
        listed_sources += 1
        listed_objects += objects.count + objects.skipped + len(objects.left_out) + len(objects.later)
        try:
            if not _is_too_recent(marker, objects, settled):
                started += _look_at(ports, marker, objects, since)
            elif not only:  # otherwise, the newer marker has its own notification
                started += look(ports, objects.source)
        except Unavailable:
            raise
        except Exception as error:
            failed = failed or error
    if not only:
        pauses.pause_after(ports, sources=listed_sources, objects=listed_objects)
    if failed is not None:
        raise failed
    return started


def look_at_keys(ports: Ports, keys: Collection[str]) -> None:
    """Look at the sources that a notification's keys may complete; at all, if its format is unknown."""
    failed: PolyshareError | None = None
    completed = [source for key in keys if (source := completed_by(key))]
    if not keys:
        completed = [""]  # the whole inbox
    for source in dict.fromkeys(completed):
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


def start_time(ports: Ports) -> float:
    """The time from which single files and _SUCCESS count. Older ones may not be meant as datasets.

    It is the time of an object in the inbox, so it uses the store's clock and outlasts the database.
    """
    found = ports.inbox().find(SINCE)
    if found is None:
        try:
            ports.inbox().put(SINCE, b"polyshare registers no single file or _SUCCESS that is older than this object\n")
        except Misconfigured as error:  # dataset.json works without it
            _log.warning("single files and %s are ignored until %s can be written: %s", SUCCESS, SINCE, error.message)
        found = ports.inbox().find(SINCE)
    return math.inf if found is None else found.modified


def _await_markers(ports: Ports, source: str) -> float:
    """Wait until the second of a folder's markers is over. Returns the time up to which markers can be handled.

    Most stores count whole seconds, so two uploads of a marker within one second look the same. A version must
    therefore have all the files of that second. Stores follow the real time, not `ports.clock`.
    """
    keys = (source + MARKER, source + SUCCESS) if source.endswith("/") else ()
    written = max((marker.modified for marker in map(ports.inbox().find, keys) if marker), default=0.0)
    remaining = math.floor(written) + 1 - time.time()
    if remaining > 0:
        time.sleep(min(remaining, 1))  # the store's clock can be ahead
    return max(written, time.time() - 1)


def _is_too_recent(marker: StoredObject | None, objects: SourceObjects, settled: float) -> bool:
    """Whether a folder was listed within its marker's second. The uploads of a single file differ by their ETags."""
    if marker is None or objects.is_single:
        return False
    return math.floor(marker.modified) > settled


def _look_at(ports: Ports, marker: StoredObject | None, objects: SourceObjects, since: float) -> int:
    """Start the ingest of a source if it is complete and new, or else update its status. Returns 1 if it started."""
    if marker is None:
        marker = _look_at_unmarked(ports, objects)
    if marker is None:
        return 0
    file = marker.key.removeprefix(objects.folder)
    if objects.is_single and is_temporary(file):
        show(ports, objects, TEMPORARY)
        return 0
    if objects.is_single and not marker.size:  # mounted buckets create a file before they write it
        _wait(ports, objects, f"{file} is empty: upload it with its content", marker)
        return 0
    oldest = ports.clock.now() - _MARKER_SECONDS
    with ports.catalogue.reading() as connection:
        known = known_drop(connection, marker, objects)
        is_return = known is None and same_drop(connection, marker, objects) is not None
        is_outdated = known is None and _is_outdated(connection, marker, objects, max(since, oldest))
        is_remnant = known is None and _may_be_remnant(connection, marker, objects, since)
    if known is not None:
        _show_outcome(ports, marker, objects, known)
    elif is_outdated:
        _wait(ports, objects, later_files_reason(marker), marker)
    elif is_remnant:
        _wait(ports, objects, f"{file} may belong to an earlier version: upload it again", marker)
    elif marker.modified < since and (is_return or _is_implicit(marker, objects)):
        reason = f"{file} was here before this registry was installed, upgraded or restored: upload it again"
        _wait(ports, objects, reason, marker)
    else:
        return ingest.begin(ports, marker, objects)
    return 0


def _look_at_unmarked(ports: Ports, objects: SourceObjects) -> StoredObject | None:
    """Update the status of a source without a marker. Returns the object that serves as its marker, if there is any."""
    if not objects.count:
        if objects.is_single and objects.statuses:
            tidy(ports, objects.statuses[0])
        return None
    implied = _implied_marker(ports, objects)
    if isinstance(implied, str):
        _wait(ports, objects, implied, None)
        return None
    return implied


def _implied_marker(ports: Ports, objects: SourceObjects) -> StoredObject | str | None:
    """For a folder without a marker: the newest object of a complete reserved dataset, or the reason to wait.

    None if the upload of a reserved dataset has been handled already.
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
    size = announced.get("size_bytes") or 0
    if not size and "hash" not in announced:
        return f"upload {MARKER} to {objects.folder} when all files are there"
    if objects.size < size:
        return f"{objects.size} of the announced {size} bytes are there"
    return objects.newest


def _is_outdated(connection: sa.Connection, marker: StoredObject, objects: SourceObjects, oldest: float) -> bool:
    """Whether an unhandled marker, after which more files were uploaded, must not make a version of the earlier files.

    For example, an old dataset.json is the only marker while Spark overwrites its folder.
    """
    if not objects.later:
        return False
    if not objects.count or objects.is_reserved or marker.modified < oldest:
        return True
    return _precedes_handled_marker(connection, marker, objects)


def _may_be_remnant(connection: sa.Connection, marker: StoredObject, objects: SourceObjects, since: float) -> bool:
    """Whether an unhandled dataset.json may be the marker only because an erasure has deleted a newer one.

    The folder then lacks the erased files, and nobody has declared it complete. A restored object has lost its time.
    """
    if marker != objects.document:
        return False
    has_erased_version = connection.execute(drops_of(objects).where(assets.c.erased.is_not(None))).first() is not None
    if not has_erased_version:
        return False
    return marker.modified < since or _precedes_handled_marker(connection, marker, objects)


def _precedes_handled_marker(connection: sa.Connection, marker: StoredObject, objects: SourceObjects) -> bool:
    handled = connection.execute(drops_of(objects))
    return any(MarkerVersion.parse(drop.etag).uploaded > marker.modified for drop in handled)


def _has_later_files(ports: Ports, objects: SourceObjects, known: sa.Row[Any]) -> bool:
    """Whether files appeared after a marker that was handled as the drop `known`.

    Their times are not enough: S3 dates a multipart upload by its start, which can be before the marker.
    """
    if objects.later:
        return True
    if not known.asset or objects.are_files_of(known.etag, known.listing):
        return False
    organisation = objects.folder.partition("/")[0]
    ingested = Fingerprints.load(ports, organisation, known.asset)
    return ingested is not None and any(file not in ingested for file in objects)


def _has_outcome(known: sa.Row[Any]) -> bool:
    return known.erased is None and bool(known.asset or known.problem)


def _show_outcome(ports: Ports, marker: StoredObject, objects: SourceObjects, known: sa.Row[Any]) -> None:
    reason = later_files_reason(marker) if _has_later_files(ports, objects, known) else None
    if not _has_outcome(known):
        if reason:
            _wait(ports, objects, reason, marker)
        return
    status = outcome(known, waiting_reason=reason)
    if known.state == State.REGISTERED and not objects.is_reserved:
        note_repetition(ports, marker, objects, known)
        with ports.catalogue.reading() as connection:
            if is_repetition(connection, marker, known):
                status[REPEATED] = marker.modified
    if reason and known.later_files is None and known.state not in (None, State.FAILED):
        with ports.catalogue.transaction() as connection:
            note_later_files(connection, known.asset, reason, ports.clock.now())
    show(ports, objects, status, marker)


def _wait(ports: Ports, objects: SourceObjects, reason: str, marker: StoredObject | None) -> None:
    show(ports, objects, {"state": "waiting", "reason": reason}, marker)


def _is_implicit(marker: StoredObject, objects: SourceObjects) -> bool:
    """Whether a marker is a single file or _SUCCESS, which tools also write without meaning a registration."""
    return objects.is_single or (marker.key == objects.folder + SUCCESS and not objects.is_reserved)
