"""`python -m polyshare.toolkit.data.preview`: the first rows of tables for the page, within limits on time and memory.

Each line of standard input has the arguments of `excerpt` as JSON, and is answered with a page.views.tables.Excerpt.
"""

from __future__ import annotations

import json
import math
import resource
import signal
import sys
from pathlib import Path
from typing import Any

from polyshare.toolkit.data import layout, raw_columns
from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files import formats, header, sources
from polyshare.toolkit.data.files.charsets import OtherCharset
from polyshare.toolkit.data.inputs import Reader, RulesWithInputs
from polyshare.toolkit.data.options import AS_GIVEN, Options
from polyshare.toolkit.data.report import Line, ReadingReport, Topic, Unreadable, respelled
from polyshare.toolkit.data.table import Table, texts

_ROWS, _COLUMNS, _CELL = 8, 20, 60
_CPU_SECONDS, _MEMORY = 10, 384 * 1024**2


def excerpt(
    path: str, name: str, partial: bool, rules: RulesWithInputs | None, charset: str | None = None
) -> dict[str, Any]:
    """The first cells; or with `rules`, the first rows as the model's raw columns. Raises Unreadable."""
    splits = layout.find_tables(sources.find_sources(Path(path), name), ReadingReport())
    files = splits.get("train") or splits.get("test")
    if not files:
        return {"file": ""}
    source = min(files, key=layout.rank_table)
    if rules is None:
        return _first_cells(source, charset, partial=partial)
    return _first_inputs(source, rules, partial=partial)


def _first_cells(source: sources.Source, charset: str | None, *, partial: bool) -> dict[str, Any]:
    report = ReadingReport()
    options = Options.of({"charset": charset} if charset else {})
    table = formats.read(source, options, report, most=header.ROWS, partial=partial)
    shown = list(table.head(_ROWS).columns.items())[:_COLUMNS]
    columns = [[text.strip()[:_CELL] for text in (name, *texts(cells).to_pylist())] for name, cells in shown]
    call = "" if report.lines or source.member or charset else _pandas(source, table)
    return {"file": source.name, "cells": list(zip(*columns, strict=True)), "notices": report.text(3), "pandas": call}


def _first_inputs(source: sources.Source, rules: RulesWithInputs, *, partial: bool) -> dict[str, Any]:
    reader = Reader.of(rules, ReadingReport(), AS_GIVEN, own=not rules.get("example"))
    table = reader.table(source, header.ROWS, partial=partial)
    cells = raw_columns.cells_of(table, raw_columns.of_model(reader.conversion, table), reader.conversion)
    count = _ROWS + (reader.window.rows if reader.window else 0)
    columns = {name: list(map(_as_json, array[:count].tolist())) for name, array in cells.items()}
    return {"file": source.name, "columns": columns}


def _as_json(cell: float | str) -> float | str | None:
    return cell if isinstance(cell, str) or math.isfinite(cell) else None


def _pandas(source: sources.Source, table: Table) -> str:
    """The call of pandas that reads this file, as text for the page; empty if there is no simple one."""
    if table.separator in ("", " "):
        calls = {".parquet": "read_parquet(URL)", ".xlsx": "read_excel(URL)", ".jsonl": "read_json(URL, lines=True)"}
        return calls.get(source.suffix, "")
    separator = "" if table.separator == "," else f", sep={json.dumps(table.separator)}"
    decimal = ', decimal=","' if numbers.decimal_mark(table) == "," else ""
    return f"read_csv(URL{separator}{decimal})"


def main() -> None:
    for kind, limit in ((resource.RLIMIT_DATA, _MEMORY), (resource.RLIMIT_CORE, 0)):
        hard = resource.getrlimit(kind)[1]
        resource.setrlimit(kind, (limit if hard == resource.RLIM_INFINITY else min(limit, hard), hard))
    for request in map(json.loads, sys.stdin.buffer):
        signal.setitimer(signal.ITIMER_PROF, _CPU_SECONDS)  # its signal ends the process
        try:
            found = excerpt(**request)
        except OtherCharset as error:
            problem = respelled(str(error), lambda _, charset: charset)
            found = {"file": request["name"], "notices": [str(Line(Topic.WARNING, problem))], "needs_charset": True}
        except Unreadable as error:
            found = {"file": request["name"], "notices": [str(Line(Topic.WARNING, str(error)))]}
        print(json.dumps(found), flush=True)


if __name__ == "__main__":
    main()
