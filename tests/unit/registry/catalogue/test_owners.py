"""Only its owner changes a busy table. Ruff sees the usual spellings, and a search here finds the indirect ones."""

from __future__ import annotations

import ast
import re
import subprocess
import sys

import pytest

from harness.paths import ROOT
from polyshare.registry.catalogue import tables

OWNED = {"assets", "uploads", "writes"}
UNOWNED = set(tables.metadata.tables) - OWNED
VERBS = ("insert", "update", "delete")
RAW_SQL = re.compile(rf"\b(INSERT (OR \w+ )?INTO|UPDATE|DELETE FROM) ({'|'.join(OWNED)})\b")
EXEMPT = {
    "registry/catalogue/asset_transitions.py": {"assets.insert()", "assets.update()", "assets.delete()"},
    "registry/catalogue/uploads.py": {"uploads.insert()", "uploads.update()", "uploads.delete()"},
    "registry/catalogue/writes.py": {"writes.insert()", "writes.update()"},
    "registry/format_1/history.py": {"assets.insert()", "assets.update()", "uploads.insert()"},
    # These two empty the whole catalogue.
    "registry/operations/recovery/rebuild.py": {"table.delete()"},
    "registry/format_1/fill.py": {"table.delete()"},
    # These are no tables of the catalogue.
    "registry/catalogue/tables.py": {"revisions.insert()"},
    "stack/doctor/cluster_damage.py": {"job.delete()"},
    "stack/doctor/cluster_servers.py": {"job.delete()"},
}


def suspects(source: str) -> set[str]:
    """The statements that may change an owned table. A variable may be one, unless it only loops over other tables."""
    nodes = list(ast.walk(ast.parse(source)))
    loops = [node for node in nodes if isinstance(node, ast.For)]
    harmless = {ast.unparse(loop.target) for loop in loops if _lists_unowned(loop.iter)}
    harmless -= {ast.unparse(loop.target) for loop in loops if not _lists_unowned(loop.iter)}
    found = {match[0] for match in RAW_SQL.finditer(source)}
    for call in (node for node in nodes if isinstance(node, ast.Call)):
        receiver, _, name = ast.unparse(call.func).rpartition(".")
        if name.lower() not in VERBS or call.keywords:
            continue
        arguments = [ast.unparse(argument).removeprefix("tables.") for argument in call.args]
        is_method = bool(receiver) and not arguments
        is_harmless = receiver.removeprefix("tables.") in UNOWNED | harmless
        is_function = len(arguments) == 1 and arguments[0] in OWNED
        if is_function or (is_method and not is_harmless):
            found.add(ast.unparse(call))
    return found


def _lists_unowned(values: ast.expr) -> bool:
    return isinstance(values, ast.Tuple) and {ast.unparse(value) for value in values.elts} <= UNOWNED


def test_only_the_owners_change_their_tables() -> None:
    library = ROOT / "shared/polyshare"
    found = {}
    for path in (*library.rglob("*.py"), *(ROOT / "functions").rglob("*.py")):
        source = path.read_text()
        uses_sql = re.search(r"sqlalchemy|sqlite3|polyshare\.catalogue", source)
        if uses_sql and "migrations" not in path.parts:
            name = path.as_posix().removeprefix(f"{library.as_posix()}/")
            found[name] = suspects(source) - EXEMPT.get(name, set())
    assert {name: statements for name, statements in found.items() if statements} == {}


@pytest.mark.parametrize(
    "source",
    [
        "for table in (grants, assets): table.delete()",
        "def upsert(table): table.insert()",
        "queue = writes; queue.update()",
        "metadata.tables['uploads'].delete()",
        "sa.sql.expression.update(assets)",
        "sa.Delete(tables.writes)",
        "sa.text('UPDATE assets SET reason = NULL')",
    ],
)
def test_the_search_finds_indirect_changes(source: str) -> None:
    assert suspects(source)


def test_ruff_refuses_changes_and_allows_queries() -> None:
    allowed = [
        "import sqlalchemy as sa",
        "from sqlalchemy.dialects import postgresql, sqlite",
        "from polyshare.registry.catalogue import tables",
        "from polyshare.registry.catalogue.tables import assets, uploads, writes, writes as queue",
        "sa.select(assets, uploads, writes)",
    ]
    refused = [
        *(f"{table}.{verb}()" for table in (*OWNED, "tables.assets", "queue") for verb in VERBS),
        *(f"sa.{verb}(assets)" for verb in VERBS),
        *(f"from sqlalchemy import {verb}" for verb in VERBS),
        *(f"{dialect}.insert(assets)" for dialect in ("postgresql", "sqlite")),
        "from sqlalchemy.dialects.sqlite import insert as upsert",
    ]
    lines = [*allowed, *refused]
    options = [
        "--select=TID251",
        "--output-format=concise",
        "--stdin-filename=shared/polyshare/registry/operations/new.py",
    ]
    command = [sys.executable, "-m", "ruff", "check", *options]
    report = subprocess.run(command, input="\n".join(lines), capture_output=True, text=True, cwd=ROOT, timeout=60)
    assert [lines[int(number) - 1] for number in re.findall(r"new\.py:(\d+):", report.stdout)] == refused
