"""Makes sure that an upgrade can be undone, before anything in the data folder changes.

No release opens the data of a later format. So the stopped registry is copied to `saved/format-N`, which is a data
folder of the earlier release. If that is impossible, the operator must have a backup. The earlier release can't read
the revocations, erasures and other withdrawals that follow the upgrade, so `backup.later.as_commands` lists them for
the operator to repeat.
"""

from __future__ import annotations

import os
import shutil
import sqlite3
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import sqlalchemy as sa

from polyshare.core.disk.private_files import sync
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Conflict, Unavailable
from polyshare.registry.catalogue import parse_url
from polyshare.registry.ledger import NodeFolder
from polyshare.registry.operations import BACKUP_MARKER
from polyshare.registry.settings import BACKED_UP
from polyshare.registry.store import Reserve, Space
from polyshare.stack.folder.database_dump import dump_postgresql
from polyshare.stack.folder.formats import FORMAT, format_of, write_format
from polyshare.stack.folder.layout import Layout

_RECENT_SECONDS = 86_400.0


def leave_earlier_format(layout: Layout, database: str, *, has_own_store: bool, say: Callable[[str], None]) -> None:
    """Save a locked data folder of an earlier format, and then write this release's format to its marker, format.json.

    This order survives a kill at any point. With the old marker, nothing has changed, and the next start saves again.
    With the new one, the copy is complete and stays.

    Raises Conflict if there can be no copy and there is no backup, Misconfigured or Unavailable if the copy fails.
    """
    found = format_of(layout)
    if found is None or found == FORMAT:
        return
    migrating = f"migrating from format {found} to {FORMAT}"
    saved = Layout(layout.data / "saved" / f"format-{found}")
    if os.environ.get(BACKED_UP) == str(found):
        say(f"{migrating} without a copy, because {BACKED_UP} is set")
    elif obstacle := _obstacle_to_copy(layout, saved, has_own_store):
        backed_up = _require_recent_backup(layout, found, obstacle)
        say(f"{migrating} without a copy, because {obstacle}. To go back, restore the backup of {backed_up}")
    else:
        say(f"{migrating}; saving a copy of the registry in {saved.data}")
        _save(layout, parse_url(database), saved, found)
    write_format(layout)


def _obstacle_to_copy(layout: Layout, saved: Layout, has_own_store: bool) -> str | None:
    if has_own_store:
        return "the registry's files are in your own store"
    shutil.rmtree(saved.data, ignore_errors=True)  # of an interrupted start
    try:
        space = Space.of(layout.volumes)
        size = sum(path.stat().st_size for path in _state(layout) if path.is_file())
    except OSError as error:
        return f"the registry can't be copied ({error})"
    needed = size + space.kept_free
    if space.free < needed:
        return f"a copy of the registry needs {show_bytes(needed)}, and its disk has {show_bytes(space.free)} free"
    return None


def _require_recent_backup(layout: Layout, found: int, obstacle: str) -> str:
    """The time of the last `polyshare backup`, as text. Raises Conflict unless it is recent."""
    marker = layout.data / BACKUP_MARKER
    backed_up = marker.stat().st_mtime if marker.exists() else 0.0
    if time.time() - backed_up > _RECENT_SECONDS:
        raise Conflict(
            f"nothing was migrated, as the upgrade could not be undone: {obstacle}, and there is no backup of the last"
            " 24 hours.",
            f"Run polyshare backup, or set {BACKED_UP}={found} if you have another backup: see docs/upgrade.md",
        )
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(backed_up))


def _state(layout: Layout) -> Iterator[Path]:
    """The registry's files and folders, each folder before its content. Links to other disks are followed.

    Logs, environments and the folders of jobs are left out: the registry makes them again.
    """
    yield from (path for path in layout.data.glob("*.json") if path != layout.format)
    yield from (path for path in layout.data.glob(f"{layout.database.name}*") if ".before-" not in path.name)
    reserve = Reserve(layout.volumes).file
    for top in (layout.secrets, NodeFolder.of(layout.data).path, layout.store, layout.data / "caddy"):
        if top.exists():
            yield from (path for path in _walk(top) if path != reserve)


def _walk(path: Path) -> Iterator[Path]:
    """Yields a path and everything below it, except sockets.

    Raises OSError for a folder that can't be read, which `Path.rglob` would skip.
    """
    if path.is_dir():
        yield path
        for entry in path.iterdir():
            yield from _walk(entry)
    elif path.is_file():
        yield path


def _save(layout: Layout, database: sa.URL, saved: Layout, number: int) -> None:
    """Copies the registry to `saved`. The copy's format.json is written last, and shows that the copy is complete."""
    try:
        saved.data.mkdir(mode=0o700, parents=True)
        _copy_state(layout, saved)
        _copy_own_database(layout, database, saved)
        for path in (*_walk(saved.data), saved.data.parent):
            sync(path)
        write_format(saved, number)
    except (OSError, sqlite3.Error, subprocess.TimeoutExpired) as error:
        raise Unavailable(
            f"nothing was migrated, as the registry can't be saved in {saved.data}: {error}.",
            f"Remove the cause, or set {BACKED_UP}={number} if you have a backup: see docs/upgrade.md",
        ) from error
    finally:
        if not saved.format.exists():
            shutil.rmtree(saved.data, ignore_errors=True)  # frees a full disk


def _copy_state(layout: Layout, saved: Layout) -> None:
    for path in _state(layout):
        copy = saved.data / path.relative_to(layout.data)
        if path.is_dir():
            copy.mkdir(mode=0o700)
        else:
            shutil.copy2(path, copy)


def _copy_own_database(layout: Layout, database: sa.URL, saved: Layout) -> None:
    """Saves the operator's own database, if there is one.

    `_copy_state` copies the embedded database as files instead, because a rebuild must also save a damaged database.
    """
    if database.get_backend_name() != "sqlite":
        dump_postgresql(database, saved.data / "catalogue.dump")
    elif database.database != str(layout.database):
        own, copy = str(database.database), saved.data / "own.sqlite"
        with closing(sqlite3.connect(own)) as source, closing(sqlite3.connect(copy)) as target:
            source.backup(target)
