"""The order in which the local runner starts jobs, and how they share GPUs."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from harness.paths import CACHE
from harness.servers.job_platform import Platform
from harness.waiting import wait_until
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.local import LocalRunner
from polyshare.runner.sandbox import environment

# A runner on a machine with one GPU, which is too old for CUDA 13. Any device file will do.
PROGRAM = """
import signal, sys
from pathlib import Path
from polyshare.runner.jobs.local import Daemon
from polyshare.runner.sandbox.gpus import GraphicsCard
card = GraphicsCard("Tesla V100", (7, 0), Path("/dev/full"))
daemon = Daemon(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), gpus=(card.device,), cards=[card])
signal.signal(signal.SIGTERM, lambda *_: daemon.stop())
daemon.run()
"""
BUSY = b"""
import json, os, time
begun = time.time()
time.sleep(1)
found = {"from": begun, "to": time.time(), "gpus": os.environ["SM_NUM_GPUS"]}
found |= {"cores": sorted(os.sched_getaffinity(0)), "threads": os.environ["OMP_NUM_THREADS"]}
open("/opt/ml/model/times.json", "w").write(json.dumps(found))
"""


@pytest.fixture
def spool(tmp_path: Path) -> Path:
    return tmp_path / "spool"


def running(spool: Path, slots: int, cache: Path = CACHE) -> subprocess.Popen[bytes]:
    return subprocess.Popen([sys.executable, "-c", PROGRAM, str(spool), str(cache), str(slots)])


@pytest.fixture
def started(slow: None) -> Iterator[list[subprocess.Popen[bytes]]]:
    found: list[subprocess.Popen[bytes]] = []
    yield found
    for process in found:
        process.terminate()
        process.wait(timeout=60)


def train(platform: Platform, spool: Path, gpus: int, **requires: str) -> Job:
    channels = {"train": {"d": b"1"}, "code": {"train.py": BUSY}}
    pinned = environment.resolve_environment("uv:sklearn")
    job = platform.add("train", channels, environment=pinned, limits={"gpus": gpus})
    job = replace(job, requires={"organisation": "acme", "gpus": str(gpus), **requires})
    LocalRunner(spool).submit(job)
    return job


def cache_with(folder: Path, *references: str) -> Path:
    """A cache in which only these environments are installed."""
    folder.mkdir()
    for reference in references:
        home = environment.prepare_environment(environment.resolve_environment(reference), CACHE).programs.parent
        (folder / home.name).symlink_to(home)
    return folder


def test_a_translator_is_installed_during_the_training(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]], tmp_path: Path
) -> None:
    cache = cache_with(tmp_path / "cache", "uv:sklearn", "uv:gate")
    (cache / ".packages").symlink_to(CACHE / ".packages")
    trainer, translator = (
        environment.resolve_environment("uv:sklearn"),
        environment.resolve_environment("uv:translator-sklearn"),
    )
    started.append(running(spool, 2, cache))

    untranslated = train(platform, spool, 0)
    without_room = train(platform, spool, 0, translated_trainer=trainer, volume=str(2**60))
    for job in (untranslated, without_room):
        assert platform.wait(job, 60)["outcome"] == "trained"
    assert not list(cache.glob("*translator*"))

    train(platform, spool, 0, translated_trainer=trainer)
    wait_until(lambda: environment.is_installed(translator, cache), 120, "the translator is not installed")
    assert len(list(cache.glob("*translator*"))) == 1


def test_a_stuck_preparation_delays_neither_the_training_nor_a_stop(
    platform: Platform,
    spool: Path,
    started: list[subprocess.Popen[bytes]],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cache = cache_with(tmp_path / "cache", "uv:sklearn")
    with socket.create_server(("127.0.0.1", 0)) as silent_index:
        silent_index.settimeout(60)
        monkeypatch.setenv("UV_DEFAULT_INDEX", f"http://127.0.0.1:{silent_index.getsockname()[1]}")
        monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        runner = running(spool, 1, cache)
        started.append(runner)
        job = train(platform, spool, 0, translated_trainer=environment.resolve_environment("uv:sklearn"))
        with silent_index.accept()[0] as download:
            assert platform.wait(job, 60)["outcome"] == "trained"
            assert list(cache.glob(".building-gate-*"))
            runner.terminate()
            assert runner.wait(timeout=10) == 0
            download.settimeout(10)
            while download.recv(4096):  # until uv has ended
                pass
    assert not list(cache.glob("*gate*"))


def test_organisations_take_turns(platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]) -> None:
    jobs = []
    for organisation in ("many", "many", "many", "one"):
        job = replace(platform.add("ingest", {"inbox": {"a": b"1"}}), requires={"organisation": organisation})
        LocalRunner(spool).submit(job)
        jobs.append(job)
    started.append(running(spool, 1))
    for job in jobs:
        platform.wait(job, 30)
    assert list(platform.completions) == [jobs[i].id for i in (0, 3, 1, 2)]


def test_waiting_jobs_cost_little_cpu(platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]) -> None:
    platform.down, endpoint = sys.maxsize, f"{platform.url}/complete_job"
    for n in range(1000):  # the first tries to reach its registry meanwhile
        LocalRunner(spool).submit(Job(f"job-{n}", 1, Action.TRAIN, endpoint, "secret", time.time() + 600))
    started.append(running(spool, 1))
    while not (spool / "running").is_dir() or not any((spool / "running").iterdir()):
        time.sleep(0.1)

    def seconds() -> float:
        times = Path(f"/proc/{started[0].pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return sum(map(int, times)) / os.sysconf("SC_CLK_TCK")

    time.sleep(0.5)
    before = seconds()
    time.sleep(3)
    assert seconds() - before < 0.6


def test_an_organisation_runs_no_more_jobs_than_it_may(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]
) -> None:
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    jobs = [train(platform, spool, 0, most_jobs="1") for _ in range(2)]
    started.append(running(spool, 2))
    times = []
    for job in jobs:
        assert platform.wait(job, 60)["outcome"] == "trained"
        times.append(json.loads(platform.result(job)["times.json"]))
    assert times[0]["to"] < times[1]["from"]


def test_jobs_share_the_only_gpu_one_after_the_other(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]
) -> None:
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    first, second, without = (train(platform, spool, gpus) for gpus in (1, 1, 0))
    too_many = train(platform, spool, 2)
    started.append(running(spool, 3))
    assert "needs 2 GPUs, but this machine has 1 " in platform.wait(too_many, 60)["reason"]
    times = []
    for job, count in ((first, "1"), (second, "1"), (without, "0")):
        assert platform.wait(job, 60)["outcome"] == "trained", platform.completions[job.id]["reason"]
        times.append(json.loads(platform.result(job)["times.json"]))
        assert times[-1]["gpus"] == count
    assert times[0]["to"] < times[1]["from"]
    assert times[2]["from"] < times[1]["from"], "a job without a GPU does not wait for one"


def test_a_training_with_cuda_13_is_refused_on_an_old_gpu(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]
) -> None:
    job = train(platform, spool, 1, cuda="13")
    started.append(running(spool, 1))
    reason = platform.wait(job, 60)["reason"]
    assert "does not support Tesla V100: train in your own oci: image with cuDNN 9.10 and CUDA 12.6" in reason


@pytest.mark.parametrize("requires", [{"cpus": "2"}, {}], ids=["current", "queued by 2ee372d"])
def test_training_runs_on_the_requested_cores(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]], requires: dict[str, str]
) -> None:
    job, cores = train(platform, spool, 0, **requires), len(os.sched_getaffinity(0))
    platform.jobs[job.id]["limits"]["cpus"] = 2
    started.append(running(spool, cores))
    assert platform.wait(job, 300)["outcome"] == "trained"
    found = json.loads(platform.result(job)["times.json"])
    assert (len(found["cores"]), found["threads"]) == (min(2, cores), "2")


def test_ingest_does_not_wait_for_trainings(
    platform: Platform, spool: Path, started: list[subprocess.Popen[bytes]]
) -> None:
    channels = {"train": {"d": b"1"}, "code": {"train.py": b"import time; time.sleep(600)"}}
    training = platform.add(Action.TRAIN, channels, environment=environment.resolve_environment("uv:sklearn"), wall=600)
    LocalRunner(spool).submit(training)
    started.append(running(spool, 1))
    wait_until(lambda: training.id in platform.reports, 60)
    ingest = replace(platform.add(Action.INGEST, {"inbox": {"a": b"1"}}), requires={"most_jobs": "1"})
    LocalRunner(spool).submit(ingest)
    assert platform.wait(ingest, 30)["outcome"] == "ingested"
    assert training.id not in platform.completions
