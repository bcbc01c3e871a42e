"""Operations run in threads, so that a slow one does not block others."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any, Literal

_THREADS = {"operation": 32, "upload": 8, "prediction": 4}  # an upload holds a part of 16 MiB


async def in_thread(work: Callable[[], Any], pool: Literal["operation", "upload", "prediction"] = "operation") -> Any:
    context = contextvars.copy_context()  # the trace and the log fields
    return await asyncio.get_running_loop().run_in_executor(_pool(pool), context.run, work)


@cache
def _pool(name: str) -> ThreadPoolExecutor:
    return ThreadPoolExecutor(_THREADS[name], thread_name_prefix=name)
