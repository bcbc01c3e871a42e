"""Mistakes in routes that mypy must reject. `make lint` fails if one of these `type: ignore` comments is not needed."""

from polyshare.core import api
from polyshare.registry.web.query import CursorQuery, OrganisationQuery
from polyshare.registry.web.route import Answer, Call, Route


def takes_nothing(call: Call) -> Answer:
    return Answer(200, call.body.organisation)  # type: ignore[attr-defined]


def takes_body(call: Call[api.Share]) -> Answer:
    return Answer(200, call.body.reason)  # type: ignore[attr-defined]


def takes_query(call: Call[None, CursorQuery]) -> Answer:
    return Answer(200, call.query.organisation)  # type: ignore[attr-defined]


right = [
    Route("POST", "/", takes_nothing, {}, body=api.Share, query=CursorQuery),
    Route("POST", "/", takes_body, {}, body=api.Share),
    Route("GET", "/", takes_query, {}, query=CursorQuery),
]
other_body = Route("POST", "/", takes_body, {}, body=api.Revoke)  # type: ignore[call-overload]
no_body = Route("POST", "/", takes_body, {})  # type: ignore[call-overload]
maybe_a_form = Route("POST", "/", takes_body, {}, body=api.Share, file="file")  # type: ignore[call-overload]
other_query = Route("GET", "/", takes_query, {}, query=OrganisationQuery)  # type: ignore[call-overload]
no_query = Route("GET", "/", takes_query, {})  # type: ignore[call-overload]
body_in_admit = Route("POST", "/", takes_body, {}, body=api.Share, admit=takes_body)  # type: ignore[call-overload]
