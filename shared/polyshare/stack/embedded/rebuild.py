"""`polyshare rebuild`: rebuilds the catalogue from the journal and the ledger, and keeps a copy of the old one."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import asdict, replace
from pathlib import Path
from typing import TypeVar

from sqlalchemy.exc import DBAPIError

from polyshare.core.waiting import polls
from polyshare.errors import Unavailable
from polyshare.registry.bootstrap import build
from polyshare.registry.catalogue import has_assets, parse_url, upgrade
from polyshare.registry.context import Ports
from polyshare.registry.operations import Rebuilt, empty_catalogue, is_outdated, rebuild
from polyshare.registry.settings import Settings
from polyshare.stack.embedded.carry_over import carry_over
from polyshare.stack.embedded.data_folder import hold_data_folder
from polyshare.stack.embedded.parts import Stack
from polyshare.stack.folder.database_dump import dump_postgresql
from polyshare.stack.folder.formats import check_format, write_format
from polyshare.stack.folder.layout import Layout
from polyshare.stack.supervision import listening

_PATIENCE = 60.0  # seconds: after a crash, the store accepts requests before it has loaded its data
_WITHOUT_CREDENTIALS = (
    "the old database may have tokens, sessions and webhooks that were revoked later, so none are kept:"
    " create the machines' tokens and the webhooks again"
)

Say = Callable[[str], None]
_T = TypeVar("_T")


def rebuild_database(layout: Layout, *, say: Say, is_restored: bool = False) -> dict[str, int]:
    """Rebuild the database and return the number of restored items of each type. The old database is kept as a backup.

    `is_restored` says that the old database comes from a backup. Its credentials are then kept even if it is outdated.
    Raises Conflict if the stack runs.
    """
    check_format(layout)
    with hold_data_folder(layout):
        stack = Stack(layout, listening.choose_port(listening.functions_port(layout), exactly=False), say=say)
        # Earlier releases can't open the rebuilt folder. So save a copy of a folder that has an earlier format, and
        # mark the folder as current. A restored folder needs no copy, because its backup still exists.
        if not is_restored:
            stack.leave_earlier_format()
        try:
            stack.start_servers()
            settings = Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})
            if settings.database == f"sqlite:///{layout.database}":
                return asdict(_replace_file(layout, settings, is_restored, say))
            return asdict(_refill(layout, settings, say))
        finally:
            stack.stop()


def _replace_file(layout: Layout, settings: Settings, is_restored: bool, say: Say) -> Rebuilt:
    """Rebuilds the embedded database in a new file, because the old file may be damaged, and then swaps the files."""
    draft = layout.database.with_name(f".{layout.database.name}.new")
    try:
        found = _patiently(lambda: _rebuilt(settings, draft), say)
        if layout.database.exists():
            keep_credentials = is_restored or _is_file_current(settings)
            if not keep_credentials:
                say(_WITHOUT_CREDENTIALS)
            carry_over(layout.database, draft, with_credentials=keep_credentials)
            aside = layout.database.with_name(f"{layout.database.name}.before-{_now()}")
            _move(layout.database, aside)
            say(f"the old database is kept as {aside}")
        write_format(layout)
        _move(draft, layout.database)
    finally:
        _remove(draft)
    return found


def _refill(layout: Layout, settings: Settings, say: Say) -> Rebuilt:
    """The operator's own database is rebuilt in its place."""
    upgrade(settings.database)
    keep_credentials = _patiently(lambda: _is_current(settings), say)
    if not keep_credentials:
        say(_WITHOUT_CREDENTIALS)
    with closing(build(replace(settings, background=False))) as ports:
        _save_copy(layout, ports, say)

        def refill() -> Rebuilt:
            empty_catalogue(ports, keep_credentials=keep_credentials)
            return rebuild(ports)

        return _patiently(refill, say)


def _save_copy(layout: Layout, ports: Ports, say: Say) -> None:
    with ports.catalogue.reading() as connection:
        if not has_assets(connection):
            return
    copy = layout.data / "saved" / f"before-{_now()}.dump"
    try:
        copy.parent.mkdir(exist_ok=True)
        dump_postgresql(parse_url(ports.settings.database), copy)
    except (OSError, subprocess.TimeoutExpired) as error:
        copy.unlink(missing_ok=True)
        raise Unavailable(f"nothing was rebuilt, as the database can't be saved in {copy}: {error}") from error
    say(f"the old database is kept as {copy}")


def _is_current(settings: Settings) -> bool:
    """Whether the old database has all changes of the journal, and so knows of all revoked credentials."""
    with closing(build(settings)) as ports:
        return not is_outdated(ports)


def _is_file_current(settings: Settings) -> bool:
    """As `_is_current`. A file that can't be compared, such as a damaged one, may be an old copy."""
    try:
        return _is_current(settings)
    except (Unavailable, DBAPIError):
        return False


def _now() -> str:
    return time.strftime("%Y%m%dT%H%M%S")


def _rebuilt(settings: Settings, draft: Path) -> Rebuilt:
    _remove(draft)
    ports = build(replace(settings, database=f"sqlite:///{draft}"))
    try:
        return rebuild(ports)
    finally:
        ports.catalogue.close()  # moves the write-ahead log into the database file


def _patiently(act: Callable[[], _T], say: Say) -> _T:
    for _ in polls(_PATIENCE, pause=1):
        try:
            return act()
        except Unavailable as error:
            say(f"retrying: {error.message}")
    return act()


def _files(database: Path) -> list[Path]:
    """The database file and its write-ahead log."""
    return [database.with_name(database.name + suffix) for suffix in ("-wal", "-shm", "")]


def _move(database: Path, to: Path) -> None:
    for path, target in zip(_files(database), _files(to), strict=True):
        if path.exists():
            path.rename(target)


def _remove(database: Path) -> None:
    for path in _files(database):
        path.unlink(missing_ok=True)
