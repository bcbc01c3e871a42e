"""Defines the interface `Sandbox`, and the types that describe a command to run and its result.

A command sees the machine's /usr, its environment, the mounted folders, and its own scratch folders. It has no network,
no credentials, and sees no other process. It starts in its home folder. Each sandbox lists in `gaps` where it falls
short of this isolation.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal, NamedTuple, Protocol

from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Unavailable
from polyshare.runner.sandbox.limits import Limits

if TYPE_CHECKING:
    from polyshare.core.domain.job import Role

ENVIRONMENT = "/opt/polyshare/environment"  # the Python environment, in the sandbox
PROGRAMS = "/opt/polyshare/programs"  # the environment's programs, in the sandbox: train.py, translate.py, …
HOME = "/home/job"
NO_GPUS = {"NVIDIA_VISIBLE_DEVICES": "void"}  # images such as PyTorch's set it to all, which NVIDIA's runtime obeys
NO_TELEMETRY = {"ORT_DISABLE_TELEMETRY": "1"}  # of ONNX Runtime, which converters and users' code import too

Status = Literal["done", "failed", "time", "memory", "disk", "files", "processes", "cancelled"]


class Verdict(NamedTuple):
    """The reason to end a run; see Finished."""

    status: Status
    reason: str
    raisable: bool = True


@dataclass(frozen=True, slots=True)
class Mount:
    """A folder or file of the host at a path in the sandbox. Writable ones count towards the disk limit."""

    host: Path
    inside: str
    writable: bool = False
    grows: bool = False  # whether the host adds files to this folder during the run


@dataclass(frozen=True, slots=True)
class Prepared:
    """An environment that is ready on this machine.

    Without `image` it is a Python environment: `python` in a command is its interpreter, and its programs are at
    PROGRAMS. Otherwise it is a container image, whose entry point gets the command as arguments.
    """

    reference: str  # uv:<name>@sha256:… or oci:<image>@sha256:…
    mounts: tuple[Mount, ...] = ()
    python: str = ENVIRONMENT + "/bin/python"
    programs: Path | None = None  # the same files as at PROGRAMS, on the host
    wheels: tuple[Wheel, ...] = ()
    image: str | None = None

    @property
    def site_packages(self) -> str:
        """The folder with the packages of a `uv:` environment, in the sandbox."""
        if self.image:
            return "/app"  # see infra/images/Containerfile
        return f"{ENVIRONMENT}/lib/python{sys.version_info.major}.{sys.version_info.minor}/site-packages"


@dataclass(frozen=True, slots=True)
class Run:
    """One command in a sandbox. `log` keeps the beginning and the end of its output; scratch folders are next to it."""

    environment: Prepared
    command: tuple[str, ...]
    mounts: tuple[Mount, ...] = ()
    environ: Mapping[str, str] = field(default_factory=dict)
    limits: Limits = field(default_factory=Limits)
    log: Path = Path("run.log")
    cores: frozenset[int] = frozenset()  # CPU cores that it can use; empty: all
    devices: tuple[Path, ...] = ()  # device files or folders, in addition to the harmless ones in /dev
    grace_seconds: float = 0  # between SIGTERM and the kill, when it is cancelled or its time is up
    appends: bool = False  # whether the log keeps what it already has
    role: Role = "main"  # runs with the same role may see the same secrets, and follow one another


@dataclass(frozen=True, slots=True)
class Finished:
    """The result of a run. All its processes have ended."""

    status: Status
    reason: str  # a sentence for the developer; empty when done
    exit_code: int | None
    seconds: float
    cpu_seconds: float
    peak_memory: int  # bytes, as sampled; shared pages count once per process
    raisable: bool = True  # False if a higher limit would not have helped, as when the machine's memory ran out
    quote: str = ""  # the program's last output, which `reason` has after a colon

    def out_of_memory(self, limits: Limits) -> Finished:
        """The result if the kernel killed the run because it reached its limit between two samples."""
        reason = f"it used all of its memory; the limit is {limits.memory_bytes} bytes"
        return replace(self, status="memory", reason=reason)


def never() -> bool:
    return False


NO_PROGRAM = "An image needs a program `train` on its PATH that any user can run (docs/training.md, Own images)"


def ignore_log(_text: str) -> None:
    pass


class Overloaded(Unavailable):
    """The machine is too busy or too full to start a sandbox now. It may work later."""


class Sandbox(Protocol):
    """Runs untrusted commands. Raises errors.Unavailable when the sandbox itself can't start."""

    @property
    def name(self) -> str:
        """Name and version, for the run record."""
        ...

    @property
    def gaps(self) -> tuple[str, ...]:
        """The limits of its isolation, for the run record."""
        ...

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """Run a command to its end. `on_log` gets the last 16 KiB of the log about once a second, if it grew.

        While the run can't start, `on_wait` gets the reason. Only runs on a cluster wait.
        """
        ...
