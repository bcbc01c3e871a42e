"""Records, addresses and digests compared with vectors from the contracts and with the reference ABI encoder."""

import contextlib
import json

import pytest
from eth_abi import encode
from hypothesis import given
from hypothesis import strategies as st

from harness.paths import VECTORS
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Misconfigured
from polyshare.verify.ledger.record import (
    Record,
    asset_address,
    clone_code,
    init_code,
    read_trust_root,
    record_of,
    result_digest,
    revocation_digest,
    trust_root_document,
)

CLONES = json.loads((VECTORS / "clone.json").read_bytes())
ROOT = read_trust_root({"chain_id": 1, **{k: CLONES[k] for k in ("registry", "definitions")}})


def octets(text: str) -> bytes:
    return bytes.fromhex(text.removeprefix("0x"))


@pytest.mark.parametrize("vector", CLONES["records"], ids=lambda v: v["name"])
def test_records_and_addresses_match_the_contract_vectors(vector):
    record = Record.decode(vector["kind"], octets(vector["record"]))
    assert record.id == octets(vector["id"])
    assert record.commitment == octets(vector["commitment"])
    assert record.metadata_root == octets(vector["metadataRoot"])
    assert (record.supersedes or b"") == octets(vector["supersedes"])
    assert b"".join(record.parents) == octets(vector["parents"])
    own = (record.environment or b"") + (b"" if record.opset is None else record.opset.to_bytes(2, "big"))
    assert own == octets(vector["own"])
    assert record.encode() == octets(vector["record"])
    definition = ROOT.definitions[vector["kind"]]
    assert init_code(definition, record.encode()) == octets(vector["initCode"])
    assert asset_address(ROOT, vector["kind"], record.encode()) == octets(vector["address"])


def test_head_is_a_hash_chain_over_the_addresses():
    head = bytes(32)
    for vector in CLONES["records"]:
        head = keccak256(head + bytes(12) + octets(vector["address"]))
        assert head == octets(vector["head"])


@st.composite
def records(draw):
    kind = draw(st.sampled_from(Kind)).definition
    trained = kind in (Kind.MODEL, Kind.TRANSLATION)
    return Record(
        id=draw(st.binary(min_size=16, max_size=16).filter(any)),
        kind=kind,
        commitment=draw(st.binary(min_size=32, max_size=32)),
        metadata_root=draw(st.binary(min_size=32, max_size=32)),
        supersedes=draw(st.none() | st.binary(min_size=20, max_size=20)),
        parents=tuple(
            draw(st.lists(st.binary(min_size=20, max_size=20), min_size=int(trained), max_size=64)),
        ),
        environment=draw(st.binary(min_size=32, max_size=32)) if trained else None,
        opset=draw(st.integers(0, 2**16 - 1)) if kind == Kind.TRANSLATION else None,
    )


def test_an_evaluation_has_no_record_of_its_own_kind():
    with pytest.raises(Invalid, match="an evaluation has the record of a model"):
        Record(b"1" * 16, Kind.EVALUATION, bytes(32), bytes(32), parents=(bytes(20),), environment=bytes(32))


@given(records())
def test_records_round_trip(record):
    data = record.encode()
    assert len(data) <= 4096  # the limit of RecordLayout.sol
    assert Record.decode(record.kind, data) == record
    definition = b"d" * 20
    assert record_of(clone_code(definition, data)) == (definition, data)


@given(records(), st.data())
def test_truncated_or_extended_records_are_refused(record, data):
    encoded = record.encode()
    cut = data.draw(st.integers(0, len(encoded) - 1))
    for wrong in (encoded[:cut], encoded + b"\0", b"\2" + encoded[1:]):
        with pytest.raises(Invalid):
            Record.decode(record.kind, wrong)


@given(st.integers(0, 5), st.binary(max_size=400))
def test_arbitrary_bytes_decode_or_raise_invalid(kind, data):
    with contextlib.suppress(Invalid):
        assert Record.decode(kind, data).encode() == data


@pytest.mark.parametrize(
    "wrong",
    [
        {"id": bytes(16)},
        {"id": b"x" * 15},
        {"commitment": b""},
        {"parents": (b"x" * 19,)},
        {"parents": (b"x" * 20,) * 65},
        {"environment": b"x" * 32},
        {"opset": 18},
        {"kind": Kind.MODEL},
        {"kind": Kind.MODEL, "environment": b"x" * 32},
        {"kind": Kind.TRANSLATION, "environment": b"x" * 32, "parents": (b"x" * 20,)},
        {"kind": Kind.TRANSLATION, "environment": b"x" * 32, "parents": (b"x" * 20,), "opset": 65536},
    ],
)
def test_invalid_record_fields_are_refused(wrong):
    fields = {"id": b"i" * 16, "kind": Kind.DATASET, "commitment": b"c" * 32, "metadata_root": b"m" * 32}
    with pytest.raises(Invalid):
        Record(**{**fields, **wrong})


@given(st.integers(1, 2), *[st.binary(min_size=32, max_size=32)] * 3)
def test_result_digest_is_the_hash_of_the_abi_encoding(outcome, commitment, root, provenance):
    types = ["uint8", "uint8", "bytes32", "bytes32", "bytes32"]
    expected = keccak256(encode(types, [1, outcome, commitment, root, provenance]))
    assert result_digest(outcome, commitment, root, provenance) == expected


@given(st.text(max_size=100), st.integers(0, 2**64 - 1))
def test_revocation_digest_is_the_hash_of_the_abi_encoding(reason, at):
    assert revocation_digest(reason, at) == keccak256(encode(["string", "uint64"], [reason, at]))


def test_trust_root_round_trips_and_invalid_ones_are_refused():
    root = TrustRoot(1337, b"r" * 20, {1: b"d" * 20})
    assert read_trust_root(json.loads(json.dumps(trust_root_document(root)))) == root
    for wrong in ({}, {"chain_id": 1, "registry": "0x12", "definitions": {}}, {"chain_id": 1, "registry": 5}):
        with pytest.raises(Misconfigured, match="POLYSHARE_TRUST_ROOT"):
            read_trust_root(wrong)


def test_unknown_kind_has_no_address():
    with pytest.raises(Invalid, match="kind 9"):
        asset_address(ROOT, 9, b"x" * 82)
