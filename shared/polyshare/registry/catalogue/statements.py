"""Parts of statements that are built once.

SQLAlchemy takes longer to build a statement than the database takes to run it. So a frequent statement is a constant
with bound parameters. With `Column.in_`, SQLAlchemy would still rewrite the SQL for each run; these conditions have the
same SQL for any values.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

import msgspec
import sqlalchemy as sa
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql import operators
from sqlalchemy.sql.compiler import SQLCompiler

_IN: operators.custom_op[bool] = operators.custom_op("IN", precedence=5, is_comparison=True)  # the precedence of `=`


def one_of(column: sa.ColumnElement[Any], constants: Collection[str | int]) -> sa.ColumnElement[bool]:
    """The SQL condition that the column equals one of the constants. There must be at least one constant."""
    return column.in_([written(constant) for constant in constants])


def written(constant: str | int) -> sa.ColumnElement[Any]:
    """Write a word or a number directly into the SQL. Unlike a parameter, its value then informs a reused query plan.

    Raises ValueError for a text that would need escaping. Users' texts must always be parameters.
    """
    if isinstance(constant, int):
        return sa.literal_column(f"{constant:d}", sa.Integer)
    if not constant.replace(" ", "_").isidentifier():
        raise ValueError(f"{constant!r} must be a parameter")
    return sa.literal_column(f"'{constant}'", sa.Text)


def in_list(column: sa.ColumnElement[str], parameter: str) -> sa.ColumnElement[bool]:
    """The SQL condition that the column equals one of the texts in a parameter, which is a collection of any size."""
    return _InList(column, sa.bindparam(parameter, type_=_Texts()), _IN, type_=sa.Boolean())


def opaque(parameter: str) -> sa.ScalarSelect[str]:
    """A text parameter whose value the planner doesn't see.

    PostgreSQL plans a statement anew for each run if it expects fewer rows for the value than for an average one.
    """
    return sa.select(sa.bindparam(parameter, type_=sa.String)).scalar_subquery()


class _Texts(sa.TypeDecorator[Collection[str]]):
    """An array on PostgreSQL, and a JSON array on SQLite."""

    impl = sa.types.NullType
    cache_ok = True

    def process_bind_param(self, value: Collection[str] | None, dialect: sa.Dialect) -> list[str] | str:
        texts = list(value or ())
        return texts if dialect.name == "postgresql" else msgspec.json.encode(texts).decode()


class _InList(sa.BinaryExpression[bool]):
    inherit_cache = True


@compiles(_InList)
def _compile(condition: _InList, compiler: SQLCompiler, **options: Any) -> str:
    column, texts = compiler.process(condition.left, **options), compiler.process(condition.right, **options)
    if compiler.dialect.name == "postgresql":
        return f"{column} = ANY(CAST({texts} AS text[]))"
    return f"{column} IN (SELECT value FROM json_each({texts}))"  # noqa: S608  # both are compiled SQL
