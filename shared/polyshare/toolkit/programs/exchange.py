"""Lets a program in a sandbox exchange files with its job. runner/translation/dialogue.py is the job's side."""

from __future__ import annotations

import itertools
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

_PAUSE_SECONDS = 0.01
_LONGEST_FAILURE = 4000  # characters


def requests(folder: Path, suffix: str) -> Iterator[int]:
    """The numbers of the files 0.SUFFIX, 1.SUFFIX and so on, as they appear, until the folder has a file `end`."""
    for number in itertools.count():
        request = folder / f"{number}.{suffix}"
        wait_for(request, folder / "end")
        if not request.exists():  # `end` is written after all requests
            return
        yield number


def has_ended(folder: Path) -> bool:
    """Whether all requests have arrived."""
    return (folder / "end").exists()


def wait_for(*files: Path) -> None:
    """Wait until one of these files exists. The job's time limit ends the wait."""
    while not any(file.exists() for file in files):
        time.sleep(_PAUSE_SECONDS)


def fail(out: Path, message: str) -> NoReturn:
    """Write the reason for the user to the file `failure`, and exit with code 1."""
    (out / "failure").write_text(message[:_LONGEST_FAILURE], "utf-8")
    sys.exit(1)
