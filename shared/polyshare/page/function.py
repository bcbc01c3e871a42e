"""The application of the function `page`, which serves the registry's web page to browsers."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from starlette.requests import Request
from starlette.responses import Response

from polyshare.core.http.problems import retry_headers
from polyshare.core.http.request import json_or_form_body
from polyshare.core.http.threads import in_thread
from polyshare.errors import PolyshareError
from polyshare.page import rendering
from polyshare.page.answers import Page, Redirect, ShownFile
from polyshare.page.sign_in import sessions
from polyshare.page.visitors import COOKIE, cookie
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.function.core import ports_of
from polyshare.registry.web.query import Query, read_query
from polyshare.registry.web.route import Answer, Route


class PageFunction(ApiFunction):
    """Accepts the cookie of a session and forms, and answers with pages, also for errors."""

    async def authorization(self, request: Request, headers: Mapping[str, str]) -> str | None:
        ports = ports_of(request)
        request.state.issuer = bool(ports.settings.oidc_client)  # if so, pages offer a sign-in at the OIDC issuer
        if "authorization" in headers:
            return headers["authorization"]
        session = cookie(headers, COOKIE)
        if not session:
            return None
        token = await in_thread(partial(sessions.token_of, ports, session))
        return f"Bearer {token}"

    def query(self, request: Request, route: Route) -> Query:
        """Parse the query string. Empty values are allowed, because browsers also send the empty fields of a form."""
        return read_query(route.query, request.query_params.multi_items(), allow_empty=True)

    def body_as_json(self, body: bytes, headers: Mapping[str, str]) -> bytes:
        return json_or_form_body(body, headers)

    async def render(self, request: Request, answer: Answer) -> Response:
        if not isinstance(answer.body, Page | Redirect | ShownFile):
            return await super().render(request, answer)
        response: Response = await in_thread(partial(rendering.respond, request, answer.body, answer.status))
        return response

    def refuse(self, request: Request, error: PolyshareError) -> Response:
        if "text/html" not in request.headers.get("accept", ""):
            return super().refuse(request, error)
        response = rendering.refuse(request, error)
        response.headers.update(retry_headers(error))
        return response
