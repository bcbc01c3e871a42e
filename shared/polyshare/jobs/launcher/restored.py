"""The files that an earlier attempt, or a resumed training, has left in the working folder."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from . import install, notices

SINCE = "POLYSHARE_RESTORED_SINCE"  # tells the observer that files since this time belong to the training
_NEWEST = 100  # files whose times are kept apart, although the clock of a file system ticks slowly
_TICK = 0.011  # seconds
_HOOK = """\
def _note_conflict(kind, error, trace, usual=sys.excepthook):
    if issubclass(kind, FileExistsError):
        open({mark!r}, "w").close()
    usual(kind, error, trace)
sys.excepthook = _note_conflict
"""


def take_back(working: Path, model: Path) -> list[str]:
    """Empty the model folder of a lost attempt. Returns the files that had been moved there from the working folder."""
    moved = []
    for file in sorted(filter(Path.is_file, model.rglob("*")), key=os.path.getmtime):
        path = file.relative_to(model)
        if (working / path).is_symlink():
            (working / path).unlink()
            shutil.move(file, working / path)
            moved.append(path.as_posix())
    for entry in model.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    return moved


class Restored:
    """`paths` has the oldest first."""

    def __init__(self, working: Path, paths: Sequence[str], installed: Path) -> None:
        self._working, self._paths = working, paths
        self._conflict = installed / ".conflict"
        if paths:
            install.at_startup(installed, _HOOK.format(mark=str(self._conflict)))

    def touch(self) -> None:
        """Let the files count as written now, in their order. Programs find their last checkpoint by its time."""
        if not self._paths:
            return
        notices.say(f"restored {len(self._paths)} of the working folder's files")
        os.environ[SINCE] = str(time.time())
        time.sleep(_TICK)
        for position, path in enumerate(map(Path, self._paths)):
            if len(self._paths) - position <= _NEWEST:
                time.sleep(_TICK)
            for touched in (path, *path.parents):
                with suppress(OSError):
                    os.utime(self._working / touched)

    @property
    def is_in_the_way(self) -> bool:
        """Whether the program has failed because a file or folder already exists."""
        return self._conflict.exists()

    def set_aside(self) -> None:
        """Move the files to a hidden folder, and remove the folders that become empty."""
        aside = f".earlier-{time.time():.0f}"
        notices.say(f"the program can't start among its earlier files. They move to {aside}/, and it starts anew")
        for path in self._paths:
            with suppress(OSError):
                os.renames(self._working / path, self._working / aside / path)
