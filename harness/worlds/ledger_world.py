"""Shared by the ledger tests: a test chain, ports around a ledger, and entries to write."""

from __future__ import annotations

import hashlib
import itertools
import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NoReturn

import pytest
import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.core.events import HttpBus
from polyshare.registry.auth.tokens import TokenAuthenticator
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import assets, outbox, stages, writes
from polyshare.registry.context import Ports
from polyshare.registry.ledger.contract import read_address
from polyshare.registry.ledger.deploy import deploy_contracts
from polyshare.registry.ledger.keys import Key, make_key
from polyshare.registry.ledger.node_folder import NodeFolder
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.registry.ports import AttestationEntry, Entry, Ledger, Register, Result, RevocationEntry
from polyshare.registry.settings import Settings
from polyshare.stack.ledger import node
from polyshare.verify.ledger.record import Record, asset_address
from polyshare.verify.ledger.rpc import Nodes, Rpc

_SETTINGS = Settings(
    database="sqlite://",
    s3_endpoint="",
    s3_access_key_file="",
    s3_secret_key_file="",
    functions_url="http://127.0.0.1:1/{function}",
    event_token_file="",
    jwt_issuer="",
    jwks_file="",
)


QBFT = os.environ.get("POLYSHARE_TEST_QBFT", "")  # URLs of the nodes of another network to test on, comma separated
CHAINS = [pytest.param("chain", marks=pytest.mark.slow)]  # the fixtures' names
if QBFT:
    CHAINS.append(pytest.param("qbft", marks=pytest.mark.slow))


@dataclass
class Deployed:
    """The registry on a chain, with the keys of its owner and its writer."""

    rpc: Rpc
    owner: Key
    writer: Key
    trust_root: TrustRoot

    def ledger(self) -> ChainLedger:
        return ChainLedger(self.rpc, self.trust_root, self.writer)

    def pause(self) -> None:
        """Stop mining."""
        for url in QBFT.split(","):
            with Rpc(url) as node:
                node.call("miner_stop")

    def mine(self) -> None:
        """Mine all pending transactions, and resume mining."""
        for url in QBFT.split(","):
            with Rpc(url) as node:
                node.call("miner_start", 1)


@contextmanager
def qbft(path: Path) -> Iterator[Deployed]:
    """A new registry with new keys on the existing network, where gas is free."""
    owner, writer = make_key(path / "owner.key"), make_key(path / "writer.key")
    with Nodes(QBFT) as rpc:
        yield Deployed(rpc, owner, writer, deploy_contracts(rpc, owner, [writer.address]))


@dataclass
class Chain(Deployed):
    """An anvil process with its folder, and the registry deployed on it."""

    folder: NodeFolder
    process: subprocess.Popen[bytes]

    def ledger(self) -> ChainLedger:
        return ChainLedger(self.rpc, self.trust_root, self.writer, journal=self.folder.journal, log=self.folder.log)

    def pause(self) -> None:
        self.rpc.call("evm_setAutomine", False)

    def mine(self) -> None:
        self.rpc.call("evm_mine")
        self.rpc.call("evm_setAutomine", True)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(timeout=10)

    def restart(self) -> None:
        self.process = node.start(self.folder)


@contextmanager
def chain(path: Path) -> Iterator[Chain]:
    folder = NodeFolder(path)
    process = node.start(folder)
    rpc = Rpc(folder.url)
    owner, writer = make_key(folder.owner_key), make_key(folder.writer_key)
    running = Chain(rpc, owner, writer, TrustRoot(0, b"", {}), folder, process)
    try:
        running.trust_root = deploy_contracts(rpc, owner, [writer.address], journal=folder.journal)
        yield running
    finally:
        running.kill()
        rpc.close()


class SettableClock:
    """A clock that only moves when a test sets it."""

    def __init__(self) -> None:
        self.time = 1_700_000_000.0

    def now(self) -> float:
        return self.time


class CountingRandom:
    """Unique bytes that are the same in every run."""

    def __init__(self, seed: object = 0) -> None:
        self._seed, self._count = seed, itertools.count()

    def bytes(self, count: int) -> bytes:
        return hashlib.shake_128(f"{self._seed}/{next(self._count)}".encode()).digest(count)


def _not_here(*_: object) -> NoReturn:
    raise AssertionError("anchoring has no business with this port")


def ports_for(ledger: Ledger, catalogue: Any, clock: SettableClock, *, random: CountingRandom | None = None) -> Ports:
    """Ports of one process, with a lease holder of its own."""
    return Ports(
        settings=_SETTINGS,
        authenticator=TokenAuthenticator(),
        catalogue=catalogue,
        bus=HttpBus(_SETTINGS.functions_url, lambda: ""),
        store=_not_here,
        inbox=_not_here,
        runner=_not_here,
        ledger=lambda: ledger,
        inbox_credentials=_not_here,
        clock=clock,
        random=random or CountingRandom(uuid.uuid4()),
    )


class Assets:
    """Registers, results and revocations of new assets, as entries and as rows of a catalogue."""

    def __init__(self, trust_root: TrustRoot, seed: object = None) -> None:
        self._trust_root, self._random = trust_root, CountingRandom(seed if seed is not None else uuid.uuid4())
        self.rows: list[dict[str, Any]] = []

    def record(self, kind: Kind = Kind.DATASET, parents: int = 1, *, supersedes: bool = False) -> Register:
        some = self._random.bytes
        made = Record(
            id=some(16),
            kind=kind,
            commitment=some(32),
            metadata_root=some(32),
            supersedes=some(20) if supersedes else None,
            parents=tuple(some(20) for _ in range(parents)),
            environment=some(32) if kind in (Kind.MODEL, Kind.TRANSLATION) else None,
            opset=18 if kind == Kind.TRANSLATION else None,
        )
        return Register(made.id, int(kind), made.encode())

    def child(self, parent: Register) -> Register:
        """A model that was trained on a dataset."""
        entry = self.record(Kind.MODEL)
        record = replace(Record.decode(entry.kind, entry.record), parents=(self.address(parent),))
        return Register(entry.id, entry.kind, record.encode())

    def result(self, entry: Register, outcome: int = 1) -> Result:
        some = self._random.bytes
        return Result(entry.id, outcome, some(32), some(32), some(32))

    def revocation(self, entry: Register) -> RevocationEntry:
        return RevocationEntry(entry.id, self._random.bytes(32))

    def attestation(self, entry: Register) -> AttestationEntry:
        return AttestationEntry(entry.id, self._random.bytes(32))

    def next(self, entry: Register) -> Register:
        """The next version of an asset."""
        record = replace(Record.decode(entry.kind, entry.record), id=self._random.bytes(16))
        return Register(record.id, entry.kind, replace(record, supersedes=self.address(entry)).encode())

    def address(self, entry: Register) -> bytes:
        return asset_address(self._trust_root, entry.kind, entry.record)

    def want(self, entry: Entry, after: list[Register] | None = None) -> None:
        """Record a write, which `fill` then adds to a catalogue."""
        action = {Register: "register", Result: "result", RevocationEntry: "revoke", AttestationEntry: "attest"}[
            type(entry)
        ]
        fields = {
            name: value.hex() if isinstance(value := getattr(entry, name), bytes) else value
            for name in entry.__dataclass_fields__
        }
        self.rows.append(
            {
                "asset": str(uuid.UUID(bytes=entry.id)),
                "action": action,
                "entry": fields,
                "after": [str(uuid.UUID(bytes=a.id)) for a in after or []],
                "state": "pending",
                "created": 0.0,
            }
        )

    def fill(self, catalogue: SqlCatalogue) -> None:
        """Add the recorded rows to a catalogue and clear them."""
        with catalogue.transaction() as connection:
            for row in self.rows:
                if row["action"] == "register":
                    connection.execute(
                        assets.insert().values(
                            id=row["asset"],
                            kind=row["entry"]["kind"],
                            organisation="org",
                            owner="me",
                            visibility="private",
                            state="registered",
                            created=0.0,
                            fields={},
                        )
                    )
                connection.execute(writes.insert().values(**row))
        self.rows = []


def states(catalogue: SqlCatalogue) -> dict[tuple[str, str], str]:
    """State of each write, by asset and action."""
    with catalogue.reading() as connection:
        return {(r.asset, r.action): r.state for r in connection.execute(sa.select(writes))}


def stages_and_events(catalogue: SqlCatalogue) -> tuple[list[tuple[str, str]], list[tuple[str, str]]]:
    """Stages and events, each with its asset, sorted."""
    with catalogue.reading() as connection:
        return (
            sorted((r.asset, r.stage) for r in connection.execute(sa.select(stages))),
            sorted((r.subject, r.type) for r in connection.execute(sa.select(outbox))),
        )


def read_contract_of(url: str, registry: bytes, asset: bytes) -> bytes | None:
    """The contract that the registry names for an asset's id (16 bytes); None if it is not registered."""
    with Nodes(url) as rpc:
        address = read_address(rpc, registry, "contractOf", asset)
    return address if any(address) else None
