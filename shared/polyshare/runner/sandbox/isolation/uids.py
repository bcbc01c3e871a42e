"""Chooses an unused uid for each job's untrusted processes, if the runner is root."""

from __future__ import annotations

import os
import secrets
from pathlib import Path


def nobodys_uid(own: Path = Path("/proc/self/uid_map")) -> int:
    """A uid of our user namespace that neither an account nor another job has; 0 if there is none."""
    lines = own.read_text().split("\n")
    start, _, count = max((list(map(int, line.split())) for line in lines if line.strip()), key=lambda row: row[2])
    if count > 0x7000_0000:
        return 0x6000_0000 + secrets.randbelow(0x0FFF_FFFF)
    return start + count // 2 + secrets.randbelow(max(1, count // 2))


def hand_over(folder: Path, uid: int) -> None:
    """Change the owner of a folder and its content to a uid, without following links."""
    os.chown(folder, uid, uid)
    for base, folders, files in os.walk(folder):
        for name in (*folders, *files):
            os.chown(Path(base, name), uid, uid, follow_symlinks=False)
