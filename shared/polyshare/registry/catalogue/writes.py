"""The queue of writes to the ledger. Only this module changes the table `writes`.

    pending → sent → done | rejected

A sent write becomes pending again if its transaction is lost or split. A pending write is rejected if the ledger
rejected its prerequisite. After a write is queued, only the *signer* changes its state: the one process that signs
ledger transactions. It does so in a database transaction that checks its lease.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping, Sequence
from typing import Literal

import sqlalchemy as sa

from polyshare.registry.catalogue.tables import writes


class WriteState(enum.StrEnum):
    PENDING = "pending"
    SENT = "sent"
    DONE = "done"
    REJECTED = "rejected"


UNWRITTEN = (WriteState.PENDING, WriteState.SENT)
_BY_ROW = writes.update().where(writes.c.row == sa.bindparam("which"))
_MARK_DONE = _BY_ROW.values(state=WriteState.DONE)
_MARK_SENT = _BY_ROW.where(writes.c.state == WriteState.PENDING).values(
    state=WriteState.SENT, transaction=sa.bindparam("hash")
)


def queue_write(
    connection: sa.Connection,
    asset: str,
    action: Literal["register", "result", "revoke", "attest"],
    entry: Mapping[str, object],
    *,
    after: Sequence[str],
    now: float,
    number: int = 0,
    is_anchored: bool = False,
) -> None:
    """Queue an entry that waits for the assets or moves in `after`. `number` distinguishes an asset's attestations.

    A rebuild also adds the moves that are already anchored, because their successors wait for their writes.
    """
    state = WriteState.DONE if is_anchored else WriteState.PENDING
    key = {"asset": asset, "action": action, "number": number}
    connection.execute(writes.insert(), {**key, "entry": entry, "after": after, "state": state, "created": now})


def mark_sent(connection: sa.Connection, transaction_by_row: Mapping[int, bytes]) -> None:
    """Assign pending writes to the hashes of their signed transactions."""
    connection.execute(_MARK_SENT, [{"which": row, "hash": signed} for row, signed in transaction_by_row.items()])


def mark_done(connection: sa.Connection, rows: Sequence[int]) -> None:
    if rows:
        connection.execute(_MARK_DONE, [{"which": row} for row in rows])


def mark_rejected(connection: sa.Connection, row: int, reason: str) -> None:
    connection.execute(writes.update().where(writes.c.row == row).values(state=WriteState.REJECTED, reason=reason))


def make_pending(connection: sa.Connection, transaction: bytes, *, split: bool) -> None:
    """Queue a transaction's writes again. With `split` they keep its hash, so the signer sends them in two halves."""
    sent = writes.update().where(writes.c.transaction == transaction, writes.c.state == WriteState.SENT)
    connection.execute(sent.values(state=WriteState.PENDING, transaction=transaction if split else None))
