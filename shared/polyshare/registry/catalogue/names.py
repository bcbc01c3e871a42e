"""Finds the names of assets by an alias, or by a substring with a trigram index (`tables.NAME_INDEX`)."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.registry.catalogue.moves import CURRENT_MOVES
from polyshare.registry.catalogue.tables import aliases, assets

_PART_OF_A_NAME = re.compile(r"[a-z0-9._-]+")
_SHORTEST_INDEXED = 3  # characters
_TEXT = sa.bindparam("text", type_=sa.Text)
_MOVES_OF_ALIAS = CURRENT_MOVES.where(aliases.c.alias == _TEXT)
_HAS_ALIAS = assets.c.id.in_(_MOVES_OF_ALIAS.with_only_columns(aliases.c.asset))
# No index serves this condition. So if many names contain the text, the database can scan the newest assets, and stop
# when it has enough.
HAS_TEXT = (sa.func.replace(assets.c.name, _TEXT, "") != assets.c.name) | _HAS_ALIAS

_MOST: sa.BindParameter[int] = sa.bindparam("most")
_IS_LIKE = assets.c.name.like(sa.bindparam("pattern"), escape="/")
_NAMES: sa.Select[Any] = sa.select(assets.c.organisation, assets.c.name).where(_IS_LIKE).distinct().limit(_MOST)
_index = sa.table("asset_names", sa.column("organisation"), sa.column("name"))
_NAMES_IN_SQLITE_INDEX = sa.select(_index).where(_index.c.name.match(sa.bindparam("phrase"))).limit(_MOST)
_NAMES_WITH_ALIAS: sa.Select[Any] = _MOVES_OF_ALIAS.with_only_columns(*aliases.c["organisation", "name"]).limit(_MOST)


def with_alias(connection: sa.Connection, text: str, most: int) -> Sequence[sa.Row[Any]]:
    """Return the `organisation` and `name` of the names that have this alias. Read access is not checked."""
    if not _PART_OF_A_NAME.fullmatch(text):
        return []
    return connection.execute(_NAMES_WITH_ALIAS, {"text": text, "most": most}).all()


def containing(connection: sa.Connection, text: str, most: int) -> Sequence[sa.Row[Any]]:
    """Return the `organisation` and `name` of the names that contain this text.

    Read access is not checked, and some of the names may no longer exist.
    """
    if not _PART_OF_A_NAME.fullmatch(text):
        return []
    if connection.dialect.name == "sqlite" and len(text) >= _SHORTEST_INDEXED:
        return connection.execute(_NAMES_IN_SQLITE_INDEX, {"phrase": f'"{text}"', "most": most}).all()
    pattern = text.replace("_", "/_")
    return connection.execute(_NAMES, {"pattern": f"%{pattern}%", "most": most}).all()
