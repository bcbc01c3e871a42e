"""Defines the `Workspace`: the folders, cores, GPUs and sandbox that a runner gives to one attempt at a job."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.disk.folder_cache import FolderCache
from polyshare.runner.jobs import sizing
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.run import Prepared, Sandbox

# A translation to ONNX runs up to three programs at once, with one thread each: the converter, the original model, and
# the gate, which compares the ONNX file with the original. The job may use that many cores.
TRANSLATION_RUNS = 3
BUILDER = "urn:polyshare:runner:local:1"  # identifies the runner in the run record


@dataclass(frozen=True, slots=True)
class Workspace:
    """The folders, cores and tools of a job. `work` is an empty folder for this attempt; the caller removes it."""

    work: Path
    cache: Path  # for prepared environments
    cores: frozenset[int] = frozenset()
    gpus: tuple[Path, ...] = field(default=(), kw_only=True)  # device files of the job's own GPUs
    sandbox: Callable[[str], Sandbox] = choose_sandbox
    prepare: Callable[[str, Path, Callable[[str], None]], Prepared] = environment.prepare_environment
    builder: str = BUILDER
    concurrent: bool = True  # whether runs of a job can be parallel
    spare_cores: tuple[int, ...] = ()  # idle cores that the job may borrow
    capacity: sizing.Capacity | None = None  # None on a cluster
    checkpoints: Path | None = None  # a folder beside `work` that the caller keeps for the job's next attempt
    inputs_cache: FolderCache | None = None

    def cores_for(self, count: int) -> frozenset[int]:
        """Returns the job's own cores. If they are fewer than `count`, spare cores are added up to that number."""
        return self.cores.union(self.spare_cores[: max(0, count - len(self.cores))])


def log_path(work: Path) -> Path:
    """The path of a run's log."""
    return work / "log" / "run.log"
