"""Handles the files that an earlier attempt, or a resumed training, has left in the program's working folder."""

from __future__ import annotations

import os
import re
import shutil
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path, PurePath

from . import install, notices
from .selection.recognition import Holds, recognise

SINCE = "POLYSHARE_RESTORED_SINCE"  # Unix seconds; the observer describes the files that are newer
_NEWEST = 100  # files whose times are kept apart, although the clock of a file system ticks slowly
_TICK = 0.011  # seconds
_HOOK = """\
def _note_conflict(kind, error, trace, usual=sys.excepthook):
    if issubclass(kind, FileExistsError):
        open({mark!r}, "w").close()
    usual(kind, error, trace)
sys.excepthook = _note_conflict
"""


class RestoredFiles:
    """The restored files of the working folder. `paths` has the oldest file first."""

    def __init__(self, paths: Sequence[str], installed: Path) -> None:
        self._working, self._paths = Path(os.environ["SM_MODULE_DIR"]), paths
        self._model = Path(os.environ["SM_MODEL_DIR"])
        self._conflict = installed / ".conflict"
        if paths:
            install.at_startup(installed, _HOOK.format(mark=str(self._conflict)))

    def touch(self) -> None:
        """Set the files' times to now, keeping their order. Programs find their last checkpoint by its time."""
        if not self._paths:
            return
        notices.say(f"restored {len(self._paths)} of the working folder's files")
        os.environ[SINCE] = str(time.time())
        time.sleep(_TICK)
        # The stored files of the model folder have no times, so they are ordered by the numbers in their names.
        outputs = [str(path.relative_to(self._model)) for path in self._model.rglob("*")]
        _touch(self._model, sorted(outputs, key=lambda path: [int(number) for number in re.findall("[0-9]+", path)]))
        _touch(self._working, self._paths)

    def warn_of_unobserved(self, observed: Collection[PurePath]) -> None:
        """Warn of each model file with "best" in its name that the observer has not described.

        The observer can describe a restored model that the program has not saved again only if it is of PyTorch.
        """
        if not self._paths:
            return
        for file in sorted(self._model.rglob("*best*")):
            path = file.relative_to(self._model)
            if file.is_file() and path not in observed and Holds.MODEL in recognise(file):
                notices.warn(f"{path} was not observed, so it isn't the default, and needs --signature for its steps")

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
        for folder in self._model, Path(os.environ["SM_OUTPUT_DATA_DIR"]):
            for output in folder.iterdir():
                (self._working / aside / f".{folder.name}").mkdir(parents=True, exist_ok=True)
                shutil.move(output, self._working / aside / f".{folder.name}")


def _touch(folder: Path, paths: Sequence[str]) -> None:
    for position, path in enumerate(map(Path, paths)):
        if len(paths) - position <= _NEWEST:
            time.sleep(_TICK)
        for touched in (path, *path.parents):
            with suppress(OSError):
                os.utime(folder / touched)
