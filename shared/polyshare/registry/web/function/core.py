"""The core of all functions: the probes, the log of requests, and the handling of errors."""

from __future__ import annotations

import logging
import uuid
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import partial

from functions_framework import aio
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response

from polyshare.core.disk.full import NO_SPACE, full_disk
from polyshare.core.http.problems import problem
from polyshare.core.http.request import restore_address, route_path
from polyshare.core.http.request_log import RequestLog
from polyshare.core.http.threads import in_thread
from polyshare.core.telemetry import logs
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import PolyshareError
from polyshare.registry import bootstrap
from polyshare.registry.catalogue.relay import send_now
from polyshare.registry.context import Ports
from polyshare.registry.web.access.callers import check_site
from polyshare.registry.web.function.database_guard import DatabaseGuard
from polyshare.registry.web.function.readiness import Readiness

_READS = ("GET", "HEAD", "OPTIONS")
_log = logging.getLogger("polyshare")


class Function(ABC):
    """A function. Its attribute `serve` is the target for functions-framework, `async def name(request)`.

    It is ready only if the files exist that the settings in `needs` name.
    """

    def __init__(self, name: str, needs: Sequence[str] = ()) -> None:
        self.name = name
        self._readiness = Readiness(needs)
        self._guard = DatabaseGuard(name)

        async def serve(request: Request) -> Response:
            path = route_path(request.scope)
            if request.method in ("GET", "HEAD"):
                if path == "/healthz":
                    return Response("ok")
                if path == "/readyz":
                    return await self._ready(request)
            log = RequestLog(self.name, request.method, request.headers.get("traceparent"), _telemetry_of(request))
            with log.context():
                response = await self._respond(request, path, log)
            log.end(response.status_code)
            if not log.is_idle:
                logs.write([log.entry()])
            return response

        serve.__name__ = name  # functions-framework finds out by this name that its target needs ASGI
        self.serve = aio.http(serve)  # it takes plain functions only, no bound methods

    @abstractmethod
    async def answer(self, request: Request, path: str, headers: Mapping[str, str], log: RequestLog) -> Response:
        """The response to a request that is not a probe. The names in `headers` are in lower case."""

    def refuse(self, request: Request, error: PolyshareError) -> Response:
        """The response to an error that the caller may see."""
        return problem(error)

    async def _ready(self, request: Request) -> Response:
        """503 with the names of the missing requirements; the reasons are only logged."""
        if bootstrap.is_ending():
            return Response("this process is shutting down", 503)
        with logs.about(function=self.name):
            lacking = await in_thread(lambda: self._readiness.lacking(lambda: ports_of(request)))
            if lacking:
                return Response(f"waits for {', '.join(lacking)}", 503)
            # Knative holds the requests of an unready function, so callers would never see the refusal and its remedy.
            if await self._guard.is_outdated(ports_of(request)):
                return Response("ready, but refuses requests until the database is rebuilt")
        return Response(self._readiness.summary)

    async def _respond(self, request: Request, path: str, log: RequestLog) -> Response:
        try:
            restore_address(request)
            headers = {name.lower(): value for name, value in request.headers.items()}
            check_site(request.method, headers)
            await self._guard.check(ports_of(request))
            response = await self.answer(request, path, headers, log)
            if request.method in _READS:  # the database may have been replaced while the request waited
                await self._guard.check(ports_of(request))
            elif response.status_code < 400:
                await self._guard.mark(ports_of(request))
            return response
        except ClientDisconnect:
            return Response(status_code=499)
        except Exception as error:
            if isinstance(error, PolyshareError) and error.status != 500:
                log.fields["problem"] = error.message[:500]
                return self.refuse(request, error)
            if isinstance(error, OSError) and error.errno in NO_SPACE:
                return self.refuse(request, full_disk("the registry"))
            reference = uuid.uuid4().hex[:12]  # links the response to the log, which has the details
            _log.exception("%s failed (%s)", self.name, reference)
            return problem(PolyshareError(f"internal error in {self.name}: search its log for {reference}"))


async def send_events(ports: Ports) -> None:
    """Send the events that an operation has committed."""
    if ports.settings.background:
        ports.wake()
    else:
        await in_thread(partial(send_now, ports))


def ports_of(request: Request) -> Ports:
    """The application's own ports, if the embedded stack or a test set them; otherwise those of this process."""
    own: Ports | None = getattr(request.app.state, "ports", None)
    return own or bootstrap.ports()


def _telemetry_of(request: Request) -> Telemetry:
    try:
        return ports_of(request).telemetry
    except PolyshareError:
        return Telemetry()
