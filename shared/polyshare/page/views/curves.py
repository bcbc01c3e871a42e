"""Builds the curves of a training's metrics from its log, and from the logs of the trainings that it resumes.

A log can have 128 MiB, and an open page reloads the curves every two seconds. So a process caches the points of a few
trainings. Each request reads only the new lines, and only for a limited time.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache

from polyshare.core.api import LogPiece, Status
from polyshare.core.api.logs import Read, resumed_trainings
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.training_log import LOG_END, STEPS, MetricsReader, lacks_lines
from polyshare.errors import Conflict, Erased, Forbidden, NotFound
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.log import log_piece

_WIDTH, _HEIGHT = 600, 160
_MOST_POINTS = 1000
_MOST_CURVES = 200
_REMEMBERED = 16  # trainings
SECONDS = 3.0  # the longest time that one request spends reading logs


def of_training(read: Read, status: Status, seconds: float = SECONDS) -> Curves:
    """Return the curves of a job. `read` fetches its log for a caller; without access, there are no curves."""
    end = read(status.id, LOG_END)
    if end.size or end.resumed:
        found = _remembered(tuple(resumed_trainings(read, status.id)))
        found.catch_up(read, seconds)
    else:
        found = Curves()
        found.add(status.log_tail)
    return found


def readable_piece(ports: Ports, caller: Caller, training: str, start: int) -> LogPiece:
    """Read a piece of a training's log. The piece is empty if the log is missing, or if the caller can't read it."""
    with suppress(Conflict, Erased, Forbidden, NotFound):
        return log_piece(ports, caller, training, start)
    return LogPiece(b"", 0)


def overlaid(runs: Sequence[Curves]) -> list[Overlay]:
    """Return one chart for each metric, with the curves of all runs that have this metric."""
    by_name: dict[str, dict[int, Curve]] = {}
    for position, run in enumerate(runs):
        for curve in run.drawn():
            by_name.setdefault(curve.name, {})[position] = curve
    return [Overlay.of(name, curves) for name, curves in by_name.items()]


@dataclass(slots=True)
class Curve:
    """A metric over the steps of a training, with its own scale."""

    name: str
    first: float
    last: float = math.nan
    steps: int = 0
    non_finite: int = 0  # steps with NaN or infinity, which have no point
    lowest: float = 0.0
    highest: float = 0.0
    _stride: int = 1
    _values: list[float] = field(default_factory=list)  # of each step that is a multiple of the stride

    def add(self, value: float) -> None:
        if not math.isfinite(value):
            self.non_finite += 1
        elif self.steps == self.non_finite:
            self.lowest = self.highest = value
        else:
            self.lowest, self.highest = min(self.lowest, value), max(self.highest, value)
        if self.steps % self._stride == 0:
            self._values.append(value)
        if len(self._values) > _MOST_POINTS:
            self._values, self._stride = self._values[::2], 2 * self._stride
        self.last = value
        self.steps += 1

    @property
    def points(self) -> str:
        """The coordinates of the curve as an SVG line, on the curve's own axes."""
        return self.points_within(self.steps, self.lowest, self.highest)

    def points_within(self, steps: int, lowest: float, highest: float) -> str:
        """Return the coordinates of the curve as an SVG line, in a chart with these axes."""
        across = self._stride * _WIDTH / (steps - 1)
        up = _HEIGHT / ((highest - lowest) or 1.0)
        finite = ((index, value) for index, value in enumerate(self._values) if math.isfinite(value))
        return " ".join(f"{index * across:.1f},{_HEIGHT - (value - lowest) * up:.1f}" for index, value in finite)


@dataclass(frozen=True, slots=True)
class Overlay:
    """The curves of one metric in several runs, on common axes."""

    name: str
    steps: int
    lowest: float
    highest: float
    curves: dict[int, Curve]  # by the position of the run

    @classmethod
    def of(cls, name: str, curves: dict[int, Curve]) -> Overlay:
        with_points = [curve for curve in curves.values() if curve.steps > curve.non_finite]
        lowest = min((curve.lowest for curve in with_points), default=0.0)
        highest = max((curve.highest for curve in with_points), default=0.0)
        return cls(name, max(curve.steps for curve in curves.values()), lowest, highest, curves)


class Curves:
    """The curves of all metrics in the logs of `trainings`, which are read one after the other."""

    def __init__(self, trainings: tuple[str, ...] = ()) -> None:
        self.trainings = trainings
        self._unread = list(trainings)
        self._position = 0  # the next byte to read in the log of the first unread training
        self._reader = MetricsReader()
        self._by_name: dict[str, Curve] = {}
        self._lock = threading.Lock()
        self.lacks_lines = False
        self.is_loading = False

    def drawn(self) -> list[Curve]:
        with self._lock:
            return [curve for curve in self._by_name.values() if curve.steps > 1]

    def last_values(self) -> dict[str, float]:
        with self._lock:
            return {name: curve.last for name, curve in self._by_name.items()}

    def catch_up(self, read: Read, seconds: float) -> None:
        """Read the new lines of the logs. Afterwards, `is_loading` says whether the time ran out before their end."""
        deadline = time.monotonic() + seconds
        with self._lock:
            self.is_loading = not self._read_until(read, deadline)

    def add(self, lines: str) -> None:
        for step in self._reader.read(lines):
            for name, value in step.items():
                if name not in self._by_name and name not in STEPS and len(self._by_name) < _MOST_CURVES:
                    self._by_name[name] = Curve(name, value)
                if curve := self._by_name.get(name):
                    curve.add(value)

    def _read_until(self, read: Read, deadline: float) -> bool:
        """Read the logs until the deadline. Returns whether the end of the last log was reached."""
        while time.monotonic() < deadline:
            if not self._add_piece(read(self._unread[0], self._position)):
                continue
            if len(self._unread) == 1:
                return True
            self._unread, self._position = self._unread[1:], 0
        return False

    def _add_piece(self, piece: LogPiece) -> bool:
        """Add the lines of a piece to the curves. Returns whether the piece is the last one of its log."""
        is_last = self._position + len(piece.data) >= piece.size
        length = len(piece.data) if is_last else piece.data.rfind(b"\n") + 1 or len(piece.data)
        lines = piece.data[:length].decode(errors="replace")
        self._position += length
        self.lacks_lines |= lacks_lines(lines, piece.size)
        self.add(lines)
        return is_last


@lru_cache(_REMEMBERED)
def _remembered(trainings: tuple[str, ...]) -> Curves:
    """Return the cached curves of these trainings. First check that the user can read all these trainings."""
    return Curves(trainings)
