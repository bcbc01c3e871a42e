"""GET /metrics, which Prometheus scrapes. Like the probes, it is for the operator, and not in the OpenAPI document."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from starlette.requests import Request
from starlette.responses import Response

from polyshare.core.http.request_log import RequestLog
from polyshare.core.http.threads import in_thread
from polyshare.core.telemetry import prometheus
from polyshare.core.telemetry.metrics import STATE
from polyshare.registry.context import Ports
from polyshare.registry.operations.monitoring import read_state
from polyshare.registry.web.access.callers import check_scraper
from polyshare.registry.web.function import TimerFunction
from polyshare.registry.web.function.core import ports_of

_PATH = "/metrics"


class TimerFunctionWithMetrics(TimerFunction):
    """A timer's function that also reports the state of the whole registry."""

    async def answer(self, request: Request, path: str, headers: Mapping[str, str], log: RequestLog) -> Response:
        if (request.method, path) != ("GET", _PATH):
            return await super().answer(request, path, headers, log)
        log.route = _PATH
        text = await in_thread(partial(_scrape, ports_of(request), headers.get("authorization")))
        return Response(text, media_type=prometheus.MEDIA_TYPE)


def _scrape(ports: Ports, authorization: str | None) -> bytes:
    check_scraper(ports, authorization)
    return prometheus.exposition(STATE, read_state(ports))
