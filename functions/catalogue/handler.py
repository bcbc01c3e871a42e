"""catalogue: search for assets, and show their lineage and the bytes that they use."""

import re
from typing import Annotated

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.conditions import MAX_CONDITIONS
from polyshare.errors import Invalid
from polyshare.registry.operations.reading.lineage import lineage
from polyshare.registry.operations.reading.listing import MAX_PAGE, listing
from polyshare.registry.operations.storage.usage import usage as usage_of
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import Cursor, CursorQuery, Organisation, OrganisationQuery, Query, documented
from polyshare.registry.web.route import Answer, Call, Route

_FIELD = " *[A-Za-z0-9_.-][A-Za-z0-9_ .-]{0,99}"
_CONDITION = f"^{_FIELD}(={_FIELD}|[<>]=?-?[0-9]{{1,15}})$"


class SearchQuery(Query, frozen=True):
    q: Annotated[str, Meta(min_length=1, max_length=100, description="an alias, a part of the name, or ORG/PART")] = ""
    kind: Annotated[str, documented("kind of asset", enum=[kind.label for kind in Kind])] = ""
    organisation: Organisation = ""
    name: Annotated[str, documented("name without its organisation", pattern=api.NAME)] = ""
    cursor: Cursor = ""
    limit: Annotated[int, Meta(ge=0, le=MAX_PAGE, description="maximum number of entries on a page")] = 50
    where: Annotated[
        str,
        documented(
            "conditions on metadata, metrics and parameters, such as accuracy>0.9; comma-separated", pattern=_CONDITION
        ),
    ] = ""
    sort: Annotated[
        str, documented("a number in the metadata; the largest comes first", pattern=f"^{_FIELD}(:asc)?$")
    ] = ""
    show: Annotated[str, documented("metadata fields to show; comma-separated", pattern=f"^{_FIELD}$")] = ""
    sha256: Annotated[str, documented("SHA-256 of one of the files", pattern="^[0-9a-f]{64}$")] = ""

    def shown_fields(self) -> list[str]:
        """The names in `show`. Raises Invalid if there are too many."""
        names = [name.strip() for name in self.show.split(",") if name]
        if len(names) > MAX_CONDITIONS:
            raise Invalid(f"query parameter show has {len(names)} parts: at most {MAX_CONDITIONS} are supported")
        return names


def find(call: Call[None, SearchQuery]) -> Answer:
    """Assets readable by the caller, newest first."""
    query = call.query
    found = listing(
        call.ports,
        call.caller,
        q=query.q,
        kind=query.kind,
        organisation=query.organisation,
        name=query.name,
        cursor=query.cursor,
        limit=query.limit,
        where=[query.where],
        sort=query.sort,
        show=query.shown_fields(),
        sha256=query.sha256.lower(),
    )
    return Answer(200, found)


def content(call: Call[None, CursorQuery]) -> Answer:
    """Readable assets whose files or result files have this content root."""
    if not re.fullmatch("[0-9a-f]{64}", call.path["root"]):
        raise Invalid("a content root has 64 lower-case hexadecimal digits")
    root = bytes.fromhex(call.path["root"])
    return Answer(200, listing(call.ports, call.caller, content_root=root, cursor=call.query.cursor))


def family(call: Call) -> Answer:
    """The asset, its ancestors and its children."""
    return Answer(200, lineage(call.ports, call.caller, call.path["ref"]))


def usage(call: Call[None, OrganisationQuery]) -> Answer:
    """The stored bytes by organisation and name, for the organisations in which the caller can publish."""
    return Answer(200, usage_of(call.ports, call.caller, call.query.organisation or None))


function = ApiFunction(
    "catalogue",
    [
        Route("GET", "/", find, {200: api.Listing}, auth="anyone", query=SearchQuery),
        Route("GET", "/content/{root}", content, {200: api.Listing}, auth="anyone", query=CursorQuery),
        Route("GET", "/usage", usage, {200: api.Usage}, query=OrganisationQuery),
        Route("GET", "/{ref}/lineage", family, {200: api.Lineage}, auth="anyone"),
    ],
)
catalogue = function.serve
