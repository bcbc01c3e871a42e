"""The list of assets."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Annotated, Any

from msgspec import Meta, structs

from polyshare.core import api
from polyshare.core.domain.assets import Kind
from polyshare.errors import Invalid, NotFound
from polyshare.page import formats
from polyshare.page.answers import Page, Redirect, path_of
from polyshare.page.visitors import wants_json
from polyshare.registry.catalogue.search import spellings
from polyshare.registry.operations.access import find_at_address
from polyshare.registry.operations.reading.listing import KINDS, listing
from polyshare.registry.operations.reading.overview import ORDERS, STATES, Summary, View, summaries
from polyshare.registry.operations.registration.reserve import looks_like_an_id
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call

_ROWS, _METRICS = 50, 4
_MOST_SKIPPED, _MOST_COUNTED = 10_000, 500  # assets


class HomeQuery(Query, frozen=True):
    q: str = ""
    kind: str = ""
    state: str = ""
    versions: str = ""
    sort: str = ""
    cursor: str = ""
    start: Annotated[int, Meta(ge=0, le=10**9)] = 0  # the number of assets on earlier pages

    def choices(self) -> dict[str, str]:
        """The parameters that links to other pages of this list keep."""
        choices = {"q": self.q, "kind": self.kind, "state": self.state, "versions": self.versions, "sort": self.sort}
        return {name: value for name, value in choices.items() if value}


def home(call: Call[None, HomeQuery]) -> Answer:
    """Search the assets that the caller can read."""
    query = call.query
    text = query.q.strip()
    if looks_like_an_id(text):
        return Answer(303, Redirect(path_of(text)))
    if re.fullmatch("0x[0-9a-fA-F]{40}", text):
        return Answer(303, Redirect(path_of(_at_address(call, text))))
    found = _search(call, text, query, _ROWS)
    known = summaries(call.ports, found.assets)
    values = {
        "found": found,
        "words": query.q,
        "kind": query.kind,
        "kinds": KINDS,
        "states": list(STATES),
        "chosen": query.choices(),
        "start": query.start,
        "total": _total(call, text, query, found),
        "previous_page": {"start": max(query.start - _ROWS, 0)} if 0 < query.start <= _MOST_SKIPPED else None,
        "next_page": _next_page(found, query.start),
        "is_sorted_by_value": query.sort not in ("", *ORDERS),
        "summaries": known,
        "columns": _columns(found.assets, known),
    }
    return Answer(200, Page("home.html", values))


def _next_page(found: api.Listing, start: int) -> dict[str, str | int]:
    """The query parameters that lead to the next page, if there is one. A sorted list has no cursor."""
    if found.cursor:
        return {"cursor": found.cursor, "start": start + _ROWS}
    if found.truncated:
        return {"start": start + _ROWS}
    return {}


def _total(call: Call, text: str, query: HomeQuery, found: api.Listing) -> str:
    """Return the number of matches as text. Counting stops at `_MOST_COUNTED`, since a full count can be too slow."""
    seen = query.start + len(found.assets)
    if not (found.cursor or found.truncated):
        return f"{seen:,}"
    counted = _search(call, text, structs.replace(query, cursor="", start=0), _MOST_COUNTED)
    if counted.cursor or counted.truncated:
        return f"more than {max(seen, _MOST_COUNTED):,}"
    return f"{len(counted.assets):,}"


def _search(call: Call, text: str, query: HomeQuery, rows: int) -> api.Listing:
    if query.versions not in ("", "all", "newest"):
        raise Invalid("versions is all or newest")
    is_digest = re.fullmatch("(sha256:)?[0-9a-f]{64}", text.lower())
    default = "all" if is_digest or wants_json(call.headers) else "newest"
    is_all = (query.versions or default) == "all"
    column, metric = "", query.sort
    if query.sort in ORDERS:
        column, metric = query.sort, ""
    start = 0 if query.cursor else query.start
    if start > _MOST_SKIPPED:
        raise Invalid(f"a sorted list ends after {_MOST_SKIPPED:,} assets: search for fewer")
    view = View(per_name=not is_all, translations=is_all or bool(query.kind), state=query.state, by=column, start=start)
    common: dict[str, Any] = {"kind": query.kind, "cursor": query.cursor, "sort": metric, "view": view}
    common |= {"limit": rows, "longest": rows}
    if is_digest:
        digest = text.lower().removeprefix("sha256:")
        found = listing(call.ports, call.caller, sha256=digest, **common)
        return found if found.assets else listing(call.ports, call.caller, content_root=bytes.fromhex(digest), **common)
    if re.search("[<>=]", text):  # no name contains these characters, so the text is a condition
        return listing(call.ports, call.caller, where=[text], **common)
    return listing(call.ports, call.caller, q=text, **common)


def _columns(listed: Sequence[api.Listed], known: Mapping[str, Summary]) -> list[str]:
    """Choose the list's columns: the most frequent headline metrics, and the fields that the search refers to."""
    named = list(dict.fromkeys(name for one in listed for name in one.fields))
    counts = Counter(
        name.removeprefix("validation_") for one in known.values() for name in formats.headlines(one.metrics)[:2]
    )
    metrics = formats.headlines(name for name, _ in counts.most_common(_METRICS))
    return [*metrics, *(name for name in named if set(spellings(name)).isdisjoint(metrics))]


def _at_address(call: Call, address: str) -> str:
    """The id of the dataset or model whose contract has this address. Raises NotFound, also without read access."""
    kinds = Kind.DATASET, Kind.MODEL, Kind.IMPORTED_MODEL
    with call.ports.catalogue.reading() as connection:
        asset = find_at_address(connection, call.caller, address, kinds, call.ports.clock.now())
    if asset is None:
        raise NotFound(f"there is no contract {address!r} of a dataset or model that you can read")
    return asset.id
