"""For `check`: the imports that an earlier release may have linked to the datasets of an unrelated model."""

from __future__ import annotations

import msgspec
import sqlalchemy as sa

from polyshare.registry.catalogue.assets import find_assets, get_assets
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.originals import EARLIER_IMPORTS, doubtful_sources


class DoubtfulImport(msgspec.Struct, frozen=True):
    model: str
    owner: str
    datasets: list[str]


def doubtful_imports(ports: Ports) -> list[DoubtfulImport]:
    found = []
    with ports.catalogue.reading() as connection:
        for model in find_assets(connection, sa.select(assets).where(EARLIER_IMPORTS).order_by(assets.c.id)):
            if sources := doubtful_sources(connection, model):
                datasets = [dataset.reference for dataset in get_assets(connection, sources)]
                found.append(DoubtfulImport(model.reference, model.owner, datasets))
    return found
