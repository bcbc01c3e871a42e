"""Proofs: their size, the CPU time to verify one offline, and the time to make one among 10,000 assets.

Each time is the best of 20 calls in a running process. [hashing](#hashing) times the whole command `polyshare verify`.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from benchmarks.measure import Row, row
from harness.proofs.vectors import FOLDER, Vector
from harness.worlds.ledger_world import Assets, chain
from polyshare.core.domain.assets import Kind
from polyshare.verify import verify

_RECORDS, _BATCH, _TIMES = 10_000, 250, 20


def run() -> list[Row]:
    return [*_offline(), *_made()]


def _offline() -> list[Row]:
    """With the vectors of real ledgers, whose files have some bytes only."""
    rows = []
    for name, what in {
        "log": "a log",
        "qbft": "4 validators",
        "qbft-other-validators": "4 changes of validators",
    }.items():
        vector = Vector.read(FOLDER / f"{name}.json")
        index = len(vector.documents) // 2
        with tempfile.TemporaryDirectory() as folder:
            for path, text in vector.files[index].items():
                Path(folder, path).write_text(text)
            Path(folder, "polyshare.json").write_bytes(msgspec.json.encode(vector.documents[index]))
            spent = _least(time.process_time, lambda at=folder, root=vector.trust_root: verify(Path(at), root))  # type: ignore[misc]
        rows.append(row(f"proof by {what}: offline verification, ms of CPU", spent * 1000))
    return rows


def _made() -> list[Row]:
    with tempfile.TemporaryDirectory() as folder, chain(Path(folder) / "chain") as running:
        ledger, assets = running.ledger(), Assets(running.trust_root)
        dataset = assets.record(Kind.DATASET, 0)
        model = assets.child(dataset)
        entries = [dataset, model, *(assets.record(parents=0) for _ in range(_RECORDS))]
        for start in range(0, len(entries), _BATCH):
            signed = ledger.sign(entries[start : start + _BATCH], ledger.next_nonce())
            ledger.send(signed.raw)
            receipt = ledger.receipt(signed.hash, wait=60)
            assert receipt is not None
            assert receipt.succeeded
        address = assets.address(model)
        spent = _least(time.perf_counter, lambda: ledger.prove(address))
        size = len(msgspec.json.encode(ledger.prove(address)))
    return [
        row(f"proof of a model and its dataset among {_RECORDS:,} assets: bytes", size),
        row("to make it, ms", spent * 1000),
    ]


def _least(clock: Callable[[], float], act: Callable[[], object]) -> float:
    """The least of several measurements, in seconds."""
    found = []
    for _ in range(_TIMES):
        started = clock()
        act()
        found.append(clock() - started)
    return min(found)
