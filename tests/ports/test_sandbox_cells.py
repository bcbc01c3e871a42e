"""Real cells in bubblewrap. Limits of memory and of all processes need a pod: tests/infra/cluster/test_cells.py."""

import sys
import threading
from dataclasses import replace

import pytest

from harness.attackers.cell_attacks import ATTACKS, MEMORY, attack
from harness.attackers.sandbox_attacks import bare, check
from harness.cluster.cells import for_cells, sidecars
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation.cell_sandbox import CellSandbox
from polyshare.runner.sandbox.run import Mount, Prepared, Run

pytestmark = pytest.mark.slow

BARE = "uv:bare@sha256:" + "0" * 64
JOB = for_cells(Job("j", 1, Action.TRANSLATE, "", "", 0), BARE, BARE)
ENVIRONMENTS = {BARE: replace(bare(), python=f"{sys.base_prefix}/bin/python")}
TARGETS = {"port": "1", "abstract": "none", "secret": "/run/polyshare/job", "token": "no-such-token"}
ONLY_IN_A_POD = {*MEMORY, "memory in shm", "fork bomb", "secrets", "writing elsewhere"}
# The call that installs a filter gets this errno. With 0, it succeeds without any effect.
IGNORES_FILTERS = """
import ctypes, os, struct, sys
prctl = 157 if os.uname().machine == "x86_64" else 167
steps = [(0x20, 0, 0, 0), (0x15, 0, 3, prctl), (0x20, 0, 0, 16), (0x15, 0, 1, 22)]
steps += [(6, 0, 0, 0x50000 | {errno}), (6, 0, 0, 0x7FFF0000)]
rules = ctypes.create_string_buffer(b"".join(struct.pack("<HBBI", *step) for step in steps))
assert not ctypes.CDLL(None).prctl(22, 2, struct.pack("HP", len(steps), ctypes.addressof(rules)), 0, 0)
os.execvp(sys.argv[1], sys.argv[1:])
"""


@pytest.fixture(scope="module")
def volume(tmp_path_factory):
    return tmp_path_factory.mktemp("job")


@pytest.fixture(scope="module")
def cells(volume):
    with sidecars(JOB, volume, ENVIRONMENTS) as started:
        yield started


@pytest.fixture(scope="module")
def sandbox(cells, volume):
    return CellSandbox(volume / "cells")


@pytest.fixture
def work(volume, request):
    (volume / request.node.name).mkdir()
    return volume / request.node.name


def program(text, folder, *mounts, **options):
    return Run(Prepared("uv:"), ("python", "-c", text), mounts, log=folder / "log", role="gate", **options)


@pytest.mark.parametrize("name", [name for name in ATTACKS if name not in ONLY_IN_A_POD])
def test_an_attack_is_contained_and_leaves_nothing(name, sandbox, volume):
    check(ATTACKS[name], attack(sandbox, name, TARGETS, volume))
    check(ATTACKS["finding marks"], attack(sandbox, "finding marks", TARGETS, volume))


def test_a_run_gets_requests_and_shows_its_log_while_it_runs(sandbox, work):
    requests, out = work / "requests", work / "out"
    for folder in (requests, out):
        folder.mkdir()
        (folder / "early").write_text("1")
    text = """
import os, time
print(os.listdir("/opt/ml/input/requests"), os.listdir("/opt/ml/output"), flush=True)
while not os.path.exists("/opt/ml/input/requests/late"): time.sleep(0.01)
open("/opt/ml/output/answer", "w").close()
time.sleep(60)
"""
    mounts = Mount(requests, "/opt/ml/input/requests", grows=True), Mount(out, "/opt/ml/output", writable=True)
    run = program(text, work, *mounts)
    finished = sandbox.run(run, cancelled=(out / "answer").exists, on_log=lambda _: (requests / "late").touch())
    assert finished.status == "cancelled"
    assert run.log.read_text() == "['early'] ['early']\n"


def test_a_cancelled_run_gets_its_grace(sandbox, work):
    text = (
        "import signal, time; signal.signal(15, lambda *_: exit('saved')); print('ready', flush=True); time.sleep(60)"
    )
    ready = threading.Event()
    run = program(text, work, grace_seconds=30)
    assert sandbox.run(run, cancelled=ready.is_set, on_log=lambda _: ready.set()).status == "cancelled"
    assert run.log.read_text() == "ready\nsaved\n"


def test_orphans_do_not_count_as_processes_after_their_end(sandbox, work):
    text = "import os, time\nfor _ in range(60): os.system('/bin/true &'); time.sleep(0.02)"
    assert sandbox.run(program(text, work, limits=replace(ATTACKS["powers"].limits, processes=40))).status == "done"


def test_a_cell_that_dies_reports_its_run_and_does_not_repeat_it(cells, sandbox, work):
    run = program("import time; print('once', flush=True); time.sleep(60)", work, appends=True)
    finished = sandbox.run(run, on_log=lambda _: cells["cell-gate"].kill())
    assert (finished.status, finished.reason) == ("memory", "it used all of its memory; the limit is 2147483648 bytes")
    assert sandbox.run(program("print('next')", work, appends=True)).status == "done"
    assert run.log.read_text() == "once\nnext\n"


@pytest.mark.parametrize(("errno", "problem"), [(0, "ignores the filter"), (22, "Invalid argument")])
def test_a_cell_without_its_filter_runs_nothing(errno, problem, tmp_path):
    prefix = "python", "-c", IGNORES_FILTERS.format(errno=errno)
    with sidecars(JOB, tmp_path, ENVIRONMENTS, prefix), pytest.raises(Unavailable, match=problem):
        CellSandbox(tmp_path / "cells")
