"""Disconnects clients that stop reading their answers.

Otherwise, asyncio's transport would keep those answers in memory for ever, even after it is closed.
"""

from __future__ import annotations

import asyncio
import socket
import sys
from contextlib import suppress
from dataclasses import dataclass

_KERNEL_BYTES = 128 * 1024
_TCP_NOTSENT_LOWAT = {"linux": 25, "darwin": 0x201}  # by platform; some builds of Python lack this constant


class UnsentAnswers:
    """The connections of a server that have unsent bytes.

    A client that reads may take any time. One that doesn't is dropped after `patience`. It is dropped sooner if the
    stalled clients together hold too much memory, beginning with the one that has been stalled for the longest time.
    """

    patience = 120.0  # seconds without progress
    stalled_seconds = 5.0  # without progress, after which a client counts as stalled
    most_stalled_bytes = 32 * 1024**2
    check_seconds = 1.0

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._answers: dict[asyncio.WriteTransport, _Answer] = {}

    def __contains__(self, transport: asyncio.WriteTransport) -> bool:
        return transport in self._answers

    def watch(self, transport: asyncio.WriteTransport) -> None:
        """Start the clock for the bytes that a transport has now. It stops when they are sent."""
        if not self._answers:
            self._loop.call_later(self.check_seconds, self._check)
        size = transport.get_write_buffer_size()
        self._answers[transport] = _Answer(size=size, unsent=size)

    def _check(self) -> None:
        """Updates each client's waiting time, and disconnects stalled clients.

        This counts checks instead of reading the clock, so that no client is disconnected because the server was
        blocked.
        """
        for transport, answer in list(self._answers.items()):
            unsent = transport.get_write_buffer_size()
            has_progressed = unsent < answer.unsent
            answer.waited = 0.0 if has_progressed else answer.waited + self.check_seconds
            answer.unsent = unsent
            if not unsent:
                del self._answers[transport]
        self._drop_stalled()
        if self._answers:
            self._loop.call_later(self.check_seconds, self._check)

    def _drop_stalled(self) -> None:
        """Disconnects the clients that have stalled for too long, or that exceed `most_stalled_bytes` together.

        A single answer may exceed that limit.
        """
        kept_bytes = 0
        for transport, answer in sorted(self._answers.items(), key=lambda item: item[1].waited):
            if answer.waited < self.stalled_seconds:
                continue
            lacks_room = kept_bytes > 0 and kept_bytes + answer.size > self.most_stalled_bytes
            if lacks_room or answer.waited >= self.patience:
                del self._answers[transport]
                transport.abort()
            else:
                kept_bytes += answer.size


@dataclass(slots=True)
class _Answer:
    size: int  # bytes; a transport can keep all of them until the last one is sent
    unsent: int  # bytes, at the last check
    waited: float = 0.0  # seconds since the client last took some


def limit_kernel_buffer(transport: asyncio.BaseTransport) -> None:
    """Limits the unsent bytes that the kernel buffers for a connection.

    Otherwise, the kernel takes megabytes at a time, and a slow client seems stalled in between.
    """
    if option := _TCP_NOTSENT_LOWAT.get(sys.platform):
        with suppress(OSError):  # a sandbox's kernel may lack it
            transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, option, _KERNEL_BYTES)
