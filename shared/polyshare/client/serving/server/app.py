"""The ASGI application of `polyshare serve`: it checks the token, routes requests, and turns errors into responses."""

from __future__ import annotations

import hmac
import logging
import re
import uuid
from collections.abc import Callable, Mapping
from functools import partial

import msgspec
from starlette.datastructures import QueryParams
from starlette.requests import ClientDisconnect
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from polyshare.client.serving.follower import Recalled
from polyshare.client.serving.model import Model
from polyshare.client.serving.server import open_inference, openapi, predictions
from polyshare.client.serving.server.call import LARGEST_BODY, MOST_REQUESTS, ModelCall, as_json, for_http
from polyshare.client.serving.server.metrics import ServerMetrics
from polyshare.core.http.problems import problem
from polyshare.core.http.request import receive_body, route_path
from polyshare.core.http.request_log import LogBuffer, RequestLog
from polyshare.core.http.threads import in_thread
from polyshare.core.telemetry import prometheus
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import Invalid, NotAllowed, NotFound, PolyshareError, TooLarge, Unauthenticated, Unavailable
from polyshare.toolkit.inference import Refused, TooManyRows

Handler = Callable[[ModelCall], Response]

_MODEL = "/v2/models/{name}"
_MODEL_PATH = re.compile(r"/v2/models/(?P<name>[^/]+)(/versions/(?P<version>[^/]+))?(?P<action>/.+)?")
_ROUTES: dict[str, dict[str, Handler]] = {
    "/": {"GET": predictions.describe, "POST": predictions.predict},  # senders of events often use the root
    "/predict": {"POST": predictions.predict},
    "/openapi.json": {"GET": openapi.serve},
    "/v2": {"GET": open_inference.describe_server},
    _MODEL: {"GET": open_inference.describe_model},
    f"{_MODEL}/ready": {"GET": open_inference.model_is_ready},
    f"{_MODEL}/infer": {"POST": open_inference.infer},
}
_LIVENESS = {"/healthz", "/v2/health/live"}
_PROBES = {*_LIVENESS, "/readyz", "/v2/health/ready"}
_METRICS = "/metrics"
_LARGEST_QUICK_BODY = 4096  # bytes
_log = logging.getLogger("polyshare")


class _RequestHead(msgspec.Struct):
    """A request without its body. Starlette's Request would search the headers for each name."""

    method: str
    path: str
    headers: Mapping[str, str]  # of a repeated header, the first
    query: bytes

    @classmethod
    def of(cls, scope: Scope) -> _RequestHead:
        headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in reversed(scope["headers"])}
        return cls(scope["method"], route_path(scope), headers, scope["query_string"])


class _Route(msgspec.Struct):
    handler: Handler
    model_path: re.Match[str] | None  # with the model's name and version


class Application:
    """`current` returns the model, or raises Unavailable. With a `token`, all routes but the probes require it."""

    def __init__(self, current: Callable[[], Model], token: str, telemetry: Telemetry) -> None:
        self._current, self._token, self._telemetry = current, token, telemetry
        self._in_flight = 0  # requests, without probes and scrapes
        self._metrics = ServerMetrics()
        self.log_buffer = LogBuffer()  # flush it after the last request

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = _RequestHead.of(scope)
        if request.path in _PROBES:
            response = as_json({"live": True}) if request.path in _LIVENESS else self._readiness(request)
            await response(scope, receive, send)
            return
        if request.path == _METRICS and self._may_scrape(request):
            await self._scrape()(scope, receive, send)
            return
        self._in_flight += 1
        try:
            response = await self._respond(request, receive)
            await response(scope, receive, send)
        finally:
            self._in_flight -= 1

    async def _respond(self, request: _RequestHead, receive: Receive) -> Response:
        log = RequestLog("serve", request.method, request.headers.get("traceparent"), self._telemetry)
        try:
            route = self._route(request, log)
            if self._in_flight > MOST_REQUESTS:
                raise Unavailable(f"the server already has {MOST_REQUESTS} requests: try again")
            body = await receive_body(receive, request.headers, LARGEST_BODY)
            answer = partial(self._answer, route, request, body, log)
            call, response = answer() if self._is_quick(body) else await in_thread(answer, "prediction")
            self._count_answers(call, log)
        except Exception as error:
            response = self._refusal(error, request, log)
        log.end(response.status_code)
        self._metrics.count_request(log.route, response.status_code, log.seconds)
        self.log_buffer.add(log)
        return response

    def _is_quick(self, body: bytes) -> bool:
        """Whether a body has only a few rows, which take less time than the change to a thread."""
        if not body:
            return True
        return len(body) <= _LARGEST_QUICK_BODY and self._current().predictor.takes == "rows"

    def _readiness(self, request: _RequestHead) -> Response:
        """The response to a readiness probe. With `?recalled=ok`, a revoked model also gives the status 200.

        The body has two fields: the Open Inference Protocol specifies `live`, and KServe's client reads `ready`.
        """
        try:
            self._current()
        except PolyshareError as error:
            passes = isinstance(error, Recalled) and request.query == b"recalled=ok"
            return as_json({"live": True, "ready": False}, 200 if passes else 503)
        return as_json({"live": True, "ready": True})

    def _may_scrape(self, request: _RequestHead) -> bool:
        """Whether a request for /metrics has the right method and token. If not, `_route` refuses it."""
        return request.method in ("GET", "HEAD") and self._is_authorised(request)

    def _scrape(self) -> Response:
        """The response to /metrics. It is available even while the server is busy, or has no model."""
        try:
            model = self._current()
        except PolyshareError:
            model = None
        return Response(self._metrics.exposition(model), media_type=prometheus.MEDIA_TYPE)

    def _route(self, request: _RequestHead, log: RequestLog) -> _Route:
        """Find the request's handler. Raises the errors for a wrong token, path or method, before the body is read."""
        if not self._is_authorised(request):
            raise Unauthenticated("this server needs its token, as the header Authorization: Bearer TOKEN")
        path = request.path
        if path == _METRICS:
            raise _WrongMethod(request.method, "GET")
        if named := _MODEL_PATH.fullmatch(path):
            path = _MODEL + (named["action"] or "")
        if named and path not in _ROUTES:
            open_inference.check_name(self._current(), named["name"], named["version"])
            raise NotFound(f"there is no {request.path[:200]}: a model has only its own path, /ready and /infer")
        if path not in _ROUTES:
            raise NotFound(f"there is no {path[:200]}: send rows to /predict")
        log.route = path
        method = "GET" if request.method == "HEAD" else request.method
        if method not in _ROUTES[path]:
            raise _WrongMethod(method, ", ".join(_ROUTES[path]))
        return _Route(_ROUTES[path][method], named)

    def _answer(self, route: _Route, request: _RequestHead, body: bytes, log: RequestLog) -> tuple[ModelCall, Response]:
        query = _parameters(request.query) if request.query else {}
        while True:
            model = self._current()
            if route.model_path:
                open_inference.check_name(model, route.model_path["name"], route.model_path["version"])
            call = ModelCall(model, request.headers, query, body)
            response = route.handler(call)
            if self._current() is model:  # otherwise it may have been revoked meanwhile
                break
        log.about["model"] = model.version
        response.raw_headers.append((b"polyshare-model", model.version.encode()))
        response.raw_headers.append((b"polyshare-contract", model.contract.encode()))
        return call, response

    def _count_answers(self, call: ModelCall, log: RequestLog) -> None:
        if call.answers is None:
            return
        self._metrics.count_answers(call.model, call.answers)
        if call.answers.far_values:
            log.fields["far_values"] = dict(call.answers.far_values)
        for column, count in call.answers.far_values.items():
            self._telemetry.measure("polyshare.serve.far_values", count, model=call.model.version, column=column)

    def _refusal(self, error: Exception, request: _RequestHead, log: RequestLog) -> Response:
        if isinstance(error, ClientDisconnect):
            return Response(status_code=499)
        refusal = _for_caller(error, log)
        self._metrics.count_refusal(refusal.slug)
        if isinstance(error, _WrongMethod):
            return problem(refusal, {"allow": error.allowed})
        log.fields["problem"] = refusal.slug  # the message can quote the caller's data
        return open_inference.refuse(refusal) if request.path.startswith("/v2") else problem(refusal)

    def _is_authorised(self, request: _RequestHead) -> bool:
        if not self._token:
            return True
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        return scheme.lower() == "bearer" and hmac.compare_digest(token.strip().encode(), self._token.encode())


class _WrongMethod(NotAllowed):
    def __init__(self, method: str, allowed: str) -> None:
        super().__init__(f"{method} is not allowed here; allowed: {allowed}")
        self.allowed = allowed


def _parameters(query: bytes) -> dict[str, str]:
    """Parse a query string. Raises Invalid if a parameter has several values, because only one would count."""
    found: dict[str, str] = {}
    for name, value in QueryParams(query).multi_items():
        if found.setdefault(name, value) != value:
            raise Invalid(f"the query has {name[:80]!r} several times: give it once, with commas between its items")
    return found


def _for_caller(error: Exception, log: RequestLog) -> PolyshareError:
    if isinstance(error, _WrongMethod):
        return NotAllowed(error.message)
    if isinstance(error, TooManyRows):
        return TooLarge(str(error))
    if isinstance(error, Refused):
        return Invalid(for_http(str(error)))
    if isinstance(error, PolyshareError):
        return error
    reference = uuid.uuid4().hex[:12]
    with log.context():
        _log.error("serve failed (%s)", reference, exc_info=error)
    return PolyshareError(f"internal error: search the server's log for {reference}")
