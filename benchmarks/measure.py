"""Measures child processes: wall time, and the CPU time of the process and its descendants."""

from __future__ import annotations

import importlib
import json
import multiprocessing
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypedDict

from harness.paths import ROOT

SECONDS = 600.0


class Row(TypedDict):
    """A figure of ours, the peer's figure if there is a peer, and their ratio."""

    what: str
    ours: float
    peer: float | None
    ratio: float | None
    is_rate: bool  # whether a higher figure is better
    is_noisy: bool  # whether the ratio varies too much between runs to reveal a regression


@dataclass(frozen=True, slots=True)
class Cost:
    """Seconds, the standard output, and the peak memory of the largest process in bytes."""

    wall: float
    cpu: float
    output: str
    peak: int


def run_alone(name: str) -> list[Row]:
    """Run a benchmark in a new process, because Linux counts a parent's peak memory towards that of its children."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return process.submit(_run, name).result()


def _run(name: str) -> list[Row]:
    return importlib.import_module(f"benchmarks.{name}").run()


def cost(command: Sequence[str | Path], environ: Mapping[str, str] | None = None) -> Cost:
    """Run a command to its end. Raises RuntimeError with its output if it fails."""
    started = time.perf_counter()
    with subprocess.Popen(
        [str(word) for word in command],
        cwd=ROOT,
        env={**os.environ, **(environ or {})},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        assert process.stdout is not None
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    wall = time.perf_counter() - started
    if process.returncode:
        raise RuntimeError(f"{command} ended with {process.returncode}: {output[-3000:]}")
    return Cost(wall, usage.ru_utime + usage.ru_stime, output, usage.ru_maxrss * 1024)


def seconds_of(task: Callable[..., object], *arguments: object) -> float:
    """The wall time of a call."""
    started = time.perf_counter()
    task(*arguments)
    return time.perf_counter() - started


def python(*arguments: str | Path) -> list[str | Path]:
    """A command that runs this interpreter."""
    return [sys.executable, *arguments]


def reported(found: Cost) -> Any:
    """The JSON in the last line of a process's output."""
    return json.loads(found.output.strip().splitlines()[-1])


def median(values: Iterable[float]) -> float:
    return statistics.median(values)


def percentile(values: Iterable[float], share: float) -> float:
    """The smallest value that is at least as large as this share of the values."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, max(0, -(-int(share * 100) * len(ordered) // 100) - 1))]


def row(what: str, ours: float, peer: float | None = None, *, is_rate: bool = False, is_noisy: bool = False) -> Row:
    """A row of the table, with the ratio of ours to the peer's."""
    made = Row(what=what, ours=_short(ours), peer=None, ratio=None, is_rate=is_rate, is_noisy=is_noisy)
    if peer is not None:
        made["peer"] = _short(peer)
        made["ratio"] = _short(ours / peer)
    return made


def _short(value: float) -> float:
    return float(f"{value:.3g}")
