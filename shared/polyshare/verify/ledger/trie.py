"""Reads values from a Merkle Patricia trie, of which only the nodes on the way to them are known.

`eth_getProof` returns such nodes. The package `trie` takes a second to import, so only tests use it, as a reference.
"""

from __future__ import annotations

from collections.abc import Mapping

from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.errors import Invalid, Mismatch

EMPTY = keccak256(b"\x80")  # root of a trie without values


def read(nodes: Mapping[bytes, bytes], root: bytes, key: bytes) -> bytes:
    """The value of a key; b"" if the trie has none. `nodes` are by their hash.

    Raises Mismatch if a node is missing, Invalid if one is malformed.
    """
    if root == EMPTY:
        return b""
    node, path = _node(nodes, root), keccak256(key).hex()
    while True:
        if not isinstance(node, list):
            raise Invalid("a trie's node is not a list")
        if len(node) == 17:
            if not path:
                return rlp.octets(node[16])
            child, path = node[int(path[0], 16)], path[1:]
        elif len(node) == 2:
            step, is_leaf = _step(rlp.octets(node[0]))
            if is_leaf:
                return rlp.octets(node[1]) if step == path else b""
            if not step:
                raise Invalid("a trie's node leads nowhere")
            if not path.startswith(step):
                return b""
            child, path = node[1], path[len(step) :]
        else:
            raise Invalid("a trie's node has the wrong length")
        if child == b"":
            return b""
        node = child if isinstance(child, list) else _node(nodes, rlp.octets(child, 32))


def _node(nodes: Mapping[bytes, bytes], digest: bytes) -> rlp.Item:
    if digest not in nodes:
        raise Mismatch(f"the proof lacks the trie's node {digest.hex()[:16]}…")
    return rlp.decode(nodes[digest])


def _step(prefix: bytes) -> tuple[str, bool]:
    """The nibbles in a node's hex prefix, and whether the node is a leaf."""
    text = prefix.hex()
    if text[:1] in ("1", "3"):
        return text[1:], text[0] == "3"
    if text[:2] in ("00", "20"):
        return text[2:], text[0] == "2"
    raise Invalid("a trie's node has a malformed path")
