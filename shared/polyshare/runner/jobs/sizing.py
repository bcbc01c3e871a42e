"""The limits of a job: requested ones, else defaults that follow its inputs and the runner's machine.

Nothing that can change a result depends on the machine's load: the number of threads is the same on every run.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, cast

from polyshare.core.api import JobDocument
from polyshare.core.domain.limits import show_seconds
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.domain.training_log import LOG_BYTES
from polyshare.errors import Invalid
from polyshare.runner.sandbox.limits import Limits

if TYPE_CHECKING:
    from polyshare.runner.sandbox.run import Finished, Status

LIMIT_OPTIONS = {
    "wall_seconds": "--time",
    "memory_bytes": "--memory",
    "disk_bytes": "--disk",
    "cpus": "--cpus",
    "gpus": "--gpus",
}
_RAISED_BY = {  # by the status of a run
    "time": "wall_seconds",
    "memory": "memory_bytes",
    "disk": "disk_bytes",
    "files": "disk_bytes",
    "processes": "cpus",
}
_COMMANDS = {"train": "model add", "translate": "translate", "evaluate": "evaluate"}  # by the action of a job
_GIB = 1024**3
_UNIT = 64 * 1024**2  # of unpacked inputs
_DISK_PER_FILE = 256 * 1024
_PROCESSES_PER_CORE = 128
_TRANSLATION_PROCESSES = 1024
_CLUSTER_MEMORY = 8 * _GIB  # the largest default: a pod has to fit a usual node
_CLUSTER_DISK = 64 * _GIB
_MEMORY_PER_GPU = 8 * _GIB  # the clouds' usual smallest nodes with a GPU have 16 GiB and 4 cores
_CORES_PER_GPU = 2  # one drives the GPU, and one loads its data
_SMALLEST = Limits()


@dataclass(frozen=True, slots=True)
class Capacity:
    """The memory and the free disk space of a runner's machine, in bytes."""

    memory: int
    disk: int


def estimate_limits(unpacked_bytes: int) -> dict[str, int]:
    """Returns limits for inputs of this size. The size is rounded to a power of two: a model's readers see them."""
    units = (1 << (unpacked_bytes // _UNIT).bit_length()) // 2
    return {
        "memory_bytes": _SMALLEST.memory_bytes + 16 * _UNIT * units,
        "disk_bytes": _SMALLEST.disk_bytes + 4 * _UNIT * units,
        "wall_seconds": 3600 * min(1 + units, 24),
        "cpus": min(1 + units, 8),
    }


def limits_of(document: JobDocument, capacity: Capacity | None = None, cores: int = 1) -> Limits:
    """The limits of a job. Raises Invalid."""
    limits = fit_limits(document.limits, document.estimates, document.maxima, capacity, cores)
    if document.action == "translate" and "processes" not in document.limits:
        return for_translation(limits)
    if document.action == "train" and "log_bytes" not in document.limits:
        return replace(limits, log_bytes=LOG_BYTES)
    return limits


def describe(limits: Limits) -> str:
    """The limits that a user can choose, for the start of a log."""
    time, memory, disk = (
        show_seconds(limits.wall_seconds),
        show_bytes(limits.memory_bytes),
        show_bytes(limits.disk_bytes),
    )
    return f"the limits are --time {time}, --memory {memory}, --disk {disk} and --cpus {limits.cpus}"


def for_translation(limits: Limits) -> Limits:
    return replace(limits, processes=_TRANSLATION_PROCESSES)


def useful_cores(requested: Mapping[str, float], estimates: Mapping[str, int]) -> int:
    """Returns the number of cores that suits a training's inputs and its GPUs."""
    return max(estimates["cpus"], _CORES_PER_GPU * int(requested.get("gpus", 0)))


def default_cores(useful: int, available: int) -> int:
    """The useful cores, up to half of the machine."""
    return min(useful, max(1, available // 2))


def fit_limits(
    requested: Mapping[str, float],
    estimates: Mapping[str, int],
    maxima: Mapping[str, int],
    capacity: Capacity | None = None,
    cores: int = 1,
) -> Limits:
    """Complete the requested limits with defaults that suit the inputs, the GPUs and the machine. Raises Invalid.

    On one machine, a limit reserves nothing, so defaults are generous. A cluster, which has no `capacity`, reserves
    what a job may use. `cores` is the number that the runner gave the job.
    """
    estimates = {**estimate_limits(0), **estimates}
    memory, disk = estimates["memory_bytes"], estimates["disk_bytes"]
    gpus = int(requested.get("gpus", 0))
    memory = max(memory, _MEMORY_PER_GPU * gpus)
    if capacity is None:
        cores = max(cores, _CORES_PER_GPU * gpus)
        most_memory = max(_CLUSTER_MEMORY, _MEMORY_PER_GPU * gpus)
        maxima = {"memory_bytes": most_memory, "disk_bytes": _CLUSTER_DISK, **maxima}
    else:
        memory = max(_SMALLEST.memory_bytes, _share(capacity.memory, memory))
        disk = max(_SMALLEST.disk_bytes, _share(capacity.disk, disk))
    defaults = {"memory_bytes": memory, "disk_bytes": disk, "cpus": cores}
    bounded = {name: min(value, maxima.get(name, value)) for name, value in defaults.items()}
    chosen = {**bounded, **requested}
    limits = Limits.from_json(chosen)
    processes = _PROCESSES_PER_CORE * (1 + limits.cpus)
    files = max(_SMALLEST.files, limits.disk_bytes // _DISK_PER_FILE)
    return Limits.from_json({"processes": processes, "files": files, **chosen})


def check_translation(document: JobDocument, capacity: Capacity | None, limits: Limits) -> None:
    """Raises Invalid if the model is too large for the machine or the limits. Only the list of its files is used."""
    from polyshare.runner.translation import footprint  # late: the functions use this module too, but don't call this

    sizes = {item["path"]: item["size"] for item in document.channels.get("model", [])}
    options = document.translate or {}
    need = footprint.of(sizes, options.get("file"), options.get("dtype"))
    start = f"the model has {show_bytes(need.weights)}, so its translation needs at least"
    for kind, in_all, each, there, limit in (
        ("memory", need.memory, need.memory_of_run, capacity and capacity.memory, limits.memory_bytes),
        ("disk", need.disk, need.weights, capacity and capacity.disk, limits.disk_bytes),
    ):
        if there and in_all > there:
            raise Invalid(f"{start} {show_bytes(in_all)} of {kind}; the runner's machine has {show_bytes(there)}")
        if each > limit:
            more = advice(cast("Status", kind), document, limits)
            raise Invalid(f"{start} {show_bytes(each)} of {kind}; the limit is {show_bytes(limit)}. {more}")


def with_advice(finished: Finished, document: JobDocument, limits: Limits) -> Finished:
    """If a run exceeded a limit, add to its reason how to raise that limit."""
    if finished.status not in _RAISED_BY or not finished.raisable:
        return finished
    return replace(finished, reason=f"{finished.reason.rstrip('.')}. {advice(finished.status, document, limits)}")


def advice(exceeded: Status, document: JobDocument, limits: Limits) -> str:
    """A sentence that names the option or setting which raises a limit of this job."""
    name, is_translation = _RAISED_BY[exceeded], document.action == "translate"
    if exceeded in document.limits:  # files and processes, which only the operator can set
        return f'The operator can raise "{exceeded}" in POLYSHARE_JOB_LIMITS'
    if is_translation and exceeded == "processes":
        return "This limit is fixed: save the model with fewer workers, such as n_jobs=1"
    text = f"To raise the limit, run polyshare {_COMMANDS[document.action]} with a higher {LIMIT_OPTIONS[name]}"
    if getattr(limits, name) >= document.maxima.get(name, float("inf")):
        text += f', after the operator has raised "{name}" in POLYSHARE_JOB_MAXIMA'
    return text


def _share(total: int, wanted: int) -> int:
    """Half of `total`, and up to seven eighths if more is wanted, in whole GiB."""
    return min(max(total // 2, wanted), total * 7 // 8) // _GIB * _GIB
