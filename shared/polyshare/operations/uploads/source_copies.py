"""Finds the files of a training's source that give an input's data to the model's readers."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.files import file_rows
from polyshare.catalogue.tables import assets, parents
from polyshare.context import Ports
from polyshare.domain.channels import PACKAGES
from polyshare.operations.uploads.stored_files import StoredFiles, main_files

_INPUTS = (
    sa.select(parents.c.parent)
    .join(assets, assets.c.id == parents.c.parent)
    .where(parents.c.asset == sa.bindparam("model"), parents.c.role != PACKAGES, assets.c.erased.is_(None))
    .distinct()
)


def source_copies(ports: Ports, model: Asset) -> list[str]:
    """The paths of a model's source files that are not empty, and have the bytes of a file of one of its inputs.

    Packages don't count, and an erased input has no digests to compare. This reads the store: release the database.
    """
    with ports.catalogue.reading() as connection:
        source = StoredFiles.of_rows(file_rows(connection, model.id, ["source"]))
        inputs = connection.scalars(_INPUTS, {"model": model.id}).all()
    digests = {file.path: file.sha256 for file in source.each(ports) if file.size}
    if not digests:
        return []
    wanted = set(digests.values())
    shared: set[str] = set()
    for asset in inputs:
        shared |= wanted.intersection(file.sha256 for file in main_files(ports, asset).each(ports))
    return sorted(path for path, digest in digests.items() if digest in shared)
