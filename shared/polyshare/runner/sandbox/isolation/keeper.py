"""`python keeper.py SETTINGS COMMAND…`: confines a command, and ends all its processes, as a PID namespace would.

The sandbox without namespaces starts each run through this program, the *keeper*.

The keeper adopts the command's orphans. It kills them all when the command ends, or when its own standard input is
closed: on purpose, or by the supervisor's death. It runs without packages; `process.py` writes the settings.
"""

from __future__ import annotations

import ctypes
import json
import os
import resource
import select
import shutil
import signal
import struct
import sys
from contextlib import suppress
from typing import Any, NoReturn

_SET_PDEATHSIG, _SET_SECCOMP, _SET_CHILD_SUBREAPER, _SET_NO_NEW_PRIVS = 1, 22, 36, 38  # see prctl(2)
_SECCOMP_FILTER, _INSTRUCTION_BYTES = 2, 8
_LANDLOCK_RESTRICT_SELF = 446
_KILLED = 128  # plus the signal's number, as the other sandboxes report it


def main(settings: dict[str, Any], command: list[str]) -> int:
    _libc("prctl", _SET_CHILD_SUBREAPER, 1)
    program = os.fork()
    if program == 0:
        _become(settings, command)
    code = _wait(program)
    _kill_all()
    shutil.rmtree(settings["links"], ignore_errors=True)
    return code if code >= 0 else _KILLED - code


def _become(settings: dict[str, Any], command: list[str]) -> NoReturn:
    try:
        _libc("prctl", _SET_PDEATHSIG, signal.SIGKILL)
        os.setsid()
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.umask(0o022)
        _limit(settings)
        confine(settings["landlock"], bytes.fromhex(settings["seccomp"]))
        os.execv(command[0], command)  # noqa: S606
    except OSError as error:
        sys.exit(f"can't start {command[0]}: {error.strerror}")


def _limit(settings: dict[str, Any]) -> None:
    if settings["cgroup"]:
        with open(settings["cgroup"], "w") as members:
            members.write("0")
    if settings["cores"]:
        os.sched_setaffinity(0, settings["cores"])
    with suppress(OSError), open("/proc/self/oom_score_adj", "w") as score:
        score.write("1000")
    for which, value in settings["limits"]:
        resource.setrlimit(which, (value, value))


def confine(landlock: int | None, seccomp: bytes) -> None:
    """Apply a ruleset of Landlock and a filter to this process and its children, for good."""
    _libc("prctl", _SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    if landlock is not None:
        _libc("syscall", _LANDLOCK_RESTRICT_SELF, landlock, 0)
        os.close(landlock)
    if seccomp:
        instructions = ctypes.create_string_buffer(seccomp)
        program = struct.pack("HP", len(seccomp) // _INSTRUCTION_BYTES, ctypes.addressof(instructions))
        _libc("prctl", _SET_SECCOMP, _SECCOMP_FILTER, program)


def _wait(program: int) -> int:
    """The program's exit code. Orphans that end meanwhile are collected."""
    wakeups, wake = os.pipe2(os.O_NONBLOCK)
    signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    while True:
        ended, status = os.waitpid(-1, os.WNOHANG)
        if ended == program:
            return os.waitstatus_to_exitcode(status)
        ready, _, _ = select.select([sys.stdin, wakeups], [], [], 0 if ended else None)
        if sys.stdin in ready:
            return -signal.SIGKILL
        if ready:
            os.read(wakeups, 4096)


def _kill_all() -> None:
    """Kill all descendants. The children of each killed process become ours, so this repeats until none is left.

    Killing whole process groups outruns a program that keeps forking.
    """
    while children := _children():
        for child in children:
            os.kill(child, signal.SIGKILL)
            if (group := os.getpgid(child)) != os.getpgrp():
                with suppress(ProcessLookupError):
                    os.killpg(group, signal.SIGKILL)
        for child in children:
            os.waitpid(child, 0)


def _children() -> list[int]:
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError), open(f"/proc/{name}/stat", "rb") as file:
            parent = file.read().rpartition(b")")[2].split()[1]
            if int(parent) == os.getpid():
                found.append(int(name))
    return found


def _libc(function: str, *arguments: int | bytes) -> None:
    words = [ctypes.c_long(one) if isinstance(one, int) else one for one in arguments]
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*words) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


if __name__ == "__main__":
    sys.exit(main(json.loads(sys.argv[1]), sys.argv[2:]))
