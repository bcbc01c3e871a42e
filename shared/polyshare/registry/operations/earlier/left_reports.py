"""For `check`: the reports of trainings that an erasure of their data has left."""

from __future__ import annotations

import msgspec
import sqlalchemy as sa

from polyshare.core.domain.training_log import LOG_FILE
from polyshare.registry.catalogue.assets import find_assets, get_asset
from polyshare.registry.catalogue.files import REPORT, file_rows
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.governance.work_copies import consumers_of
from polyshare.registry.operations.rule import LEFT_REPORTS


class LeftReport(msgspec.Struct, frozen=True):
    """The files of a training that may quote an asset that was erased before format 9."""

    model: str
    owner: str
    erased: str  # the id of that asset
    files: list[str]


def left_reports(ports: Ports) -> list[LeftReport]:
    found = []
    with ports.catalogue.reading() as connection:
        for erased in find_assets(connection, sa.select(assets).where(LEFT_REPORTS).order_by(assets.c.id)):
            for consumer in consumers_of(connection, [erased.id]):
                if consumer.has_report:
                    model = get_asset(connection, consumer.id)
                    paths = [row.path for row in file_rows(connection, model.id, [REPORT])]
                    found.append(LeftReport(model.reference, model.owner, erased.id, paths or [LOG_FILE]))
    return found
