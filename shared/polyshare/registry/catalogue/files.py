"""Rows of the table `files`. An asset's files are grouped in *parts*: content, source, result, report and work."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.channels import EXAMPLES
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import files

MAIN = ("content", "result")  # the parts that users mean by an asset's files; an asset has one of the two
# Work files, and the report of a training, have fewer readers than their asset: see `operations.rule.reads_inputs`.
WORK, REPORT = "work", "report"
PRUNABLE_WORK = (files.c.part == WORK) & (sa.func.substr(files.c.path, 1, len(EXAMPLES)) != EXAMPLES)
FileRow = dict[str, Any]  # the columns part, path, size, digest, parts_root and key
_OF_PARTS = (
    sa.select(files)
    .where(files.c.asset == sa.bindparam("asset"), in_list(files.c.part, "parts"))
    .order_by(files.c.position)
)
_AT_PATHS = _OF_PARTS.where(in_list(files.c.path, "paths"))


def file_rows(
    connection: sa.Connection, asset: str, parts: Collection[str], paths: Collection[str] | None = None
) -> Sequence[sa.Row[Any]]:
    """Return the rows of an asset's files in these parts, or only the rows at `paths`.

    Small files that are stored together in a pack have no rows: see `operations.uploads.stored_files`.
    """
    query = _OF_PARTS if paths is None else _AT_PATHS
    return connection.execute(query, {"asset": asset, "parts": parts, "paths": paths}).all()


def insert_files(connection: sa.Connection, asset: str, listed: Iterable[Mapping[str, Any]]) -> None:
    """Add files to an asset. Within each part, the files keep the order of `listed`."""
    counts: Counter[str] = Counter()
    rows = []
    for file in listed:
        rows.append({"asset": asset, "position": counts[file["part"]], **file})
        counts[file["part"]] += 1
    if rows:
        connection.execute(files.insert(), rows)
