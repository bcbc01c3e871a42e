"""Run many transfers on a few threads. The first failure, or Ctrl-C, stops them all."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from types import TracebackType
from typing import TypeVar

from polyshare.transport.connections import Connections

STREAMS = 8
_T = TypeVar("_T")


class Transfers:
    """A context manager for transfers. Leaving it waits for all of them; an exception stops them."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections
        self._pool = ThreadPoolExecutor(STREAMS, thread_name_prefix="transfer")
        self._done: SimpleQueue[Future[None]] = SimpleQueue()
        self._out = 0

    def submit(self, transfer: Callable[[], None]) -> None:
        self._out += 1
        self._pool.submit(transfer).add_done_callback(self._done.put)

    def drain(self, left: int = 0) -> None:
        """Wait until at most `left` transfers are unfinished. Raises the first failure."""
        while self._out > left:
            self._out -= 1
            self._done.get().result()

    def __enter__(self) -> Transfers:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        try:
            if error is None:
                self.drain()
        except BaseException:
            self._end()
            raise
        if error is not None:
            self._end()
        self._pool.shutdown()

    def _end(self) -> None:
        self._pool.shutdown(wait=False, cancel_futures=True)
        self._connections.abort()
        self._pool.shutdown()
        self._connections.resume()


def batches(items: Iterable[_T], weigh: Callable[[_T], int], *, max_items: int, max_weight: int) -> Iterator[list[_T]]:
    """Group items by count and weight, so that each batch is transferred before its signed URLs expire."""
    batch: list[_T] = []
    total = 0
    for item in items:
        batch.append(item)
        total += weigh(item)
        if len(batch) >= max_items or total >= max_weight:
            yield batch
            batch, total = [], 0
    if batch:
        yield batch
