"""A route's struct parses and checks its query string."""

from __future__ import annotations

from contextlib import suppress
from importlib import import_module
from typing import Annotated
from urllib.parse import parse_qsl

import pytest
from msgspec import Meta, field
from msgspec.structs import fields

from polyshare.core.domain.assets import Visibility
from polyshare.errors import Invalid
from polyshare.registry.web import FUNCTIONS
from polyshare.registry.web.query import Query, Wait, documented, read_query


class Example(Query, frozen=True):
    text: Annotated[str, Meta(max_length=3, description="a text")] = "a"
    count: Annotated[int, Meta(ge=0, le=100)] = -1
    wait: Wait = 0
    colour: Annotated[str, documented("a colour", enum=["red"])] = field(name="colour[]", default="")
    seen: Visibility = Visibility.PRIVATE


def read(query: str, **options: bool) -> Example:
    return read_query(Example, parse_qsl(query, keep_blank_values=True), **options)


def test_values_get_their_types_and_defaults() -> None:
    assert read("") == Example("a", -1, 0, "")
    assert read("text=007&count=7&wait=5e-1") == Example("007", 7, 0.5)
    assert read("seen=public").seen is Visibility.PUBLIC


def test_a_rule_that_is_only_documented_is_left_to_the_operation() -> None:
    assert read("colour[]=blue").colour == "blue"


def test_forms_can_send_empty_text() -> None:
    assert read("text=", allow_empty=True).text == ""


@pytest.mark.parametrize(
    ("query", "message"),
    [
        ("other=1", "unknown query parameter 'other'; supported: text, count, wait, colour[], seen"),
        ("count=1&count=1", "query parameter count is repeated"),
        ("text=", "query parameter text is empty: leave it out or set a value"),
        ("text=%00", "query parameter text contains a NUL character"),
        ("text=long", "query parameter text is invalid: Expected `str` of length <= 3"),
        ("count=1.5", "query parameter count is invalid: Expected `int`, got `str`"),
        ("count=101", "query parameter count is invalid: Expected `int` <= 100"),
        ("count=-1", "query parameter count is invalid: Expected `int` >= 0"),
        ("wait=nan", "query parameter wait is invalid: Expected `float` >= 0.0"),
        ("wait=inf", "query parameter wait is invalid: Expected `float` <= 30.0"),
        ("seen=null", "query parameter seen is invalid: it is not one of private, organisation, public"),
    ],
)
def test_a_refusal_names_the_parameter(query: str, message: str) -> None:
    with pytest.raises(Invalid) as refused:
        read(query)
    assert refused.value.message == message


@pytest.mark.parametrize("text", ["null", "true", "0", "-1", "0.5", "ü"])
def test_each_parameter_of_each_route_reads_a_text_or_refuses_it(text):
    functions = [import_module(f"functions.{name}.handler").function for name in FUNCTIONS]
    queries = {route.query for function in functions for route in function.routes}
    assert len(queries) > 20
    for query in queries:
        for parameter in fields(query):
            with suppress(Invalid):
                assert isinstance(read_query(query, [(parameter.encode_name, text)]), query)
