"""Anchoring: pending writes go to the ledger in batches, from one signer at a time.

The signer holds a lease with a fencing token. Each of its catalogue transactions checks the token, so a signer that
lost the lease can't change anything. A signed transaction is stored with its writes before it is sent, and the next
lease holder sends the same bytes again. A crash at any step therefore loses no write and reuses no nonce. If the
catalogue itself is lost, writes are repeated, and the contracts ignore the entries that they already have.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.telemetry.tracing import below
from polyshare.errors import TooLarge, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.asset_transitions import AnchorColumn, mark_anchored
from polyshare.registry.catalogue.lease import Lease, Superseded, acquire, is_held
from polyshare.registry.catalogue.stages import REVOKED_ON_LEDGER, add_stage, add_stage_to_all
from polyshare.registry.catalogue.statements import in_list, one_of
from polyshare.registry.catalogue.tables import MOVE_ENTRY, assets, transactions, writes
from polyshare.registry.catalogue.writes import WriteState, make_pending, mark_done, mark_rejected, mark_sent
from polyshare.registry.context import Ports
from polyshare.registry.ledger.gas import MOST_BYTES, MOST_GAS, TRANSACTION, gas_of, size_of
from polyshare.registry.operations.webhooks.queue import announce_anchored
from polyshare.registry.ports import (
    AttestationEntry,
    Entry,
    Receipt,
    Register,
    Result,
    RevocationEntry,
    SignedTransaction,
)

_LEASE, _LEASE_SECONDS = "anchor", 10.0
_RENEW_SECONDS = 2.0  # between renewals of the lease while waiting for a receipt
_RECEIPT_SECONDS = 20.0  # maximum wait for a receipt
_PAGE = 500  # pending writes per query
_BLOCKS = 8  # blocks to fill before waiting for the first: a network takes a second or more per block
_log = logging.getLogger("polyshare")

Write = sa.Row[Any]

# action → (column of `assets`, stage, event). Attestations have none.
_DONE: Mapping[str, tuple[AnchorColumn, str, str]] = {
    "register": ("anchored", "anchored", events.ASSET_ANCHORED),
    "result": ("result_anchored", "result anchored", events.RESULT_ANCHORED),
    "revoke": ("revocation_anchored", REVOKED_ON_LEDGER, events.REVOCATION_ANCHORED),
}


_SIGNED = sa.select(transactions).where(transactions.c.state == "signed").order_by(transactions.c.nonce)
_IS_SIGNED = sa.select(transactions.c.hash).where(transactions.c.state == "signed").limit(1)
_ANCHORED_AMONG = sa.select(assets.c.id).where(in_list(assets.c.id, "ids"), assets.c.anchored.is_not(None))
_WRITTEN_AMONG = sa.select(writes.c.asset).where(in_list(writes.c.asset, "ids"))
_DONE_AMONG = _WRITTEN_AMONG.where(writes.c.state == WriteState.DONE)
_REJECTED_AMONG = _WRITTEN_AMONG.where(writes.c.action == "register", writes.c.state == WriteState.REJECTED)
_SPENT = (
    sa.select(transactions)
    .where(one_of(transactions.c.state, ("mined", "failed", "lost")), transactions.c.nonce >= sa.bindparam("nonce"))
    .where(transactions.c.sender == sa.bindparam("sender"))
    .order_by(transactions.c.nonce, transactions.c.state == "lost")
)
_READY = (
    sa.select(writes)
    .where(writes.c.state == WriteState.PENDING, writes.c.transaction.is_(None), writes.c.row > sa.bindparam("after"))
    .order_by(writes.c.row)
    .limit(sa.bindparam("most"))
)
_FAILED = (
    sa.select(writes.c.transaction)
    .where(writes.c.state == WriteState.PENDING, writes.c.transaction.is_not(None))
    .order_by(writes.c.row)
    .limit(1)
)
_WRITES_OF = (
    sa.select(writes)
    .where(writes.c.transaction == sa.bindparam("hash"), writes.c.state == WriteState.SENT)
    .order_by(writes.c.row)
)


def anchor(ports: Ports) -> int:
    """Write all pending entries to the ledger; returns the number of entries that were anchored or rejected.

    Returns 0 at once while another process holds the lease; that process checks for new work after releasing it. Raises
    Unavailable if the node does not answer or mine in time; a repeated call continues from there.
    """
    settled = 0
    while not is_held(ports, _LEASE) and _has_work(ports):
        if ports.ending():
            raise Unavailable("this instance of anchor is shutting down: try again", retry_after=1)
        lease = acquire(ports, _LEASE, _LEASE_SECONDS)
        if lease is None:
            return settled
        try:
            with lease:
                settled += _Signer(ports, lease).run()
        except Superseded:
            return settled
    return settled


class _Signer:
    """Signs and sends transactions while it holds the lease."""

    def __init__(self, ports: Ports, lease: Lease) -> None:
        self._ports, self._lease, self._ledger = ports, lease, ports.ledger()

    def run(self) -> int:
        settled = self._settle()
        while not self._ports.ending() and (batches := self._next_batches()):
            began = self._ports.clock.now()
            self._store(batches)
            settled += self._settle()
            self._ports.gather(began, sum(map(len, batches)))
        return settled + self._reject_orphans()

    def _reject_orphans(self) -> int:
        """Reject the writes that wait for a rejected record.

        `anchor` repeats this for the writes that depend on these.
        """
        with self._ports.catalogue.reading() as connection:
            orphans = list(islice(_orphans(connection), _PAGE))
        if orphans:
            with self._lease.transaction() as connection:
                for write in orphans:
                    self._reject(connection, write, "the ledger rejected a record that this one refers to")
        return len(orphans)

    def _settle(self) -> int:
        """Send every signed transaction, wait for its receipt and store the outcome."""
        with self._ports.catalogue.reading() as connection:
            signed = connection.execute(_SIGNED).all()
        settled = 0
        for position, transaction in enumerate(signed):
            try:
                self._ledger.send(transaction.raw)
            except TooLarge as refusal:
                settled += self._withdraw(signed[position:], refusal.message)
                signed = signed[:position]
                break
        for transaction in signed:
            receipt = self._wait(transaction)
            if receipt is None:
                self._requeue(transaction)
            elif receipt.succeeded:
                settled += self._finish(transaction, receipt)
            else:
                settled += self._handle_revert(transaction)
        return settled

    def _wait(self, transaction: sa.Row[Any]) -> Receipt | None:
        """The receipt, or None if the transaction can't be mined any more because its nonce was used by another."""
        waited = 0.0
        while True:
            # Check the nonce before the receipt: the transaction could be mined between the two calls.
            used = self._ledger.next_nonce(transaction.sender) > transaction.nonce
            receipt = self._ledger.receipt(transaction.hash, wait=0 if used else _RENEW_SECONDS)
            if receipt is not None or used:
                return receipt
            waited += _RENEW_SECONDS
            if self._ports.ending():  # the next lease holder sends the same bytes again
                raise Unavailable("this instance of anchor is shutting down: try again", retry_after=1)
            if waited >= _RECEIPT_SECONDS:
                raise Unavailable(
                    f"the ledger has not mined transaction 0x{transaction.hash.hex()} (nonce {transaction.nonce}) yet: "
                    "check that enough validators are running",
                    retry_after=5,
                )
            self._lease.renew()

    def _finish(self, transaction: sa.Row[Any], receipt: Receipt) -> int:
        """Update the writes, assets and stages of a mined transaction and queue their events, all in one commit.

        The commit is not flushed to disk: if a power failure undoes it, the transaction is settled again.
        """
        with self._lease.transaction(flushed=False) as connection:
            batch = _writes_of(connection, transaction.hash)
            accepted = [write for write in batch if bytes.fromhex(write.entry["id"]) not in receipt.rejected]
            mark_done(connection, [write.row for write in accepted])
            for action, (column, stage, event) in _DONE.items():
                done = [write for write in accepted if write.action == action and MOVE_ENTRY not in write.entry]
                if not done:
                    continue
                ids = [write.asset for write in done]  # one event for all: less work for its subscribers
                mark_anchored(connection, ids, column, receipt.time)
                add_stage_to_all(connection, ids, stage, self._ports.clock.now())
                outbox.append(
                    connection,
                    event,
                    subject=ids[0],
                    data={"assets": ids},
                    trace=done[0].traceparent,
                    ports=self._ports,
                )
                announce_anchored(connection, self._ports, action, ids)
            for write in batch:
                reason = receipt.rejected.get(bytes.fromhex(write.entry["id"]))
                if reason is not None:
                    self._reject(connection, write, reason)
            _mark(connection, transaction, "mined")
        self._ports.wake()
        self._report(batch, transaction)
        return len(batch)

    def _report(self, batch: Sequence[Write], transaction: sa.Row[Any]) -> None:
        """Log the batch, and add a span to the trace of each write, from its creation until it was final."""
        telemetry, now = self._ports.telemetry, self._ports.clock.now()
        telemetry.measure("polyshare.anchor.batch", len(batch))
        for write in batch:
            telemetry.measure("polyshare.anchor.latency", now - write.created, action=write.action)
            if write.traceparent:
                name, began = f"ledger {write.action}", int(write.created * 1e9)
                span = telemetry.tracer.start_span(name, below(write.traceparent), start_time=began)
                span.set_attribute("polyshare.asset", write.asset)
                span.set_attribute("polyshare.transaction", f"0x{transaction.hash.hex()}")
                span.end(int(now * 1e9))
        _log.info("anchored", extra={"fields": {"records": len(batch), "transaction": f"0x{transaction.hash.hex()}"}})

    def _handle_revert(self, transaction: sa.Row[Any]) -> int:
        with self._lease.transaction() as connection:
            _mark(connection, transaction, "failed")
            return self._split(connection, transaction, "the registry contract reverts on this entry")

    def _withdraw(self, unsent: Sequence[sa.Row[Any]], refusal: str) -> int:
        """Forget a transaction that is too large for the node, and those behind it, to sign their nonces again.

        If another node mines one of them after all, its replacement is lost, and the contracts ignore the repetition.
        """
        refused, *later = unsent
        with self._lease.transaction() as connection:
            connection.execute(transactions.delete().where(transactions.c.hash.in_([one.hash for one in unsent])))
            for transaction in later:
                make_pending(connection, transaction.hash, split=False)
            return self._split(connection, refused, f"the ledger's node refuses this entry: {refusal}")

    def _split(self, connection: sa.Connection, transaction: sa.Row[Any], reason: str) -> int:
        """Reject a transaction's write if it is the only one; otherwise each half is sent separately."""
        batch = _writes_of(connection, transaction.hash)
        if len(batch) == 1:
            self._reject(connection, batch[0], reason)
            return 1
        make_pending(connection, transaction.hash, split=True)
        return 0

    def _requeue(self, lost: sa.Row[Any]) -> None:
        with self._lease.transaction() as connection:
            make_pending(connection, lost.hash, split=False)
            _mark(connection, lost, "lost")

    def _reject(self, connection: sa.Connection, write: Write, reason: str) -> None:
        mark_rejected(connection, write.row, reason)
        add_stage(connection, write.asset, "rejected by the ledger", self._ports.clock.now(), reason)

    def _next_batches(self) -> list[list[Write]]:
        """The writes of the next transactions. Each block gets one transaction per action, within its limits."""
        with self._ports.catalogue.reading() as connection:
            halves = _halves_of_failed(connection)
            if halves:
                return halves
            blocks: list[dict[str, list[Write]]] = []
            capacity = gas_left = bytes_left = 0
            for write in _ready(connection):
                capacity = capacity or min(self._ledger.capacity(), MOST_GAS)
                entry = entry_of(write)
                # A call can pass on only 63/64 of its gas. `first` is the fixed cost of a new transaction.
                gas, first = gas_of(entry) * 64 // 63, TRANSACTION * 64 // 63
                if size_of(entry) > bytes_left or gas + first * (write.action not in blocks[-1]) > gas_left:
                    if len(blocks) == _BLOCKS:
                        break
                    blocks.append({})
                    gas_left = capacity
                    bytes_left = MOST_BYTES
                gas_left -= gas + first * (write.action not in blocks[-1])
                bytes_left -= size_of(entry)
                blocks[-1].setdefault(write.action, []).append(write)
        return [batch for batches in blocks for batch in batches.values()]

    def _store(self, batches: Sequence[Sequence[Write]]) -> None:
        """Sign a transaction per batch, and store the transactions with their writes in one commit."""
        nonce = self._next_nonce()
        signed: list[SignedTransaction] = [
            self._ledger.sign([entry_of(write) for write in batch], nonce + i)  # type: ignore[arg-type]
            for i, batch in enumerate(batches)
        ]
        with self._lease.transaction() as connection:
            connection.execute(
                transactions.insert(),
                [
                    {
                        "hash": transaction.hash,
                        "nonce": transaction.nonce,
                        "sender": transaction.sender,
                        "raw": transaction.raw,
                        "state": "signed",
                        "fence": self._lease.fence,
                        "created": self._ports.clock.now(),
                    }
                    for transaction in signed
                ],
            )
            pairs = zip(signed, batches, strict=True)
            mark_sent(connection, {write.row: transaction.hash for transaction, batch in pairs for write in batch})

    def _next_nonce(self) -> int:
        """The next nonce, so that none is signed twice. Called when no transaction is in flight.

        If the chain is behind the catalogue, because an embedded chain lost its files or a node lags, the missing
        transactions are sent again first. Transactions of a previous signing key don't count: nonces are per key.
        """
        chain = self._ledger.next_nonce()
        ours = {"nonce": chain, "sender": self._ledger.writer()}
        with self._ports.catalogue.reading() as connection:
            missing = connection.execute(_SPENT, ours).all()
        for transaction in missing:
            self._ledger.send(transaction.raw)
        for transaction in missing:
            self._wait(transaction)
        return max([chain, *(int(transaction.nonce) + 1 for transaction in missing)])


def entry_of(write: Write) -> Entry:
    """The ledger entry of a row of `writes`."""
    entry = write.entry
    match write.action:
        case "register":
            return Register(bytes.fromhex(entry["id"]), entry["kind"], bytes.fromhex(entry["record"]))
        case "result":
            return Result(
                bytes.fromhex(entry["id"]),
                entry["outcome"],
                bytes.fromhex(entry["commitment"]),
                bytes.fromhex(entry["metadata_root"]),
                bytes.fromhex(entry["provenance"]),
            )
        case _:
            kind = AttestationEntry if write.action == "attest" else RevocationEntry
            return kind(bytes.fromhex(entry["id"]), bytes.fromhex(entry["digest"]))


def _has_work(ports: Ports) -> bool:
    with ports.catalogue.reading() as connection:
        return bool(
            connection.execute(_IS_SIGNED).first()
            or _halves_of_failed(connection)
            or next(_ready(connection, page=1), None) is not None
            or next(_orphans(connection), None) is not None
        )


def _ready(connection: sa.Connection, page: int = _PAGE) -> Iterator[Write]:
    """Pending writes whose prerequisites are anchored, oldest first. `page` is the size of the first query."""
    for found, needed in _pending(connection, page):
        anchored = _among(connection, _ANCHORED_AMONG, needed)
        moves = [write.after[0] for write in found if MOVE_ENTRY in write.entry and write.after]
        anchored |= _among(connection, _DONE_AMONG, moves)
        yield from (write for write in found if _prerequisites(write) <= anchored)


def _orphans(connection: sa.Connection) -> Iterator[Write]:
    """Pending writes with a prerequisite that the ledger rejected."""
    for found, needed in _pending(connection, _PAGE):
        rejected = _among(connection, _REJECTED_AMONG, needed)
        yield from (write for write in found if _prerequisites(write) & rejected)


def _pending(connection: sa.Connection, page: int) -> Iterator[tuple[Sequence[Write], list[str]]]:
    """Pages of pending writes, each with all their prerequisites."""
    last = 0
    while found := connection.execute(_READY, {"after": last, "most": page}).all():
        yield found, sorted(set().union(*map(_prerequisites, found)))
        last, page = found[-1].row, _PAGE


def _prerequisites(write: Write) -> set[str]:
    if write.action == "register":
        return set(write.after)
    return {*write.after, write.asset}


def _among(connection: sa.Connection, query: sa.Select[str], ids: Sequence[str]) -> set[str]:
    return set(connection.scalars(query, {"ids": ids})) if ids else set()


def _halves_of_failed(connection: sa.Connection) -> list[list[Write]]:
    """The writes of a reverted or refused transaction, split in two."""
    failed = connection.scalar(_FAILED)
    if failed is None:
        return []
    same = writes.c.state == WriteState.PENDING, writes.c.transaction == failed
    rows = list(connection.execute(sa.select(writes).where(*same).order_by(writes.c.row)))
    half = (len(rows) + 1) // 2
    return [part for part in (rows[:half], rows[half:]) if part]


def _writes_of(connection: sa.Connection, transaction: bytes) -> list[Write]:
    return list(connection.execute(_WRITES_OF, {"hash": transaction}))


def _mark(connection: sa.Connection, transaction: sa.Row[Any], state: str) -> None:
    connection.execute(transactions.update().where(transactions.c.hash == transaction.hash).values(state=state))
