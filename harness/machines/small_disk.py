"""A small disk of its own, for tests that fill it."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest


@contextmanager
def mounted(folder: Path, mebibytes: int) -> Iterator[Path]:
    """Mount an empty disk on a new folder, or skip the test."""
    with _mounted(folder, "-t", "tmpfs", "-o", f"size={mebibytes}m,mode=700", "none"):
        yield folder


@contextmanager
def mounted_ext4(folder: Path, gibibytes: int) -> Iterator[Path]:
    """Like `mounted`, in a sparse file. So `fill` takes neither memory nor real space."""
    image = folder.with_suffix(".ext4")
    if not shutil.which("mkfs.ext4"):
        pytest.skip("mkfs.ext4 is not installed")
    make = ["mkfs.ext4", "-q", "-m0", "-Elazy_journal_init=1", str(image), f"{gibibytes}G"]
    subprocess.run(make, capture_output=True, check=True, timeout=60)
    try:
        with _mounted(folder, "-o", "loop,noinit_itable", str(image)):
            (folder / "lost+found").rmdir()
            folder.chmod(0o700)
            yield folder
    finally:
        image.unlink()


@contextmanager
def _mounted(folder: Path, *arguments: str) -> Iterator[None]:
    folder.mkdir(parents=True)
    mount = ["mount", *arguments, str(folder)]
    if not shutil.which("mount") or subprocess.run(mount, capture_output=True, check=False, timeout=30).returncode:
        pytest.skip("a small disk can't be mounted here: that takes root")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", str(folder)], check=True, timeout=30)


def fill(filler: Path, *, leave: int = 0) -> None:
    """Extend a file until its disk has only `leave` bytes free, as another program would."""
    with filler.open("ab") as file:
        while (size := shutil.disk_usage(filler).free - leave) > 0:
            with suppress(OSError):  # the stack has written meanwhile
                os.posix_fallocate(file.fileno(), filler.stat().st_size, size)
