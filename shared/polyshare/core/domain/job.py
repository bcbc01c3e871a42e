"""A job as a runner receives it, and the interface that each runner implements, on one machine or on a cluster."""

from __future__ import annotations

import enum
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, Protocol

from polyshare.core.domain.assets import Action

PLAIN_PROCESS = "a process without namespaces"  # the name of the weakest sandbox, in run records
NO_ROOM = "other work leaves no room for it"  # in the last message of an attempt that gives up its turn
PERSONAL_USER = "me"  # the user who has started an embedded registry
# The role of one sandboxed run within a job; a translation has the last four.
Role = Literal["main", "converter", "native", "gate", "answers"]


@dataclass(frozen=True, slots=True)
class Job:
    """One attempt at a job. The token is valid for this attempt only, until the deadline."""

    id: str
    attempt: int
    action: Action
    endpoint: str  # URL of the function complete_job
    token: str = field(repr=False)
    deadline: float  # Unix seconds
    requires: Mapping[str, str] = field(default_factory=dict)
    """The job's requirements on the runner, as texts under these keys:

    - `organisation`: organisations take turns.
    - `backlog`: the organisation's earlier unfinished jobs of this action.
    - `most_jobs`, `most_gpus`: how many the organisation may use at a time.
    - `gpus`, `gpu_type`, and `cuda`, which is "13" if the job's GPUs must support that version.
    - `cpus`, if cores were requested, or else `useful_cpus`, which suits the job's inputs.
    - `volume`: the bytes for inputs and outputs.
    - `own_runs` (see the property) and, on a cluster, the `limits` of those runs. Both are JSON.
    - `translated_trainer`: see the property.
    - `trusted`, `imported`: only on a personal registry; see `is_trusted` and `imported_roles`.
    """

    @property
    def is_trusted(self) -> bool:
        """Whether the job runs only code of polyshare and of the registry's user, apart from `imported_roles`."""
        return "trusted" in self.requires

    @property
    def imported_roles(self) -> list[str]:
        """The inputs of a trusted job that are imported models. Their files may contain other people's code."""
        return self.requires.get("imported", "").split()

    @property
    def own_runs(self) -> dict[Role, str]:
        """If the job starts only polyshare's programs: the pinned environment for each role of its runs."""
        return dict(json.loads(self.requires.get("own_runs", "{}")))

    @property
    def translated_trainer(self) -> str:
        """The pinned `uv:` environment of a training whose model will be translated. Empty for all other jobs."""
        return self.requires.get("translated_trainer", "")


class RunState(enum.StrEnum):
    QUEUED = "queued"
    RUNNING = "running"
    GONE = "gone"  # the runner has finished it, with any outcome


@dataclass(frozen=True, slots=True)
class RunnerState:
    """The state of a job."""

    state: RunState
    detail: str = ""  # the runner's message about a finished job, or why an unfinished one waits
    lacked_room: bool = False  # the attempt has ended only because other work fills the machines


class Runner(Protocol):
    """Runs each job at least once. Methods raise errors.Unavailable if it can't be reached."""

    def submit(self, job: Job) -> None:
        """Submit a job durably. Repeated calls with the same (id, attempt) have no effect."""
        ...

    def cancel(self, job_id: str) -> None:
        """Stop all attempts at a job soon. Unknown jobs are ignored."""
        ...

    def state(self, job_id: str) -> RunnerState | None:
        """The state of the newest attempt, or None for an unknown job."""
        ...

    def rescue(self, job_id: str) -> str:
        """Free a job that has stopped reporting because it is stuck.

        If no other machine can reach the job's files, returns the reason. Otherwise, returns "".
        """
        ...
