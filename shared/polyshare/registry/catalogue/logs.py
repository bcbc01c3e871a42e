"""Stores the log of a running training, in the pieces in which it arrives.

The pieces are kept until the training's report contains the log. Each piece has a *mark*: the job's own note on how far
it has read its program's output.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.training_log import LOG_BYTES, PIECE_BYTES
from polyshare.registry.catalogue.tables import log_pieces


def end_of(connection: sa.Connection, asset: str) -> tuple[int, str]:
    """The size of a log, and the mark of its last piece."""
    mine = sa.select(log_pieces.c.size, log_pieces.c.mark).where(log_pieces.c.asset == asset)
    last = connection.execute(mine.order_by(log_pieces.c.size.desc()).limit(1)).first()
    return (last.size, last.mark) if last else (0, "")


def append(connection: sa.Connection, asset: str, start: int, data: bytes, mark: str) -> None:
    """Append the part of `data` that the log lacks. `start` is the position of `data` in the log.

    The caller must have locked the job. A repeated request adds nothing.
    """
    size, _ = end_of(connection, asset)
    if start > size or size >= LOG_BYTES:
        return
    if new := data[size - start :]:
        connection.execute(log_pieces.insert().values(asset=asset, size=size + len(new), mark=mark, data=new))


def read(connection: sa.Connection, asset: str, start: int) -> bytes:
    """Read at most PIECE_BYTES of a log from `start`. No piece is larger, so the result is empty only at the end."""
    is_wanted = log_pieces.c.asset == asset, log_pieces.c.size.between(start + 1, start + PIECE_BYTES)
    pieces = connection.execute(sa.select(log_pieces).where(*is_wanted).order_by(log_pieces.c.size)).all()
    if not pieces:
        return b""
    first_start = pieces[0].size - len(pieces[0].data)
    return b"".join(piece.data for piece in pieces)[start - first_start :]


def delete(connection: sa.Connection, asset: str) -> None:
    connection.execute(log_pieces.delete().where(log_pieces.c.asset == asset))
