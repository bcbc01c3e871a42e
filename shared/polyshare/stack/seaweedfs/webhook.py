"""Converts SeaweedFS's webhook notifications to inbox events. Delivery is at most once; sweep finds missed changes."""

from __future__ import annotations

import asyncio
import json
import time
import uuid
from typing import TYPE_CHECKING

from polyshare.core import events
from polyshare.core.disk.private_files import read_secret
from polyshare.registry.operations import completed_by
from polyshare.registry.settings import Settings
from polyshare.registry.web import is_secret

if TYPE_CHECKING:
    from starlette.routing import Route

PATH = "/store/notifications"
_LARGEST = 1024 * 1024  # bytes


def notification_routes(settings: Settings) -> list[Route]:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    bus = events.HttpBus(settings.functions_url, lambda: read_secret(settings.event_token_file, "event_token_file"))

    async def notified(request: Request) -> Response:
        if not is_secret(
            request.headers.get("authorization"), read_secret(settings.event_token_file, "event_token_file")
        ):
            return Response(status_code=401)
        if int(request.headers.get("content-length", 0)) > _LARGEST:
            return Response(status_code=413)
        try:
            key = str(json.loads(await request.body())["key"])
        except (ValueError, KeyError, TypeError):
            return Response(status_code=400)
        found = key.removeprefix(f"/buckets/{settings.bucket_inbox}/")
        if found != key and completed_by(found):
            event = events.Event(events.INBOX_CHANGED, str(uuid.uuid4()), data={"key": key}, time=time.time())
            await asyncio.get_running_loop().run_in_executor(None, bus.publish, [event])
        return Response(status_code=204)

    return [Route(PATH, notified, methods=["POST"])]
