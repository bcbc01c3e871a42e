import json
import math
import sys
from importlib.util import find_spec, module_from_spec
from typing import Any

import pytest
from eth_abi import encode  # type: ignore[attr-defined]
from eth_utils import keccak  # type: ignore[attr-defined]
from hypothesis import given
from hypothesis import strategies as st

from harness.paths import VECTORS
from polyshare.core.domain.metadata import Field, Metadata, check_fields, keccak256, verify_field
from polyshare.errors import Invalid

FIELDS: dict[str, Any] = {
    "name": "digits",
    "rows": 1797,
    "licence": "CC BY 4.0",
    "ratio": 0.25,
    "open": True,
    "note": None,
}


def deterministic_random() -> Any:
    state = [0]

    def random(count: int) -> bytes:
        state[0] += 1
        return keccak256(state[0].to_bytes(4, "big"))[:count]

    return random


def test_each_field_can_be_proven_without_the_others() -> None:
    sealed = Metadata.seal(FIELDS, deterministic_random())
    assert len(sealed.fields) + len(sealed.padding) == 16
    for name, value in FIELDS.items():
        field, proof = sealed.prove(name)
        assert field.value == value
        assert verify_field(field, proof, sealed.root)
        assert not verify_field(Field(name, "other", field.salt), proof, sealed.root)


@pytest.mark.parametrize("library", ["sha3", "Crypto.Hash"])
def test_both_keccak_libraries_match_ethereum(library: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The product uses whichever library has a wheel; both are installed here."""
    pytest.importorskip(library)
    if library != "sha3":
        monkeypatch.setitem(sys.modules, "sha3", None)
    spec = find_spec("polyshare.core.domain.metadata")
    assert spec is not None
    assert spec.loader is not None
    anew = module_from_spec(spec)
    monkeypatch.setitem(sys.modules, spec.name, anew)
    spec.loader.exec_module(anew)
    assert ("keccak" in vars(anew)) == (library != "sha3")
    # From the Ethereum Yellow Paper, appendix: KEC of the empty string; then more than one 136-byte block.
    assert anew.keccak256(b"").hex() == "c5d2460186f7233c927e7db2dcc703c0e500b653ca82273b7bfad8045d85a470"
    assert anew.keccak256(bytes(200)) == keccak(bytes(200))


def test_leaves_match_solidity() -> None:
    field = Field("licence", "CC BY 4.0", bytes(range(32)))
    inner = encode(["bytes32", "string", "string"], [field.salt, "licence", '"CC BY 4.0"'])
    assert field.leaf == keccak256(keccak256(inner))


def test_metadata_matches_the_committed_vectors() -> None:
    vectors = json.loads((VECTORS / "metadata.json").read_text())
    sealed = Metadata.seal(vectors["fields"], deterministic_random())
    assert sealed.to_json() == vectors["document"]
    assert sealed.root.hex() == vectors["root"]
    for name, proof in vectors["proofs"].items():
        assert [step.hex() for step in sealed.prove(name)[1]] == proof


def test_documents_round_trip_and_changes_alter_the_root() -> None:
    sealed = Metadata.seal(FIELDS, deterministic_random())
    document = sealed.to_json()
    assert Metadata.from_json(json.loads(json.dumps(document))) == sealed
    document["fields"][0]["value"] = "changed"  # type: ignore[index]
    assert Metadata.from_json(document).root != sealed.root
    document["fields"].reverse()  # type: ignore[attr-defined]
    with pytest.raises(Invalid):
        Metadata.from_json(document)
    document["fields"][0]["name"] = []  # type: ignore[index]
    with pytest.raises(Invalid):
        Metadata.from_json(document)


def test_sealing_equal_fields_twice_gives_different_leaves() -> None:
    import os

    one, other = Metadata.seal(FIELDS, os.urandom), Metadata.seal(FIELDS, os.urandom)
    assert {f.leaf for f in one.fields}.isdisjoint(f.leaf for f in other.fields)


def test_fields_are_padded_to_the_next_power_of_two() -> None:
    sealed = Metadata.seal({f"f{n}": n for n in range(17)}, deterministic_random())
    assert len(sealed.fields) + len(sealed.padding) == 32
    field, proof = sealed.prove("f16")
    assert len(proof) == 5
    assert verify_field(field, proof, sealed.root)


@pytest.mark.parametrize(
    "fields",
    [{"a": 2**53}, {"a": -(2**53)}, {"a": math.nan}, {"a": math.inf}, {"a": {"b": 1}}, {"a": [1]}, {"": 1}, {"a\n": 1},
     {"x" * 129: 1}, {"a": "x" * 20_000}, {"a": "\ud800"}, {"a": 1e300}, {f"f{n}": n for n in range(257)}],
)  # fmt: skip
def test_non_portable_fields_are_refused(fields: dict[str, Any]) -> None:
    with pytest.raises(Invalid):
        check_fields(fields)


@given(
    st.dictionaries(
        st.text("abcdefgh", min_size=1), st.integers(-(2**53) + 1, 2**53 - 1) | st.text("xyz") | st.booleans()
    )
)
def test_sealed_fields_round_trip(fields: dict[str, Any]) -> None:
    sealed = Metadata.seal(fields, deterministic_random())
    assert sealed.values() == fields
    assert Metadata.from_json(sealed.to_json()).root == sealed.root
