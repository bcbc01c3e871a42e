"""The bytes that a client transfers for a new version, against the bytes of all its files. Requests count too.

An update of a folder transfers more than the changed files. It downloads the new list of files, and checks that the
store still has the old bytes.
"""

from __future__ import annotations

import os
import random
import tempfile
from pathlib import Path

from benchmarks.measure import Row, row
from benchmarks.small_files import FILES, change, make
from benchmarks.stack import stack
from harness.clients.traffic import counting

MIB = 1024**2


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running, running.client() as client:
        work = Path(name)
        names = make(work / "many", FILES)
        client.add_dataset(work / "many", name="many")
        client.fetch("local/many", work / "copy")
        change(random.sample(names, len(names)), 0.01, 1)
        with counting() as registering:
            client.add_dataset(work / "many", name="many")
        with counting() as updating:
            size = client.fetch("local/many", work / "copy").bytes
        change(random.sample([work / "copy" / one.relative_to(work / "many") for one in names], len(names)), 0.01, 2)
        with counting() as continuing:
            client.add_dataset(work / "copy")
        large = work / "log.bin"
        for mebibytes in (1024, 10):
            with large.open("ab") as file:
                file.writelines(os.urandom(MIB) for _ in range(mebibytes))
            with counting() as uploading:
                client.add_dataset(large, name="log")
            with counting() as downloading:
                client.fetch("local/log", work / "log")
        grown = large.stat().st_size
    many = f"{FILES:,} small files with a random 1% changed"
    return [
        row(f"{what}, MB (peer: all bytes)", (sum(moved.sent) + sum(moved.received)) / 1e6, total / 1e6)
        for what, moved, total in (
            (f"updating a folder of {many}", updating, size),
            ("registering such a change in a fetched folder", continuing, size),
            ("registering it in another folder, which needs the previous list", registering, size),
            ("registering 1 GiB that grew by 1%", uploading, grown),
            ("updating a folder with it", downloading, grown),
        )
    ]
