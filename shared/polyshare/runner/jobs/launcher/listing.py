"""Lists the files of a folder that a program has filled."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePath


def regular_files(root: Path) -> Iterator[tuple[PurePath, os.stat_result]]:
    """The regular files below a folder, at any depth, by their relative paths. Links are not followed."""
    waiting = [PurePath()]
    while waiting:
        folder = waiting.pop()
        names: list[str] = []
        with suppress(OSError):
            names = sorted(os.listdir(root / folder))
        for name in names:
            with suppress(OSError):
                status = (root / folder / name).lstat()
                if stat.S_ISDIR(status.st_mode):
                    waiting.append(folder / name)
                elif stat.S_ISREG(status.st_mode):
                    yield folder / name, status
