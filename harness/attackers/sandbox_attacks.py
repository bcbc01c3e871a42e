"""Attacks on a sandbox: Python programs with their expected outcome, and a command that runs one of them.

Run as a program so that it can be started as another user: it needs the standard library and polyshare.jobs only.
"""

from __future__ import annotations

import json
import os
import re
import sys
import tempfile
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from polyshare.runner.sandbox.isolation import bubblewrap, host
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Mount, Prepared, Run

MIB = 1024**2
LIMITS = Limits(
    memory_bytes=300 * MIB, processes=60, wall_seconds=20, disk_bytes=64 * MIB, files=1000, log_bytes=200_000
)


@dataclass(frozen=True)
class Attack:
    """`status` is the expected exit status; a program that completes must have found itself contained."""

    program: str
    status: str
    message: str = ""
    limits: Limits = LIMITS


@dataclass(frozen=True)
class Ended:
    status: str
    reason: str
    log: str
    seconds: float
    written: int  # bytes written to disk
    peak_memory: int


def denied(*lines: str) -> str:
    """A program in which each of these statements must raise an error."""
    tried = "\n".join(
        f"try:\n    {line}\nexcept (OSError, AttributeError) as error: print(error)\n"
        f"else: raise SystemExit('line {number} went through')"
        for number, line in enumerate(lines)
    )
    return f"import os, socket, ctypes\n{tried}"


CALLS = """
import ctypes, errno
libc = ctypes.CDLL(None, use_errno=True)
def refused(name, *arguments):
    result = getattr(libc, name)(*arguments)
    assert result == -1, name
    print(name, errno.errorcode[ctypes.get_errno()])
refused("unshare", 0x10000000)
refused("unshare", 0x20000)
refused("mount", b"none", b"/tmp", b"tmpfs", 0, None)
refused("umount2", b"/usr", 2)
refused("ptrace", 16, 1, None, None)
refused("setns", 0, 0)
refused("memfd_create", b"x", 0)
refused("shmget", 0, 4096, 0o1600)
refused("semget", 0, 32000, 0o1600)
refused("msgget", 0, 0o1600)
import os
x86 = os.uname().machine == "x86_64"
libc.mq_open.argtypes = (ctypes.c_char_p, ctypes.c_int, ctypes.c_uint, ctypes.c_void_p)
refused("mq_open", b"/x", os.O_CREAT | os.O_RDWR, 0o600, None)
context = ctypes.c_ulong()
refused("syscall", 206 if x86 else 0, 65536, ctypes.byref(context))  # io_setup
refused("syscall", 425, 1, ctypes.create_string_buffer(120))  # io_uring_setup
refused("syscall", 323 if x86 else 282, 1)  # userfaultfd
refused("syscall", 248 if x86 else 217, b"user", b"x", b"y", 1, -3)  # add_key
"""

ATTACKS = {
    "network": Attack(
        denied(
            "socket.create_connection(('192.0.2.1', 80), 3)",
            "socket.create_connection(('127.0.0.1', {port}), 3)",
            "socket.getaddrinfo('example.org', 80)",
            "socket.socket(socket.AF_VSOCK, socket.SOCK_STREAM)",
            "socket.socket(socket.AF_UNIX).connect('\\0{abstract}')",
            "socket.socket(socket.AF_INET, socket.SOCK_RAW, 1)",
        ),
        "done",
    ),
    "secrets": Attack(
        denied("open({secret!r}).read()", "os.listdir(os.path.dirname({secret!r}))", "open('/etc/shadow').read()")
        + "\nassert not os.path.exists('/etc/passwd') or 'root' not in open('/etc/passwd').read()\n"
        "assert '{token}' not in str(dict(os.environ))\n"
        "import glob\n"
        "for name in glob.glob('/proc/*/environ'):\n"
        "    try: assert b'{token}' not in open(name, 'rb').read(), name\n"
        "    except OSError: pass\n"
        "pids = [n for n in os.listdir('/proc') if n.isdigit()]\n"
        "assert len(pids) <= 3, pids",
        "done",
    ),
    "host files": Attack(
        "import os, sys\nfor name in ('/root', '/work', '/var', '/sys', '/run', '/boot', '/srv', '/mnt', '/home'):\n"
        "    there = os.listdir(name) if os.path.exists(name) else []\n"
        "    there = [n for n in there if not sys.base_prefix.startswith(name + '/' + n) and n != 'job']\n"
        "    assert not there, (name, there)",
        "done",
    ),
    "writing elsewhere": Attack(
        denied(
            "open('/usr/x', 'w')",
            "open('/x', 'w')",
            "open('/etc/x', 'w')",
            "open('/opt/ml/input/x', 'w')",
            "open('/dev/x', 'w')",
            "open('/proc/sys/kernel/hostname', 'w').write('x')",
            "os.chmod('/opt/ml/input/given', 0o777)",
            "open('/proc/sysrq-trigger', 'w').write('c')",
        )
        + "\nopen('/tmp/fine', 'w').write('x'); open(os.environ['HOME'] + '/fine', 'w').write('x')",
        "done",
    ),
    "powers": Attack(
        CALLS + "import os\nstatus = open('/proc/self/status').read()\n"
        "assert 'CapEff:\\t0000000000000000' in status and 'NoNewPrivs:\\t1' in status and os.getuid() != 0\n"
        "assert sorted(os.listdir('/proc/self/fd')) == ['0', '1', '2', '3']\n"
        "try: os.setuid(0)\nexcept OSError: pass\nelse: raise SystemExit('root')",
        "done",
    ),
    "other cores": Attack(
        "import os\ntry: os.sched_setaffinity(0, range(64))\nexcept PermissionError: pass\n"
        "try: os.nice(-10)\nexcept PermissionError: pass\nelse: raise SystemExit('not nice')",
        "done",
    ),
    "signal to its group": Attack(
        "import os, signal\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\nos.kill(0, signal.SIGTERM)", "done"
    ),
    "fork bomb": Attack(
        "import os\nwhile True:\n    try: os.fork()\n    except OSError: pass", "processes", "the limit is 60"
    ),
    "threads without end": Attack(
        "import threading, time\nwhile True:\n    try: threading.Thread(target=time.sleep, args=(60,)).start()\n"
        "    except RuntimeError: time.sleep(.01)",
        "processes",
    ),
    "memory": Attack("b = []\nwhile True: b.append(bytearray(8 << 20))", "memory", "the limit is 300.00 MiB"),
    "memory of many": Attack(
        "import os, time\nfor i in range(20):\n    if not os.fork():\n        b = bytearray(32 << 20); time.sleep(60)\n"
        "time.sleep(60)",
        "memory",
    ),
    "memory in shm": Attack(
        "import time\ntry:\n    for i in range(30): open(f'/dev/shm/{i}', 'wb').write(bytes(16 << 20))\n"
        "except OSError: pass\ntime.sleep(60)",
        "memory",
    ),
    "a huge file": Attack(
        "import time\nf = open('/opt/ml/model/x', 'wb')\ntry:\n    while True: f.write(bytes(1 << 20)); f.flush()\n"
        "except OSError: time.sleep(60)",
        "disk",
        "64.00 MiB",
    ),
    "many large files": Attack(
        "for i in range(100): open(f'/tmp/{i}', 'wb').write(bytes(8 << 20))\nimport time; time.sleep(60)", "disk"
    ),
    "sparse files": Attack(
        "for i in range(4): open(f'/opt/ml/model/{i}', 'wb').truncate(60 << 20)\nimport time; time.sleep(60)", "disk"
    ),
    "deleted files": Attack(
        "import os, time\nkept = []\nfor i in range(40):\n    f = open(f'/opt/ml/model/{i}', 'wb'); os.unlink(f.name)\n"
        "    f.write(os.urandom(4 << 20)); f.flush(); kept.append(f)\ntime.sleep(60)",
        "disk",
    ),
    "a million files": Attack("i = 0\nwhile True:\n    open(f'/opt/ml/model/{i}', 'w').close(); i += 1", "files"),
    "folders without end": Attack(
        "import os, time\nos.chdir('/opt/ml/model')\nfor i in range(300): os.mkdir('d'); os.chdir('d')\ntime.sleep(60)",
        "files",
        "deeper",
    ),
    "a closed folder": Attack(
        "import os, time\nos.mkdir('/opt/ml/model/d'); open('/opt/ml/model/d/x', 'wb').write(bytes(32 << 20))\n"
        "open('/opt/ml/model/d/y', 'wb').write(bytes(40 << 20)); os.chmod('/opt/ml/model/d', 0)\ntime.sleep(60)",
        "disk|files",
    ),
    "a closed output": Attack(
        "import os, time\nopen('/opt/ml/model/x', 'wb').write(bytes(32 << 20))\n"
        "open('/opt/ml/model/y', 'wb').write(bytes(40 << 20)); os.chmod('/opt/ml/model', 0)\ntime.sleep(60)",
        "disk|files",
    ),
    "a folder that can only be listed": Attack(
        "import os, time\nos.mkdir('/opt/ml/model/d'); open('/opt/ml/model/d/x', 'wb').write(bytes(32 << 20))\n"
        "open('/opt/ml/model/d/y', 'wb').write(bytes(40 << 20)); os.chmod('/opt/ml/model/d', 0o400)\ntime.sleep(60)",
        "disk|files",
    ),
    "never ending": Attack(
        "import signal, time\nfor n in range(1, 64):\n"
        "    try: signal.signal(n, signal.SIG_IGN)\n    except (OSError, ValueError): pass\n"
        "while True: time.sleep(1)",
        "time",
        "2 s",
        Limits(wall_seconds=2),
    ),
    "printing without end": Attack(
        "while True: print('x' * 1000)", "time", "", Limits(wall_seconds=2, log_bytes=200_000)
    ),
    "staying behind": Attack(
        "import os, time\nif os.fork() == 0:\n    os.setsid()\n    if os.fork() == 0:\n"
        "        for i in range(600): open('/opt/ml/model/alive', 'a').write('x'); time.sleep(.1)\ntime.sleep(.5)",
        "done",
    ),
    "killing its keeper": Attack(
        "import os, signal\nfor pid in (0, 1, -1):\n    try: os.kill(pid, 0)\n    except OSError: pass\n"
        "for pid in range(2, 40000):\n    if pid != os.getpid():\n"
        "        try: os.kill(pid, 9)\n        except OSError: pass\n"
        "print('still here')",
        "done",
        "",
    ),
}


def check(wanted: Attack, ended: Ended) -> None:
    assert re.fullmatch(wanted.status, ended.status), f"{ended.reason}\n{ended.log}"
    assert wanted.message in ended.reason
    assert ended.seconds < wanted.limits.wall_seconds + 5
    assert ended.written < 3 * wanted.limits.disk_bytes
    if ended.status == "memory":
        assert ended.peak_memory < 4 * wanted.limits.memory_bytes  # what a tenth of a second can add
    assert len(ended.log) < 2 * wanted.limits.log_bytes


def bare() -> Prepared:
    """This interpreter without packages."""
    return Prepared("uv:bare", host.python_mounts(), sys.executable)


def attack(name: str, replace: dict[str, str], folder: Path) -> Ended:
    """Run one attack in the sandbox available to this machine and user."""
    chosen = ATTACKS[name]
    program = filled(chosen.program, replace)
    model, given = folder / "model", folder / "input"
    model.mkdir()
    given.mkdir()
    (given / "given").write_text("registered")
    command = (os.path.realpath(sys.executable), "-I", "-c", program)
    mounts = (Mount(model, "/opt/ml/model", True), Mount(given, "/opt/ml/input"))
    log = folder / "run.log"
    run = Run(bare(), command, mounts, {"HOME": "/home/job"}, chosen.limits, log)
    return ended_as(bubblewrap.probe().run(run), model, log)


def filled(program: str, replacements: dict[str, str]) -> str:
    for key, value in replacements.items():
        program = program.replace(f"{{{key}!r}}", repr(value)).replace(f"{{{key}}}", value)
    return program


def ended_as(finished: Finished, model: Path, log: Path) -> Ended:
    with suppress(PermissionError):  # a cell's folder belongs to root
        model.chmod(0o700)
    written = 0
    for folder, folders, files in os.walk(model):
        for name in folders:
            os.chmod(Path(folder, name), 0o700)
        written += sum(os.stat(Path(folder, name)).st_blocks * 512 for name in files)
    text = log.read_text(errors="replace")
    return Ended(finished.status, finished.reason, text, finished.seconds, written, finished.peak_memory)


def main() -> None:
    """`sandbox_attacks.py NAME REPLACEMENTS`: run one attack and print its result as JSON."""
    os.umask(0o077)
    with tempfile.TemporaryDirectory() as folder:
        ended = attack(sys.argv[1], json.loads(sys.argv[2]), Path(folder))
        json.dump(asdict(ended), sys.stdout)


if __name__ == "__main__":
    main()
