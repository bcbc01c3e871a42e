"""Reads a training's log: from the catalogue while it runs, and then from its report. Both have the same offsets."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import LogPiece
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.saved import RESUMED
from polyshare.core.domain.training_log import LOG_FILE, PIECE_BYTES
from polyshare.registry.catalogue import logs
from polyshare.registry.catalogue.files import REPORT
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import find_part
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values
from polyshare.registry.ports import Bucket

_MINE: sa.BindParameter[str] = sa.bindparam("model")
_FILE = sa.select(files).where(files.c.asset == _MINE, files.c.part == REPORT, files.c.path == LOG_FILE)
_RESUMED = (
    sa.select(assets.c.id)
    .join(parents, parents.c.parent == assets.c.id)
    .where(parents.c.asset == _MINE, parents.c.role == RESUMED, READABLE, NOT_ERASED)
)


def log_piece(ports: Ports, caller: Caller, reference: str, start: int) -> LogPiece:
    """The next bytes from `start`. Raises as `find_part`."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model = find_part(connection, caller, reference, REPORT, now, allow_revoked=True)
        resumed = connection.scalar(_RESUMED, {"model": model.id, **caller_values(caller, now)})
        data = logs.read(connection, model.id, start)
        size, _ = logs.end_of(connection, model.id)
        file = connection.execute(_FILE, {"model": model.id}).first()  # last, as the training may end meanwhile
    if file is None:
        return LogPiece(data, size, resumed)
    length = min(file.size - start, PIECE_BYTES)
    data = ports.store().get_range(Bucket.BLOBS, file.key, start, length) if length > 0 else b""
    return LogPiece(data, file.size, resumed)
