"""A night's version of a folder that grows, through the inbox and with the command line.

The CPU time is that of the whole stack, from the marker or the command until the version is registered. The peer's
time includes the start of the command. The inbox's time excludes the upload of the new files.

The inbox does more than the command: it lists all objects of the folder in the store, and writes a status file.
"""

from __future__ import annotations

import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import psutil

from benchmarks.measure import Row, median, row
from benchmarks.stack import stack
from polyshare.registry.bootstrap import open_store
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.stack.embedded.data_folder import locking_process

SIZES, NEW_FILES, NIGHTS, _FILE_BYTES = (2_000, 20_000), 24, 3, 10_000
_COMMAND = str(Path(sys.executable).with_name("polyshare"))
_SETTLE_SECONDS = 3.0  # for the record and the status file, on both sides


def run() -> list[Row]:
    rows = []
    for size in SIZES:
        ours, peer = _measure(size)
        for unit, one, other in zip(("stored MB", "CPU s"), ours, peer, strict=True):
            what = f"{NEW_FILES} new files in an inbox folder of {size:,}, {unit} (peer: polyshare dataset add)"
            rows.append(row(what, one, other))
    return rows


class _Inbox:
    def __init__(self, store, folder):
        self._store = store

    def write(self, path, data):
        self._store.put(Bucket.INBOX, f"local/meters/{path}", data)

    def register(self):
        self.write("_SUCCESS", b"")


class _CommandLine:
    def __init__(self, store, folder):
        self._folder = Path(folder)

    def write(self, path, data):
        (self._folder / path).write_bytes(data)

    def register(self):
        subprocess.run([_COMMAND, "dataset", "add", self._folder, "--name", "meters"], check=True, capture_output=True)


def _measure(size):
    """The median megabytes and CPU seconds of a night, for the inbox and for the command.

    The two take turns each night, so that a change in the machine's speed affects both.
    """
    # The command uses the stack that starts last.
    with closing(_nights(_Inbox, size)) as inbox, closing(_nights(_CommandLine, size)) as command:
        nights = [(next(inbox), next(command)) for _ in range(1 + NIGHTS)]
    print(f"growing_folder: {size}: {nights}", file=sys.stderr)
    ours, peer = zip(*nights[1:], strict=True)
    return _medians(ours), _medians(peer)


def _medians(nights):
    return [median(column) for column in zip(*nights, strict=True)]


def _nights(kind, size):
    """Registers the whole folder, and then each night's files. Yields the megabytes and the CPU seconds of each."""
    with stack() as running, running.client() as client, tempfile.TemporaryDirectory() as folder:
        store = open_store(Settings.read({"POLYSHARE_SETTINGS": str(running.layout.settings)}))
        door, supervisor = kind(store, folder), psutil.Process(locking_process(running.layout))
        count = 0
        for version, added in enumerate((size, *[NEW_FILES] * NIGHTS), 1):
            with ThreadPoolExecutor(8) as threads:
                numbers = range(count, count + added)
                list(threads.map(door.write, map("{:06}.bin".format, numbers), map(_content, numbers)))
            count += added
            time.sleep(_SETTLE_SECONDS)
            stored, cpu = _stored(store), _cpu(supervisor)
            door.register()
            while not any(asset.version == version for asset in client.list(name="meters").assets):
                time.sleep(0.5)
            time.sleep(_SETTLE_SECONDS)
            cpu = _cpu(supervisor) - cpu
            yield (_stored(store) - stored) / 1e6, cpu


def _content(number):
    return random.Random(number).randbytes(_FILE_BYTES)


def _stored(store):
    return sum(item.size for item in store.list(Bucket.BLOBS))


def _cpu(supervisor):
    """Of the stack's processes, and of the commands that this process has run."""
    own = psutil.Process().cpu_times()
    times = [process.cpu_times() for process in (supervisor, *supervisor.children(recursive=True))]
    return own.children_user + own.children_system + sum(sum(one[:4]) for one in times)
