"""Run many transfers on a few threads. The first failure, or Ctrl-C, stops them all."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from types import TracebackType
from typing import Any, TypeVar

from polyshare.core.transport.connections import Connections

STREAMS = 8
_T = TypeVar("_T")


class Transfers:
    """A context manager for transfers. Leaving it waits for all of them; an exception stops them.

    Transfers that have begun are interrupted if they use `connections`. Others run to their end.
    """

    def __init__(self, connections: Connections | None = None, *, streams: int = STREAMS) -> None:
        self._connections = connections
        self._pool = ThreadPoolExecutor(streams, thread_name_prefix="transfer")
        self._done: SimpleQueue[Future[None]] = SimpleQueue()
        self._unfinished = 0

    def submit(self, transfer: Callable[[], None]) -> None:
        self._unfinished += 1
        self._pool.submit(transfer).add_done_callback(self._done.put)

    def map(self, transfer: Callable[..., _T], *arguments: Iterable[Any]) -> list[_T]:
        """Run a transfer for each set of arguments, and return the results in their order."""
        return list(self._pool.map(transfer, *arguments))

    def drain(self, left: int = 0) -> None:
        """Wait until at most `left` transfers are unfinished. Raises the first failure."""
        while self._unfinished > left:
            self._unfinished -= 1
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
        if self._connections is None:
            self._pool.shutdown()
            return
        self._connections.abort()
        self._pool.shutdown()
        self._connections.resume()


def batches(items: Iterable[_T], weigh: Callable[[_T], int], *, max_items: int, max_weight: int) -> Iterator[list[_T]]:
    """Group items, so that each batch fits in memory and is transferred before its signed URLs expire.

    Only a batch of one item can weigh more than `max_weight`.
    """
    batch: list[_T] = []
    total = 0
    for item in items:
        weight = weigh(item)
        if batch and (len(batch) >= max_items or total + weight > max_weight):
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += weight
    if batch:
        yield batch
