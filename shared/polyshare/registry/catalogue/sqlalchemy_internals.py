"""The parts of SQLAlchemy's dialects that the catalogue replaces. Only the authors of dialects are meant to use them.

pyproject.toml therefore limits SQLAlchemy's version. Run tests/ports with both databases before you raise the limit.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import sqlalchemy as sa
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler
from sqlalchemy.pool import PoolProxiedConnection

from polyshare.errors import Misconfigured


def begin_with(engine: sa.Engine, begin: Callable[[PoolProxiedConnection], None]) -> None:
    """Begin the engine's transactions with this function. Raises Misconfigured if SQLAlchemy would not call it.

    The public alternative, SQLAlchemy's event `begin`, slows down every statement. Switch to it when it no longer does.
    """
    if not hasattr(engine.dialect, "do_begin"):
        raise Misconfigured(f"polyshare does not support SQLAlchemy {sa.__version__}: install polyshare again")
    engine.dialect.do_begin = begin  # type: ignore[method-assign,assignment]


def reuse_sqlite_plans(engine: sa.Engine) -> None:
    """Make the engine write `LIMIT +:n`.

    With `LIMIT :n`, newer versions of SQLite plan a statement again for each run.
    """
    engine.dialect.statement_compiler = _ReusablePlans


class _ReusablePlans(SQLiteCompiler):
    def limit_clause(self, select: sa.Select[Any], **options: Any) -> str:
        clause: str = super().limit_clause(select, **options)  # type: ignore[no-untyped-call]
        return clause.replace("LIMIT ", "LIMIT +", 1)
