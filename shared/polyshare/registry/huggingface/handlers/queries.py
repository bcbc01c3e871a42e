"""The query parameters of the Hub's clients. Each route accepts those of similar routes too, and ignores them."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, field

from polyshare.registry.web.query import Query


class ReadQuery(Query, frozen=True):
    """The parameters of all GET routes. A list has commas between its items."""

    search: str = ""
    author: str = ""
    filter: str = ""
    limit: Any = None  # only the routes that use it check it
    sort: str = "lastModified"
    direction: str = ""
    full: str = ""
    config: str = ""
    card_data: str = field(name="cardData", default="")
    blobs: str = ""
    expand: str = ""
    security_status: str = field(name="securityStatus", default="")
    recursive: str = ""
    cursor: str = ""
    download: str = ""
    include_prs: str = ""
    expand_list: str = field(name="expand[]", default="")


class RepositoriesQuery(ReadQuery, frozen=True):
    limit: Annotated[int, Meta(ge=0, le=10**9)] = 0  # 0 means no limit


class CommitsQuery(ReadQuery, frozen=True):
    limit: Annotated[int, Meta(ge=0, le=1000)] = 100


class WriteQuery(Query, frozen=True):
    """The parameters of all POST routes."""

    create_pr: str = ""


class PartQuery(Query, frozen=True):
    ticket: str = ""
