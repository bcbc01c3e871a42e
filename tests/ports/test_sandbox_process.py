"""The sandbox without namespaces keeps limits, ends all processes, and guards against mistakes."""

import os
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from harness.attackers.sandbox_attacks import bare
from harness.paths import ROOT
from harness.samples.folders import write
from harness.waiting import wait_until
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.isolation import bubblewrap, landlock
from polyshare.runner.sandbox.isolation.process import PlainProcess
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Mount, Run

pytestmark = pytest.mark.slow

PYTHON = os.path.realpath(sys.executable)
MIB = 1024**2
DAEMON = """
if os.fork() == 0:
    os.setsid(); signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if os.fork() == 0:
        os.mkdir(f"{model}/{os.getpid()}"); time.sleep(60)
    os._exit(0)
while not os.listdir(model): time.sleep(0.01)
"""
# Runs a command under a seccomp filter that refuses to set RLIMIT_MSGQUEUE with EPERM, as gVisor does.
LIKE_GVISOR = """
import os, platform, resource, struct, sys
from polyshare.runner.sandbox.isolation import keeper
LOAD, IF_EQUAL, RETURN = 0x20, 0x15, 0x06
prlimit = {"x86_64": 302, "aarch64": 261}[platform.machine()]
rules = [
    (LOAD, 0, 0, 0), (IF_EQUAL, 0, 5, prlimit),
    (LOAD, 0, 0, 24), (IF_EQUAL, 0, 3, resource.RLIMIT_MSGQUEUE),
    (LOAD, 0, 0, 32), (IF_EQUAL, 1, 0, 0),  # no new limit
    (RETURN, 0, 0, 0x50001), (RETURN, 0, 0, 0x7FFF0000),
]
keeper.confine(None, b"".join(struct.pack("HBBI", *rule) for rule in rules))
os.execv(sys.argv[1], sys.argv[1:])
"""


def run_of(folder, code, **limits):
    write(folder, {"input/data/train/rows.csv": "1", "input/config/a.json": "{}", "secret": "key"})
    (folder / "model").mkdir()
    mounts = [Mount(folder / name, f"/opt/ml/{name}") for name in ("input/data/train", "input/config")]
    mounts.append(Mount(folder / "model", "/opt/ml/model", writable=True))
    program = f"import os, signal, socket, sys, time\nmodel = os.environ['MODEL']\n{code}"
    command = PYTHON, "-c", program, "/opt/ml/input", "--rows=/opt/ml/input/data/train/rows.csv"
    return Run(bare(), command, tuple(mounts), {"MODEL": "/opt/ml/model"}, Limits(**limits), folder / "log")


def is_daemon_alive(folder):
    (pid,) = os.listdir(folder / "model")
    return psutil.pid_exists(int(pid))


def test_arguments_and_variables_have_the_real_paths(tmp_path):
    code = """
assert sorted(name for *_, names in os.walk(sys.argv[1]) for name in names) == ["a.json", "rows.csv"]
open("part", "w").write(open(sys.argv[2].removeprefix("--rows=")).read()); os.rename("part", model + "/copy")
import multiprocessing; multiprocessing.Manager().list(); multiprocessing.Lock()
"""
    folder = tmp_path / ("Ada's long folder " * 6)
    finished = PlainProcess().run(run_of(folder, code))
    assert finished.status == "done", finished.reason
    assert (folder / "model/copy").read_text() == "1"


@pytest.mark.parametrize(
    ("code", "limits", "status"),
    [
        ("", {}, "done"),
        ("os.kill(0, 9)", {}, "failed"),
        ("time.sleep(60)", {"wall_seconds": 2}, "time"),
        ("data = b'x' * 2**28; time.sleep(60)", {"memory_bytes": 128 * MIB}, "memory"),
        ("for n in range(9): open(str(n), 'wb').write(bytes(2**20))\ntime.sleep(60)", {"disk_bytes": 4 * MIB}, "disk"),
        ("for _ in range(4): os.fork()\ntime.sleep(60)", {"processes": 12}, "processes"),
    ],
)
def test_each_ending_leaves_no_process(tmp_path, code, limits, status):
    assert PlainProcess().run(run_of(tmp_path, DAEMON + code, **limits)).status == status
    assert not is_daemon_alive(tmp_path)


def test_cancelled_program_gets_sigterm(tmp_path):
    run = run_of(tmp_path, f"signal.signal(15, lambda *_: sys.exit('saved')){DAEMON}time.sleep(60)")
    finished = PlainProcess().run(replace(run, grace_seconds=30), cancelled=lambda: any((tmp_path / "model").iterdir()))
    assert (finished.status, run.log.read_text()) == ("cancelled", "saved\n")
    assert not is_daemon_alive(tmp_path)


def start_runner(run, *prefix):
    imports = "from pathlib import *; from polyshare.runner.sandbox.run import *"
    imports += "; from polyshare.runner.sandbox.isolation import process"
    code = f"{imports}\nprint(process.PlainProcess().run({run!r}).reason, process.PlainProcess().gaps)"
    return subprocess.Popen([*prefix, sys.executable, "-c", code], stdout=subprocess.PIPE, text=True)


def test_processes_end_when_the_runner_is_killed(tmp_path):
    with start_runner(run_of(tmp_path, DAEMON + "time.sleep(60)")) as runner:
        wait_until(lambda: os.listdir(tmp_path / "model"))
        runner.kill()
    wait_until(lambda: not is_daemon_alive(tmp_path), seconds=10)


@pytest.mark.parametrize("family", ["AF_INET", "AF_INET6"])
def test_network_is_closed(tmp_path, family):
    reason = PlainProcess().run(run_of(tmp_path, f"socket.socket(socket.{family})")).reason
    assert "Address family not supported" in reason
    assert "torch.distributed" in reason


@pytest.mark.parametrize("sandbox", [PlainProcess, bubblewrap.probe])
def test_the_calls_of_nccl_and_cuda_succeed(tmp_path, sandbox):
    code = """
own = os.sched_getaffinity(0)
os.sched_setaffinity(0, range(64))
assert os.sched_getaffinity(0) == own
open(f"/proc/self/task/{os.getpid()}/comm", "w").write("cuda")
"""
    run = replace(run_of(tmp_path, code), cores=frozenset([min(os.sched_getaffinity(0))]), devices=(Path("/dev/zero"),))
    finished = sandbox().run(run)
    assert finished.status == "done", finished.reason


@pytest.mark.skipif(not landlock.version(), reason="this machine has no Landlock")
@pytest.mark.parametrize("access", ["'/../secret'", "'/../new', 'w'", "'/../input/data/train/rows.csv', 'a'"])
def test_other_files_are_closed(tmp_path, access):
    assert "PermissionError" in PlainProcess().run(run_of(tmp_path, f"open(model + {access})")).reason


@pytest.mark.skipif(not landlock.version(), reason="this machine has no Landlock")
def test_the_machines_tmp_is_closed_and_the_failure_names_tmpdir(tmp_path):
    code = "import tempfile; tempfile.mkdtemp(dir={})"
    assert PlainProcess().run(run_of(tmp_path / "a", code.format("os.environ['TMPDIR']"))).status == "done"
    assert "$TMPDIR" in PlainProcess().run(run_of(tmp_path / "b", code.format("'/tmp'"))).reason
    assert "$TMPDIR" not in PlainProcess().run(run_of(tmp_path / "c", code.format("sys.argv[1] + '/config'"))).reason


def test_job_starts_if_the_kernel_refuses_the_limit_on_message_queues(tmp_path):
    said, _ = start_runner(run_of(tmp_path, "sys.exit('it started')"), sys.executable, "-c", LIKE_GVISOR).communicate()
    assert "it started" in said


def test_spelt_out_path_names_the_variables(tmp_path):
    assert "SM_CHANNEL_TRAIN" in PlainProcess().run(run_of(tmp_path / "a", "open('/opt/' 'ml/input/rows.csv')")).reason
    assert "SM_CHANNEL" not in PlainProcess().run(run_of(tmp_path / "b", "open(sys.argv[2][7:] + 'x')")).reason


def test_without_landlock_writing_past_a_mount_fails_the_run(tmp_path):
    run = run_of(tmp_path, f"time.sleep(0.05); os.makedirs('{tmp_path}/inside/weights')")
    run = replace(run, mounts=(Mount(tmp_path / "model", f"{tmp_path}/inside", writable=True),))
    said, _ = start_runner(
        run, sys.executable, ROOT / "tools/without_namespaces.py", "--without-landlock"
    ).communicate()
    assert "SM_MODEL_DIR" in said
    assert "the kernel lacks Landlock" in said


def test_bubblewrap_stays_the_choice_where_it_works(monkeypatch):
    monkeypatch.setenv("POLYSHARE_TRUST_ALL_CODE", "1")
    assert choose_sandbox("uv:", trusted=True) == bubblewrap.probe()


def test_installation_below_tmp_keeps_its_path(tmp_path):
    with tempfile.TemporaryDirectory(dir="/tmp") as installed:
        Path(installed, "python").symlink_to(PYTHON)
        run = run_of(tmp_path, "")
        run = replace(run, command=(f"{installed}/python", "-c", ""), mounts=(Mount(Path(installed), installed),))
        finished = PlainProcess().run(run)
    assert finished.status == "done", finished.reason
