"""The kernel's limits for each process of a job. They hold between two samples of the supervisor."""

from __future__ import annotations

import os
import resource

from polyshare.runner.sandbox.limits import Limits

_OPEN_FILES = 65_536  # each tensor from a worker of PyTorch holds one


def open_files() -> int:
    return _at_most_ours(resource.RLIMIT_NOFILE, _OPEN_FILES)


def of(limits: Limits, *, shares_user: bool) -> list[tuple[int, int]]:
    """Returns pairs of a resource and its limit, which is at most this process's hard limit.

    `shares_user` means that the job runs under our uid, so our other tasks count towards its limit of processes.
    """
    wanted = {
        resource.RLIMIT_CORE: 0,
        resource.RLIMIT_FSIZE: limits.disk_bytes,
        resource.RLIMIT_NOFILE: _OPEN_FILES,
        resource.RLIMIT_MEMLOCK: 64 * 1024,
        resource.RLIMIT_NPROC: limits.most_tasks + (_own_tasks() if shares_user else 0),
    }
    if _is_settable(resource.RLIMIT_MSGQUEUE):  # gVisor refuses it
        wanted[resource.RLIMIT_MSGQUEUE] = 0
    return [(which, _at_most_ours(which, value)) for which, value in wanted.items()]


def _is_settable(which: int) -> bool:
    try:
        resource.setrlimit(which, resource.getrlimit(which))
    except (ValueError, OSError):  # Python reports EPERM as ValueError
        return False
    return True


def _at_most_ours(which: int, value: int) -> int:
    _, hard = resource.getrlimit(which)
    return value if hard == resource.RLIM_INFINITY else min(value, hard)


def _own_tasks() -> int:
    """The number of tasks of our uid. Inside a user namespace, only kernels before 5.14 count them."""
    count = 0
    for name in os.listdir("/proc"):
        if name.isdigit():
            try:
                if os.stat(f"/proc/{name}").st_uid == os.getuid():
                    count += len(os.listdir(f"/proc/{name}/task"))
            except OSError:
                continue
    return count
