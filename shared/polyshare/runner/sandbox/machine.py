"""The memory, tasks and cores of this machine, from /proc (proc(5)) and the cgroups of this process.

psutil knows no limits of cgroups, and doesn't number the cores. The client and a cluster's runner also lack it.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple


class Memory(NamedTuple):
    """In bytes."""

    total: int
    available: int


def memory() -> Memory:
    """The memory of the whole machine."""
    with open("/proc/meminfo", "rb", buffering=0) as file:
        words = file.read(256).split()
    total, available = (int(words[words.index(name) + 1]) * 1024 for name in (b"MemTotal:", b"MemAvailable:"))
    return Memory(total, available)


def usable_memory(mount: Path = Path("/sys/fs/cgroup"), own: Path = Path("/proc/self/cgroup")) -> int:
    """The machine's memory in bytes, or the lower limit of the container or service that this process runs in."""
    found = [memory().total]
    files = {"": "memory.max", "memory": "memory.limit_in_bytes"}  # cgroup v2 and v1
    for line in own.read_text().splitlines():
        _, controller, path = line.split(":", 2)
        if controller not in files:
            continue
        group = Path(path.lstrip("/"))
        for folder in (group, *group.parents):
            with suppress(OSError, ValueError):  # no limit
                found.append(int((mount / controller / folder / files[controller]).read_text()))
    return min(found)


def tasks() -> int:
    """The number of processes and threads on the whole machine."""
    with open("/proc/loadavg", "rb", buffering=0) as file:
        return int(file.read(256).split()[3].partition(b"/")[2])


def idle_ticks() -> dict[int, int]:
    """Core → its idle time since the machine started."""
    with open("/proc/stat", "rb") as file:
        rows = [line.split() for line in file if line.startswith(b"cpu") and line[3:4].isdigit()]
    return {int(row[0][3:]): int(row[4]) for row in rows}
