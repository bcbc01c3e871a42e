"""A function that takes each request to the handler of its route, and answers with JSON or bytes."""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from polyshare.core import api
from polyshare.core.domain.assets import ANONYMOUS, Caller
from polyshare.core.http.problems import problem
from polyshare.core.http.request import LARGEST_ANONYMOUS, LARGEST_BODY, idempotency_key, json_body, read_body
from polyshare.core.http.request_log import RequestLog
from polyshare.core.http.threads import in_thread, together
from polyshare.core.telemetry import logs
from polyshare.errors import Invalid, NotAllowed, NotFound, Unauthenticated
from polyshare.registry.context import Ports
from polyshare.registry.web import reference
from polyshare.registry.web.access.callers import caller_of
from polyshare.registry.web.access.notifiers import check_notifier
from polyshare.registry.web.access.rate_limits import NoToken, limit_failed_sign_ins, limit_requests
from polyshare.registry.web.files.form import is_form
from polyshare.registry.web.files.streams import streamed
from polyshare.registry.web.function.core import Function, ports_of, send_events
from polyshare.registry.web.function.routing import MatchedPath, Router
from polyshare.registry.web.function.streaming import StreamedResponse, hung_up
from polyshare.registry.web.query import Query, read_query
from polyshare.registry.web.route import Answer, Call, Content, Route


class ApiFunction(Function):
    """A function with routes, whose callers send bearer tokens and JSON.

    Each public method is one step of a request. Other kinds of function replace the steps in which they differ.
    """

    def __init__(self, name: str, routes: Sequence[Route], needs: Sequence[str] = ()) -> None:
        super().__init__(name, needs)
        self.routes = routes
        self._router = Router(routes)

    async def answer(self, request: Request, path: str, headers: Mapping[str, str], log: RequestLog) -> Response:
        method = "GET" if request.method == "HEAD" else request.method
        if (method, path) == ("GET", "/openapi.json"):
            return _json(200, reference.served(ports_of(request).settings))
        routes, parameters = self.find(path, method)
        if method not in routes:
            return self.answer_other_method(method, path, headers, set(routes))
        route = routes[method]
        log.route = route.path
        log.add_parameters(parameters)
        ports = ports_of(request)
        with limit_failed_sign_ins(ports, request, route):
            call = await self._read_call(route, request, headers, parameters)
            answer = await self._run_handler(route, request, call)
        if isinstance(answer.body, api.Registered | api.Uploading):
            logs.add(asset=answer.body.id)
        log.is_idle = route.fleet is not None and answer.body is None
        if route.method != "GET":
            await send_events(ports)
        return await self.render(request, answer)

    def find(self, path: str, method: str = "") -> MatchedPath:
        """The routes of a path by method, and its path parameters. Raises Invalid or NotFound."""
        if "%00" in path:  # PostgreSQL refuses it
            raise Invalid("the path contains a NUL character")
        found = self._router.find(path, method)
        if found is None:
            raise NotFound(f"{self.name} has no {path[:200]}")
        return found

    def answer_other_method(self, method: str, path: str, headers: Mapping[str, str], methods: set[str]) -> Response:
        """Answer OPTIONS, or refuse a method that is not among the `methods` of the path."""
        allowed = {*methods, "OPTIONS"}
        if "GET" in allowed:
            allowed.add("HEAD")
        allow = ", ".join(sorted(allowed))
        if method == "OPTIONS":
            return Response(status_code=204, headers={"allow": allow})
        return problem(NotAllowed(f"{method} is not allowed here; allowed: {allow}"), {"allow": allow})

    async def authorization(self, request: Request, headers: Mapping[str, str]) -> str | None:
        """The credentials of a request, as the value of an Authorization header."""
        return headers.get("authorization")

    def limit(self, request: Request, route: Route, caller: Caller) -> None:
        """Count the request of a user or an anonymous caller. Raises TooManyRequests."""
        limit_requests(ports_of(request), request, route, caller)

    def query(self, request: Request, route: Route) -> Query:
        """The parsed query string. Raises Invalid."""
        return read_query(route.query, request.query_params.multi_items())

    def body_as_json(self, body: bytes, headers: Mapping[str, str]) -> bytes:
        """The body of a request as JSON. Raises Invalid."""
        return json_body(body, headers)

    async def render(self, request: Request, answer: Answer) -> Response:
        """The response for the answer of a handler."""
        if isinstance(answer.body, Content):
            return await _stream(answer.status, answer.body, head=request.method == "HEAD")
        if answer.body is None:
            return Response(status_code=answer.status)
        return _json(answer.status, answer.body)

    async def _read_call(
        self, route: Route, request: Request, headers: Mapping[str, str], parameters: Mapping[str, str]
    ) -> Call[None]:
        """Authenticate the caller, and read all of the request except its body."""
        ports = ports_of(request)
        authorization = await self.authorization(request, headers)
        caller, token = ANONYMOUS, ""
        if route.auth == "job":
            token = (authorization or "").removeprefix("Bearer ")
        elif route.auth == "platform":
            await in_thread(partial(check_notifier, ports, headers))
        else:
            caller = await _authenticate(ports, route, authorization)
            self.limit(request, route, caller)
            if route.auth == "user" and not caller.subject:
                raise NoToken("this needs a token: run polyshare login")
        request.state.caller = caller
        return Call(
            ports=ports,
            caller=caller,
            path=parameters,
            query=self.query(request, route),
            body=None,
            token=token,
            idempotency_key=idempotency_key(headers),
            authorization=authorization or "",
            headers=headers,
            hung_up=partial(hung_up, request.receive),
        )

    async def _run_handler(self, route: Route, request: Request, call: Call[Any]) -> Answer:
        """Run the route's access check, and then its handler with the body."""
        if route.admit is not None:
            await in_thread(partial(route.admit, call))
        answer: Answer
        if route.file and (route.body is None or is_form(call.headers)):
            answer = await streamed(request, lambda stream: route.handler(replace(call, stream=stream)))
        elif route.body is not None:
            is_known = call.caller.subject or call.token
            body = await read_body(request, LARGEST_BODY if is_known else LARGEST_ANONYMOUS)
            decoded = api.decode(self.body_as_json(body, call.headers), route.body)
            answer = await in_thread(partial(route.handler, replace(call, body=decoded)))
        elif inspect.iscoroutinefunction(route.handler):
            answer = await route.handler(call)
        else:
            answer = await in_thread(partial(route.handler, call))
        return answer


async def _authenticate(ports: Ports, route: Route, authorization: str | None) -> Caller:
    """Return the caller of a request. Raises Unauthenticated, except on a `fleet` route, where it returns ANONYMOUS.

    Each token needs a database query, because it may have lost its role. Concurrent requests with the same token share
    that query.
    """
    if authorization is None:
        return ANONYMOUS
    try:
        return await together(authorization, partial(caller_of, ports, authorization, ports.clock.now()))
    except Unauthenticated:
        if route.fleet is None:
            raise
        return ANONYMOUS


def _json(status: int, value: object) -> Response:
    return Response(msgspec.json.encode(value), status, media_type="application/json")


async def _stream(status: int, content: Content, *, head: bool) -> Response:
    """Stream a body. The first piece is read before the response starts, so that a store failure can become a 503."""
    headers = {**content.headers, "content-length": str(content.size)}
    if head:
        return Response(status_code=status, headers=headers, media_type=content.media_type)
    first = await in_thread(partial(_first_piece, content))
    if len(first) == content.size:  # a stream would need a further thread and a task
        return Response(first, status, headers, content.media_type)
    return StreamedResponse(status, headers, first, content)


def _first_piece(content: Content) -> bytes:
    first = next(content.pieces, b"")
    if len(first) == content.size:
        next(content.pieces, None)  # lets the source finish
    return first
