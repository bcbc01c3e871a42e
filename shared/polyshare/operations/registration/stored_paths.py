"""The paths of a registered asset's files."""

from __future__ import annotations

from collections.abc import Iterator

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.tables import files
from polyshare.context import Ports
from polyshare.domain.manifest import LIST
from polyshare.operations.uploads.blobs import opened_list


def stored_paths(ports: Ports, asset: Asset) -> Iterator[str]:
    """The paths of its content or its result, including the files in packs."""
    part = "result" if asset.kind.is_made_by_job else "content"
    query = sa.select(files.c.path, files.c.key).where(files.c.asset == asset.id, files.c.part == part)
    with ports.catalogue.reading() as connection:
        keys = {row.path: row.key for row in connection.execute(query)}
    if LIST not in keys:
        yield from keys
        return
    with opened_list(ports, keys[LIST]) as listing:
        yield from (file.path for file in listing)
