"""Functions that receive CloudEvents at their root path."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from starlette.requests import Request
from starlette.responses import Response

from polyshare.core import events
from polyshare.core.disk.private_files import read_secret
from polyshare.core.http.request import idempotency_key, read_body
from polyshare.core.http.request_log import RequestLog
from polyshare.core.http.threads import in_thread
from polyshare.core.telemetry import tracing
from polyshare.errors import Invalid, NotFound, PolyshareError, Unauthenticated
from polyshare.registry.context import Ports
from polyshare.registry.web.access.callers import check_platform
from polyshare.registry.web.access.notifiers import consent
from polyshare.registry.web.function.api import ApiFunction
from polyshare.registry.web.function.core import ports_of, send_events
from polyshare.registry.web.function.routing import MatchedPath
from polyshare.registry.web.route import Route


class EventFunction(ApiFunction):
    """A function that handles events. It can have routes too, also for the notifications of other platforms."""

    def __init__(
        self,
        name: str,
        on_event: Callable[[Ports, events.Event], None],
        routes: Sequence[Route] = (),
        needs: Sequence[str] = (),
    ) -> None:
        super().__init__(name, routes, ["event_token_file", *needs])
        self.on_event = on_event
        self._notification_paths = {route.path for route in routes if route.auth == "platform"}

    async def answer(self, request: Request, path: str, headers: Mapping[str, str], log: RequestLog) -> Response:
        if request.method == "POST" and self._is_event(path, headers):
            return await self._handle_event(request, headers, log)
        return await super().answer(request, path, headers, log)

    def find(self, path: str, method: str = "") -> MatchedPath:
        try:
            return super().find(path, method)
        except NotFound:
            if path != "/":
                raise
            return MatchedPath({}, {})  # the root takes events, even if it has no route

    def answer_other_method(self, method: str, path: str, headers: Mapping[str, str], methods: set[str]) -> Response:
        """Answer as `ApiFunction` does, and also answer the OPTIONS handshake of CloudEvents webhooks."""
        if path == "/":
            methods = {*methods, "POST"}
        response = super().answer_other_method(method, path, headers, methods)
        takes_events = path == "/" or path in self._notification_paths
        if method == "OPTIONS" and takes_events and consent(headers):
            return Response(headers={"allow": response.headers["allow"], **consent(headers)})
        return response

    def read_unsigned(self, ports: Ports, headers: Mapping[str, str], body: bytes) -> events.Event | None:
        """The event to handle instead of one that has no valid signature, or None to refuse it."""
        return None

    def _is_event(self, path: str, headers: Mapping[str, str]) -> bool:
        if not self.routes:
            return True
        return events.is_event(headers) and path not in self._notification_paths

    async def _handle_event(self, request: Request, headers: Mapping[str, str], log: RequestLog) -> Response:
        """204 when the event is handled, even if it was before; 400 for permanent failures; 503 for temporary ones.

        400 replaces 404 and 409, which senders would retry.
        """
        idempotency_key(headers)  # events don't use it, but an invalid key is refused everywhere
        ports = ports_of(request)
        event = await self._read_event(ports, request, headers)
        log.set_event(event)
        with tracing.within(log.span):
            try:
                await in_thread(partial(self.on_event, ports, event))
            except PolyshareError as error:
                if error.status >= 500:
                    raise
                raise Invalid(error.message) from error
            await send_events(ports)
        return Response(status_code=204)

    async def _read_event(self, ports: Ports, request: Request, headers: Mapping[str, str]) -> events.Event:
        """Read an event. The sender must have the event token, and either send it as a bearer token or sign with it."""
        if "authorization" in headers:
            check_platform(ports, headers["authorization"])
            return events.parse(headers, await read_body(request, events.LARGEST_EVENT))
        token = read_secret(ports.settings.event_token_file, "event_token_file")
        body = await read_body(request, events.LARGEST_EVENT)
        try:
            return events.parse(headers, body, token)
        except Unauthenticated:
            event = self.read_unsigned(ports, headers, body)
            if event is None:
                raise
            return event


class TimerFunction(EventFunction):
    """A function that a cluster's timer and event sources call. These can't sign events, so it must not be public.

    On a cluster, it treats an unsigned event as a tick of the timer. The event's data are only an untrusted hint.
    """

    def read_unsigned(self, ports: Ports, headers: Mapping[str, str], body: bytes) -> events.Event | None:
        if not ports.settings.broker_url:
            return None
        tick = events.Event(events.SWEEP_DUE, uuid.uuid4().hex)
        try:
            return replace(tick, data=events.parse(headers, body).data)
        except Invalid:
            return tick
