"""Provides the mounts of a run in a *cell*: a sandbox container whose own mounts were fixed with its pod.

A read-only mount becomes hard links below one of the cell's read-only folders. A folder that changes during the run
must be a mount point itself. So the cell's folder is renamed to take its place, and the mount follows it there.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation import cell
from polyshare.runner.sandbox.run import HOME, Mount
from polyshare.runner.sandbox.supervision import scratch

SCRATCH = ("/tmp", HOME)  # noqa: S108
WRITABLE = ("/opt/ml/output", "/opt/ml/model", "/opt/ml/checkpoints", *SCRATCH)
_INPUTS = ("/opt/ml/input", "/opt/ml/code", "/opt/polyshare/launcher", "/opt/polyshare/packages")
_GROWING = "/opt/polyshare/requests"  # a link among the inputs leads there
_QUEUES = "/dev/mqueue"  # an empty folder hides the pod's
READ_ONLY = (*_INPUTS, _GROWING, _QUEUES, cell.FOLDER)


class CellFolders:
    """The cell mounts `root`/PATH at each PATH of WRITABLE and READ_ONLY."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._lent: dict[Path, Path] = {}  # for each folder of the cell that is elsewhere, its present path

    def outside(self, inside: str) -> Path:
        return self._root / inside.removeprefix("/")

    def mount(self, mounts: Sequence[Mount]) -> None:
        """Make a run's mounts appear in the cell. The changing folders of the cell's previous run become empty.

        Raises Unavailable for a path that the cell has no folder for.
        """
        self._take_back()
        for mount in mounts:
            if mount.writable:
                self._lend(mount.inside, mount.host)
            elif mount.grows:
                self._lend(_GROWING, mount.host)
                self._new_input(mount.inside).symlink_to(_GROWING)
            else:
                _link(mount.host, self._new_input(mount.inside))

    def unmount(self) -> None:
        """Empty the cell's inputs and scratch folders. The changing folders stay: other threads may be using them."""
        for inside in (*_INPUTS, *SCRATCH):
            scratch.empty(self.outside(inside))

    def forget(self) -> None:
        """Forget the renamed folders. Call this after a restart of the cell, for which the kubelet makes new ones."""
        self._lent.clear()

    def _new_input(self, inside: str) -> Path:
        if not any(map(PurePosixPath(inside).is_relative_to, _INPUTS)):
            raise Unavailable(f"a cell has no folder for {inside}")
        path = self.outside(inside)
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def _lend(self, inside: str, host: Path) -> None:
        if inside not in (*WRITABLE, _GROWING):
            raise Unavailable(f"a cell has no folder for {inside}")
        own = self.outside(inside)
        while not _replace(host, own):
            pass
        self._lent[own] = host

    def _take_back(self) -> None:
        for own, host in self._lent.items():
            host.rename(own)
            host.mkdir()
        self._lent.clear()
        for inside in (*WRITABLE, _GROWING):  # a run can also write to those that it was not given
            scratch.empty(self.outside(inside))


def _link(source: Path, target: Path) -> None:
    """Recreate a file or folder with hard links.

    Unlike shutil.copytree, this leaves the mode of `target` alone, because that folder can belong to the kubelet.
    """
    if not source.is_dir():
        os.link(source, target)
        return
    target.mkdir(exist_ok=True)
    for path in source.iterdir():
        _link(path, target / path.name)


def _replace(folder: Path, other: Path) -> bool:
    """Give `other` the content and the path of `folder`. False if a file has arrived meanwhile."""
    for path in list(folder.iterdir()):
        path.rename(other / path.name)
    try:
        other.rename(folder)
    except OSError as error:
        if error.errno != errno.ENOTEMPTY:
            raise
        return False
    return True
