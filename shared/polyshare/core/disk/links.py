"""Recognises links in the file system, on Windows too."""

from __future__ import annotations

import os
import stat
import sys
from contextlib import suppress


def is_link(path: str | os.PathLike[str]) -> bool:
    """Whether a path is a symbolic link or a junction, which is Windows's usual link to a folder."""
    if sys.platform == "win32":
        with suppress(OSError):
            return os.lstat(path).st_reparse_tag in (stat.IO_REPARSE_TAG_SYMLINK, stat.IO_REPARSE_TAG_MOUNT_POINT)
    if isinstance(path, os.DirEntry):
        return path.is_symlink()  # without a system call
    return os.path.islink(path)
