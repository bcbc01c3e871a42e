"""Default limits, and the options that errors about limits name."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import httpx
import pytest

from harness.servers.job_platform import Platform
from harness.worlds.world import World
from polyshare.core.api import JobDocument
from polyshare.core.domain.assets import Action
from polyshare.errors import Invalid
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.operations.jobs.requests import begin
from polyshare.runner.jobs.sizing import Capacity, advice, fit_limits, limits_of
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment, machine
from polyshare.runner.sandbox.limits import Limits

MIB, GIB = 1024**2, 1024**3
SERVER = Capacity(memory=64 * GIB, disk=1000 * GIB)


def document_for(path: str, size: int, action: str = "train", **settings: Any) -> JobDocument:
    """The document of a job whose dataset has files with this suffix, and this size together."""
    world, count = World("sizing", settings), -(-size // (16 * MIB))
    dataset = world.dataset({f"{n}{path}": b"%d" % n for n in range(count)}).id
    model = world.imported(metadata={"framework": "sklearn"}).id
    world.settle()
    with world.catalogue.transaction() as connection:
        connection.execute(files.update().where(files.c.asset == dataset).values(size=size // count))
    if action == "train":
        world.model(dataset)
    else:
        world.post("translate", "/", {"model": model, "example": dataset})
    world.deliver()
    (job,) = world.runner.queue.values()
    return begin(world.ports, job.id, job.token, job.attempt)


@pytest.mark.parametrize("action", ["train", "translate"])
@pytest.mark.parametrize(
    ("path", "size", "gib", "hours"),
    [(".csv", 1000, 2, 1), (".CSV", 128 * MIB, 4, 3), (".csv.gz", 32 * MIB, 6, 5), (".jpg", 512 * MIB, 8, 24)],
)
def test_defaults_follow_the_unpacked_inputs(action: str, path: str, size: int, gib: int, hours: int) -> None:
    limits = limits_of(document_for(path, size, action))
    assert (limits.memory_bytes, limits.wall_seconds) == (gib * GIB, hours * 3600)


def test_defaults_follow_the_machine() -> None:
    small = limits_of(document_for(".csv", 1000), SERVER)
    assert (small.memory_bytes, small.disk_bytes) == (32 * GIB, 500 * GIB)
    assert limits_of(document_for(".parquet", 512 * MIB), SERVER).memory_bytes == 56 * GIB
    assert fit_limits({"cpus": 64}, {}, {}, SERVER).processes > 64 * 64


@pytest.mark.parametrize(
    ("requested", "maxima", "gib", "cores"),
    [
        ({"gpus": 1}, {}, 8, 2),
        ({"gpus": 4}, {}, 32, 8),
        ({"gpus": 4}, {"memory_bytes": 5 * GIB, "cpus": 3}, 5, 3),
        ({"gpus": 4, "memory_bytes": GIB, "cpus": 1}, {}, 1, 1),
    ],
)
def test_a_clusters_defaults_follow_the_gpus(requested: dict, maxima: dict, gib: int, cores: int) -> None:
    limits = fit_limits(requested, {}, maxima)
    assert (limits.memory_bytes, limits.cpus) == (gib * GIB, cores)


def test_a_machines_defaults_follow_the_gpus() -> None:
    world = World("gpus")
    world.model(world.dataset({"a.csv": b"1"}).id, gpus=6)
    world.deliver()
    (job,) = world.runner.queue.values()
    limits = limits_of(begin(world.ports, job.id, job.token, job.attempt), SERVER, cores=5)
    assert (job.requires["useful_cpus"], limits.cpus, limits.memory_bytes) == ("12", 5, 48 * GIB)


def test_the_operators_settings_bound_the_defaults() -> None:
    settings = {"job_seconds": 60, "job_limits": {"disk_bytes": GIB}, "job_maxima": {"memory_bytes": 3 * GIB}}
    document = document_for(".parquet", 512 * MIB, "train", **settings)
    limits = limits_of(document, SERVER)
    assert limits == Limits(memory_bytes=3 * GIB, disk_bytes=GIB, wall_seconds=60, log_bytes=128 * MIB)
    assert "POLYSHARE_JOB_MAXIMA" in advice("memory", document, limits)


@pytest.mark.parametrize(
    ("line", "file"), [("0::/a/b", "a/memory.max"), ("4:memory:/", "memory/memory.limit_in_bytes")]
)
def test_a_container_has_only_its_own_memory(tmp_path: Path, line: str, file: str) -> None:
    (tmp_path / "own").write_text(line)
    (tmp_path / file).parent.mkdir()
    (tmp_path / file).write_text(str(MIB))
    assert machine.usable_memory(tmp_path, tmp_path / "own") == MIB


def test_translation_can_request_limits() -> None:
    world = World("translation", {"job_maxima": {"memory_bytes": 9 * GIB}})
    model = world.imported(metadata={"framework": "sklearn"}).id
    with pytest.raises(Invalid, match=r"lower --memory, .* POLYSHARE_JOB_MAXIMA"):
        world.post("translate", "/", {"model": model, "memory": 10 * GIB})
    found = world.post("translate", "/", {"model": model, "memory": 9 * GIB, "disk": GIB, "seconds": 5})
    limits = world.row(assets, found.id).request["limits"]
    assert limits == {"memory_bytes": 9 * GIB, "disk_bytes": GIB, "wall_seconds": 5}


@pytest.mark.parametrize(
    ("program", "ending"),
    [
        ("", "a higher --time"),
        ("kept = b'x' * (200 << 20)", "a higher --memory"),
        ("for n in range(3): open(str(n), 'w').truncate(30 << 20)", "a higher --disk"),
        ("for n in range(10_001): open(str(n), 'w')", "a higher --disk"),
        ("for _ in range(300): threading.Thread(target=time.sleep, args=(60,)).start()", "a higher --cpus"),
        ("os.makedirs('d/' * 70)", "nested deeper than 64"),
    ],
)
def test_error_names_the_option_that_raises_the_limit(
    platform: Platform, client: httpx.Client, place: Workspace, program: str, ending: str
) -> None:
    code = {"train.py": f"import os, threading, time\n{program}\ntime.sleep(60)".encode()}
    limits = {"memory_bytes": 128 * MIB, "disk_bytes": 64 * MIB, "wall_seconds": 60 if program else 1}
    pinned = environment.resolve_environment("uv:sklearn")
    job = platform.add(Action.TRAIN, {"train": {"d": b"1"}, "code": code}, environment=pinned, limits=limits)
    perform(job, client, place)
    assert platform.completions[job.id]["reason"].endswith(ending)
