"""Large bodies, which a handler reads while they arrive. Nothing is written to disk."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

from starlette.requests import Request

from polyshare.core.http.request import refuse_compressed
from polyshare.core.http.threads import in_thread
from polyshare.errors import Invalid, TooLarge

LARGEST_STREAM = 5 * 1024**3  # bytes
SIGNED_UPLOADS = "use signed uploads (docs/http.md#signed-uploads), as the polyshare command does"
_PIECE = 1024 * 1024
_SILENT_SECONDS = 60.0


async def streamed(request: Request, handler: Callable[[Iterator[bytes]], object]) -> Any:
    """Run a handler on the pieces of the body, which raise TooLarge past the limit.

    A body of several pieces uses the threads for uploads. That bounds the memory, and slow senders can't occupy the
    threads of other requests.
    """
    refuse_compressed(request.headers)
    declared, chunks, loop = request.headers.get("content-length", "0"), request.stream(), asyncio.get_running_loop()
    too_large = TooLarge(f"the body is larger than {LARGEST_STREAM >> 30} GiB: {SIGNED_UPLOADS}")
    if declared.isdecimal() and int(declared) > LARGEST_STREAM:
        raise too_large

    async def read() -> bytes:
        piece = bytearray()
        try:
            while len(piece) < _PIECE and (chunk := await asyncio.wait_for(anext(chunks, b""), _SILENT_SECONDS)):
                piece += chunk
        except TimeoutError as error:
            raise Invalid(f"the body stopped for {_SILENT_SECONDS:.0f} seconds: send it again") from error
        return bytes(piece)

    def pieces(piece: bytes) -> Iterator[bytes]:
        size = 0
        while piece:
            if (size := size + len(piece)) > LARGEST_STREAM:
                raise too_large
            yield piece
            piece = asyncio.run_coroutine_threadsafe(read(), loop).result()

    first = await read()
    return await in_thread(lambda: handler(pieces(first)), "operation" if len(first) < _PIECE else "upload")
