"""`python -m tests.releases.record FORMAT`: fills a registry with that release, and archives it for the tests.

The archive has the data folder and the user's files. Its keys belong to this registry alone, so they protect nothing.
"""

import json
import sys
import tarfile
import tempfile
from pathlib import Path

from harness.machines import releases
from harness.machines.machine import Machine
from harness.paths import VECTORS
from tests.releases.registries import describe, fill

# Logs and caches name the paths of the machine that recorded them.
_LEFT_OUT = ("./.cache", "./data/log")


def archive_of(number):
    return VECTORS / "registries" / f"format-{number}.tar.xz"


def record(number):
    commit = releases.RELEASES[number]
    with tempfile.TemporaryDirectory() as folder:
        old = Machine(Path(folder), **releases.environ(commit))
        try:
            old.up()
            fill(old, commit)
            (old.home / "answers.json").write_text(json.dumps(describe(old)))
        finally:
            old.clean()
        with tarfile.open(archive_of(number), "w:xz") as archive:
            archive.add(folder, ".", filter=lambda member: None if member.name in _LEFT_OUT else member)


if __name__ == "__main__":
    record(int(sys.argv[1]))
