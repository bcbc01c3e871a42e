"""A response whose body is read while it is sent."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial

from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from polyshare.core.http.threads import in_thread
from polyshare.registry.web.route import Content


class StreamedResponse(Response):
    """Sends the `first` piece, and then the rest of the content.

    Starlette's StreamingResponse is cancelled if the client hangs up, which leaves its pieces in memory until a later
    garbage collection.
    """

    def __init__(self, status: int, headers: Mapping[str, str], first: bytes, content: Content) -> None:
        super().__init__(None, status, headers, content.media_type)
        self._piece = first
        self._next_piece = partial(next, content.pieces, b"")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        hanging_up = asyncio.create_task(hung_up(receive))
        try:
            await send({"type": "http.response.start", "status": self.status_code, "headers": self.raw_headers})
            while self._piece:
                await send({"type": "http.response.body", "body": self._piece, "more_body": True})
                if hanging_up.done():
                    return
                self._piece = await in_thread(self._next_piece)
            await send({"type": "http.response.body", "body": b""})
        finally:
            hanging_up.cancel()


async def hung_up(receive: Receive) -> None:
    """Returns when the client has closed the connection."""
    while (await receive())["type"] != "http.disconnect":
        pass
