"""Offers a dataset's folder `validation` to a training as a channel (an input folder) of its own, since revision 3.

The folder arrives inside the channel train, where a program could learn from it, so it is removed there. In the
revisions 3 to 6, it stays unless the program's text mentions only the channel. A repetition needs that rule.
"""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

NAME = "validation"
_ALWAYS_REMOVED_SINCE = 7  # a revision
_PROGRAMS = (".py", ".sh", ".yaml", ".yml")
_MOST_BYTES = 1024**2  # that are searched in a file
_CHANNEL = re.compile(rb"SM_CHANNEL_VALIDATION\b|input/data/validation\b")
_SUBFOLDER = re.compile(rb"""/ ?["']?validation["'/]|join(path)?\(.{0,200}["']validation["'/]""")


def supply(data: Path, code: Path, arguments: str, revision: int) -> bool:
    """Create the channel in `data`. Returns False if the dataset has no such folder, or an input has that channel."""
    folder = data / "train" / NAME
    if not folder.is_dir():
        return False
    is_new = not (data / NAME).exists()
    if is_new:
        shutil.copytree(folder, data / NAME, copy_function=_link)
    if revision >= _ALWAYS_REMOVED_SINCE or _reads_only_the_channel(code, arguments):
        shutil.rmtree(folder)
    return is_new


def _link(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # some network volumes have no hard links
        shutil.copyfile(source, target)


def _reads_only_the_channel(code: Path, arguments: str) -> bool:
    reads_channel = bool(_CHANNEL.search(arguments.encode()))
    for path in code.rglob("*"):
        if path.suffix not in _PROGRAMS or not path.is_file():
            continue
        with path.open("rb") as file:
            rest, mentions = _CHANNEL.subn(b"", file.read(_MOST_BYTES))
        if _SUBFOLDER.search(rest):
            return False
        reads_channel = reads_channel or mentions > 0
    return reads_channel
