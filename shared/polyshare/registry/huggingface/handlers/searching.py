"""Answers the calls `list_models` and `list_datasets` of the Hub's clients."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from polyshare.core.api import Listed
from polyshare.core.domain.assets import COMPLETE, Kind
from polyshare.registry.huggingface.handlers.queries import RepositoriesQuery
from polyshare.registry.huggingface.operations import repositories
from polyshare.registry.huggingface.protocol import TAG_FIELDS, as_json, as_time, tags_of, warning
from polyshare.registry.operations.reading.listing import MAX_PAGE, listing
from polyshare.registry.web.route import Answer, Call

_MOST_PAGES = 50  # for each kind of asset


def search(call: Call[None, RepositoriesQuery]) -> Answer:
    """Search models or datasets by name and by the tags of their cards. The most recently changed comes first."""
    query = call.query
    kinds, limit = repositories.kinds(call.path["kind"]), query.limit or None
    words = [word.rpartition("/")[2].lower() for word in query.search.split(",")]
    wanted = set(filter(None, query.filter.lower().split(",")))
    notes: list[str] = []
    if query.sort != "lastModified":
        notes.append("a registry sorts only by last_modified: polyshare list --sort orders by metrics")
    found = [one for kind in kinds for one in _usable(call, kind, words[0], None if wanted else limit, notes)]
    newest: dict[str, Listed] = {}
    for one in sorted(found, key=lambda one: -one.created):
        if all(word in str(one.name) for word in words):
            newest.setdefault(f"{one.organisation}/{one.name}", one)
    shown = [_about(name, one) for name, one in newest.items() if wanted <= set(map(str.lower, tags_of(one.fields)))]
    return Answer(200, as_json(shown[:limit], warning(". ".join(notes)) if notes else {}))


def _usable(
    call: Call[None, RepositoriesQuery], kind: Kind, word: str, limit: int | None, notes: list[str]
) -> Iterator[Listed]:
    """Yield the usable versions whose names match `word`. Stops after the page on which `limit` names are reached."""
    author, cursor, names = call.query.author, "", set[tuple[str, str]]()
    for _ in range(_MOST_PAGES):
        options: dict[str, Any] = {"q": word, "cursor": cursor, "limit": MAX_PAGE, "show": [*TAG_FIELDS]}
        page = listing(call.ports, call.caller, kind=kind.label, organisation=author, **options)
        for one in page.assets:
            is_withdrawn = one.revoked or one.sources_revoked or one.erased
            if one.name and one.state in COMPLETE and not is_withdrawn and not one.skipped:
                names.add((one.organisation, one.name))
                yield one
        if not page.cursor or (limit and len(names) >= limit):
            return
        cursor = page.cursor
    notes.append(f"only the newest {_MOST_PAGES * MAX_PAGE} versions were searched: set author or search")


def _about(name: str, one: Listed) -> dict[str, Any]:
    return {
        "id": name,
        "author": one.organisation,
        "sha": (one.address or "").removeprefix("0x"),
        "private": one.visibility != "public",
        "lastModified": as_time(one.created),
        "tags": tags_of(one.fields),
    }
