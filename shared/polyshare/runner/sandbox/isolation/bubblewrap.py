"""The sandbox of Python environments: bubblewrap, from the system or from conda-forge.

Root needs no user namespace: bubblewrap sets up the mounts, then a prelude switches to an unused uid. An ordinary user
needs one. Two preludes in Python start a program: the outer one sets cgroup and CPU cores, the inner one limits and
uid. A program has the priority of its caller: with a lower one, it would starve on a busy machine.
"""

from __future__ import annotations

import functools
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from polyshare.errors import PolyshareError, Unavailable
from polyshare.runner.sandbox.isolation import host, rlimits, seccomp
from polyshare.runner.sandbox.isolation.probe import try_out
from polyshare.runner.sandbox.isolation.remedy import remedy
from polyshare.runner.sandbox.isolation.uids import hand_over, nobodys_uid
from polyshare.runner.sandbox.run import HOME, Finished, Mount, Overloaded, Run, ignore_log, never
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.cgroup import Cgroup
from polyshare.runner.sandbox.supervision.supervise import Watched, readable, supervise

Mode = Literal["root", "user"]
_TOO_OLD = re.compile(r"bubblewrap 0\.[0-6]\.")  # it lacks --size
_NONE = "no sandbox for Python environments works on this machine, so nothing is run"

_OUTSIDE = """
import os, sys
cores, group, fds, *command = sys.argv[1:]
def write(path, text):
    with open(path, "w") as file: file.write(text)
if group: write(group, "0")
if cores: os.sched_setaffinity(0, {int(core) for core in cores.split(",")})
try: write("/proc/self/oom_score_adj", "1000")
except OSError: pass
for fd in fds.split(","): os.set_inheritable(int(fd), True)
os.execv(command[0], command)
"""

_INSIDE = """
import os, resource, select, sys, time
uid, alive, info = map(int, sys.argv[1:4])
limits, home, *command = sys.argv[4:]
# Each of bubblewrap's two processes asks the kernel to end it with its parent, which may be dead by then.
# The inner one has asked when it sleeps. Each parent holds a pipe open.
for _ in range(2000):
    with open("/proc/1/stat", "rb") as status:
        if status.read().rpartition(b")")[2].split()[0] == b"S": break
    time.sleep(0.001)
parents = select.poll()
for pipe in alive, info: parents.register(pipe, select.POLLHUP)
if parents.poll(0): sys.exit("its supervisor was killed")
for pipe in alive, info: os.close(pipe)
os.setpgid(0, 0)  # bubblewrap outside is in the same group
if uid:
    os.setgroups([])
    os.setresgid(uid, uid, uid)
    os.setresuid(uid, uid, uid)
for limit in limits.split(","):
    which, value = map(int, limit.split("="))
    resource.setrlimit(which, (value, value))
os.umask(0o022)
os.chdir(home)
try: os.execv(command[0], command)
except OSError as error: sys.exit(f"can't start {command[0]}: {error.strerror}")
"""


def probe() -> Bubblewrap:
    """The installed bubblewrap, if it can run a command with a job's full isolation.

    Raises errors.Unavailable with the reason, and the commands that fix it; Overloaded if it may work later.
    """
    binary = find_bubblewrap()
    if binary is None:
        raise Unavailable(f"{_NONE}: bubblewrap 0.7 or newer is not installed. {remedy(installed=False)}")
    sandbox = Bubblewrap(binary, "root" if _is_real_root() else "user")
    try:
        try_out(sandbox)
    except Overloaded:
        raise
    except PolyshareError as error:
        raise Unavailable(f"{_NONE}. {binary}: {error.message.rstrip('.')}. {remedy(installed=True)}") from error
    return sandbox


@dataclass(frozen=True, slots=True)
class Bubblewrap:
    """A bubblewrap binary in one of its two modes."""

    binary: Path
    mode: Mode

    @property
    def name(self) -> str:
        return f"{_version(self.binary)} as {self.mode}"

    @property
    def gaps(self) -> tuple[str, ...]:
        gaps = ["the kernel is shared with the host", "the host's /usr can be read"]
        if Cgroup.usable() is None:
            gaps.append(
                "memory, processes and disk are sampled, not capped, as no cgroup v2 is delegated; "
                "kernel memory (sockets, pipes, page tables) is not counted; a job can slow other programs on its cores"
            )
        else:
            gaps.append("disk is sampled, not capped")
        if seccomp.filter_for() is None:
            gaps.append(f"system calls are not filtered on {os.uname().machine}")
        return tuple(gaps)

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """See sandbox.Sandbox."""
        if run.environment.image is not None:
            raise Unavailable(f"{run.environment.reference} is a container image: bubblewrap runs uv: environments")
        uid = nobodys_uid() if self.mode == "root" else 0
        with ExitStack() as stack:
            own = stack.enter_context(scratch.beside(run.log))
            mounts = (*run.mounts, *host.scratch_mounts(own))
            writable = tuple(mount.host for mount in mounts if mount.writable)
            if uid:
                for folder in writable:
                    hand_over(folder, uid)
            group = stack.enter_context(Cgroup.make(run.limits))
            watched = self._start(run, mounts, uid, group, stack, writable)
            finished = supervise(watched, run, cancelled=cancelled, on_log=on_log)
            killed = finished.status == "failed" and group.out_of_memory
            return finished.out_of_memory(run.limits) if killed else finished

    def _start(
        self, run: Run, mounts: tuple[Mount, ...], uid: int, group: Cgroup, stack: ExitStack, folders: tuple[Path, ...]
    ) -> Watched:
        readable_end, output = os.pipe2(os.O_CLOEXEC)
        info, info_out = os.pipe2(os.O_CLOEXEC)
        stack.callback(os.close, info)
        alive, mine = os.pipe2(os.O_CLOEXEC)
        stack.callback(os.close, mine)
        python = run.environment.python
        command = (python if run.command[0] == "python" else run.command[0], *run.command[1:])
        interpreter = os.path.realpath(sys.executable) if python == sys.executable else python
        with ExitStack() as inherited:
            inherited.callback(os.close, output)
            inherited.callback(os.close, info_out)
            inherited.callback(os.close, alive)
            # If nobody held the reading end of `info` after our death, bubblewrap would fail to write, and leave its
            # child waiting.
            fds = [info_out, info, alive]

            def pass_on(data: bytes) -> str:
                """A descriptor for reading `data`, at most 4 KiB. A pipe, since conda's Python has no memfd_create."""
                fd, end = os.pipe2(os.O_CLOEXEC)
                inherited.callback(os.close, fd)
                with open(end, "wb") as pipe:
                    pipe.write(data)
                fds.append(fd)
                return str(fd)

            arguments = [
                str(self.binary),
                "--json-status-fd",
                str(info_out),
                *self._arguments(run, mounts, uid, pass_on),
            ]
            limits = ",".join(f"{which}={value}" for which, value in rlimits.of(run.limits, shares_user=not uid))
            prelude = [str(uid), str(alive), str(info), limits, HOME]
            arguments += ["--", interpreter, "-I", "-S", "-c", _INSIDE, *prelude, *command]
            cores = ",".join(map(str, sorted(run.cores)))
            outside = [sys.executable, "-I", "-S", "-c", _OUTSIDE, cores, group.entry, ",".join(map(str, fds))]
            process = subprocess.Popen(
                [*outside, *arguments],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=dict(run.environ),
                pass_fds=fds,
                cwd="/",
                start_new_session=True,
            )
        first = _First(info)

        def kill() -> None:
            pid = first()
            group.kill()
            if pid is None:
                process.kill()
                return
            try:
                os.kill(pid, 9)
            except ProcessLookupError:
                process.kill()

        return Watched(process, readable_end, first, kill, folders, run.grace_seconds)

    def _arguments(
        self, run: Run, mounts: tuple[Mount, ...], uid: int, pass_on: Callable[[bytes], str]
    ) -> Iterator[str]:
        inner = uid or 1000
        yield from ("--unshare-ipc", "--unshare-pid", "--unshare-net", "--unshare-uts", "--unshare-cgroup-try")
        if self.mode == "user":
            yield from ("--unshare-user", "--uid", str(inner), "--gid", str(inner))
        yield from ("--hostname", "job", "--die-with-parent", "--cap-drop", "ALL")
        if self.mode == "root":  # the prelude drops them when it switches its uid
            yield from ("--cap-add", "CAP_SETUID", "--cap-add", "CAP_SETGID")
        for name, target in host.system_links().items():
            yield from ("--symlink", target, name)
        yield from ("--perms", "0755", "--dir", "/etc")
        for mount in host.system_mounts():
            yield from ("--ro-bind", str(mount.host), mount.inside)
        yield from ("--proc", "/proc", "--dev", "/dev", "--size", str(run.limits.memory_bytes), "--perms", "1777")
        yield from ("--tmpfs", "/dev/shm")  # noqa: S108
        for device in run.devices:
            yield from ("--dev-bind", str(device), str(device))
        yield from ("--remount-ro", "/dev")
        for name, text in host.accounts(inner).items():
            yield from ("--perms", "0444", "--ro-bind-data", pass_on(text.encode()), f"/etc/{name}")
        for mount in sorted((*run.environment.mounts, *mounts), key=lambda mount: mount.inside):
            for folder in reversed(Path(mount.inside).parents[:-1]):
                yield from ("--perms", "0755", "--dir", str(folder))  # bubblewrap's own are closed to other uids
            yield from ("--bind" if mount.writable else "--ro-bind", str(mount.host), mount.inside)
        yield from ("--remount-ro", "/", "--chdir", "/")
        filtered = seccomp.filter_for()
        if filtered is not None:
            yield from ("--seccomp", pass_on(filtered))


class _First:
    """The host's PID of the first process in the sandbox, once bubblewrap reports it."""

    def __init__(self, info: int) -> None:
        self._info = info
        self._text = b""
        self._pid: int | None = None

    def __call__(self) -> int | None:
        while self._pid is None and readable(self._info, 0):
            data = os.read(self._info, 4096)
            if not data:
                break
            self._text += data
            try:
                self._pid = int(json.loads(self._text.partition(b"\n")[0])["child-pid"])
            except ValueError:
                continue
        return self._pid


def find_bubblewrap() -> Path | None:
    """The installed bubblewrap. The system's comes first: it can create namespaces that other programs are refused."""
    for folder in ("/usr/bin", "/bin", os.path.dirname(sys.executable), *os.get_exec_path()):
        found = shutil.which("bwrap", path=folder)
        if found and not _TOO_OLD.match(_version(Path(found))):
            return Path(found)
    return None


@functools.cache
def _version(binary: Path) -> str:
    try:
        answer = subprocess.run([binary, "--version"], capture_output=True, text=True, timeout=60, check=False)
    except subprocess.TimeoutExpired as error:
        raise Overloaded(f"{binary} did not answer within {error.timeout:.0f} s") from error
    return answer.stdout.strip()


def _is_real_root() -> bool:
    """Whether we are root and can switch to another uid."""
    return os.geteuid() == 0 and nobodys_uid() != 0
