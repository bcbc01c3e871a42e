"""The ASGI application: its routes, its token and its errors."""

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

from polyshare.errors import Invalid, NotAllowed, NotFound, PolyshareError, Unauthenticated, Unavailable
from polyshare.inference import Refused
from polyshare.serving.model import Model
from polyshare.serving.server import open_inference, openapi, predictions
from polyshare.serving.server.call import LARGEST_BODY, MOST_REQUESTS, ModelCall, as_json, for_http
from polyshare.telemetry.opentelemetry import Telemetry
from polyshare.web.problems import problem
from polyshare.web.request import receive_body, route_path
from polyshare.web.request_log import LogBuffer, RequestLog
from polyshare.web.threads import in_thread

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
_LARGEST_QUICK_BODY = 4096  # bytes
_log = logging.getLogger("polyshare")


class _Request(msgspec.Struct):
    """The parts of a request that the server needs. Starlette's Request would search the headers for each name."""

    method: str
    path: str
    headers: Mapping[str, str]
    query: bytes
    receive: Receive


class Application:
    """`current` returns the model, or raises Unavailable. With a `token`, all routes but the probes require it."""

    def __init__(self, current: Callable[[], Model], token: str, telemetry: Telemetry) -> None:
        self._current, self._token, self._telemetry = current, token, telemetry
        self._in_flight = 0  # requests, without probes
        self.log_buffer = LogBuffer()  # flush it after the last request

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        path = route_path(scope)
        if path in _PROBES:
            response = as_json({"live": True}) if path in _LIVENESS else self._readiness()
            await response(scope, receive, send)
            return
        request = _Request(scope["method"], path, _headers(scope), scope["query_string"], receive)
        log = RequestLog("serve", request.method, request.headers.get("traceparent"), self._telemetry)
        self._in_flight += 1
        try:
            response = await self._respond(request, log)
            log.end(response.status_code)
            self.log_buffer.add(log)
            await response(scope, receive, send)
        finally:
            self._in_flight -= 1

    def _readiness(self) -> Response:
        """The protocol's specification reads `live`, and KServe's client `ready`."""
        try:
            self._current()
        except PolyshareError:
            return as_json({"live": True, "ready": False}, 503)
        return as_json({"live": True, "ready": True})

    async def _respond(self, request: _Request, log: RequestLog) -> Response:
        try:
            return await self._answer(request, log)
        except ClientDisconnect:
            return Response(status_code=499)
        except Refused as error:
            refusal: PolyshareError = Invalid(for_http(str(error)))  # it can quote data, so it is not logged
        except PolyshareError as error:
            refusal = error
        except Exception:
            reference = uuid.uuid4().hex[:12]
            with log.context():
                _log.exception("serve failed (%s)", reference)
            refusal = PolyshareError(f"internal error: search the server's log for {reference}")
        log.fields["problem"] = refusal.slug
        if request.path.startswith("/v2"):
            return open_inference.refuse(refusal)
        return problem(refusal)

    async def _answer(self, request: _Request, log: RequestLog) -> Response:
        self._check_token(request)
        if self._in_flight > MOST_REQUESTS:
            raise Unavailable(f"the server already has {MOST_REQUESTS} requests: try again")
        path = request.path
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
            allowed = ", ".join(_ROUTES[path])
            return problem(NotAllowed(f"{method} is not allowed here; allowed: {allowed}"), {"allow": allowed})
        body = await _body(request)
        while True:
            model = self._current()
            if named:
                open_inference.check_name(model, named["name"], named["version"])
            response = await _run(_ROUTES[path][method], request, model, body)
            if self._current() is model:  # otherwise it may have been revoked meanwhile
                break
        log.about["model"] = model.version
        response.raw_headers.append((b"polyshare-model", model.version.encode()))
        response.raw_headers.append((b"polyshare-contract", model.contract.encode()))
        return response

    def _check_token(self, request: _Request) -> None:
        if not self._token:
            return
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        if scheme.lower() != "bearer" or not hmac.compare_digest(token.strip().encode(), self._token.encode()):
            raise Unauthenticated("this server needs its token, as the header Authorization: Bearer TOKEN")


def _headers(scope: Scope) -> dict[str, str]:
    """Of a repeated header, the first counts."""
    return {name.decode("latin-1"): value.decode("latin-1") for name, value in reversed(scope["headers"])}


async def _body(request: _Request) -> bytes:
    encoding = request.headers.get("content-encoding", "identity")
    if encoding != "identity":
        raise Invalid(f"the body is compressed with {encoding[:20]!r}: send it uncompressed")
    return await receive_body(request.receive, request.headers, LARGEST_BODY)


async def _run(handler: Handler, request: _Request, model: Model, body: bytes) -> Response:
    """A few rows take less time than the change to a thread."""
    query = dict(QueryParams(request.query)) if request.query else {}
    call = ModelCall(model, request.headers, query, body)
    is_quick = not body or (model.predictor.takes == "rows" and len(body) <= _LARGEST_QUICK_BODY)
    if is_quick:
        return handler(call)
    response: Response = await in_thread(partial(handler, call), "prediction")
    return response
