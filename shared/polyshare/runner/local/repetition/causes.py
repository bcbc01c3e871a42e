"""Suggests why a repeated training gave other files, from the training's request and the text of its source."""

from __future__ import annotations

import re
from pathlib import Path

from polyshare.core.domain.job_request import TrainingRequest
from polyshare.runner.sandbox.limits import Limits

_PROGRAMS = (".py", ".sh", ".yaml", ".yml")
_MAX_BYTES = 1024**2  # that are searched in a file
_RANDOM = {
    r"urandom|\bsecrets\.|SystemRandom|\bRandom\(\)|\bseed\(\)": "draws random numbers from the system",
    r"(seed|random_state)\b.*\b(time|time_ns|now|getpid|uuid4)\(": "takes its seed from the clock or the system",
}
_SIGNS = {
    **_RANDOM,
    r"max_time|time_budget|time_limit|\btimeout=|\b(if|while) .*\btime\(\)": "can stop after a time",
    r"imap_unordered|as_completed|ThreadPool|\bThread\(|deterministic=False": "lets workers finish in any order",
}
_OF_EARLIER_TRAININGS = {r"listdir\(|scandir\(|glob\(|iterdir\(|os\.walk\(": "lists files in the disk's own order"}
_UNEXPLAINED = "nothing in the source explains it, so the registered files may not come from this training"


def likely(request: TrainingRequest, source: Path, limits: Limits) -> list[str]:
    """Returns the likely causes as sentences, the likeliest first. There is at least one."""
    causes = []
    signs = _SIGNS
    if request["environment"].startswith("oci:"):
        causes.append("the image may lack a seed: polyshare only passes POLYSHARE_SEED to it")
    elif request["program"] is not None and "seed" not in request:
        signs = _SIGNS | _OF_EARLIER_TRAININGS
        causes.append("this training has no recorded seed, so each generator that the program doesn't seed differs")
    causes += [f"{place} {cause}" for pattern, cause in signs.items() if (place := first_use(pattern, source))]
    if limits.gpus:
        causes.append("GPUs add numbers in any order, unless the program asks for deterministic algorithms")
    elif limits.cpus > 1 and request["program"] is not None:
        causes.append(f"{limits.cpus} threads can add numbers in any order: train with --cpus 1")
    return causes or [_UNEXPLAINED]


def is_random(source: Path) -> bool:
    """Whether a program evidently bypasses the training's seed."""
    return any(first_use(pattern, source) for pattern in _RANDOM)


def first_use(pattern: str, source: Path) -> str | None:
    """The first line of a source that has this pattern, such as train.py:12."""
    for path in sorted(source.rglob("*")):
        if path.suffix not in _PROGRAMS or not path.is_file():
            continue
        with path.open(errors="replace") as file:
            lines = file.read(_MAX_BYTES).splitlines()
        for number, line in enumerate(lines, 1):
            if re.search(pattern, line[:1000].partition("#")[0]):
                return f"{path.relative_to(source)}:{number}"
    return None
