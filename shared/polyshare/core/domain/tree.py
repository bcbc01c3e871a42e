"""Merkle trees as in RFC 6962: a proof of 20 hashes shows that one of a million leaves belongs to a root."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence

from polyshare.errors import Mismatch


def leaf_hash(leaf: bytes) -> bytes:
    return hashlib.sha256(b"\0" + leaf).digest()


def root(leaves: Iterable[bytes]) -> bytes:
    """Returns the root over these leaves. The memory needed grows only with the logarithm of their number."""
    complete: list[tuple[int, bytes]] = []  # complete subtrees from left to right, with their height
    for leaf in leaves:
        height, node = 0, leaf_hash(leaf)
        while complete and complete[-1][0] == height:
            height, node = height + 1, _node(complete.pop()[1], node)
        complete.append((height, node))
    if not complete:
        return hashlib.sha256(b"").digest()
    node = complete.pop()[1]
    while complete:
        node = _node(complete.pop()[1], node)
    return node


class Tree:
    """All nodes of a tree, for proofs of many leaves."""

    def __init__(self, leaves: Iterable[bytes]) -> None:
        self._levels = [[leaf_hash(leaf) for leaf in leaves]]
        while len(below := self._levels[-1]) > 1:
            level = [_node(left, right) for left, right in zip(below[::2], below[1::2], strict=False)]
            self._levels.append(level + below[-1:] if len(below) % 2 else level)

    def __len__(self) -> int:
        return len(self._levels[0])

    def prove(self, index: int) -> list[bytes]:
        """The proof for a leaf: the hashes of its siblings, from the bottom up."""
        proof = []
        for level in self._levels[:-1]:
            if index ^ 1 < len(level):
                proof.append(level[index ^ 1])
            index >>= 1
        return proof

    @property
    def size(self) -> int:
        return len(self._levels[0])

    @property
    def root(self) -> bytes:
        """Raises IndexError if the tree has no leaves."""
        return self._levels[-1][0]

    def append(self, leaf: bytes) -> None:
        self._levels[0].append(leaf_hash(leaf))
        for height, level in enumerate(self._levels):
            if len(level) == 1:
                return
            if height + 1 == len(self._levels):
                self._levels.append([])
            last = (len(level) - 1) // 2
            pair = level[2 * last :]
            self._levels[height + 1][last:] = [_node(*pair) if len(pair) == 2 else pair[0]]

    def prove_growth(self, old: int) -> list[bytes]:
        """Returns the consistency proof (RFC 6962) that this tree extends the tree of its first `old` leaves."""
        return self._growth(old, 0, self.size, True) if old else []

    def _growth(self, old: int, start: int, size: int, is_known: bool) -> list[bytes]:
        if old == size:
            return [] if is_known else [self._below(start, size)]
        half = 1 << (size - 1).bit_length() - 1
        if old <= half:
            return [*self._growth(old, start, half, is_known), self._below(start + half, size - half)]
        return [*self._growth(old - half, start + half, size - half, False), self._below(start, half)]

    def _below(self, start: int, size: int) -> bytes:
        """The root over some leaves that are a subtree."""
        height = (size - 1).bit_length()
        return self._levels[height][start >> height]


def check_growth(old: int, old_root: bytes, size: int, new_root: bytes, proof: Sequence[bytes]) -> None:
    """Raises Mismatch unless the proof shows that a tree of `size` leaves begins with the `old` ones of another."""
    if not 0 < old <= size:
        raise Mismatch("a log never gets shorter")
    if old == size:
        if proof or old_root != new_root:
            raise Mismatch("the log has other leaves than before")
        return
    is_power_of_two = old & (old - 1) == 0  # the old tree is then a subtree, whose root the proof leaves out
    hashes = [old_root, *proof] if is_power_of_two else list(proof)
    if not hashes:
        raise Mismatch("the proof is too short")
    if _roots_of_growth(old, size, hashes) != (old_root, new_root):
        raise Mismatch("the log has other leaves than before")


def _roots_of_growth(old: int, size: int, hashes: Sequence[bytes]) -> tuple[bytes, bytes]:
    """The roots of the old and the new tree, by RFC 9162, section 2.1.4.2. Raises Mismatch."""
    position, last = old - 1, size - 1
    while position % 2:
        position, last = position >> 1, last >> 1
    before = after = hashes[0]
    for sibling in hashes[1:]:
        if not last:
            raise Mismatch("the proof is too long")
        if position % 2 or position == last:
            before, after = _node(sibling, before), _node(sibling, after)
            while position % 2 == 0 and position:
                position, last = position >> 1, last >> 1
        else:
            after = _node(after, sibling)
        position, last = position >> 1, last >> 1
    if last:
        raise Mismatch("the log has other leaves than before")
    return before, after


def check(leaf: bytes, index: int, count: int, proof: Sequence[bytes], expected: bytes) -> None:
    """Raises Mismatch unless the proof shows that `leaf` is the one at `index` of `count` under the root `expected`."""
    node, last, position = leaf_hash(leaf), count - 1, index
    for sibling in proof:
        if not last:
            raise Mismatch("the proof is too long")
        if position % 2 or position == last:
            node = _node(sibling, node)
            while position % 2 == 0 and position:
                position, last = position >> 1, last >> 1
        else:
            node = _node(node, sibling)
        position, last = position >> 1, last >> 1
    if last or not 0 <= index < count or node != expected:
        raise Mismatch("the proof does not lead to the content root")


def _node(left: bytes, right: bytes) -> bytes:
    return hashlib.sha256(b"\1" + left + right).digest()
