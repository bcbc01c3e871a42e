"""Measures the resources of all processes of a job, from /proc (proc(5)), without privileges.

psutil reads all processes of the machine to find a job's, which makes each sample over ten times slower. It also shows
neither signal handlers nor deleted files.
"""

from __future__ import annotations

import ctypes
import itertools
import os
import signal
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

_PAGE = os.sysconf("SC_PAGE_SIZE")
_HERTZ = os.sysconf("SC_CLK_TCK")
_MAX_LINES = 100_000  # of a process's smaps: a hostile one has a million
_CAUGHT_SIGNALS = 31  # the index of sigcatch in `_stat`
_SIGTERM_BIT = 1 << (signal.SIGTERM - 1)


@dataclass(frozen=True, slots=True)
class ResourceSample:
    """One sample of a job. `memory` sums resident sets, so shared pages count once per process."""

    pids: tuple[int, ...] = ()
    tasks: int = 0
    memory: int = 0
    cpu_seconds: float = 0.0
    peak: int = 0

    def then(self, later: ResourceSample) -> ResourceSample:
        """The later sample, with the peak and the CPU time so far."""
        return ResourceSample(
            later.pids,
            later.tasks,
            later.memory,
            max(self.cpu_seconds, later.cpu_seconds),
            max(self.peak, later.memory),
        )

    def confirm(self) -> int:
        """Memory with shared pages counted once (PSS). It is slow: use it only if `memory` exceeds the limit."""
        return sum(_pss(pid) for pid in self.pids)


def die_with(parent: int) -> None:
    """Have the kernel kill this process when its parent dies (prctl(2), PR_SET_PDEATHSIG)."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:
        os._exit(1)


class Sampler:
    """Samples one job repeatedly. It reads the machine's other processes only once: they can't join the job."""

    def __init__(self) -> None:
        self._others: set[tuple[str, int]] = set()  # name and inode in /proc: a reused PID has a new inode

    def sample(self, first: int) -> ResourceSample:
        """Sample `first` and all its descendants."""
        with os.scandir("/proc") as entries:
            listed = {(entry.name, entry.inode()) for entry in entries if entry.name.isdigit()}
        self._others &= listed
        unknown = {int(entry[0]): entry for entry in listed - self._others}
        table = {pid: fields for pid in unknown if (fields := _stat(pid))}
        children: dict[int, list[int]] = {}
        for pid in table.keys() - {first}:
            children.setdefault(int(table[pid][1]), []).append(pid)
        members = [first, *_descendants(children, [first])] if first in table else []
        if children:  # a process whose parent has just ended stays unknown
            roots = [0, *(int(name) for name, _ in self._others)]
            self._others.update(unknown[pid] for pid in _descendants(children, roots))
        rows = [table[pid] for pid in members]
        memory = sum(int(row[21]) for row in rows) * _PAGE
        ticks = sum(int(field) for row in rows for field in row[11:15])  # utime, stime, cutime, cstime
        return ResourceSample(tuple(members), sum(int(row[17]) for row in rows), memory, ticks / _HERTZ, memory)


def sigterm_handlers(first: int | None) -> list[int]:
    """The outermost processes of a job that handle SIGTERM.

    The signal would end the others at once: a shell script with everything that it started, or a program's workers.
    """
    if first is None:
        return []
    table = {pid: fields for pid in Sampler().sample(first).pids if (fields := _stat(pid))}
    children: dict[int, list[int]] = {}
    for pid, fields in table.items():
        children.setdefault(int(fields[1]), []).append(pid)
    found = []
    ahead = [first] if first in table else []
    for pid in ahead:  # which grows
        if int(table[pid][_CAUGHT_SIGNALS]) & _SIGTERM_BIT:
            found.append(pid)
        else:
            ahead += children.pop(pid, ())
    return found


def terminate(pids: Iterable[int]) -> None:
    """Send SIGTERM to those of these processes that still run."""
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)


def shared_memory(first: int | None, pids: Iterable[int] = ()) -> int:
    """Bytes in the job's /dev/shm, except those that `pids` map: they count as memory of these processes."""
    if first is None:
        return 0
    try:
        here, there = os.stat("/dev/shm"), os.stat(f"/proc/{first}/root/dev/shm")  # noqa: S108
        if here.st_dev == there.st_dev:
            return 0  # it still has the host's root
        usage = os.statvfs(f"/proc/{first}/root/dev/shm")
    except OSError:
        return 0
    size = (usage.f_blocks - usage.f_bfree) * usage.f_frsize
    return max(0, size - sum(_mapped(pid, there.st_dev) for pid in pids))


def unlinked(pids: Iterable[int], devices: frozenset[int]) -> int:
    """Bytes of deleted files on these devices that the job still has open or mapped."""
    found: dict[tuple[int, int], int] = {}
    for pid in pids:
        for folder in ("fd", "map_files"):
            try:
                names = os.listdir(f"/proc/{pid}/{folder}")
            except OSError:
                continue  # the process has ended, or only root can read map_files
            for name in names:
                try:
                    stat = os.stat(f"/proc/{pid}/{folder}/{name}")
                except OSError:
                    continue
                if stat.st_nlink == 0 and stat.st_dev in devices:
                    found[stat.st_dev, stat.st_ino] = stat.st_blocks * 512
    return sum(found.values())


def _stat(pid: int) -> list[bytes]:
    """The fields of a process's stat after its name; none if it has ended."""
    try:
        with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:
            return file.read(1024).rpartition(b")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return []


def _descendants(children: dict[int, list[int]], roots: list[int]) -> list[int]:
    """The descendants of these processes, which are removed from `children`."""
    found = list(roots)
    for pid in found:  # which grows
        found += children.pop(pid, ())
    return found[len(roots) :]


def _mapped(pid: int, device: int) -> int:
    """Bytes of the files on a device that a process maps (PSS)."""
    size, counts, number = 0, False, f"{os.major(device):02x}:{os.minor(device):02x}".encode()
    try:
        with open(f"/proc/{pid}/smaps", "rb") as file:
            for line in itertools.islice(file, _MAX_LINES):
                name, *values = line.split()
                if not name.endswith(b":"):  # the first line of a mapping: addresses, access, offset, device
                    counts = values[2] == number
                elif counts and name == b"Pss:":
                    size += int(values[0]) * 1024
    except OSError:  # it has ended, or we are not allowed to
        pass
    return size


def _pss(pid: int) -> int:
    try:
        with open(f"/proc/{pid}/smaps_rollup", "rb") as file:
            for line in file:
                if line.startswith(b"Pss:"):
                    return int(line.split()[1]) * 1024
    except (FileNotFoundError, ProcessLookupError):
        return 0
    except PermissionError:
        pass
    try:
        with open(f"/proc/{pid}/statm", "rb") as file:
            return int(file.read().split()[1]) * _PAGE
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return 0
