"""The query for a page of assets. It is built once for each kind of search, and gets its values as parameters."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.conditions import Condition
from polyshare.core.domain.metadata import EXAMPLE, PURPOSE
from polyshare.registry.catalogue import names, search
from polyshare.registry.catalogue.assets import BRIEF_COLUMNS, BriefAsset, read_brief
from polyshare.registry.catalogue.moves import CURRENT_MOVES
from polyshare.registry.catalogue.statements import in_list, one_of, written
from polyshare.registry.catalogue.tables import aliases, assets, field_values, files
from polyshare.registry.operations.reading.overview import View
from polyshare.registry.operations.rule import ACKNOWLEDGED, CALLER, NOT_ERASED, READABLE, caller_values, ways_to_read

_KEPT_QUERIES = 128
_ROOT = sa.bindparam("content_root", type_=assets.c.content_root.type)
_WITH_FILE = sa.select(files.c.asset).where(
    files.c.digest == sa.bindparam("digest"), one_of(files.c.part, ("content", "source", "result"))
)
_WITH_ALIAS = CURRENT_MOVES.with_only_columns(aliases.c.asset).where(aliases.c.alias == sa.bindparam("alias"))
_BEFORE = sa.tuple_(sa.bindparam("before_time", type_=sa.Double), sa.bindparam("before_id", type_=sa.Text))
_FILTERS: Mapping[str, sa.ColumnElement[bool]] = {  # each applies if its parameter is given
    "kind": assets.c.kind == sa.bindparam("kind"),
    "organisation": assets.c.organisation == sa.bindparam("organisation"),
    "name": assets.c.name == sa.bindparam("name"),
    "organisations": in_list(assets.c.organisation, "organisations"),
    "names": in_list(assets.c.name, "names"),
    "version": assets.c.version == sa.bindparam("version"),
    "alias": assets.c.id.in_(_WITH_ALIAS),
    "text": names.HAS_TEXT,
    "digest": assets.c.id.in_(_WITH_FILE),
    "content_root": (assets.c.content_root == _ROOT) | (assets.c.result_root == _ROOT),
}
_IS_MARKED_AS_EXAMPLE = sa.exists().where(
    field_values.c.asset == assets.c.id, field_values.c.name == PURPOSE, field_values.c.text == EXAMPLE
)
# A dataset that a client registered for `translate --example`.
_IS_EXAMPLE = assets.c.name.is_(None) & (assets.c.kind == Kind.DATASET) & _IS_MARKED_AS_EXAMPLE


@dataclass(frozen=True, slots=True)
class Search:
    """The choices that shape the query."""

    conditions: tuple[Condition, ...]
    sort: str  # the name of a number, or ""
    is_ascending: bool
    view: View
    with_own_erased: bool
    count: int


def select_page(
    connection: sa.Connection, caller: Caller, now: float, wanted: Search, filters: Mapping[str, object]
) -> list[BriefAsset]:
    """The first readable assets.

    `filters` has parameters of `_FILTERS`, and the cursor as `before_time` and `before_id`.
    """
    organisations = {f"organisation_{number}": name for number, name in enumerate(sorted(caller.organisations))}
    query = _query(wanted, frozenset(filters), tuple(organisations), connection.dialect.name)
    values = {**filters, **organisations, **caller_values(caller, now)}
    return [read_brief(row) for row in connection.execute(query, values).all()]


@lru_cache(_KEPT_QUERIES)
def _query(wanted: Search, given: frozenset[str], organisations: tuple[str, ...], dialect: str) -> sa.Select[Any]:
    """Build the query: a union of one subquery for each way to read an asset, so that each can use its own index.

    Older versions of SQLite can't nest the subqueries more deeply.
    """
    order, conditions = wanted.view.order(), _conditions(wanted, given, dialect)
    if wanted.sort:
        number = search.number_of(wanted.sort, dialect)
        conditions.append(number.is_not(None))
        order.insert(0, number.asc() if wanted.is_ascending else number.desc())
    conditions += wanted.view.conditions(conditions)
    if "before_id" in given:
        conditions.append(sa.tuple_(assets.c.created, assets.c.id) < _BEFORE)
    is_listed = NOT_ERASED
    if wanted.with_own_erased:
        is_listed = NOT_ERASED | (assets.c.owner == CALLER)
    conditions += [READABLE, is_listed]

    ordered = sa.select(assets.c.id).order_by(*order).limit(written(wanted.view.start + wanted.count))
    ways = ways_to_read([sa.bindparam(name) for name in organisations])
    firsts = [ordered.where(way, *conditions).cte() for way in ways]
    ids = sa.union(*(sa.select(first.c.id) for first in firsts))
    query = sa.select(*assets.c[BRIEF_COLUMNS]).where(assets.c.id.in_(ids)).order_by(*order)
    return query.offset(written(wanted.view.start)).limit(written(wanted.count))


def _conditions(wanted: Search, given: frozenset[str], dialect: str) -> list[sa.ColumnElement[bool]]:
    found = [ACKNOWLEDGED, *(condition for parameter, condition in _FILTERS.items() if parameter in given)]
    found += [search.matches(condition, READABLE, dialect) for condition in wanted.conditions]
    finds_examples = wanted.conditions or "digest" in given or "content_root" in given
    if not finds_examples:
        found.append(~_IS_EXAMPLE)
    return found
