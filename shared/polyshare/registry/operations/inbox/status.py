"""Writes the status files that tell uploaders what became of a folder or a file (a *source*) in the inbox.

Concurrent writers can overwrite a newer status with an older one, so each scan of the inbox corrects them.
"""

from __future__ import annotations

import math
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import State
from polyshare.errors import NotFound, TooLarge
from polyshare.registry.catalogue.stages import add_stage, detail_of, has_stage
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.history import is_replaced
from polyshare.registry.operations.inbox.sources import LARGEST_DOCUMENT, SourceObjects, status_key, status_keys
from polyshare.registry.operations.inbox.withdrawals import RESTRICTED
from polyshare.registry.ports import StoredObject

LATER_FILES = "later files"  # a stage: files were uploaded after the version's marker
REFUSED = "refused"  # a stage: the ingest found withdrawn files
REPEATED = "repeated"  # a field of a status: the time of the last upload, if that added no version
_NOTICE = detail_of(assets.c.id, RESTRICTED)
_LATER = detail_of(assets.c.id, LATER_FILES)
OUTCOMES = sa.select(
    inbox_drops,
    *assets.c["state", "reason", "version", "address", "erased", "revoked"],
    _NOTICE.scalar_subquery().label("notice"),
    _LATER.scalar_subquery().label("later_files"),
    has_stage(assets.c.id, REFUSED).label("is_refused"),
).outerjoin(assets, assets.c.id == inbox_drops.c.asset)
TEMPORARY = {"state": "ignored", "reason": "this is the name of a hidden or temporary file: rename it to register it"}


def report(ports: Ports, asset: str) -> None:
    """Write the outcome of an ingest to the inbox."""
    with ports.catalogue.reading() as connection:
        row = connection.execute(OUTCOMES.where(inbox_drops.c.asset == asset)).first()
        replaced = is_replaced(connection, asset)
    if row is None or row.erased is not None or replaced:
        return
    status = outcome(row, waiting_reason=row.later_files)
    written = {key: data for key in status_keys(row.prefix) if (data := _read(ports, key)) is not None}
    for key, data in (written or {status_key(row.prefix): b""}).items():
        if not data.startswith(msgspec.json.encode(status)[:-1]):  # `show` may have written it
            ports.inbox().put(key, msgspec.json.encode(status | _remarks_in(data)))


def outcome(row: sa.Row[Any], *, waiting_reason: str | None = None) -> dict[str, Any]:
    """The status of a row of OUTCOMES. With a `waiting_reason`, its version lacks files that the folder has by now."""
    if row.problem or not row.asset:
        return {"state": "refused", "reason": row.problem}
    if row.is_refused:
        return {"state": "refused", "reason": row.reason}
    if row.state not in (State.REGISTERED, State.FAILED):
        return {"id": row.asset, "state": "ingesting"}
    status = {"id": row.asset, "state": row.state, "version": row.version, "address": row.address, "reason": row.reason}
    if waiting_reason and row.state == State.REGISTERED:
        status |= {"state": "waiting", "reason": waiting_reason}
    if row.notice is not None:
        status["notice"] = row.notice
    if row.revoked is not None:
        status["revoked"] = True
    return status


def show(ports: Ports, objects: SourceObjects, status: dict[str, Any], marker: StoredObject | None = None) -> bool:
    """Write a source's status unless it is there, and return whether it was written.

    The listing is usually enough, so a sweep reads few status files.
    """
    data = msgspec.json.encode(status | _remarks_on(objects))
    changed = max((item.modified for item in (marker, objects.newest) if item), default=0.0)
    if REPEATED in status:  # the status of the previous repetition has the same size
        changed = math.inf
    current = {one.key for one in objects.statuses if _has_content(ports, one, data, changed)}
    outdated = [key for key in objects.status_keys if key not in current]
    for key in outdated:
        ports.inbox().put(key, data)
    return bool(outdated)


def note_later_files(connection: sa.Connection, asset: str, reason: str, now: float) -> None:
    """Show the users of a version that its folder has more files."""
    add_stage(connection, asset, LATER_FILES, now, reason)


def later_files_reason(marker: StoredObject) -> str:
    file = marker.key.rpartition("/")[2]
    return f"files were uploaded after {file}, and are in no version yet: upload {file} again when done"


def tidy(ports: Ports, status: StoredObject) -> None:
    """Delete the status of a temporary file that is gone."""
    data = msgspec.json.encode(TEMPORARY)
    if status.size == len(data) and _read(ports, status.key) == data:
        ports.inbox().delete([status.key])


def _has_content(ports: Ports, status: StoredObject, data: bytes, changed: float) -> bool:
    """Whether a status file has these bytes. One of the right size that was written after `changed` is not read.

    `changed` is the time of the newest upload that the status is about.
    """
    if status.size != len(data):
        return False
    return status.modified > changed or _read(ports, status.key) == data


def _remarks_on(objects: SourceObjects) -> dict[str, str]:
    """The fields about the files that a version lacks on purpose."""
    remarks = {}
    if objects.skipped:
        remarks["skipped"] = "temporary, checksum and commit files of Spark"
    if objects.left_out:
        first = next(iter(objects.left_out))
        remarks["left_out"] = f"hidden or half-written files: {len(objects.left_out):,}, such as {first.path}"
    return remarks


def _remarks_in(data: bytes) -> dict[str, str]:
    """The fields that `_remarks_on` has added to an earlier status file."""
    try:
        status = decoding.decode(data, dict[str, Any])
    except (msgspec.MsgspecError, UnicodeError, RecursionError):
        return {}
    return {name: status[name] for name in ("skipped", "left_out") if name in status}


def _read(ports: Ports, key: str) -> bytes | None:
    try:
        return ports.inbox().get(key, limit=LARGEST_DOCUMENT)
    except NotFound:
        return None
    except TooLarge:  # the organisation can overwrite a status file
        return b""
