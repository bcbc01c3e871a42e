"""Finds the files in a training's source code that are copies of its input data. The model's readers can read them."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.channels import PACKAGES
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.stored_files import StoredFiles, main_files

_INPUTS = (
    sa.select(parents.c.parent)
    .join(assets, assets.c.id == parents.c.parent)
    .where(parents.c.asset == sa.bindparam("model"), parents.c.role != PACKAGES, assets.c.erased.is_(None))
    .distinct()
)


def source_copies(ports: Ports, model: str, source: StoredFiles) -> list[str]:
    """The paths of a model's source files that are not empty, and have the bytes of a file of one of its inputs.

    Packages don't count, and an erased input has no digests to compare. This reads the store: release the database.
    """
    digests = {file.path: file.sha256 for file in source.each(ports) if file.size}
    if not digests:
        return []
    with ports.catalogue.reading() as connection:
        inputs = connection.scalars(_INPUTS, {"model": model}).all()
    wanted = set(digests.values())
    shared: set[str] = set()
    for asset in inputs:
        shared |= wanted.intersection(file.sha256 for file in main_files(ports, asset).each(ports))
    return sorted(path for path, digest in digests.items() if digest in shared)
