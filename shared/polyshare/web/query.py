"""Query strings. Each route has a struct that parses, checks and describes its query parameters.

For example:

    class Search(Query, frozen=True):
        limit: Annotated[int, Meta(ge=0, le=100, description="maximum number of entries")] = 50
        cursor: Cursor = ""

`read_query` checks the range of a number, the maximum length of a text, and the choices of an enum. Every number needs
both `ge` and `le`. Other rules are only `documented`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import cache
from typing import Annotated, TypeVar

import msgspec
from msgspec import Meta
from msgspec.inspect import EnumType, FloatType, IntType, Metadata, StrType, Type, type_info

from polyshare.api import NAME
from polyshare.domain import decoding
from polyshare.errors import Invalid

LARGEST_INTEGER = 2**53 - 1  # JavaScript can't represent larger ones exactly
_NUMBER = re.compile(r"[0-9]{1,16}(\.[0-9]+)?([eE][-+]?[0-9]+)?")


def documented(description: str, **rules: object) -> Meta:
    """Describe a text with rules of JSON Schema that the operation checks, because it has more helpful messages."""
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
    """
    types = _parameter_types(kind)
    texts: dict[str, str] = {}
    for name, text in pairs:
        if name not in types:
            supported = ", ".join(types) or "none"
            raise Invalid(f"unknown query parameter {name[:100]!r}; supported: {supported}")
        if name in texts:
            raise Invalid(f"query parameter {name} is repeated")
        if not text and not allow_empty:
            raise Invalid(f"query parameter {name} is empty: leave it out or set a value")
        if "\0" in text:
            raise Invalid(f"query parameter {name} contains a NUL character")
        texts[name] = text
    values = {name: _parse(name, texts[name], types[name]) for name in types if name in texts}
    return decoding.convert(values, kind)


@cache
def _parameter_types(kind: type[Query]) -> Mapping[str, Type]:
    """The type of each parameter with its limits, by its name in the query string."""
    types = {}
    for field in msgspec.structs.fields(kind):
        found = type_info(field.type)
        types[field.encode_name] = found.type if isinstance(found, Metadata) else found
    return types


def _parse(name: str, text: str, kind: Type) -> str | float:
    """Parse one value. msgspec accepts more spellings of numbers, and its messages don't mention the query."""
    match kind:
        case IntType():
            if any(mark in text for mark in ".eE"):
                raise Invalid(f"query parameter {name} is not an integer")
            return int(_number(name, text, kind))
        case FloatType():
            return _number(name, text, kind)
        case StrType(max_length=int(longest)) if len(text) > longest:
            raise Invalid(f"query parameter {name} is longer than {longest} characters")
        case EnumType():
            choices = [choice.value for choice in kind.cls]
            if text not in choices:
                raise Invalid(f"query parameter {name} is not one of {', '.join(choices)}")
    return text


def _number(name: str, text: str, kind: IntType | FloatType) -> float:
    assert kind.ge is not None, f"{name} needs a minimum"
    assert kind.le is not None, f"{name} needs a maximum"
    if not _NUMBER.fullmatch(text):
        raise Invalid(f"query parameter {name} is not a decimal number, such as 10 or 0.5")
    value = float(text)
    if not kind.ge <= value <= kind.le:
        raise Invalid(f"query parameter {name} is not between {kind.ge:g} and {kind.le:g}")
    return value
