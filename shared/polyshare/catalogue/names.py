"""Finds the names that contain a text."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.tables import assets


def containing(connection: sa.Connection, text: str, most: int) -> Sequence[sa.Row[Any]]:
    """The `organisation` and `name` of the names with this text, whoever can read them."""
    return connection.execute(_containing(connection.dialect.name), {"text": text, "most": most}).all()


def has_text(dialect: str) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset's name contains the parameter `text`."""
    position = sa.func.instr if dialect == "sqlite" else sa.func.strpos
    return position(assets.c.name, sa.bindparam("text", type_=sa.Text)) > 0


@cache
def _containing(dialect: str) -> sa.Select[Any]:
    found = sa.select(assets.c.organisation, assets.c.name).where(has_text(dialect))
    return found.distinct().limit(sa.bindparam("most"))
