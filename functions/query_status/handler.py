"""query_status: the status of an asset; ?wait=seconds&since=cursor waits for a change. And the queue of jobs."""

from contextlib import suppress
from typing import Annotated

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import Caller
from polyshare.core.http.threads import in_thread
from polyshare.errors import NotFound
from polyshare.registry.operations.reading.status import queue, status
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import LARGEST_INTEGER, Query, Wait
from polyshare.registry.web.route import Answer, Call, Route
from polyshare.registry.web.waiting import Waiter

_NO_CURSOR = -1
_Since = Annotated[int, Meta(ge=0, le=LARGEST_INTEGER, description="the cursor of the last known status")]


class StatusQuery(Query, frozen=True):
    wait: Wait = 0
    since: _Since = _NO_CURSOR


async def get(call: Call[None, StatusQuery]) -> Answer:
    """The current status; with `wait`, the next status after the cursor `since`."""
    query, ref = call.query, call.path["ref"]

    def read(caller: Caller) -> api.Status:
        return status(call.ports, caller, ref)

    def is_news(found: api.Status) -> bool:
        return found.finished or (query.since != _NO_CURSOR and found.cursor > query.since)

    if not query.wait:
        return Answer(200, await in_thread(lambda: read(call.caller)))
    with Waiter(call, [ref], query.wait) as waiter:
        found = await waiter.look(read)
        while not is_news(found):
            if not await waiter.is_woken():
                return Answer(200, await waiter.look(read))
            with suppress(NotFound):  # a refusal at this moment would reveal the change
                found = await waiter.look(read)
    return Answer(200, found)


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
