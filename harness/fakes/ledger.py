"""An in-memory ledger for tests and simulation, with the rules of the contracts and of nonces."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from typing import Any

from harness.fakes import ledger_state as fake_state
from harness.fakes.ledger_state import Contract
from polyshare.core.api import LedgerProof
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import AssetState, Log, TrustRoot
from polyshare.errors import Invalid, NotFound, TooLarge
from polyshare.registry.ledger.gas import gas_of_all
from polyshare.registry.ledger.reasons import Reason
from polyshare.registry.ports import (
    AttestationEntry,
    Entries,
    Entry,
    Receipt,
    Register,
    Result,
    RevocationEntry,
    SignedTransaction,
)
from polyshare.verify.ledger.record import (
    ATTESTATIONS,
    COMPLETED,
    COUNT,
    FAILED,
    HEAD,
    RESULT,
    REVOCATION,
    SUCCESSOR,
    Record,
    asset_address,
    attestation_slot,
    clone_code,
    next_head,
    record_of,
    result_digest,
)

_ZERO = bytes(32)
_WRITER = keccak256(b"writer")[12:]
_WITH_RESULT = (Kind.MODEL, Kind.TRANSLATION)
_FIRST_BLOCK, _PERIOD = 1_700_000_000.0, 1.0  # seconds


class FakeLedger:
    """A registry with one writer. Deterministic: the same calls give the same addresses and hashes.

    Each transaction is mined when it is sent or, with `mining=False`, when `mine()` is called. A transaction with an
    entry whose id is in `poisoned` reverts, as if it ran out of gas. `now` returns the time of new blocks.
    """

    def __init__(
        self,
        *,
        mining: bool = True,
        gas_limit: int = 30_000_000,
        now: Callable[[], float] | None = None,
        chain_id: int = 1337,
    ) -> None:
        self.mining = mining
        self.poisoned: set[bytes] = set()
        self.most_entries = 10**6  # of a transaction
        self._now = now
        self._gas_limit = gas_limit
        self._block = 0
        self._nonce = 0
        self._waiting: dict[int, bytes] = {}  # by nonce; the first transaction wins
        self._receipts: dict[bytes, Receipt] = {}
        self._assets: dict[bytes, tuple[int, bytes]] = {}  # kind and address by id, in order
        self._trust_root = TrustRoot(
            chain_id,
            keccak256(b"registry")[12:],
            {int(k): keccak256(b"definition %d" % k)[12:] for k in Kind if k == k.definition},
        )
        self._contracts = {self._trust_root.registry: Contract(b"registry")}  # by address

    @property
    def count(self) -> int:
        """The number of registered assets."""
        return len(self._assets)

    @property
    def head(self) -> bytes:
        """The head of the hash chain over them."""
        return self._contracts[self._trust_root.registry].storage.get(HEAD, _ZERO)

    def trust_root(self) -> TrustRoot:
        return self._trust_root

    def writer(self) -> bytes:
        return _WRITER

    def sign(self, entries: Entries, nonce: int) -> SignedTransaction:
        raw = json.dumps({"nonce": nonce, "entries": [_to_json(entry) for entry in entries]}).encode()
        return SignedTransaction(keccak256(raw), raw, nonce, _WRITER)

    def send(self, raw: bytes) -> None:
        nonce = json.loads(raw)["nonce"]
        if len(json.loads(raw)["entries"]) > self.most_entries:
            raise TooLarge("oversized data")
        if nonce >= self._nonce:
            self._waiting.setdefault(nonce, raw)
        if self.mining:
            self.mine()

    def mine(self) -> None:
        """Mine all transactions whose nonce is next, each in its own block."""
        while (raw := self._waiting.pop(self._nonce, None)) is not None:
            self._nonce += 1
            self._block += 1
            entries = [_from_json(document) for document in json.loads(raw)["entries"]]
            reverts = gas_of_all(entries) > self._gas_limit or any(e.id in self.poisoned for e in entries)  # type: ignore[arg-type]
            rejected = {} if reverts else {e.id: reason.text for e in entries if (reason := self._write(e))}
            time = self._now() if self._now else _FIRST_BLOCK + self._block * _PERIOD
            self._receipts[keccak256(raw)] = Receipt(not reverts, self._block, float(int(time)), rejected)

    def receipt(self, transaction: bytes, *, wait: float = 0) -> Receipt | None:
        return self._receipts.get(transaction)

    def next_nonce(self, sender: bytes | None = None) -> int:
        return self._nonce

    def capacity(self) -> int:
        return self._gas_limit * 6 // 10

    def forward(self, request: object) -> object:
        return {"jsonrpc": "2.0", "id": None, "error": {"code": -32601, "message": "the fake has no node"}}

    def finality(self) -> Log:
        return Log(fake_state.log_key().text)

    def prove(self, address: bytes, since: int = 0, logged: int = 0, move: bytes | None = None) -> LedgerProof:
        if address not in self._contracts:
            raise NotFound(f"the ledger has no contract at 0x{address.hex()} yet")
        time = self._now() if self._now else _FIRST_BLOCK + self._block * _PERIOD
        return fake_state.prove(self._contracts, self._block, int(time))

    def asset(self, address: bytes) -> AssetState:
        contract = self._contracts.get(address, Contract(b""))
        result, revocation = (contract.storage.get(slot, _ZERO) for slot in (RESULT, REVOCATION))
        return AssetState(contract.code, result, revocation, self._block)

    def revoked_in_lineage(self, address: bytes) -> list[bytes]:
        if address not in self._contracts or address == self._trust_root.registry:
            return []
        definition, record = record_of(self._contracts[address].code)
        kind = next(kind for kind, one in self._trust_root.definitions.items() if one == definition)
        above = [one for parent in Record.decode(kind, record).parents for one in self.revoked_in_lineage(parent)]
        return list(dict.fromkeys([address, *above] if any(self.asset(address).revocation) else above))

    def record_count(self) -> int:
        return self.count

    def numbers(self, ids: Sequence[bytes]) -> list[int]:
        known = {one: number for number, one in enumerate(self._assets, 1)}
        return [known.get(one, 0) for one in ids]

    def _write(self, entry: Entry) -> Reason | None:
        match entry:
            case Register():
                return self._register(entry)
            case Result():
                return self._record(entry)
            case RevocationEntry():
                return self._revoke(entry)
            case AttestationEntry():
                return self._attest(entry)

    def _register(self, entry: Register) -> Reason | None:
        flaw = _flaw_of(entry)
        if flaw is not None:
            return flaw
        address = asset_address(self._trust_root, entry.kind, entry.record)
        if entry.id in self._assets:
            return None if self._assets[entry.id] == (entry.kind, address) else Reason.ID_TAKEN
        self._assets[entry.id] = entry.kind, address
        self._contracts[address] = Contract(clone_code(self._trust_root.definitions[entry.kind], entry.record))
        registry = self._contracts[self._trust_root.registry].storage
        registry[HEAD] = next_head(registry.get(HEAD, _ZERO), address)
        registry[COUNT] = _word(self.count)
        previous = self._contracts.get(Record.decode(entry.kind, entry.record).supersedes or b"")
        if previous is not None:
            previous.storage.setdefault(SUCCESSOR, bytes(12) + address)
        return None

    def _record(self, entry: Result) -> Reason | None:
        kind, address = self._assets.get(entry.id, (0, b""))
        if not address:
            return Reason.UNKNOWN_ID
        if kind not in _WITH_RESULT:
            return Reason.NO_RESULT_FOR_KIND
        if entry.outcome not in (COMPLETED, FAILED):
            return Reason.BAD_OUTCOME
        digest = result_digest(entry.outcome, entry.commitment, entry.metadata_root, entry.provenance)
        held = self._contracts[address].storage.setdefault(RESULT, digest)
        return None if held == digest else Reason.RESULT_DIFFERS

    def _revoke(self, entry: RevocationEntry) -> Reason | None:
        _, address = self._assets.get(entry.id, (0, b""))
        if not address:
            return Reason.UNKNOWN_ID
        if entry.digest == _ZERO:
            return Reason.ZERO_DIGEST
        held = self._contracts[address].storage.setdefault(REVOCATION, entry.digest)
        return None if held == entry.digest else Reason.REVOCATION_DIFFERS

    def _attest(self, entry: AttestationEntry) -> Reason | None:
        _, address = self._assets.get(entry.id, (0, b""))
        if not address:
            return Reason.UNKNOWN_ID
        storage = self._contracts[address].storage
        count = int.from_bytes(storage.get(ATTESTATIONS, _ZERO), "big")
        if entry.digest not in (storage[attestation_slot(index)] for index in range(count)):
            storage[attestation_slot(count)] = entry.digest
            storage[ATTESTATIONS] = _word(count + 1)
        return None


def _flaw_of(entry: Register) -> Reason | None:
    record = entry.record
    if entry.kind not in list(Kind):
        return Reason.UNKNOWN_KIND
    if len(record) < 82:
        return Reason.BAD_LENGTH
    if record[0] != 1:
        return Reason.BAD_SCHEMA
    if not any(record[1:17]):
        return Reason.ZERO_ID
    parents = record[81] & 0x7F
    if parents > 64 or parents < (entry.kind in _WITH_RESULT):
        return Reason.BAD_LINKS
    try:
        Record.decode(entry.kind, record)
    except Invalid:
        return Reason.BAD_LENGTH
    return None


def _word(number: int) -> bytes:
    return number.to_bytes(32, "big")


def _to_json(entry: Entry) -> dict[str, Any]:
    return {
        "type": type(entry).__name__,
        **{
            name: value.hex() if isinstance(value := getattr(entry, name), bytes) else value
            for name in entry.__dataclass_fields__
        },
    }


def _from_json(document: dict[str, Any]) -> Entry:
    kinds: dict[str, Any] = {kind.__name__: kind for kind in (Register, Result, RevocationEntry, AttestationEntry)}
    kind = kinds[document.pop("type")]
    return kind(**{k: bytes.fromhex(v) if isinstance(v, str) else v for k, v in document.items()})  # type: ignore[no-any-return]
