"""What a runner provides to a job."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.disk.folder_cache import FolderCache
from polyshare.runner.jobs import sizing
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.run import Prepared, Sandbox

TRANSLATION_RUNS = 3  # at a time, with one thread each: converter, gate, native run
BUILDER = "urn:polyshare:runner:local:1"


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
    spare_cores: tuple[int, ...] = ()  # for a job that can use more than its own
    capacity: sizing.Capacity | None = None  # None on a cluster
    checkpoints: Path | None = None  # a folder beside `work` that the caller keeps for the job's next attempt
    inputs_cache: FolderCache | None = None

    def cores_for(self, count: int) -> frozenset[int]:
        """The job's own cores, and spare ones up to this number."""
        return self.cores.union(self.spare_cores[: max(0, count - len(self.cores))])


def log_path(work: Path) -> Path:
    """The path of a run's log."""
    return work / "log" / "run.log"
