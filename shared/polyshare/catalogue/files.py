"""Rows of the table `files`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.tables import files
from polyshare.domain.channels import EXAMPLES

WORK = "work"  # the part that has fewer readers than its asset: see `operations.rule.reads_inputs`
PRUNABLE_WORK = (files.c.part == WORK) & (sa.func.substr(files.c.path, 1, len(EXAMPLES)) != EXAMPLES)
FileRow = dict[str, Any]  # the columns part, path, size, digest, parts_root and key


def insert_files(connection: sa.Connection, asset: str, listed: Iterable[Mapping[str, Any]]) -> None:
    """Add files to an asset. Each part keeps their order."""
    counts: Counter[str] = Counter()
    rows = []
    for file in listed:
        rows.append({"asset": asset, "position": counts[file["part"]], **file})
        counts[file["part"]] += 1
    if rows:
        connection.execute(files.insert(), rows)
