"""Writes and reads the objects of the journal.

`<asset>/registration` is written once, before a registration is acknowledged. Each later change is written to
`<asset>/change-<number>-<random>` before it is committed. If the commit fails, the caller gets an error, but a rebuild
may still apply the change, as a retry would.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.errors import Mismatch, NotFound
from polyshare.registry.catalogue.asset_transitions import claim_change_number, mark_journalled
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import REPORT, FileRow
from polyshare.registry.catalogue.position import advance
from polyshare.registry.context import Ports
from polyshare.registry.operations.documents import erased_document
from polyshare.registry.operations.journal.changes import (
    Change,
    ErasureBegun,
    JobEnded,
    Repaired,
    WorkPruned,
    read_change,
)
from polyshare.registry.ports import Bucket, Store

SCHEMA = "polyshare/journal/1"
REGISTRATION = "registration"

Entry = tuple[dict[str, Any], list[Change]]  # an asset's registration, and its changes in order


def register(ports: Ports, asset: str, document: Mapping[str, Any]) -> None:
    """Write an asset's registration. Idempotent."""
    ports.store().put(Bucket.JOURNAL, f"{asset}/{REGISTRATION}", _encode(document), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def write(ports: Ports, asset: str, document: Mapping[str, Any], changes: Iterable[Change]) -> None:
    """Write the whole journal of an asset that is not in the catalogue yet, as `replay` returns it."""
    for number, change in enumerate(changes):
        ports.store().put(Bucket.JOURNAL, _change_key(ports, asset, number), _encode(msgspec.to_builtins(change)))
    register(ports, asset, document)


def record(connection: sa.Connection, ports: Ports, asset: Asset, change: Change) -> None:
    """Apply a change to a locked asset, and write it. An erased asset has a single document, which is written again."""
    change.apply(connection, asset)
    if asset.erased is None:
        append(connection, ports, asset.id, change)
    else:
        advance(connection)
        bury(ports, asset.id, erased_document(connection, get_asset(connection, asset.id)))


def append(connection: sa.Connection, ports: Ports, asset: str, change: Change) -> None:
    """Write a change that was already applied to the catalogue. The transaction keeps the changes' numbers in order.

    Numbers of changes that were written but not committed are skipped.
    """
    number = claim_change_number(connection, asset)
    prefix = f"{asset}/change-"
    for item in ports.store().list(Bucket.JOURNAL, prefix, after=f"{prefix}{number:06}"):
        number = max(number, int(item.key.removeprefix(prefix)[:6]) + 1)
    mark_journalled(connection, asset, number)
    advance(connection)
    key = _change_key(ports, asset, number)
    ports.store().put(Bucket.JOURNAL, key, _encode(msgspec.to_builtins(change)), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def bury(ports: Ports, asset: str, document: Mapping[str, Any]) -> None:
    """Replace the journal of an erased asset by the document that remains."""
    store = ports.store()
    changes = [item.key for item in store.list(Bucket.JOURNAL, f"{asset}/change-")]
    if not _is_written(store, f"{asset}/{REGISTRATION}", _encode(document)):  # soft delete would keep each overwrite
        store.put(Bucket.JOURNAL, f"{asset}/{REGISTRATION}", _encode(document))
    store.flush(Bucket.JOURNAL)
    store.delete(Bucket.JOURNAL, changes)
    store.delete(Bucket.JOURNAL, [f"{asset}/{REGISTRATION}"], older=True)


def forget_work(ports: Ports, asset: str) -> None:
    """Remove the names and digests of the work files, and of a deleted report, from the results of a locked asset.

    The objects keep their keys and their other fields, so that backups find the journal complete.
    """
    store = ports.store()
    keys = [item.key for item in store.list(Bucket.JOURNAL, f"{asset}/change-")]
    documents = [decoding.decode(store.get(Bucket.JOURNAL, key), dict[str, Any]) for key in keys]
    is_report_deleted = any(document.get("with_report") for document in documents)
    for key, document in zip(keys, documents, strict=True):
        rest = {name: value for name, value in document.items() if name != "work"}
        if is_report_deleted and "files" in rest:
            rest["files"] = [file for file in rest["files"] if file["part"] != REPORT]
        if rest != document:
            store.put(Bucket.JOURNAL, key, _encode(rest))
            store.flush(Bucket.JOURNAL)
    store.delete(Bucket.JOURNAL, keys, older=True)


def replay(ports: Ports) -> Iterator[Entry]:
    """The entry of each asset. Raises Mismatch for an object that can't be read."""
    store = ports.store()
    keys: list[str] = []
    for item in store.list(Bucket.JOURNAL):
        if keys and item.key.split("/")[0] != keys[0].split("/")[0]:
            yield from _read(ports, keys)
            keys = []
        keys.append(item.key)
    if keys:
        yield from _read(ports, keys)


def read(ports: Ports, asset: str) -> Entry | None:
    """One asset's entry; None if it has no registration. Raises as `replay`."""
    keys = [item.key for item in ports.store().list(Bucket.JOURNAL, f"{asset}/")]
    return next(_read(ports, keys), None) if keys else None


def live_files(registration: Mapping[str, Any], changes: Sequence[Change]) -> list[FileRow]:
    """The files that an asset has after these changes; none if it is erased."""
    if is_erased(registration, changes):
        return []
    results = [change for change in changes if isinstance(change, JobEnded)]
    found = list(registration["files"])
    if results:
        found += results[-1].files + results[-1].work
    for pruning in (change for change in changes if isinstance(change, WorkPruned)):
        found = [file for file in found if not pruning.deletes(file)]
    for repair in (change for change in changes if isinstance(change, Repaired)):
        found = [{**file, "key": repair.intact} if file["key"] == repair.damaged else file for file in found]
    return found


def work_keys(changes: Sequence[Change]) -> set[str]:
    """The keys of all blobs that an asset's work files and report may have used, even pruned or repaired ones."""
    results = [change for change in changes if isinstance(change, JobEnded)]
    stored = {file["key"] for result in results for file in result.work}
    stored |= {file["key"] for result in results for file in result.files if file["part"] == REPORT}
    return stored | {change.intact for change in changes if isinstance(change, Repaired)}


def is_erased(registration: Mapping[str, Any], changes: Sequence[Change]) -> bool:
    return bool(registration.get("erased")) or any(isinstance(change, ErasureBegun) for change in changes)


def _read(ports: Ports, keys: list[str]) -> Iterator[Entry]:
    if not keys[-1].endswith(f"/{REGISTRATION}"):  # sorts after every change
        return
    try:
        *changes, registration = [
            decoding.decode(ports.store().get(Bucket.JOURNAL, key), dict[str, Any]) for key in keys
        ]
        entry = registration, [read_change(change) for change in changes]
    except (msgspec.MsgspecError, UnicodeError) as error:
        folder = keys[-1].removesuffix(REGISTRATION)
        raise Mismatch(f"the journal's folder {folder} is damaged ({error}): restore it from a backup") from error
    yield entry


def _change_key(ports: Ports, asset: str, number: int) -> str:
    return f"{asset}/change-{number:06}-{ports.random.bytes(4).hex()}"


def _is_written(store: Store, key: str, data: bytes) -> bool:
    try:
        return store.get(Bucket.JOURNAL, key) == data
    except NotFound:
        return False


def _encode(document: Mapping[str, Any]) -> bytes:
    return msgspec.json.encode({"schema": SCHEMA, **document})
