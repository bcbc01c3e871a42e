"""Decides which job starts next, and on which cores and GPUs."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from polyshare.core.domain.assets import Action
from polyshare.runner.jobs.local.spool import SpooledJob
from polyshare.runner.jobs.sizing import default_cores
from polyshare.runner.jobs.steps import TRANSLATION_RUNS

_INGESTS = 2  # at a time
_PATIENCE = 30.0  # seconds that an organisation without a running job waits for a slot


@dataclass(frozen=True, slots=True)
class Allocation:
    """A job with the cores and GPUs that it has for itself."""

    entry: SpooledJob
    cores: frozenset[int]
    spare_cores: tuple[int, ...]  # unused when it started
    gpus: tuple[Path, ...]


class JobSlots:
    """Up to `slots` jobs run at a time. They share cores only if there are more slots than cores.

    Jobs can take days, and are never interrupted. So an organisation that runs nothing and has waited too long starts
    one job beyond the slots, on shared cores. At most twice as many jobs as there are slots run then.

    Organisations take turns. A job that waits for GPUs lets others pass. One that waits for cores lets only those pass
    that leave it enough. Ingests mostly wait for the store, so they have slots of their own and no cores.
    """

    def __init__(
        self,
        cores: Iterable[int],
        slots: int | None = None,
        gpus: tuple[Path, ...] = (),
        old_gpus: frozenset[Path] = frozenset(),
    ) -> None:
        """`old_gpus` are the `gpus` that CUDA 13 does not support."""
        self._cores, self._gpus, self._old_gpus = sorted(cores), gpus, old_gpus
        self._slots = slots or max(2, len(self._cores) - 1)
        self._turns: dict[str, int] = {}  # organisation → number of its last start
        self._running: dict[str, Allocation] = {}  # by spool name

    def admit(self, waiting: Sequence[SpooledJob], idle: Mapping[int, int] = {}, now: float = 0.0) -> list[Allocation]:
        """The jobs to start `now`, in Unix seconds. Cores with more recent `idle` time are used first."""
        grants = []
        for ingests, slots in ((True, min(_INGESTS, self._slots)), (False, self._slots)):
            queue = [one for one in waiting if one.is_ingest == ingests]
            running = [one for one in self._running.values() if one.entry.is_ingest == ingests]
            while len(running) < 2 * slots:
                entry = self._next(queue, running) if len(running) < slots else None
                entry = entry or self._overdue(queue, running, now)
                if entry is None:
                    break
                queue.remove(entry)
                grant = self._running[entry.name] = self._grant(entry, idle)
                self._turns[entry.organisation] = max(self._turns.values(), default=0) + 1
                running.append(grant)
                grants.append(grant)
        return grants

    def release(self, name: str) -> None:
        """Free the slot, cores and GPUs of a job."""
        del self._running[name]

    def usable_gpus(self, entry: SpooledJob) -> tuple[Path, ...]:
        """The GPUs on which a job can run, free or not."""
        if entry.needs_turing:
            return tuple(gpu for gpu in self._gpus if gpu not in self._old_gpus)
        return self._gpus

    def _next(self, queue: list[SpooledJob], running: list[Allocation]) -> SpooledJob | None:
        """The first job in turn for which cores are free."""
        capacity = max(len(self._cores), self._slots)
        free = capacity - sum(len(one.cores) for one in running)
        for entry in self._in_turn(queue, running):
            if (cores := self._core_count(entry)) <= free:
                return entry
            passed = sum(len(one.cores) for one in running if one.entry.order > entry.order)
            free = min(free, capacity - cores - passed)
        return None

    def _overdue(self, queue: list[SpooledJob], running: list[Allocation], now: float) -> SpooledJob | None:
        """The first job in turn that has waited too long, while only other organisations run jobs."""
        busy = {one.entry.organisation for one in running}
        overdue = [one for one in queue if one.organisation not in busy and now - one.submitted >= _PATIENCE]
        return next(self._in_turn(overdue, running), None)

    def _in_turn(self, queue: list[SpooledJob], running: list[Allocation]) -> Iterator[SpooledJob]:
        """Yields the jobs in the order in which they should start.

        The organisation with the fewest running jobs comes first, then the one whose last start is longest ago. Jobs
        that wait for GPUs, or for their organisation's other jobs, are left out.
        """
        jobs = Counter(one.entry.organisation for one in running)
        for entry in sorted(queue, key=lambda e: (jobs[e.organisation], self._turns.get(e.organisation, 0), e.order)):
            waits_for_gpus = len(self._free_gpus(entry)) < entry.gpus <= len(self.usable_gpus(entry))
            if not waits_for_gpus and _is_within_maxima(entry, running):
                yield entry

    def _core_count(self, entry: SpooledJob) -> int:
        """The requested number, else as many as suit the inputs, up to half of the machine. Load has no influence."""
        if entry.is_ingest:
            return 0
        default = default_cores(int(entry.job.requires.get("useful_cpus", 1)), len(self._cores))
        return min(int(entry.job.requires.get("cpus", default)), len(self._cores))

    def _grant(self, entry: SpooledJob, idle: Mapping[int, int]) -> Allocation:
        users = Counter(core for one in self._running.values() for core in one.cores)
        translations = (one for one in self._running.values() if one.entry.job.action == Action.TRANSLATE)
        borrowed = {core for one in translations for core in one.spare_cores[: TRANSLATION_RUNS - 1]}
        cores = sorted(self._cores, key=lambda core: (users[core], core in borrowed, -idle.get(core, 0)))
        count = self._core_count(entry)
        spare = tuple(core for core in cores[count:] if not users[core])
        return Allocation(entry, frozenset(cores[:count]), spare, self._free_gpus(entry)[: entry.gpus])

    def _free_gpus(self, entry: SpooledJob) -> tuple[Path, ...]:
        used = {gpu for one in self._running.values() for gpu in one.gpus}
        return tuple(gpu for gpu in self.usable_gpus(entry) if gpu not in used)


def _is_within_maxima(entry: SpooledJob, running: list[Allocation]) -> bool:
    """Whether the organisation's limits allow this job now. A job that exceeds the limit of GPUs runs alone."""
    own = [one for one in running if one.entry.organisation == entry.organisation]
    most = entry.job.requires
    return not own or (
        len(own) < int(most.get("most_jobs", sys.maxsize))
        and sum(len(one.gpus) for one in own) + entry.gpus <= int(most.get("most_gpus", sys.maxsize))
    )
