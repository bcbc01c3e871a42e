"""Each job of the local runner has its own process, so a hanging or crashing process affects no other job."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path

import psutil
import pytest

from harness.paths import CACHE
from harness.servers.job_platform import Platform
from harness.servers.local_runner import daemon
from harness.waiting import wait_until
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.local import MOST_FAILURES, LocalRunner
from polyshare.runner.sandbox import environment
from polyshare.runner.translation import model_search

pytestmark = pytest.mark.slow

SUBMIT_AND_RUN = """
import json, sys
from pathlib import Path
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.local import Daemon, LocalRunner
spool = Path(sys.argv[3], "spool")
LocalRunner(spool).submit(Job(**json.loads(sys.argv[1])))
Daemon(spool, Path(sys.argv[2])).run()
"""
ENDLESS = b"print('on')\nwhile True: pass"


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    with daemon(tmp_path / "spool") as process:
        yield process


def train(platform: Platform, spool: Path, program: bytes, wall: float) -> Job:
    channels = {"train": {"d": b"1"}, "code": {"train.py": program}}
    job = platform.add("train", channels, environment=environment.resolve_environment("uv:sklearn"), wall=wall)
    LocalRunner(spool).submit(job)
    return job


def process_of(job: Job, platform: Platform, runner: subprocess.Popen[bytes], seen: int = 0) -> psutil.Process:
    """The process of the only running job, once its program has printed more than `seen` times."""
    children = psutil.Process(runner.pid).children
    wait_until(lambda: reports(platform, job) > seen and len(children()) == 1, 30)
    return children()[0]


def reports(platform: Platform, job: Job) -> int:
    return sum("on" in tail for _, tail in platform.reports.get(job.id, []))


def test_time_limit_applies_while_another_jobs_process_hangs(
    platform: Platform, runner: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    program = b"import time; print('on'); time.sleep(2); open('/opt/ml/model/m', 'w').write('fine')"
    stuck = train(platform, tmp_path / "spool", program, 60)
    process = process_of(stuck, platform, runner)
    process.suspend()
    limited = train(platform, tmp_path / "spool", ENDLESS, 2)
    assert "longer than its limit of 2 s" in platform.wait(limited, 20)["reason"]
    assert stuck.id not in platform.completions
    process.resume()
    assert platform.wait(stuck)["outcome"] == "trained"


def test_job_that_keeps_crashing_its_process_fails_with_a_reason(
    platform: Platform, runner: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    job = train(platform, tmp_path / "spool", ENDLESS, 60)
    for _ in range(MOST_FAILURES):
        process_of(job, platform, runner, reports(platform, job)).kill()
    completion = platform.wait(job, 30)
    assert completion["outcome"] == "failed"
    assert completion["reason"] == "the runner gave up after 3 tries: its process exited with status -9"
    wait_until(lambda: LocalRunner(tmp_path / "spool").state(job.id) is None)


def test_job_waits_while_the_disk_is_too_full_for_its_inputs(platform: Platform, tmp_path: Path) -> None:
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    pinned = environment.resolve_environment("uv:sklearn")
    job = platform.add("train", {"train": {"d": bytes(4 * 1024**2)}}, environment=pinned)
    mount = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else []), "sh", "-c"]
    mount += ['mount -t tmpfs -o size=1m none "$0" && exec "$@"', str(tmp_path)]
    if subprocess.run([*mount, "true"], capture_output=True, timeout=10, check=False).returncode:
        pytest.skip("this user can't mount a small disk here")
    arguments = [json.dumps(asdict(job)), str(CACHE), str(tmp_path)]
    process = subprocess.Popen([*mount, sys.executable, "-c", SUBMIT_AND_RUN, *arguments])
    try:
        wait_until(lambda: tries(platform, job) > MOST_FAILURES + 1, 30)
    finally:
        process.terminate()
        process.wait(timeout=60)
    assert job.id not in platform.completions


def tries(platform: Platform, job: Job) -> int:
    return sum("too full" in tail for _, tail in platform.reports.get(job.id, []))


def test_framework_detection_is_fast_for_many_empty_lines(tmp_path: Path) -> None:
    (tmp_path / "model.py").write_bytes(b"\n" * 240_000)
    started = time.process_time()
    assert model_search.framework_of(tmp_path) is None
    assert time.process_time() - started < 2, "it took 190 s"
