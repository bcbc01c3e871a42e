"""Query strings. Each route has a struct that parses, checks and describes its query parameters.

For example:

    class Search(Query, frozen=True):
        limit: Annotated[int, Meta(ge=0, le=100, description="maximum number of entries")] = 50
        cursor: Cursor = ""

msgspec converts the texts, and checks the limits in `Meta`. Every number needs both `ge` and `le`. Other rules are only
`documented`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import EnumType
from functools import cache
from typing import Annotated, Any, TypeVar, get_origin, get_type_hints

import msgspec
from msgspec import Meta

from polyshare.core.api import NAME
from polyshare.core.domain import decoding
from polyshare.errors import Invalid

LARGEST_INTEGER = 2**53 - 1  # JavaScript can't represent larger ones exactly


def documented(description: str, **rules: object) -> Meta:
    """Describe a text parameter for OpenAPI, with JSON Schema rules that msgspec does not check.

    The operation checks these rules itself, because it has more helpful messages.
    """
    return Meta(description=description, extra_json_schema=rules)


Cursor = Annotated[str, Meta(min_length=1, description="the cursor of the previous page")]
Organisation = Annotated[str, documented("organisation", pattern=NAME)]
Wait = Annotated[float, Meta(ge=0, le=30, description="seconds to wait for a change")]


class Query(msgspec.Struct, frozen=True):
    """A query without parameters, and the base of all others. Each field needs a default."""


class CursorQuery(Query, frozen=True):
    """The query of a list that has several pages."""

    cursor: Cursor = ""


class OrganisationQuery(Query, frozen=True):
    """The query of a route that can be limited to one organisation."""

    organisation: Organisation = ""


Q = TypeVar("Q", bound=Query)


def read_query(kind: type[Q], pairs: Iterable[tuple[str, str]], *, allow_empty: bool = False) -> Q:
    """Parse the names and values of a query string.

    Raises Invalid for a wrong value, and for unknown, repeated and empty parameters, so that no typo goes unnoticed.
    Only a parameter whose type is a tuple may be repeated.
    """
    types = _parameter_types(kind)
    texts: dict[str, Any] = {}
    for name, text in pairs:
        if name not in types:
            supported = ", ".join(types) or "none"
            raise Invalid(f"unknown query parameter {name[:100]!r}; supported: {supported}")
        is_list = get_origin(types[name]) is tuple
        if name in texts and not is_list:
            raise Invalid(f"query parameter {name} is repeated")
        if not text and not allow_empty:
            raise Invalid(f"query parameter {name} is empty: leave it out or set a value")
        if "\0" in text:
            raise Invalid(f"query parameter {name} contains a NUL character")
        texts[name] = [*texts.get(name, ()), text] if is_list else text
    try:
        return decoding.convert(texts, kind, strict=False)
    except msgspec.ValidationError as error:
        problem, _, place = str(error).rpartition(" - at `$.")
        name = place.removesuffix("`")
        if isinstance(types[name], EnumType):
            problem = f"it is not one of {', '.join(types[name])}"
        raise Invalid(f"query parameter {name} is invalid: {problem}") from error


@cache
def _parameter_types(kind: type[Query]) -> Mapping[str, Any]:
    """The types without their limits, by their names in the query string."""
    hints = get_type_hints(kind)
    return {field.encode_name: hints[field.name] for field in msgspec.structs.fields(kind)}
