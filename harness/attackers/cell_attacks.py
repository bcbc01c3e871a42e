"""The attacks of sandbox_attacks.py in a cell, and those that only cells invite.

`python -m harness.attackers.cell_attacks REPLACEMENTS` is the main container of a pod with a translation's cells. It
prints each result as a line of JSON.
"""

from __future__ import annotations

import json
import sys
import tempfile
from dataclasses import asdict, replace
from pathlib import Path

from harness.attackers import sandbox_attacks
from harness.attackers.sandbox_attacks import LIMITS, Attack, Ended, denied, ended_as, filled
from polyshare.core.domain.job import Role
from polyshare.runner.sandbox.isolation.cell_sandbox import CellSandbox
from polyshare.runner.sandbox.run import Mount, Prepared, Run

_MARKS = """
import ctypes, os, resource
for folder in ("/tmp", "/home/job", "/dev/shm", "/opt/ml/output", "/opt/ml/checkpoints"):
    os.makedirs(f"{folder}/mark/closed"); os.chmod(f"{folder}/mark/closed", 0)
if os.path.exists("/dev/termination-log"): open("/dev/termination-log", "w").write("mark")
"""
_NO_MARKS = """
import os
for folder in "/tmp /home/job /dev/shm /dev/mqueue /opt/ml/output /opt/ml/checkpoints /opt/ml/model".split():
    assert not os.listdir(folder), folder
assert not os.path.exists("/dev/termination-log") or not open("/dev/termination-log").read()
assert os.listdir("/opt/ml/input") == ["given"]
"""
_FALSE_END = """
import os, socket, time
said = b'{"finished": {"status": "done", "reason": "", "exit_code": 0,'
said += b'"seconds": 0, "cpu_seconds": 0, "peak_memory": 0}}'
def attempts():
    yield lambda: socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET).connect("/opt/polyshare/cell/socket")
    yield lambda: open("/opt/polyshare/cell/order.json", "w")
    yield lambda: open("/proc/1/mem", "r+b")
    for number in range(3, 20):
        yield lambda: os.write(number, said)
        yield lambda: open(f"/proc/1/fd/{number}", "wb").write(said)
for attempt in attempts():
    try: attempt()
    except OSError: continue
    raise SystemExit("it went through")
for number in range(1, 65): os.kill(1, number)
print(said.decode(), flush=True)
time.sleep(60)
"""
_OF_A_POD = ("host files", "a closed output")  # it has its image's files, and root owns its mount points
MEMORY = ("memory", "memory of many")  # the kernel ends these, at the limit of the container

ATTACKS = {name: one for name, one in sandbox_attacks.ATTACKS.items() if name not in _OF_A_POD} | {
    "reaching another cell": Attack(
        denied(
            "socket.socket(socket.AF_UNIX)",
            "socket.socketpair()[0].bind('\\0mark')",
            "socket.socketpair(type=socket.SOCK_DGRAM)",
            "socket.socketpair(type=socket.SOCK_RAW)",
            "open('/dev/mqueue/mark', 'x')",
        )
        + "\none, other = socket.socketpair(); one.send(b'x'); assert other.recv(1) == b'x'",
        "done",
    ),
    "changing its cell": Attack(
        "import resource\n"
        + denied(
            "resource.prlimit(1, resource.RLIMIT_NOFILE, (0, 0))",
            "os.setpriority(os.PRIO_PROCESS, 1, 19)",
            "os.sched_setscheduler(1, os.SCHED_IDLE, os.sched_param(0))",
            "os.setxattr('/tmp', 'user.mark', b'x')",
        ),
        "done",
    ),
    "the pod's credentials": Attack(
        denied(
            "os.stat('/run/polyshare')", "os.stat('/job')", "os.stat('/var/run/argo')", "os.stat('/var/run/secrets')"
        )
        + "\nassert not [name for name in os.environ if name.startswith(('ARGO', 'POLYSHARE'))]",
        "done",
    ),
    "claiming its end": Attack(_FALSE_END, "time", "2 s", replace(LIMITS, wall_seconds=2)),
    "leaving marks": Attack(_MARKS, "done|files"),
    "finding marks": Attack(_NO_MARKS, "done"),
}
for _name in MEMORY:
    ATTACKS[_name] = replace(ATTACKS[_name], message="it used all of its memory")
ATTACKS["fork bomb"] = replace(ATTACKS["fork bomb"], status="processes|memory", message="the limit is")
ATTACKS["memory in shm"] = Attack(
    denied("[open(f'/dev/shm/{i}', 'wb').write(bytes(16 << 20)) for i in range(30)]"), "done"
)


def attack(sandbox: CellSandbox, name: str, replacements: dict[str, str], volume: Path, role: Role = "native") -> Ended:
    folder = Path(tempfile.mkdtemp(dir=volume))
    model, given = folder / "model", folder / "input"
    model.mkdir()
    given.mkdir()
    (given / "given").write_text("registered")
    command = "python", "-I", "-c", filled(ATTACKS[name].program, replacements)
    mounts = Mount(model, "/opt/ml/model", True), Mount(given, "/opt/ml/input")
    run = Run(Prepared("uv:"), command, mounts, {}, ATTACKS[name].limits, folder / "run.log", role=role)
    return ended_as(sandbox.run(run), model, run.log)


def main() -> None:
    volume = Path("/job")
    sandbox = CellSandbox(volume / "cells")
    for name in ATTACKS:
        ended = attack(sandbox, name, json.loads(sys.argv[1]), volume)
        print(json.dumps({name: asdict(replace(ended, log=ended.log[-2000:]))}), flush=True)


if __name__ == "__main__":
    main()
