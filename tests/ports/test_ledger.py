"""The ledger port: one suite for the fake and for real nodes with the real contracts."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

import msgspec
import pytest

from harness.fakes.ledger import FakeLedger
from harness.worlds.ledger_world import CHAINS, Assets, Deployed
from polyshare.core.api import LedgerProof
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import keccak256
from polyshare.errors import NotFound
from polyshare.registry.ledger.gas import TRANSACTION, gas_of
from polyshare.registry.ports import Ledger, Receipt, Register
from polyshare.verify.checks.proof import ProvenState, check_block
from polyshare.verify.ledger import prover
from polyshare.verify.ledger.headers import Header
from polyshare.verify.ledger.read import read_registry
from polyshare.verify.ledger.record import COUNT, HEAD, SUCCESSOR, clone_code, next_head, record_of, result_digest

ZERO = bytes(32)


@dataclass
class Chain:
    """A ledger, and the controls of the fake or the node behind it."""

    ledger: Ledger
    assets: Assets
    pause: Callable[[], None]  # mining
    mine: Callable[[], None]
    registry: Callable[[], tuple[int, bytes]]  # count and head

    def write(self, *entries: object) -> Receipt:
        signed = self.ledger.sign(entries, self.ledger.next_nonce())  # type: ignore[arg-type]
        self.ledger.send(signed.raw)
        receipt = self.ledger.receipt(signed.hash, wait=30)
        assert receipt is not None
        assert receipt.succeeded
        return receipt


@pytest.fixture(params=["fake", *CHAINS])
def chain(request: pytest.FixtureRequest) -> Iterator[Chain]:
    if request.param == "fake":
        fake = FakeLedger()

        def mine() -> None:
            fake.mine()
            fake.mining = True

        yield Chain(
            fake,
            Assets(fake.trust_root()),
            pause=lambda: setattr(fake, "mining", False),
            mine=mine,
            registry=lambda: (fake.count, fake.head),
        )
    else:
        started: Deployed = request.getfixturevalue(f"on_{request.param}")

        def registry() -> tuple[int, bytes]:
            state = read_registry(started.rpc.url, started.trust_root.registry)
            return state.count, state.head

        yield Chain(
            started.ledger(),
            Assets(started.trust_root),
            pause=started.pause,
            mine=started.mine,
            registry=registry,
        )


def test_registered_record_is_stored_as_contract_code(chain: Chain) -> None:
    root = chain.ledger.trust_root()
    entries = [
        chain.assets.record(Kind.DATASET, 0),
        chain.assets.record(Kind.MODEL, 2),
        chain.assets.record(Kind.IMPORTED_MODEL, 1, supersedes=True),
        chain.assets.record(Kind.TRANSLATION, 1),
        chain.assets.record(Kind.MODEL, 64, supersedes=True),
    ]
    before = [chain.ledger.asset(chain.assets.address(e)) for e in entries]
    assert [(s.code, s.result, s.revocation) for s in before] == [(b"", ZERO, ZERO)] * 5
    count, head = chain.registry()
    receipt = chain.write(*entries)
    assert receipt.rejected == {}
    for entry in entries:
        state = chain.ledger.asset(chain.assets.address(entry))
        assert state.code == clone_code(root.definitions[entry.kind], entry.record)
        assert record_of(state.code)[1] == entry.record
        assert (state.result, state.revocation) == (ZERO, ZERO)
        assert state.block >= receipt.block
        head = keccak256(head + bytes(12) + chain.assets.address(entry))
    assert chain.registry() == (count + 5, head)


def test_repeated_registration_is_ignored_and_conflicting_one_rejected(chain: Chain) -> None:
    entry = chain.assets.record()
    chain.write(entry)
    before = chain.registry()
    assert chain.write(entry, entry).rejected == {}
    other = Register(entry.id, entry.kind, entry.record[:17] + bytes(32) + entry.record[49:])
    fine = chain.assets.record()
    assert chain.write(other, fine).rejected == {entry.id: "another record is registered under this id"}
    assert chain.ledger.asset(chain.assets.address(other)).code == b""
    assert chain.ledger.asset(chain.assets.address(fine)).code
    assert chain.registry()[0] == before[0] + 1


@pytest.mark.parametrize(
    ("flaw", "reason"),
    [
        (lambda e: replace(e, kind=9), "no definition"),
        (lambda e: replace(e, record=b"\x02" + e.record[1:]), "schema"),
        (lambda e: replace(e, record=e.record + b"\0"), "length"),
        (lambda e: replace(e, record=e.record[:-1]), "length"),
        (lambda e: replace(e, record=e.record[:81] + b"\x02" + e.record[82:]), "length"),
        (lambda e: replace(e, record=e.record[:81] + b"\x41" + e.record[82:]), "parents"),
        (lambda e: replace(e, record=e.record[:81] + b"\x00" + e.record[82:]), "parents"),
        (lambda e: replace(e, record=b"\x01" + bytes(16) + e.record[17:], id=bytes(16)), "zero"),
    ],
)
def test_malformed_record_is_rejected_with_a_reason(
    chain: Chain, flaw: Callable[[Register], Register], reason: str
) -> None:
    bad = flaw(chain.assets.record(Kind.MODEL, 1))
    fine = chain.assets.record()
    rejected = chain.write(bad, fine).rejected
    assert list(rejected) == [bad.id]
    assert reason in rejected[bad.id]
    assert chain.ledger.asset(chain.assets.address(fine)).code


def test_a_result_is_written_once(chain: Chain) -> None:
    entry = chain.assets.record(Kind.MODEL, 1)
    result = chain.assets.result(entry)
    assert "nothing is registered" in chain.write(result).rejected[entry.id]
    chain.write(entry)
    assert chain.write(result).rejected == {}
    digest = result_digest(result.outcome, result.commitment, result.metadata_root, result.provenance)
    assert chain.ledger.asset(chain.assets.address(entry)).result == digest
    assert chain.write(result).rejected == {}
    assert "another result" in chain.write(chain.assets.result(entry)).rejected[entry.id]
    assert chain.ledger.asset(chain.assets.address(entry)).result == digest


def test_result_with_wrong_kind_or_outcome_is_rejected(chain: Chain) -> None:
    dataset, model = chain.assets.record(), chain.assets.record(Kind.MODEL, 1)
    chain.write(dataset, model)
    rejected = chain.write(chain.assets.result(dataset), chain.assets.result(model, outcome=3)).rejected
    assert "has no result" in rejected[dataset.id]
    assert "outcome" in rejected[model.id]


def test_a_revocation_is_written_once(chain: Chain) -> None:
    entry = chain.assets.record()
    revocation = chain.assets.revocation(entry)
    assert "nothing is registered" in chain.write(revocation).rejected[entry.id]
    chain.write(entry)
    assert "zero" in chain.write(replace(revocation, digest=ZERO)).rejected[entry.id]
    assert chain.write(revocation, revocation).rejected == {}
    assert chain.ledger.asset(chain.assets.address(entry)).revocation == revocation.digest
    assert "another revocation" in chain.write(chain.assets.revocation(entry)).rejected[entry.id]
    assert chain.ledger.asset(chain.assets.address(entry)).revocation == revocation.digest


def test_pending_transaction_has_no_receipt_and_no_effect(chain: Chain) -> None:
    entry = chain.assets.record()
    nonce = chain.ledger.next_nonce()
    signed = chain.ledger.sign([entry], nonce)
    assert signed.nonce == nonce
    assert signed.hash == keccak256(signed.raw)
    assert chain.ledger.receipt(signed.hash) is None
    chain.pause()
    chain.ledger.send(signed.raw)
    assert chain.ledger.receipt(signed.hash, wait=0.2) is None
    assert chain.ledger.next_nonce() == nonce
    assert chain.ledger.asset(chain.assets.address(entry)).code == b""
    chain.mine()
    receipt = chain.ledger.receipt(signed.hash, wait=30)
    assert receipt is not None
    assert receipt.succeeded
    assert receipt.time == int(receipt.time) > 1_600_000_000
    assert chain.ledger.next_nonce() == nonce + 1


def test_resending_a_transaction_has_no_effect(chain: Chain) -> None:
    signed = chain.ledger.sign([chain.assets.record()], chain.ledger.next_nonce())
    chain.pause()
    chain.ledger.send(signed.raw)
    chain.ledger.send(signed.raw)
    chain.mine()
    receipt = chain.ledger.receipt(signed.hash, wait=30)
    count = chain.registry()[0]
    chain.ledger.send(signed.raw)
    assert chain.ledger.receipt(signed.hash, wait=30) == receipt
    assert chain.registry()[0] == count


def test_first_of_two_transactions_with_the_same_nonce_is_mined(chain: Chain) -> None:
    nonce = chain.ledger.next_nonce()
    first, second = chain.assets.record(), chain.assets.record()
    mined, signed = (chain.ledger.sign([entry], nonce) for entry in (first, second))
    chain.ledger.send(mined.raw)
    chain.ledger.send(signed.raw)
    assert chain.ledger.receipt(mined.hash, wait=30)
    assert chain.ledger.asset(chain.assets.address(first)).code
    assert chain.ledger.asset(chain.assets.address(second)).code == b""
    assert chain.ledger.receipt(signed.hash) is None
    assert chain.ledger.next_nonce() == nonce + 1


def test_transactions_are_mined_in_nonce_order(chain: Chain) -> None:
    entry = chain.assets.record(Kind.MODEL, 1)
    nonce = chain.ledger.next_nonce()
    register = chain.ledger.sign([entry], nonce)
    result = chain.ledger.sign([chain.assets.result(entry)], nonce + 1)
    chain.ledger.send(result.raw)
    assert chain.ledger.next_nonce() == nonce
    chain.ledger.send(register.raw)
    receipt = chain.ledger.receipt(result.hash, wait=10)
    assert receipt is not None
    assert receipt.rejected == {}
    assert chain.ledger.next_nonce() == nonce + 2


def test_batch_at_full_capacity_is_mined(chain: Chain) -> None:
    entries, gas = [], TRANSACTION
    while gas < chain.ledger.capacity() * 63 // 64:
        entries.append(chain.assets.record(Kind.MODEL, 1))
        gas += gas_of(entries[-1])
    assert chain.write(*entries[:-1]).rejected == {}


def test_asset_and_its_ancestors_are_proven_without_the_node(chain: Chain) -> None:
    root = replace(chain.ledger.trust_root(), finality=chain.ledger.finality())
    dataset = chain.assets.record(Kind.DATASET, 0)
    model = chain.assets.child(dataset)
    with pytest.raises(NotFound):
        chain.ledger.prove(chain.assets.address(model))
    chain.write(dataset, *(chain.assets.record() for _ in range(40)))
    chain.write(model)
    chain.write(chain.assets.result(model))
    chain.write(chain.assets.revocation(dataset))
    proof = msgspec.json.decode(msgspec.json.encode(chain.ledger.prove(chain.assets.address(model))), type=LedgerProof)
    block = check_block(proof, root)
    assert block.by in ("the operator's key alone", "3 of 4 validators", "4 of 4 validators")
    assert abs(block.header.time - time.time()) < 60 or isinstance(chain.ledger, FakeLedger)
    for entry in (dataset, model):
        proven = ProvenState(proof, block.header).asset(chain.assets.address(entry))
        assert replace(proven, block=0) == replace(chain.ledger.asset(chain.assets.address(entry)), block=0)


def test_revocations_of_a_lineage_are_found_and_an_equal_proof_is_made_once(chain, monkeypatch):
    dataset = chain.assets.record(Kind.DATASET, 0)
    model = chain.assets.child(dataset)
    address, made = chain.assets.address(model), []
    assert chain.ledger.revoked_in_lineage(address) == []
    chain.write(dataset)
    chain.write(model)
    assert chain.ledger.revoked_in_lineage(address) == []
    prove = prover.prove_on_node
    monkeypatch.setattr(
        prover, "prove_on_node", lambda *arguments, **options: made.append(1) or prove(*arguments, **options)
    )
    proofs = [chain.ledger.prove(address) for _ in range(5)]
    assert len(made) <= len({proof.block.header for proof in proofs}) + 1  # a block can arrive during a request
    chain.write(chain.assets.revocation(dataset))
    assert chain.ledger.revoked_in_lineage(address) == [chain.assets.address(dataset)]
    assert chain.ledger.prove(address).nodes != proofs[-1].nodes


def test_later_versions_and_attestations_are_proven(chain: Chain) -> None:
    first = chain.assets.record(Kind.DATASET, 0)
    second, third = chain.assets.next(first), chain.assets.next(first)
    chain.write(first)
    assert history(chain, first) == (ZERO, [])
    attested = [chain.assets.attestation(first) for _ in range(3)]
    chain.write(*attested[:2])
    chain.write(attested[0], attested[2])
    chain.write(second, third)
    successor = bytes(12) + chain.assets.address(second)
    assert history(chain, first) == (successor, [one.digest for one in attested]), "the first successor counts"
    unknown = chain.assets.attestation(chain.assets.record())
    assert list(chain.write(unknown).rejected) == [unknown.id]


def history(chain: Chain, entry: Register) -> tuple[bytes, list[bytes]]:
    """The next version of an asset, and its attestations."""
    address = chain.assets.address(entry)
    proof = chain.ledger.prove(address)
    state = ProvenState(proof, Header(proof.block.header))
    return state.word(address, SUCCESSOR), state.attestations(address)


def test_registrations_are_numbered_and_chained(chain: Chain) -> None:
    entries = [chain.assets.record() for _ in range(4)]
    count, head = chain.registry()
    chain.write(*entries[:3])
    chain.write(entries[1])
    chain.write(entries[3])
    assert chain.ledger.numbers([one.id for one in entries]) == [count + number for number in (1, 2, 3, 4)]
    assert chain.ledger.numbers([bytes(16), entries[0].id]) == [0, count + 1]
    assert chain.ledger.numbers([]) == []
    for entry in entries:
        head = next_head(head, chain.assets.address(entry))
    registry = chain.ledger.trust_root().registry
    proof = chain.ledger.prove(registry)
    state = ProvenState(proof, Header(proof.block.header))
    assert state.word(registry, HEAD) == head == chain.registry()[1]
    assert int.from_bytes(state.word(registry, COUNT), "big") == count + 4 == chain.registry()[0]
