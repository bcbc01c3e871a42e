"""`polyshare rebuild`: rebuilds the catalogue from the journal and the ledger, then replaces the old one."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.bootstrap import build
from polyshare.errors import Unavailable
from polyshare.settings import Settings
from polyshare.stack import listening
from polyshare.stack.embedded.carry_over import carry_over
from polyshare.stack.embedded.parts import Stack, hold
from polyshare.stack.formats import check_format, write_format
from polyshare.stack.layout import Layout
from polyshare.waiting import polls

if TYPE_CHECKING:
    from polyshare.operations.recovery.rebuild import Rebuilt

_PATIENCE = 60.0  # seconds: after a crash, the store accepts requests before it has loaded its data


def rebuild_database(layout: Layout, *, say: Callable[[str], None]) -> dict[str, int]:
    """Rebuild the database and return the number of restored items of each type. The old database is kept as a backup.

    Raises Conflict if the stack is running.
    """
    check_format(layout)
    with hold(layout):
        stack = Stack(layout, listening.choose_port(listening.functions_port(layout), exactly=False), say=say)
        draft = layout.database.with_name(f".{layout.database.name}.new")
        try:
            stack.start_servers()
            settings = Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})
            found = _patiently(lambda: _rebuilt(settings, draft), say)
            if layout.database.exists():
                carry_over(layout.database, draft)
                aside = layout.database.with_name(f"{layout.database.name}.before-{time.strftime('%Y%m%dT%H%M%S')}")
                _move(layout.database, aside)
                say(f"the old database is kept as {aside}")
            write_format(layout)
            _move(draft, layout.database)
        finally:
            stack.stop()
            _remove(draft)
    return asdict(found)


def _rebuilt(settings: Settings, draft: Path) -> Rebuilt:
    from polyshare.operations.recovery.rebuild import rebuild

    _remove(draft)
    ports = build(replace(settings, database=f"sqlite:///{draft}"))
    try:
        return rebuild(ports)
    finally:
        ports.catalogue.close()  # moves the write-ahead log into the database file


def _patiently(act: Callable[[], Rebuilt], say: Callable[[str], None]) -> Rebuilt:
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
