"""Lets a restore build its registry in a *draft*: the folder `.restoring` inside the data folder.

While the draft exists, it marks the data folder as unfinished, and no registry starts there.

The draft is inside, because the data folder can be a disk of its own. The draft's *plan* (plan.json) names the backup,
and the entries that are moved out of the draft at the end. Deleting the plan completes the restore.
"""

from __future__ import annotations

import fcntl
import os
import shlex
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from polyshare.core.disk.private_files import sync, write_private
from polyshare.core.domain import decoding
from polyshare.errors import Conflict, PolyshareError
from polyshare.stack.folder.layout import Layout

_DRAFT, _PLAN = ".restoring", "plan.json"


class _Plan(msgspec.Struct, frozen=True):
    arguments: list[str]  # of `polyshare restore`, without --data
    moved: list[str] = []  # the names of the entries that may be in the data folder already


def restore_command(layout: Layout) -> str | None:
    """The command that repeats the unfinished restore of a data folder; None if there is none."""
    if not (layout.data / _DRAFT).exists():
        return None
    plan = _read_plan(layout) or _Plan(["BACKUP"])
    has_other_registry = layout.trust_root.exists() and layout.trust_root.name not in plan.moved
    if has_other_registry:  # it may have been started beside the draft
        return None
    return f"polyshare restore {shlex.join([*plan.arguments, '--data', str(layout.data)])}"


def check_no_draft(layout: Layout) -> None:
    """Raises Conflict if a restore into the data folder has not finished."""
    if command := restore_command(layout):
        raise Conflict(f"the restore into {layout.data} has not finished. If it no longer runs, run {command}")


class Draft:
    """The registry that a restore builds. Get it from `drafting`."""

    def __init__(self, target: Layout, arguments: list[str]) -> None:
        self.layout = Layout(target.data / _DRAFT)
        self.has_begun = False
        self._target, self._arguments = target, arguments
        self._earlier = _read_plan(target)
        self._was_marked = self.layout.data.exists()
        self._leftovers = self._earlier.moved if self._earlier else []

    def mark(self) -> None:
        self.layout.data.mkdir(exist_ok=True)
        self._write(_Plan(self._arguments, self._leftovers))

    def withdraw(self) -> None:
        """Undo `mark`."""
        if self._earlier is not None:
            self._write(self._earlier)
        elif not self._was_marked:
            shutil.rmtree(self.layout.data)

    def begin(self) -> None:
        """Delete all that an earlier restore left."""
        self.has_begun = True
        for name in self._leftovers:
            _remove(self._target.data / name)
        for path in self._entries():
            _remove(path)

    def move_out(self) -> None:
        """Move the registry into the data folder, which stays marked."""
        entries = self._entries()
        self._write(_Plan(self._arguments, [path.name for path in entries]))
        for path in entries:
            _remove(self._target.data / path.name)  # other commands create folders such as `ledger` on first use
            path.rename(self._target.data / path.name)
        sync(self._target.data)

    def finish(self) -> None:
        (self.layout.data / _PLAN).unlink()
        self.layout.data.rmdir()
        sync(self._target.data)

    def _entries(self) -> list[Path]:
        return [path for path in self.layout.data.iterdir() if path.name != _PLAN]

    def _write(self, plan: _Plan) -> None:
        write_private(self.layout.data / _PLAN, msgspec.json.encode(plan))
        sync(self.layout.data)


@contextmanager
def drafting(layout: Layout, arguments: list[str]) -> Iterator[Draft]:
    """Mark a data folder until the block has succeeded. An error before `Draft.begin` leaves the folder as it was.

    Raises Conflict unless the folder is empty, new, or that of a restore that no longer runs.
    """
    is_new = not layout.data.exists()
    layout.data.mkdir(parents=True, exist_ok=True)
    with _locked(layout.data):
        _check_free(layout)
        draft = Draft(layout, arguments)
        draft.mark()
        try:
            yield draft
        except PolyshareError:
            if not draft.has_begun:
                draft.withdraw()
            if is_new and not any(layout.data.iterdir()):
                layout.data.rmdir()
            raise
        draft.finish()


def _check_free(layout: Layout) -> None:
    was_empty = _read_plan(layout) is not None and restore_command(layout) is not None
    others = {path.name for path in layout.data.iterdir()} - {_DRAFT, "lost+found"}
    if others and not was_empty:
        raise Conflict(f"{layout.data} is not empty: restore into another folder with --data")


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Conflict(f"another restore into {folder} is running: wait until it has ended") from None
        yield
    finally:
        os.close(descriptor)


def _read_plan(layout: Layout) -> _Plan | None:
    with suppress(FileNotFoundError, UnicodeError, msgspec.MsgspecError):
        return decoding.decode((layout.data / _DRAFT / _PLAN).read_bytes(), _Plan)
    return None


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
