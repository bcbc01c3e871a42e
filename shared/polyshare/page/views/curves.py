"""The curves of a training, and of those that it continues.

A log can have 128 MiB, and an open page asks again every two seconds. So a process remembers the points of a few
trainings, and reads only what is new, for a limited time in each request.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache

from polyshare.api import LogPiece
from polyshare.domain.training_log import STEPS, MetricsReader, lacks_lines

_WIDTH, _HEIGHT = 600, 160
_MOST_POINTS = 1000
_MOST_CURVES = 200
_REMEMBERED = 16  # trainings
_SECONDS = 3.0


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
        """Of an SVG line."""
        across = self._stride * _WIDTH / (self.steps - 1)
        up = _HEIGHT / ((self.highest - self.lowest) or 1.0)
        finite = ((index, value) for index, value in enumerate(self._values) if math.isfinite(value))
        return " ".join(f"{index * across:.1f},{_HEIGHT - (value - self.lowest) * up:.1f}" for index, value in finite)


class Curves:
    """Of the logs of these trainings, one after the other."""

    def __init__(self, trainings: tuple[str, ...] = ()) -> None:
        self._unread = list(trainings)
        self._position = 0  # in the first of them
        self._reader = MetricsReader()
        self._by_name: dict[str, Curve] = {}
        self._lock = threading.Lock()
        self.lacks_lines = False

    def drawn(self) -> list[Curve]:
        with self._lock:
            return [curve for curve in self._by_name.values() if curve.steps > 1]

    def catch_up(self, read: Callable[[str, int], LogPiece]) -> bool:
        """Read on, given a training and a position. Returns False if the time was too short to reach the end."""
        deadline = time.monotonic() + _SECONDS
        with self._lock:
            while time.monotonic() < deadline:
                if not self._add_piece(read(self._unread[0], self._position)):
                    continue
                if len(self._unread) == 1:
                    return True
                self._unread, self._position = self._unread[1:], 0
        return False

    def add(self, lines: str) -> None:
        for step in self._reader.read(lines):
            for name, value in step.items():
                if name not in self._by_name and name not in STEPS and len(self._by_name) < _MOST_CURVES:
                    self._by_name[name] = Curve(name, value)
                if curve := self._by_name.get(name):
                    curve.add(value)

    def _add_piece(self, piece: LogPiece) -> bool:
        """Returns whether it is the last piece of its log."""
        is_last = self._position + len(piece.data) >= piece.size
        length = len(piece.data) if is_last else piece.data.rfind(b"\n") + 1 or len(piece.data)
        lines = piece.data[:length].decode(errors="replace")
        self._position += length
        self.lacks_lines |= lacks_lines(lines, piece.size)
        self.add(lines)
        return is_last


@lru_cache(_REMEMBERED)
def remembered(trainings: tuple[str, ...]) -> Curves:
    """The caller must have checked that its user can read all these trainings."""
    return Curves(trainings)
