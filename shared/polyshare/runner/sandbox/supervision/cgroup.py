"""Gives each job its own cgroup v2, if one is delegated to us (systemd does so for services and user sessions).

It limits memory, including kernel memory, tasks and CPU time of the whole job. Without it, only the supervisor's
sampling enforces the limits. Rules: the kernel's Documentation/admin-guide/cgroup-v2.rst.
"""

from __future__ import annotations

import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from polyshare.core.waiting import polls
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Overloaded

_NEEDED = ("memory", "pids")


@dataclass(frozen=True, slots=True)
class Cgroup:
    """A job's cgroup; without a folder it does nothing."""

    folder: Path | None

    @property
    def entry(self) -> str:
        """The file where a process writes 0 to join; empty without a cgroup."""
        return str(self.folder / "cgroup.procs") if self.folder else ""

    def kill(self) -> None:
        """Kill all its processes (kernel 5.14 and later)."""
        if self.folder and (self.folder / "cgroup.kill").exists():
            (self.folder / "cgroup.kill").write_text("1")

    @property
    def out_of_memory(self) -> bool:
        """Whether it reached its limit, so that the kernel killed it."""
        events = self.folder / "memory.events" if self.folder else None
        return events is not None and events.exists() and "oom 0" not in events.read_text().splitlines()

    @staticmethod
    def available(mount: Path = Path("/sys/fs/cgroup"), own: Path = Path("/proc/self/cgroup")) -> Path | None:
        """The parent folder, next to our own group, where we can create groups with memory and pids controllers."""
        for line in own.read_text().splitlines():
            if not line.startswith("0::/"):
                continue
            parent = (mount / line[4:]).parent if line[4:] else mount
            _enable(parent)
            try:
                enabled = (parent / "cgroup.subtree_control").read_text().split()
            except OSError:
                return None
            # moving a process needs write access to cgroup.procs of the common ancestor, which is this folder
            allowed = os.access(parent, os.W_OK) and os.access(parent / "cgroup.procs", os.W_OK)
            return parent if allowed and all(name in enabled for name in _NEEDED) else None
        return None

    @staticmethod
    def usable() -> Path | None:
        """Like `available`, but only if a process can really join a group there. Raises Overloaded."""
        parent = Cgroup.available()
        if parent is None:
            return None
        folder = parent / f"polyshare-{secrets.token_hex(8)}"
        try:
            folder.mkdir()
            enter = ["sh", "-c", 'echo 0 > "$0"', str(folder / "cgroup.procs")]
            entered = subprocess.run(enter, stderr=subprocess.DEVNULL, timeout=60, check=False).returncode == 0
        except OSError:
            entered = False
        except subprocess.TimeoutExpired as error:
            raise Overloaded(f"joining a cgroup took more than {error.timeout:.0f} s") from error
        finally:
            _remove(folder)
        return parent if entered else None

    @staticmethod
    @contextmanager
    def make(limits: Limits, parent: Path | None = None) -> Iterator[Cgroup]:
        """Create a group with these limits and remove it at the end; without cgroups, one that does nothing."""
        parent = parent or Cgroup.usable()
        if parent is None:
            yield Cgroup(None)
            return
        folder = parent / f"polyshare-{secrets.token_hex(8)}"
        try:
            folder.mkdir()
            # higher than the supervisor's limits, so that the supervisor reports the reason
            (folder / "memory.max").write_text(str(limits.memory_bytes + limits.memory_bytes // 8))
            (folder / "pids.max").write_text(str(limits.most_tasks))
        except OSError:
            _remove(folder)
            yield Cgroup(None)
            return
        for name, value in (
            ("memory.swap.max", "0"),
            ("memory.oom.group", "1"),
            ("cpu.max", f"{limits.cpus * 100_000} 100000"),
        ):
            if (folder / name).exists():
                (folder / name).write_text(value)
        try:
            yield Cgroup(folder)
        finally:
            _remove(folder)


def _enable(parent: Path) -> None:
    """Enable the controllers of a group that systemd delegated to this service (DelegateSubgroup=)."""
    for controller in (*_NEEDED, "cpu"):
        with suppress(OSError):
            if os.getxattr(parent, "user.delegate") == b"1":
                (parent / "cgroup.subtree_control").write_text(f"+{controller}")


def _remove(folder: Path) -> None:
    for _ in polls(1, pause=0.02):  # a killed process leaves its group with a short delay
        with suppress(OSError):
            folder.rmdir()
        if not folder.exists():
            return
