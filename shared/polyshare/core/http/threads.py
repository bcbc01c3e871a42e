"""Runs a server's blocking operations in thread pools, so that a slow operation does not block others."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable, Hashable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any, Literal, TypeVar

_T = TypeVar("_T")
Pool = Literal["operation", "upload", "prediction", "waiting", "tokens"]
# The number of threads in each pool. An upload holds a part of 16 MiB in memory. The pools `waiting` and `tokens` serve
# long polls, so that many polling devices can't delay other requests.
_THREADS = {"operation": 32, "upload": 8, "prediction": 4, "waiting": 2, "tokens": 1}
_turns: dict[Hashable, asyncio.Event] = {}  # by key: set when the current run and the pause after it have ended
_next: dict[Hashable, asyncio.Task[Any]] = {}


async def in_thread(work: Callable[[], Any], pool: Pool = "operation") -> Any:
    context = contextvars.copy_context()  # the trace and the log fields
    return await asyncio.get_running_loop().run_in_executor(_pool(pool), context.run, work)


async def together(key: Hashable, work: Callable[[], _T], pool: Pool = "operation", *, rest: float = 0) -> _T:
    """As `in_thread`, but calls with an equal key are coalesced. The callers share one result, and must not change it.

    This is no cache: a caller joins the next run, which begins after its call. Between two runs are `rest` seconds.
    """
    key = asyncio.get_running_loop(), key
    if key not in _next and key not in _turns:  # most calls are alone, and need no task
        return await _run(key, work, pool, rest)
    if key not in _next:
        _next[key] = asyncio.create_task(_run_next(key, work, pool, rest))
    result: _T = await asyncio.shield(_next[key])
    return result


async def _run_next(key: Hashable, work: Callable[[], _T], pool: Pool, rest: float) -> _T:
    if key in _turns:
        await _turns[key].wait()
    del _next[key]
    return await _run(key, work, pool, rest)


async def _run(key: Hashable, work: Callable[[], _T], pool: Pool, rest: float) -> _T:
    _turns[key] = asyncio.Event()
    try:
        result: _T = await in_thread(work, pool)
        return result
    finally:
        if rest:
            asyncio.get_running_loop().call_later(rest, _end_turn, key)
        else:
            _end_turn(key)


def _end_turn(key: Hashable) -> None:
    _turns.pop(key).set()


@cache
def _pool(name: str) -> ThreadPoolExecutor:
    return ThreadPoolExecutor(_THREADS[name], thread_name_prefix=name)
