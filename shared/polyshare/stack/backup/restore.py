"""`polyshare restore`: makes a registry from a backup, after checking all of it."""

from __future__ import annotations

import os
import shutil
import sqlite3
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from time import sleep

from polyshare.bootstrap import build
from polyshare.disk.progress import Silent
from polyshare.domain.hashing import part_count, part_range
from polyshare.errors import Conflict, Mismatch
from polyshare.ledger.embedded.log import Standing
from polyshare.ledger.embedded.node import NodeFolder
from polyshare.operations.inbox.sources import MARKER, SINCE, SUCCESS, sources
from polyshare.operations.recovery.check import Checked, Damage
from polyshare.operations.uploads.damage import mark
from polyshare.ports import Bucket, Store
from polyshare.settings import Settings
from polyshare.stack.backup.folder import Backup, locked
from polyshare.stack.backup.inspect import LEDGER, inspect, listed, open_backup
from polyshare.stack.embedded.opened import opened
from polyshare.stack.embedded.rebuild import rebuild_database
from polyshare.stack.layout import Layout
from polyshare.store.inbox import StoreInbox

_THREADS = 8


@dataclass(frozen=True, slots=True)
class Restored:
    counts: dict[str, int]  # of the rebuild
    time: float  # of the backup, in Unix seconds
    damage: list[Damage]
    witnesses: dict[str, Standing]  # by URL


def restore(folder: Path, layout: Layout, *, allow_damaged: bool = False, say: Callable[[str], None]) -> Restored:
    """Make a registry in a data folder that is empty or new.

    Raises Mismatch for a damaged backup; with `allow_damaged`, its intact part is restored.
    """
    draft = Layout(layout.data / ".restoring")  # inside, because the data folder can be a disk of its own
    ignored = {draft.data, layout.data / "lost+found"}
    if layout.data.exists() and set(layout.data.iterdir()) - ignored:
        raise Conflict(f"{layout.data} is not empty: restore into another folder with --data")
    os.umask(0o077)
    with locked(folder, writing=False):
        say("checking the backup")
        backup, damage = inspect(open_backup(folder), Checked(), Silent())
        _refuse_damage(damage, allow_damaged)
        shutil.rmtree(draft.data, ignore_errors=True)
        shutil.copytree(backup.state.data, draft.data)
        if any(one.subject.endswith(draft.database.name) for one in damage):
            draft.database.write_bytes(b"")  # only the audit log, tokens and webhooks can't be rebuilt
        with opened(draft, say) as ports:
            for bucket in (Bucket.BLOBS, Bucket.JOURNAL):
                say(f"restoring the objects of {bucket}")
                _put_all(ports.store(), backup, bucket, backup.index.objects[bucket])
            say(f"restoring the objects of {Bucket.INBOX}")
            drops = restore_inbox(ports.store(), backup, sleep)
            for bucket in Bucket:
                ports.store().flush(bucket)
    say("rebuilding the catalogue")
    counts = rebuild_database(draft, say=lambda text: None)  # its messages are about a database that it replaces
    for path in draft.data.glob(f"{draft.database.name}.before-*"):  # the backup has it
        path.unlink()
    recognise(draft.database, drops, backup)
    _mark_missing(draft, damage)
    for path in sorted(draft.data.iterdir(), key=lambda path: path == draft.trust_root):  # that one marks a registry
        path.rename(layout.data / path.name)
    draft.data.rmdir()
    witnesses = {witness.url: standing for witness, standing in NodeFolder.of(layout.data).log.ask_witnesses()}
    return Restored(counts, backup.index.time, damage, witnesses)


def _refuse_damage(damage: Sequence[Damage], allow_damaged: bool) -> None:
    refusal = f"nothing was restored, as the backup is damaged:\n{listed(damage)}\nUse another backup"
    if any(one.subject == LEDGER for one in damage):
        raise Mismatch(refusal)
    if damage and not allow_damaged:
        raise Mismatch(f"{refusal}, or restore the rest with --allow-damaged")


def _mark_missing(draft: Layout, damage: Sequence[Damage]) -> None:
    """So that the status of these assets shows it."""
    with closing(build(Settings.read({"POLYSHARE_SETTINGS": str(draft.settings)}))) as ports:
        mark(ports, {one.key for one in damage if one.key})


def restore_inbox(store: Store, backup: Backup, pause: Callable[[float], None]) -> list[dict[str, str]]:
    """Put the objects back in the order of their times, which decides if a folder is complete. Returns the drops.

    SINCE is left out: all restored objects are then older, so none starts a dataset that it did not start before.
    """
    times = {key: copy.modified for key, copy in backup.index.objects[Bucket.INBOX].items() if key != SINCE}
    oldest_first = sorted(times, key=times.__getitem__)
    markers = {_folder_of(key): key for key in oldest_first if key.removeprefix(_folder_of(key)) in (MARKER, SUCCESS)}
    waiting = {key for key in times if times[key] > times[markers.get(_folder_of(key), key)]}
    _put_all(store, backup, Bucket.INBOX, times.keys() - waiting - set(markers.values()))
    pause(1 if markers else 0)  # the store counts whole seconds
    _put_all(store, backup, Bucket.INBOX, markers.values())
    found = [{**files.identity(last), "marker": last.key} for last, files in sources(StoreInbox(store)) if last]
    pause(1 if waiting else 0)
    _put_all(store, backup, Bucket.INBOX, waiting)
    return found


def recognise(database: Path, drops: Sequence[dict[str, str]], backup: Backup) -> None:
    """Note which drops in the inbox were ingested before: their objects have other times now, and other ETags."""
    with closing(sqlite3.connect(database)) as connection, connection:
        for drop in drops:
            time = backup.index.objects[Bucket.INBOX][drop["marker"]].modified
            for etag, asset in connection.execute(
                "SELECT etag, asset FROM inbox_drops WHERE prefix = ?", (drop["prefix"],)
            ).fetchall():
                if abs(float(etag.rpartition("@")[2]) - time) < 0.01:
                    values = drop["prefix"], drop["etag"], drop["listing"], asset
                    connection.execute("INSERT OR IGNORE INTO inbox_drops VALUES (?, ?, ?, ?, '')", values)


def _folder_of(key: str) -> str:
    """`organisation/name/`, for an object of the inbox in such a folder."""
    return "/".join(key.split("/")[:2]) + "/"


def _put_all(store: Store, backup: Backup, bucket: Bucket, keys: Iterable[str]) -> None:
    def put(key: str) -> None:
        head = backup.head(bucket, key)
        if head is None:  # the list of parts of a damaged blob
            return
        if part_count(head.size) == 1:
            store.put(bucket, key, backup.get(bucket, key))
            return
        upload, digests = store.start_multipart(bucket, key), []
        for part in range(1, part_count(head.size) + 1):
            data = backup.get_range(bucket, key, *part_range(head.size, part))
            store.put_part(bucket, key, upload, part, data)
            digests.append(sha256(data).digest())
        store.complete_multipart(bucket, key, upload, digests)

    with ThreadPoolExecutor(_THREADS) as threads:
        list(threads.map(put, keys))
