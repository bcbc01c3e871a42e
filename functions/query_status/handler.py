"""query_status: the status of an asset; ?wait=seconds&since=cursor waits for a change. And the queue of jobs."""

import asyncio
from typing import Annotated

from msgspec import Meta

from polyshare.starting import lasting_imports

with lasting_imports():
    from polyshare import api
    from polyshare.operations.reading.status import queue, status
    from polyshare.web.function import ApiFunction
    from polyshare.web.query import LARGEST_INTEGER, Query, Wait
    from polyshare.web.route import Answer, Call, Route
    from polyshare.web.threads import in_thread

_POLL_SECONDS = 0.2
_NO_CURSOR = -1
_Since = Annotated[int, Meta(ge=0, le=LARGEST_INTEGER, description="the cursor of the last known status")]


class StatusQuery(Query, frozen=True):
    wait: Wait = 0
    since: _Since = _NO_CURSOR


async def get(call: Call[None, StatusQuery]) -> Answer:
    """The current status; with `wait`, the next status after the cursor `since`."""
    query = call.query
    end = asyncio.get_running_loop().time() + query.wait
    while True:
        found = await in_thread(lambda: status(call.ports, call.caller, call.path["ref"]))
        changed = found.finished or (query.since != _NO_CURSOR and found.cursor > query.since)
        if changed or call.ports.ending() or asyncio.get_running_loop().time() + _POLL_SECONDS > end:
            return Answer(200, found)
        await asyncio.sleep(_POLL_SECONDS)


def all_jobs(call: Call) -> Answer:
    """The jobs that run and wait, for admins."""
    return Answer(200, queue(call.ports, call.caller))


function = ApiFunction(
    "query_status",
    [
        Route("GET", "/", all_jobs, {200: api.Queue}),
        Route("GET", "/{ref}", get, {200: api.Status}, auth="anyone", query=StatusQuery),
    ],
)
query_status = function.serve
