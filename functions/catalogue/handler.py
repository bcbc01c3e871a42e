"""catalogue: search for assets, and show their lineage and the bytes that they use."""

import re
from collections.abc import Mapping

from polyshare import api
from polyshare.domain.conditions import MAX_CONDITIONS
from polyshare.errors import Invalid
from polyshare.operations.reading.lineage import MAX_PAGE, lineage, listing
from polyshare.operations.storage.usage import usage as usage_of
from polyshare.web.function import Function
from polyshare.web.route import Answer, Call, Route


def find(call: Call) -> Answer:
    """Assets readable by the caller, newest first."""
    query = call.query
    if len(query.get("q", "")) > 100:
        raise Invalid("query parameter q is longer than 100 characters")
    found = listing(
        call.ports,
        call.caller,
        q=query.get("q", ""),
        kind=query.get("kind", ""),
        organisation=query.get("organisation", ""),
        name=query.get("name", ""),
        cursor=query.get("cursor", ""),
        limit=call.integer("limit", 50, maximum=MAX_PAGE),
        where=[query.get("where", "")],
        sort=query.get("sort", ""),
        show=_words(query, "show"),
        sha256=query.get("sha256", "").lower(),
    )
    return Answer(200, found)


def _words(query: Mapping[str, str], name: str) -> list[str]:
    """A comma-separated list. Raises Invalid if it is too long."""
    words = [word.strip() for word in query.get(name, "").split(",") if word]
    if len(words) > MAX_CONDITIONS:
        raise Invalid(f"query parameter {name} has {len(words)} parts: at most {MAX_CONDITIONS} are supported")
    return words


def content(call: Call) -> Answer:
    """Readable assets whose files or result files have this content root."""
    if not re.fullmatch("[0-9a-f]{64}", call.path["root"]):
        raise Invalid("a content root has 64 lower-case hexadecimal digits")
    root, cursor = bytes.fromhex(call.path["root"]), call.query.get("cursor", "")
    return Answer(200, listing(call.ports, call.caller, content_root=root, cursor=cursor))


def family(call: Call) -> Answer:
    """The asset, its ancestors and its children."""
    return Answer(200, lineage(call.ports, call.caller, call.path["ref"]))


def usage(call: Call) -> Answer:
    """The stored bytes by organisation and name, for the organisations in which the caller can publish."""
    return Answer(200, usage_of(call.ports, call.caller, call.query.get("organisation")))


function = Function(
    "catalogue",
    [
        Route(
            "GET",
            "/",
            find,
            {200: api.Listing},
            auth="anyone",
            query=("q", "kind", "organisation", "name", "cursor", "limit", "where", "sort", "show", "sha256"),
        ),
        Route("GET", "/content/{root}", content, {200: api.Listing}, auth="anyone", query=("cursor",)),
        Route("GET", "/usage", usage, {200: api.Usage}, query=("organisation",)),
        Route("GET", "/{ref}/lineage", family, {200: api.Lineage}, auth="anyone"),
    ],
)
catalogue = function.serve
