"""Records on the ledger: encoding, contract addresses and digests.

Each asset's contract is a clone with the record as immutable arguments, so its code contains the record. Its address is
computed with CREATE2 from registry, definition and record. Layout: contracts/src/RecordLayout.sol.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import Log, TrustRoot, Validators
from polyshare.errors import Invalid, Misconfigured

SCHEMA = 1
MOST_PARENTS = 64

COMPLETED, FAILED = 1, 2  # outcomes of a job
# Storage slots of an asset's contract. ATTESTATIONS holds their count: see `attestation_slot`.
RESULT, REVOCATION, SUCCESSOR, ATTESTATIONS = (number.to_bytes(32, "big") for number in range(4))
HEAD, COUNT = (number.to_bytes(32, "big") for number in (2, 3))  # storage slots of the registry
MOST_ATTESTATIONS = 1000  # of an asset

_FIRST_LINK = 82  # the offset of the links in a packed record; the byte before it has the number of parents
_SUPERSEDES = 0x80  # a flag in that byte: the first link is the superseded version
# The bytes after the links, by kind: 32 for the environment, and 2 more for the opset.
_OWN_FIELDS = {Kind.DATASET: 0, Kind.MODEL: 32, Kind.IMPORTED_MODEL: 0, Kind.TRANSLATION: 34}
_FEWEST_PARENTS = {Kind.DATASET: 0, Kind.MODEL: 1, Kind.IMPORTED_MODEL: 0, Kind.TRANSLATION: 1}
# OpenZeppelin's clone with immutable arguments: the constructor, and an ERC-1167 proxy to the definition.
_COPY = bytes.fromhex("3d81600a3d39f3")
_PROXY = bytes.fromhex("363d3d373d3d3d363d73"), bytes.fromhex("5af43d82803e903d91602b57fd5bf3")


@dataclass(frozen=True, slots=True)
class Record:
    """An asset's immutable record. Links are contract addresses (20 bytes); digests are 32 bytes.

    Models and translations have an `environment` (sha256 of the pinned environment); translations have an `opset`.
    Raises Invalid for values that the registry would reject.
    """

    id: bytes
    kind: Kind
    commitment: bytes
    metadata_root: bytes
    supersedes: bytes | None = None
    parents: tuple[bytes, ...] = ()
    environment: bytes | None = None
    opset: int | None = None

    def __post_init__(self) -> None:
        label = self.kind.label
        if self.kind is not self.kind.definition:
            raise Invalid(f"{self.kind.with_article} has the record of {self.kind.definition.with_article}")
        if len(self.id) != 16 or not any(self.id):
            raise Invalid("a record's id is 16 bytes, not all zero")
        if len(self.commitment) != 32 or len(self.metadata_root) != 32:
            raise Invalid("a record's commitment and metadata root are 32 bytes each")
        links = [*self.parents, self.supersedes] if self.supersedes else self.parents
        if any(len(link) != 20 for link in links):
            raise Invalid("a record's links are contract addresses of 20 bytes")
        if not _FEWEST_PARENTS[self.kind] <= len(self.parents) <= MOST_PARENTS:
            raise Invalid(
                f"a {label} has {_FEWEST_PARENTS[self.kind]} to {MOST_PARENTS} parents, not {len(self.parents)}"
            )
        self._check_environment()
        self._check_opset()

    def _check_environment(self) -> None:
        if _OWN_FIELDS[self.kind] < 32:
            if self.environment is not None:
                raise Invalid(f"the record of a {self.kind.label} has no environment")
        elif self.environment is None or len(self.environment) != 32:
            raise Invalid(f"the record of a {self.kind.label} has an environment of 32 bytes")

    def _check_opset(self) -> None:
        if _OWN_FIELDS[self.kind] != 34:
            if self.opset is not None:
                raise Invalid(f"the record of a {self.kind.label} has no opset")
        elif self.opset is None or not 0 <= self.opset < 2**16:
            raise Invalid(f"the record of a {self.kind.label} has an opset below 65536")

    def encode(self) -> bytes:
        """The packed record."""
        return b"".join(
            (
                bytes([SCHEMA]),
                self.id,
                self.commitment,
                self.metadata_root,
                bytes([len(self.parents) | (_SUPERSEDES if self.supersedes else 0)]),
                self.supersedes or b"",
                *self.parents,
                self.environment or b"",
                b"" if self.opset is None else self.opset.to_bytes(2, "big"),
            )
        )

    @classmethod
    def decode(cls, kind: int, data: bytes) -> Record:
        """Read a packed record; raises Invalid on anything that the registry would reject."""
        if kind not in _OWN_FIELDS:
            raise Invalid(f"unknown kind of asset {kind}; kinds are 1 to {max(_OWN_FIELDS)}")
        kind = Kind(kind)
        if len(data) < _FIRST_LINK or data[0] != SCHEMA:
            raise Invalid(f"this is not a record of schema {SCHEMA}: {len(data)} bytes beginning {data[:1].hex()!r}")
        links = data[_FIRST_LINK - 1]
        count = (links & ~_SUPERSEDES) + bool(links & _SUPERSEDES)
        expected = _FIRST_LINK + 20 * count + _OWN_FIELDS[kind]
        if len(data) != expected:
            raise Invalid(f"the record of a {kind.label} with {count} links has {expected} bytes, not {len(data)}")
        addresses = [data[_FIRST_LINK + 20 * i : _FIRST_LINK + 20 * (i + 1)] for i in range(count)]
        own = data[_FIRST_LINK + 20 * count :]
        return cls(
            id=data[1:17],
            kind=kind,
            commitment=data[17:49],
            metadata_root=data[49:81],
            supersedes=addresses[0] if links & _SUPERSEDES else None,
            parents=tuple(addresses[1:] if links & _SUPERSEDES else addresses),
            environment=own[:32] if own else None,
            opset=int.from_bytes(own[32:], "big") if own[32:] else None,
        )


def clone_code(definition: bytes, record: bytes) -> bytes:
    """The runtime code of a record's contract."""
    return _PROXY[0] + definition + _PROXY[1] + record


def record_of(code: bytes) -> tuple[bytes, bytes]:
    """The definition and the record in the code of an asset's contract; raises Invalid for other code."""
    before, after = _PROXY
    start = len(before) + 20
    if not code.startswith(before) or code[start : start + len(after)] != after:
        raise Invalid("the code at this address is not that of an asset's contract")
    return code[len(before) : start], code[start + len(after) :]


def init_code(definition: bytes, record: bytes) -> bytes:
    """The creation code of a record's contract."""
    code = clone_code(definition, record)
    return b"\x61" + len(code).to_bytes(2, "big") + _COPY + code


def asset_address(trust_root: TrustRoot, kind: int, record: bytes) -> bytes:
    """The address of a record's contract, deployed or not (CREATE2, EIP-1014). Raises Invalid for an unknown kind."""
    definition = trust_root.definitions.get(kind)
    if definition is None:
        raise Invalid(f"the trust root has no definition for kind {kind}: it is from an older polyshare")
    salt = record[1:17] + bytes(16)
    return keccak256(b"\xff" + trust_root.registry + salt + keccak256(init_code(definition, record)))[12:]


def result_digest(outcome: int, commitment: bytes, metadata_root: bytes, provenance: bytes) -> bytes:
    """The value of the result slot: keccak256(abi.encode(schema, outcome, commitment, metadata root, provenance))."""
    return keccak256(_word(SCHEMA) + _word(outcome) + commitment + metadata_root + provenance)


def revocation_digest(reason: str, at: int) -> bytes:
    """The value of the revocation slot: keccak256(abi.encode(string reason, uint64 Unix seconds))."""
    text = reason.encode()
    return keccak256(_word(64) + _word(at) + _word(len(text)) + text + bytes(-len(text) % 32))


def attestation_slot(index: int) -> bytes:
    """The storage slot of an asset's contract with the digest of an attestation: an element of Solidity's array."""
    return _word(int.from_bytes(keccak256(ATTESTATIONS), "big") + index)


def next_head(head: bytes, address: bytes) -> bytes:
    """The head of the registry's hash chain after a registration."""
    return keccak256(head + bytes(12) + address)


def read_trust_root(document: Mapping[str, Any]) -> TrustRoot:
    """Parse the trust root of settings or a profile; raises Misconfigured."""
    try:
        root = TrustRoot(
            chain_id=int(document["chain_id"]),
            registry=_address(document["registry"]),
            definitions={int(kind): _address(value) for kind, value in document["definitions"].items()},
            finality=_finality(document),
            signers={str(name): str(key) for name, key in (document.get("signers") or {}).items()},
        )
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise Misconfigured(
            "the ledger's trust root is missing or not of the form {chain_id, registry, definitions}: "
            f"set POLYSHARE_TRUST_ROOT to the output of the deployment ({error!r})"
        ) from error
    return root


def pinned_trust_root(ledger: Mapping[str, Any]) -> TrustRoot | None:
    """The trust root in a profile's `ledger`; None if nothing is pinned. Raises Misconfigured if it is malformed."""
    if not ledger.get("registry"):
        return None
    try:
        return read_trust_root(ledger)
    except Misconfigured as error:
        cause = error.__cause__ or error
        raise Misconfigured(f"the profile's ledger is invalid ({cause}): run polyshare trust pin") from error


def trust_root_document(root: TrustRoot) -> dict[str, Any]:
    """The JSON form of a trust root, which `read_trust_root` parses."""
    return {
        "chain_id": root.chain_id,
        "registry": "0x" + root.registry.hex(),
        "definitions": {str(kind): "0x" + address.hex() for kind, address in root.definitions.items()},
        **_finality_document(root.finality),
        **({"signers": dict(root.signers)} if root.signers else {}),
    }


def _finality(document: Mapping[str, Any]) -> Validators | Log | None:
    if found := document.get("validators"):
        return Validators(int(found["block"]), frozenset(map(_address, found["addresses"])))
    if found := document.get("log"):
        witnesses = tuple(map(str, found.get("witnesses", ())))
        return Log(str(found["key"]), witnesses, int(found.get("quorum", 0)))
    return None


def _finality_document(finality: Validators | Log | None) -> dict[str, Any]:
    match finality:
        case Validators(block, addresses):
            return {"validators": {"block": block, "addresses": sorted("0x" + one.hex() for one in addresses)}}
        case Log(key, witnesses, quorum):
            return {"log": {"key": key, "witnesses": list(witnesses), "quorum": quorum}}
    return {}


def _address(text: str) -> bytes:
    value = bytes.fromhex(text.removeprefix("0x"))
    if len(value) != 20:
        raise ValueError(f"{text!r} is not an address")
    return value


def _word(number: int) -> bytes:
    return number.to_bytes(32, "big")
