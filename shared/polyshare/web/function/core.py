"""Takes a request or an event to its handler.

Each function is an ASGI function for functions-framework, `async def name(request)`.
"""

from __future__ import annotations

import inspect
import logging
import re
import uuid
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from urllib.parse import unquote

import msgspec
from functions_framework import aio
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import compile_path

from polyshare import api, bootstrap, events
from polyshare.catalogue.relay import send_now
from polyshare.context import Ports
from polyshare.disk.private_files import read_secret
from polyshare.domain.assets import ANONYMOUS
from polyshare.errors import (
    Invalid,
    NotAllowed,
    NotFound,
    PolyshareError,
    Unauthenticated,
)
from polyshare.telemetry import logs, tracing
from polyshare.telemetry.opentelemetry import Telemetry
from polyshare.web import pages, reference
from polyshare.web.access.auth import bearer_of_basic
from polyshare.web.access.notifiers import check_notifier, consent
from polyshare.web.access.rate_limits import NoToken, limit_failed_sign_ins, limit_requests
from polyshare.web.files.form import is_form
from polyshare.web.files.streams import streamed
from polyshare.web.function.readiness import Readiness
from polyshare.web.function.request_log import RequestLog, observed
from polyshare.web.pages import rendering
from polyshare.web.problems import problem, retry_headers
from polyshare.web.query import read_query
from polyshare.web.request import (
    LARGEST_ANONYMOUS,
    LARGEST_BODY,
    as_json,
    caller_of,
    check_platform,
    check_site,
    idempotency_key,
    read_body,
    restore_address,
    route_path,
    session_of,
)
from polyshare.web.route import Call, Content, Route
from polyshare.web.threads import in_thread

_BASIC = 'Basic realm="polyshare", charset="UTF-8"'
_ONE_SEGMENT = "(?P<ref>[^/]+)"
_TWO_SEGMENTS = "(?P<ref>(?![0-9a-f-]{36}/|0x[0-9a-f]{40}/)[a-z0-9._-]+/[^/]+)"  # org/name; no UUID or address
_log = logging.getLogger("polyshare")


class Function:
    """A function: its routes, and the handler of its events."""

    def __init__(
        self,
        name: str,
        routes: Sequence[Route] = (),
        on_event: Callable[[Ports, events.Event], None] | None = None,
        *,
        basic: bool = False,  # accept the token as an HTTP Basic password
        html: bool = False,  # accept a session's cookie, and answer errors as pages
        forms: bool = False,  # accept forms as bodies
        timed: bool = False,  # accept unsigned events as timer ticks, see `_read_event`
        limited: bool = True,  # limit the requests of each caller
        needs: Sequence[str] = (),  # settings whose files must exist
    ) -> None:
        self.name, self.routes, self.on_event, self.basic, self.timed = name, routes, on_event, basic, timed
        self.html, self.forms, self.limited = html, forms, limited
        self._paths = _patterns(routes)
        takes_events = on_event is not None or any(route.auth == "platform" for route in routes)
        self._readiness = Readiness([*(["event_token_file"] if takes_events else []), *needs])

        async def serve(request: Request) -> Response:
            path = route_path(request)
            if path in ("/healthz", "/readyz") and request.method in ("GET", "HEAD"):
                return Response("ok") if path == "/healthz" else await self._ready(request)
            return await observed(self.name, request, _telemetry_of(request), partial(self._respond, request, path))

        serve.__name__ = name  # by which functions-framework knows that its target needs ASGI
        self.serve = aio.http(serve)  # it takes plain functions only, no bound methods

    async def _ready(self, request: Request) -> Response:
        """503 with the names of the missing requirements; the reasons are only logged."""
        if bootstrap.is_ending():
            return Response("this process is shutting down", 503)
        with logs.about(function=self.name):
            lacking = await in_thread(lambda: self._readiness.lacking(lambda: _ports_of(request)))
        if lacking:
            return Response(f"waits for {', '.join(lacking)}", 503)
        return Response("ready")

    async def _respond(self, request: Request, path: str, log: RequestLog) -> Response:
        try:
            return await self._answer(request, path, log)
        except ClientDisconnect:
            return Response(status_code=499)
        except Exception as error:
            if isinstance(error, PolyshareError) and error.status != 500:
                log.problem = {"problem": error.message[:500]}
                if self.html and "text/html" in request.headers.get("accept", ""):
                    page = rendering.refuse(request, error)
                    page.headers.update(retry_headers(error))
                    return page
                challenge = {"www-authenticate": _BASIC} if self.basic and error.status == 401 else None
                return problem(error, challenge)
            reference = uuid.uuid4().hex[:12]  # links the response to the log, which has the details
            _log.exception("%s failed (%s)", self.name, reference)
            return problem(PolyshareError(f"internal error in {self.name}: search its log for {reference}"))

    async def _answer(self, request: Request, path: str, log: RequestLog) -> Response:
        restore_address(request)
        headers = {name.lower(): value for name, value in request.headers.items()}
        check_site(request.method, headers)
        method = "GET" if request.method == "HEAD" else request.method
        is_notification = any(route.auth == "platform" and route.path == path for route in self.routes)
        is_event = (events.is_event(headers) and not is_notification) or not self.routes
        if method == "POST" and self.on_event is not None and is_event:
            return await self._handle_event(request, headers, log)
        if (method, path) == ("GET", "/openapi.json"):
            document = msgspec.json.encode(reference.served(_ports_of(request).settings))
            return Response(document, media_type="application/json")
        routes, parameters = self.find(path, method)
        if method in routes:
            log.route = routes[method].path
            log.add_parameters(parameters)
            with limit_failed_sign_ins(_ports_of(request), request, routes[method]):
                return await self._call(routes[method], request, headers, parameters)
        methods = {*routes, "OPTIONS", *(["HEAD"] if "GET" in routes else [])}
        if path == "/" and self.on_event is not None:
            methods.add("POST")
        allow = {"allow": ", ".join(sorted(methods))}
        if method == "OPTIONS" and (is_notification or (path == "/" and self.on_event)) and consent(headers):
            return Response(headers=allow | consent(headers))
        if method == "OPTIONS":
            return Response(status_code=204, headers=allow)
        return problem(NotAllowed(f"{method} is not allowed here; allowed: {allow['allow']}"), allow)

    def find(self, path: str, method: str = "") -> tuple[dict[str, Route], dict[str, str]]:
        """The routes of a path by method, and its path parameters. Raises Invalid or NotFound."""
        if "%00" in path:  # PostgreSQL refuses it
            raise Invalid("the path contains a NUL character")
        found = [(routes, match) for pattern, routes in self._paths if (match := pattern.match(path))]
        if found:
            routes, match = found[0]
            if "/" in match.groupdict().get("ref", ""):  # its second segment may be an action instead
                routes, match = min(found, key=lambda one: method not in one[0])
            return routes, {name: unquote(value) for name, value in match.groupdict().items()}
        if path == "/" and self.on_event is not None:
            return {}, {}
        raise NotFound(f"{self.name} has no {path[:200]}")

    async def _call(
        self, route: Route, request: Request, headers: Mapping[str, str], parameters: Mapping[str, str]
    ) -> Response:
        ports = _ports_of(request)
        request.state.issuer = bool(ports.settings.oidc_client)
        authorization = headers.get("authorization")
        if authorization is None and self.html:
            authorization = await session_of(ports, pages.cookie(headers, pages.COOKIE))
        caller, token = ANONYMOUS, ""
        if route.auth == "job":
            token = (authorization or "").removeprefix("Bearer ")
        elif route.auth == "platform":
            await in_thread(partial(check_notifier, ports, headers))
        else:
            if self.basic:
                authorization = bearer_of_basic(authorization)
            now = ports.clock.now()
            caller = ports.authenticator.known(authorization, now) or await in_thread(
                lambda: caller_of(ports, authorization, now)
            )
            if self.limited:
                limit_requests(ports, request, caller)
            if route.auth == "user" and not caller.subject:
                raise NoToken("this needs a token: run polyshare login")
        request.state.caller = caller
        call = Call(
            ports=ports,
            caller=caller,
            path=parameters,
            query=read_query(route.query, request.query_params.multi_items(), allow_empty=self.html),
            body=None,
            token=token,
            idempotency_key=idempotency_key(headers),
            authorization=authorization or "",
            headers=headers,
        )
        if route.admit is not None:
            await in_thread(partial(route.admit, call))
        if route.file and (route.body is None or is_form(headers)):
            answer = await streamed(request, lambda stream: route.handler(replace(call, stream=stream)))
        elif route.body is not None:
            body = await read_body(request, LARGEST_BODY if caller.subject or token else LARGEST_ANONYMOUS)
            decoded = api.decode(as_json(body, headers, forms=self.forms), route.body)
            answer = await in_thread(lambda: route.handler(replace(call, body=decoded)))
        elif inspect.iscoroutinefunction(route.handler):
            answer = await route.handler(call)
        else:
            answer = await in_thread(partial(route.handler, call))
        if isinstance(answer.body, api.Registered | api.Uploading):
            logs.add(asset=answer.body.id)
        if route.method != "GET":
            await _send_events(ports)
        if isinstance(answer.body, pages.Page | pages.Redirect | pages.File):
            shown: Response = await in_thread(lambda: rendering.respond(request, answer.body, answer.status))
            return shown
        if isinstance(answer.body, Content):
            return await _stream(answer.status, answer.body, head=request.method == "HEAD")
        if answer.body is None:
            return Response(status_code=answer.status)
        return Response(msgspec.json.encode(answer.body), answer.status, media_type="application/json")

    async def _handle_event(self, request: Request, headers: Mapping[str, str], log: RequestLog) -> Response:
        """204 when the event is handled, also if it was before; 400 for permanent failures; 503 for temporary ones.

        400 replaces 404 and 409, which senders would retry.
        """
        idempotency_key(headers)  # events don't use it, but an invalid key is refused everywhere
        ports = _ports_of(request)
        event = await self._read_event(ports, request, headers)
        assert self.on_event is not None
        log.set_event(event)
        with tracing.within(log.span):
            try:
                await in_thread(lambda: self.on_event(ports, event))  # type: ignore[misc]
            except PolyshareError as error:
                if error.status >= 500:
                    raise
                raise Invalid(error.message) from error
            await _send_events(ports)
        return Response(status_code=204)

    async def _read_event(self, ports: Ports, request: Request, headers: Mapping[str, str]) -> events.Event:
        """An event from a sender that has the event token, as a bearer token or for the signature.

        On a cluster, a `timed` function accepts other events too, but treats them as timer ticks, whose data are
        only a hint: the cluster's timer and event sources can't sign. Such a function is not public.
        """
        if "authorization" in headers:
            check_platform(ports, headers["authorization"])
            return events.parse(headers, await read_body(request, events.LARGEST_EVENT))
        token = read_secret(ports.settings.event_token_file, "event_token_file")
        body = await read_body(request, events.LARGEST_EVENT)
        try:
            return events.parse(headers, body, token)
        except Unauthenticated:
            if not (self.timed and ports.settings.broker_url):
                raise
        tick = events.Event(events.SWEEP_DUE, uuid.uuid4().hex)
        try:
            return replace(tick, data=events.parse(headers, body).data)
        except Invalid:
            return tick


def _patterns(routes: Sequence[Route]) -> list[tuple[re.Pattern[str], dict[str, Route]]]:
    """The routes by method, for each pattern of a path. Of several that match, the first counts."""
    found: list[tuple[int, int, str, dict[str, Route]]] = []
    for path in dict.fromkeys(route.path for route in routes):
        pattern = compile_path(path)[0].pattern
        methods: dict[str, Route] = {one.method: one for one in routes if one.path == path}
        found.append((2 if "{ref}" in path else 0, path.count("{"), pattern, methods))
        if "{ref}" in path:
            found.append((1, path.count("{"), pattern.replace(_ONE_SEGMENT, _TWO_SEGMENTS), methods))
    return [(re.compile(pattern), methods) for _, _, pattern, methods in sorted(found, key=lambda one: one[:2])]


async def _send_events(ports: Ports) -> None:
    if ports.settings.background:
        ports.wake()
    else:
        await in_thread(partial(send_now, ports))


async def _stream(status: int, content: Content, *, head: bool) -> Response:
    """Stream a body. The first piece is read before the response starts, so that a store failure can become a 503."""
    headers = {**content.headers, "content-length": str(content.size)}
    first = b"" if head else await in_thread(lambda: next(content.pieces, b""))
    if head:
        return Response(status_code=status, headers=headers, media_type=content.media_type)

    async def pieces() -> AsyncIterator[bytes]:
        piece = first
        while piece:
            yield piece
            piece = await in_thread(lambda: next(content.pieces, b""))

    return StreamingResponse(pieces(), status, headers, content.media_type)


def _ports_of(request: Request) -> Ports:
    """The application's own ports, if set (by tests); otherwise those of this process."""
    own: Ports | None = getattr(request.app.state, "ports", None)
    return own or bootstrap.ports()


def _telemetry_of(request: Request) -> Telemetry:
    try:
        return _ports_of(request).telemetry
    except PolyshareError:
        return Telemetry()
