"""Jobs on the local runner: their time on a busy machine, and the CPU time of supervising them."""

from __future__ import annotations

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil

from benchmarks.measure import Row, median, python, row
from harness.paths import CACHE
from harness.servers.job_platform import Platform, serving
from harness.servers.local_runner import daemon
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.local import LocalRunner
from polyshare.runner.sandbox import environment

FOREST = """
import pickle
from sklearn.datasets import load_digits
from sklearn.ensemble import RandomForestClassifier
forest = RandomForestClassifier(300, random_state=0).fit(*load_digits(return_X_y=True))
pickle.dump(forest.feature_importances_, open("/opt/ml/model/m", "wb"))
"""
READY = "print('ready'); time.sleep(600)"
SUPERVISED = {
    "one process": READY,
    "9,000 files": f"for n in range(9000): open(f'/tmp/{{n}}', 'w').close()\n{READY}",
    "200 processes": f"for _ in range(200): os.fork() or time.sleep(600)\n{READY}",
    "1,000 lines of log a second": "while True: print('ready'); time.sleep(0.001)",
}
WINDOW = 20.0  # seconds; longer than the pause between two counts of the files


def run() -> list[Row]:
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    with tempfile.TemporaryDirectory() as folder, serving() as platform, _two_cores(), daemon(Path(folder)) as process:
        runner = LocalRunner(Path(folder))
        _seconds(platform, runner)  # warms the caches
        alone, beside = [], []
        for _ in range(3):
            alone.append(_seconds(platform, runner))
            with _busy(), _busy():
                beside.append(_seconds(platform, runner))
        what = "seconds of a training beside two busy processes, on two cores (peer: alone)"
        rows = [row(what, median(beside), median(alone))]
        for name, program in SUPERVISED.items():
            cpu, wall = _supervision(platform, runner, psutil.Process(process.pid), program)
            rows.append(row(f"CPU seconds to supervise a job with {name} (peer: elapsed)", cpu, wall))
    return rows


def _seconds(platform: Platform, runner: LocalRunner) -> float:
    started = time.perf_counter()
    completion = platform.wait(_submit(platform, runner, FOREST), 600)
    assert completion["outcome"] == "trained", completion["reason"]
    return time.perf_counter() - started


def _supervision(platform: Platform, runner: LocalRunner, parent: psutil.Process, program: str) -> tuple[float, float]:
    """CPU seconds of the daemon and of the job's own process, and the elapsed seconds."""
    job = _submit(platform, runner, f"import os, time\n{program}")
    while not any("ready" in tail for _, tail in platform.reports.get(job.id, [])) or len(parent.children()) != 1:
        assert job.id not in platform.completions, platform.completions[job.id]["reason"]
        time.sleep(0.1)
    processes = [parent, *parent.children()]

    def used() -> float:
        return sum(sum(one.cpu_times()[:2]) for one in processes)

    before, started = used(), time.perf_counter()
    time.sleep(WINDOW)
    found = used() - before, time.perf_counter() - started
    runner.cancel(job.id)
    return found


def _submit(platform: Platform, runner: LocalRunner, program: str) -> Job:
    channels = {"train": {"d": b"1"}, "code": {"train.py": program.encode()}}
    job = platform.add(Action.TRAIN, channels, environment=environment.resolve_environment("uv:sklearn"), wall=500)
    runner.submit(job)
    return job


@contextmanager
def _two_cores() -> Iterator[None]:
    """On more cores, the busy processes would not compete with the job."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, sorted(cores)[:2])
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


@contextmanager
def _busy() -> Iterator[None]:
    """A busy process. The kernel shares CPU time between sessions first, so it has its own."""
    with subprocess.Popen(python("-c", "while True: pass"), start_new_session=True) as process:
        try:
            yield
        finally:
            process.kill()
