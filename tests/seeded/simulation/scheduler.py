"""Cooperative tasks: one runs at a time, and a seeded generator chooses the next.

A task is a greenlet, so product code runs in it unchanged. It yields only inside `pause`, `sleep` and `wait`, which the
faulty ports call. So the same seed gives the same history on any machine.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor, Future
from random import Random
from typing import Any

from greenlet import getcurrent, greenlet

from harness.worlds.world import ManualClock


class Crash(BaseException):
    """Unwinds a task of a crashed process. Not an Exception, so that product code cannot catch it and continue."""


class Life:
    """One run of a process, from its start to its crash."""

    def __init__(self, name: str) -> None:
        self.name, self.dead = name, False


class Task:
    """A scheduled task. `life` is its process, or None for the outside world."""

    def __init__(self, name: str, life: Life | None, work: Callable[[], Any]) -> None:
        self.name, self.life = name, life
        self.work = work
        self.thread: greenlet | None = None
        self.wake = 0.0
        self.condition: Callable[[], bool] | None = None
        self.doomed = self.done = False
        self.value: Any = None
        self.error: BaseException | None = None

    @property
    def is_dying(self) -> bool:
        return self.doomed or (self.life is not None and self.life.dead)

    def is_ready(self, now: float) -> bool:
        return self.wake <= now or self.is_dying or (self.condition is not None and self.condition())

    def perform(self) -> None:
        try:
            if self.is_dying:
                raise Crash
            self.value = self.work()
        except BaseException as error:
            self.error = error.with_traceback(None) if isinstance(error, Crash) else error
        self.done = True


class Scheduler:
    """Runs tasks in turn on a clock of its own."""

    def __init__(self, random: Random, clock: ManualClock) -> None:
        self._random, self._clock = random, clock
        self._tasks: list[Task] = []
        self._current: Task | None = None
        self._hub = getcurrent()
        self.turns = 0

    @property
    def current(self) -> Task:
        assert self._current is not None
        return self._current

    def spawn(self, name: str, work: Callable[[], Any], life: Life | None = None) -> Task:
        task = Task(name, life, work)
        self._tasks.append(task)
        return task

    def run(self, until: Callable[[], bool]) -> None:
        """Run tasks until the condition holds."""
        while not until():
            task = self._next()
            self._current = task
            if task.thread is None:
                task.thread = greenlet(task.perform, self._hub)
            task.thread.switch()
            self._current = None
            if task.done:
                self._tasks.remove(task)

    def stop(self) -> None:
        """Unwind all remaining tasks."""
        for task in self._tasks:
            task.doomed = True
        self.run(lambda: not self._tasks)

    def pause(self) -> None:
        """Let other tasks run."""
        self.sleep(0.0)

    def sleep(self, seconds: float) -> None:
        self._wait(seconds, None)

    def wait(self, condition: Callable[[], bool], seconds: float) -> bool:
        """Wait until the condition holds or the time is over; returns whether it holds."""
        if not condition():
            self._wait(seconds, condition)
        return condition()

    def _wait(self, seconds: float, condition: Callable[[], bool] | None) -> None:
        task = self.current
        task.wake, task.condition = self._clock.time + seconds, condition
        self._hub.switch()
        if task.is_dying:
            raise Crash

    def _next(self) -> Task:
        self.turns += 1
        self._clock.time += 0.001 + self._random.random() * 0.01
        now = self._clock.time
        ready = [task for task in self._tasks if task.is_ready(now)]
        if not ready:
            assert self._tasks, "no task is left, and what was waited for has not come about"
            soonest = min(self._tasks, key=lambda task: task.wake)
            self._clock.time = max(now, soonest.wake)
            return soonest
        return ready[int(self._random.random() * len(ready))]


class InTurn(Executor):
    """Runs calls at once in the current task, because a greenlet can't yield from another thread."""

    def submit(self, fn, /, *args, **kwargs):
        future = Future()
        future.set_result(fn(*args, **kwargs))
        return future
