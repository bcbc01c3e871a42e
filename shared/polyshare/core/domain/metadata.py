"""Metadata of an asset: a flat object whose fields are the leaves of a salted Merkle tree.

The root is on the ledger, so one field can be proven without revealing the others. A leaf is
keccak256(bytes.concat(keccak256(abi.encode(salt, name, value)))), with the value in RFC 8785 form. Pairs of nodes are
hashed in sorted order, so OpenZeppelin's MerkleProof can verify a proof. The double hash separates leaves from nodes.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Any

import rfc8785

from polyshare.errors import Invalid

try:
    # Five times as fast; a registration needs 27 hashes. Its wheels are for Linux only.
    from sha3 import keccak_256 as _keccak
except ImportError:
    from Crypto.Hash import keccak

    def _keccak(data: bytes) -> Any:
        return keccak.new(data=data, digest_bits=256)


Scalar = str | int | float | bool | None
SCHEMA = 1
FEWEST_LEAVES = 16  # padding hides the number of fields
MOST_FIELDS = 256
_LONGEST_NAME = 128  # bytes
LONGEST_VALUE = 16_384  # bytes of RFC 8785
DATA_REPORT = "data_report"  # the field of a training's result that says how its data were read
SCORED_ON = "scored_on"  # the field that says on which rows a built-in trainer measured its scores
PURPOSE, EXAMPLE = "purpose", "translation-example"  # a field and its value, in datasets of `translate --example`
MAX_NUMBER = 2**53  # exclusive; JSON parsers round larger integers


def keccak256(data: bytes) -> bytes:
    """Ethereum's 32-byte hash."""
    digest: bytes = _keccak(data).digest()
    return digest


@lru_cache(maxsize=1024)
def _sort_key(name: str) -> bytes:
    """The sort key of a field. Cached, because most assets have the same field names."""
    return keccak256(name.encode())


def check_fields(fields: Mapping[str, object]) -> dict[str, Scalar]:
    """Return the fields unchanged if they are flat and have a canonical JSON form; raises Invalid."""
    if len(fields) > MOST_FIELDS:
        raise Invalid(f"metadata has at most {MOST_FIELDS} fields, not {len(fields)}")
    checked: dict[str, Scalar] = {}
    for name, value in fields.items():
        _check_name(name)
        checked[name] = _scalar(name, value)
        _check_encoding(name, checked[name])
    return checked


def stored_values(document: Mapping[str, Any]) -> dict[str, Scalar]:
    """The fields of a document in the catalogue, without the slow checks that it passed when it was stored."""
    return {field["name"]: field["value"] for field in document["fields"]}


def _check_name(name: object) -> None:
    is_text = isinstance(name, str) and name.isprintable()
    if not is_text or not 0 < len(str(name).encode()) <= _LONGEST_NAME:
        raise Invalid(f"metadata field name {str(name)[:100]!r} is not 1 to {_LONGEST_NAME} bytes of printable text")


def _scalar(name: str, value: object) -> Scalar:
    """The value, if JSON can hold it exactly."""
    if value is None or isinstance(value, bool | str):
        return value
    if isinstance(value, int):
        if abs(value) >= MAX_NUMBER:
            raise Invalid(f"metadata field {name!r} is beyond ±2^53, the limit of JSON numbers: write it as text")
        return value
    if isinstance(value, float):
        if not math.isfinite(value):
            raise Invalid(f"metadata field {name!r} is not a finite number: write it as text")
        if abs(value) >= MAX_NUMBER:
            raise Invalid(f"metadata field {name!r} is beyond ±2^53: write it as text")
        return value
    raise Invalid(f"metadata field {name!r} is nested: it must be flat, so write it as text")


def _check_encoding(name: str, value: Scalar) -> None:
    try:
        encoded = rfc8785.dumps(value)
    except (rfc8785.CanonicalizationError, UnicodeError) as error:
        raise Invalid(f"metadata field {name!r} has no canonical JSON form: {error}") from error
    if len(encoded) > LONGEST_VALUE:
        raise Invalid(f"metadata field {name!r} is longer than {LONGEST_VALUE} bytes: put it in a file")


@dataclass(frozen=True, slots=True)
class Field:
    name: str
    value: Scalar
    salt: bytes

    @property
    def leaf(self) -> bytes:
        return keccak256(keccak256(_abi_encode(self.salt, self.name.encode(), rfc8785.dumps(self.value))))


@dataclass(frozen=True)
class Metadata:
    """Fields with their salts, sorted by keccak256(name), and random leaves as padding."""

    fields: tuple[Field, ...]
    padding: tuple[bytes, ...]

    @classmethod
    def seal(cls, fields: Mapping[str, object], random: Callable[[int], bytes]) -> Metadata:
        """Add a salt to each field. `random(n)` returns n random bytes."""
        checked = check_fields(fields)
        ordered = sorted(checked.items(), key=lambda item: _sort_key(item[0]))
        width = FEWEST_LEAVES
        while width < len(ordered):
            width *= 2
        return cls(
            tuple(Field(name, value, random(32)) for name, value in ordered),
            tuple(random(32) for _ in range(width - len(ordered))),
        )

    @classmethod
    def from_json(cls, document: object) -> Metadata:
        """Read the output of `to_json`. Raises Invalid."""
        try:
            if not isinstance(document, dict) or document["schema"] != SCHEMA:
                raise ValueError("schema")
            fields = tuple(Field(f["name"], f["value"], bytes.fromhex(f["salt"])) for f in document["fields"])
            padding = tuple(bytes.fromhex(leaf) for leaf in document["padding"])
            if any(len(x) != 32 for x in (*padding, *(f.salt for f in fields))):
                raise ValueError("length")
            check_fields({f.name: f.value for f in fields})
        except (KeyError, TypeError, ValueError) as error:
            raise Invalid("this is not a metadata document of polyshare (schema 1)") from error
        if [f.name for f in fields] != sorted({f.name for f in fields}, key=_sort_key):
            raise Invalid("the fields of a metadata document must be unique and sorted by keccak256(name)")
        count = len(fields) + len(padding)
        if count < FEWEST_LEAVES or count & (count - 1):
            raise Invalid(f"the number of leaves must be a power of two, at least {FEWEST_LEAVES}, not {count}")
        return cls(fields, padding)

    def to_json(self) -> dict[str, object]:
        return {
            "schema": SCHEMA,
            "fields": [{"name": f.name, "value": f.value, "salt": f.salt.hex()} for f in self.fields],
            "padding": [leaf.hex() for leaf in self.padding],
        }

    def __getitem__(self, name: str) -> Scalar:
        return self.values()[name]

    def values(self) -> dict[str, Scalar]:
        """The fields without their salts."""
        return {f.name: f.value for f in self.fields}

    @property
    def root(self) -> bytes:
        """The 32-byte Merkle root, which is on the ledger."""
        return self._levels[-1][0]

    def prove(self, name: str) -> tuple[Field, list[bytes]]:
        """A field and its Merkle proof. Raises Invalid if the field does not exist."""
        index = next((i for i, f in enumerate(self.fields) if f.name == name), None)
        if index is None:
            raise Invalid(f"the metadata has no field {name!r}")
        wanted = self.fields[index]
        proof = []
        for level in self._levels[:-1]:
            proof.append(level[index ^ 1])
            index //= 2
        return wanted, proof

    @cached_property
    def _levels(self) -> list[list[bytes]]:
        levels = [[f.leaf for f in self.fields] + list(self.padding)]
        while len(levels[-1]) > 1:
            below = levels[-1]
            levels.append([_node(below[i], below[i + 1]) for i in range(0, len(below), 2)])
        return levels


def verify_field(field: Field, proof: list[bytes], root: bytes) -> bool:
    """Verify the Merkle proof of a field."""
    node = field.leaf
    for sibling in proof:
        node = _node(node, sibling)
    return node == root


def _node(a: bytes, b: bytes) -> bytes:
    return keccak256(a + b if a < b else b + a)


def _abi_encode(salt: bytes, name: bytes, value: bytes) -> bytes:
    """Solidity's abi.encode(bytes32, string, string). A test compares it with eth-abi, which is slow to import."""

    def tail(data: bytes) -> bytes:
        return len(data).to_bytes(32, "big") + data + bytes(-len(data) % 32)

    first = tail(name)
    return salt + (96).to_bytes(32, "big") + (96 + len(first)).to_bytes(32, "big") + first + tail(value)
