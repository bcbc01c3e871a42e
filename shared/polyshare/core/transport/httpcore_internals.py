"""The one change that polyshare makes to httpcore's objects. pyproject.toml limits httpcore's version for it.

Delete this module when httpx has an option for the size of its reads, or for a network backend.
"""

from __future__ import annotations

from contextlib import suppress

import httpcore

_READ_BYTES = 1024 * 1024  # httpcore's 64 KiB double the CPU time of a download


def read_large_blocks(stream: httpcore.NetworkStream) -> None:
    """Enlarge the reads of one of our connections. A stream that does not allow this keeps its small reads."""
    read = stream.read

    def read_block(max_bytes: int, timeout: float | None = None) -> bytes:
        return read(max(max_bytes, _READ_BYTES), timeout)

    with suppress(AttributeError):
        stream.read = read_block  # type: ignore[method-assign]
