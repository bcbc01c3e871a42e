"""Makes the proofs of the in-memory ledger: a state trie, and a block header that a log signs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from polyshare.core.api import LedgerProof, LogProof, SealedHeader
from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.tree import Tree
from polyshare.verify.ledger.notes import Checkpoint, Note, VerifierKey, sign_note, verifier_key
from polyshare.verify.ledger.trie import EMPTY

_SECRET = keccak256(b"the fake ledger's log")


@dataclass(frozen=True, slots=True)
class Contract:
    """A contract's code, and its storage by slot."""

    code: bytes
    storage: dict[bytes, bytes] = field(default_factory=dict)


def log_key() -> VerifierKey:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    return verifier_key("fake", Ed25519PrivateKey.from_private_bytes(_SECRET).public_key().public_bytes_raw())


def prove(contracts: Mapping[bytes, Contract], block: int, time: int) -> LedgerProof:
    """A proof of these contracts, by address."""
    nodes: dict[bytes, bytes] = {}
    root = state_root(contracts, nodes)
    header = header_of(root, block, time)
    return LedgerProof(block=SealedHeader(header), log=_logged(header), nodes=list(nodes.values()))


def state_root(contracts: Mapping[bytes, Contract], nodes: dict[bytes, bytes]) -> bytes:
    """The root of the state with these contracts. Adds the trie's nodes and the contracts' code to `nodes`."""
    accounts = {}
    for address, contract in contracts.items():
        words = {slot: word.lstrip(b"\0") for slot, word in contract.storage.items()}
        storage = build({slot: rlp.encode(word) for slot, word in words.items() if word}, nodes)
        nodes[keccak256(contract.code)] = contract.code
        accounts[address] = rlp.encode([b"\1", b"", storage, keccak256(contract.code)])
    return build(accounts, nodes)


def header_of(root: bytes, block: int, time: int, extra: bytes = b"", parent: bytes = bytes(32)) -> bytes:
    """A block header in RLP with the fields that verifiers read."""
    numbers = {7: 1, 8: block, 9: 30_000_000, 10: 0, 11: time}
    items: list[rlp.Item] = [
        number.to_bytes((number.bit_length() + 7) // 8, "big") if (number := numbers.get(index)) is not None else b""
        for index in range(15)
    ]
    items[0], items[3], items[12] = parent, root, extra
    return rlp.encode(items)


def build(values: Mapping[bytes, bytes], nodes: dict[bytes, bytes]) -> bytes:
    """The root of a Merkle Patricia trie. Adds its nodes to `nodes`, by their hash."""
    if not values:
        return EMPTY
    top = rlp.encode(_node({keccak256(key).hex(): value for key, value in values.items()}, nodes))
    nodes[keccak256(top)] = top
    return keccak256(top)


def _node(values: Mapping[str, bytes], nodes: dict[bytes, bytes]) -> rlp.Item:
    if len(values) == 1:
        ((path, value),) = values.items()
        return [_prefix(path, 2), value]
    first, last = min(values), max(values)
    if shared := first[: next(index for index, digit in enumerate(first) if digit != last[index])]:
        return [_prefix(shared, 0), _link({path[len(shared) :]: value for path, value in values.items()}, nodes)]
    branches = [{path[1:]: value for path, value in values.items() if path[0] == digit} for digit in "0123456789abcdef"]
    return [*(_link(branch, nodes) if branch else b"" for branch in branches), b""]


def _link(values: Mapping[str, bytes], nodes: dict[bytes, bytes]) -> rlp.Item:
    node = _node(values, nodes)
    encoded = rlp.encode(node)
    if len(encoded) < 32:
        return node
    nodes[keccak256(encoded)] = encoded
    return keccak256(encoded)


def _prefix(path: str, kind: int) -> bytes:
    return bytes.fromhex(f"{kind + 1}{path}" if len(path) % 2 else f"{kind}0{path}")


def _logged(header: bytes) -> LogProof:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    key, tree = log_key(), Tree([b"an earlier header", header])
    text = Checkpoint(key.name, tree.size, tree.root).text
    signature = sign_note(text, key, Ed25519PrivateKey.from_private_bytes(_SECRET).sign)
    return LogProof(str(Note(text, (signature,))), 1, tree.prove(1))
