"""RLP, Ethereum's encoding of transactions, headers and trie nodes: nested lists of byte strings.

The decoder accepts only the canonical form. The package rlp takes a second to import, so only tests use it, to compare.
"""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.errors import Invalid

Item = bytes | list["Item"]
Encodable = bytes | int | Sequence["Encodable"]
_DEEPEST = 8  # nested lists


def encode(item: Encodable) -> bytes:
    if isinstance(item, int):
        item = item.to_bytes((item.bit_length() + 7) // 8, "big")
    if not isinstance(item, bytes):
        return _with_length(0xC0, b"".join(map(encode, item)))
    return item if len(item) == 1 and item[0] < 0x80 else _with_length(0x80, item)


def decode(data: bytes) -> Item:
    """Decodes one item. Raises Invalid for any bytes that `encode` would not return."""
    item, end = _decode(data, 0, len(data), _DEEPEST)
    if end != len(data):
        raise Invalid("RLP: bytes after the end")
    return item


def number(item: Item) -> int:
    """The number in a string without leading zeros, of at most 32 bytes. Raises Invalid."""
    if isinstance(item, list) or item[:1] == b"\0" or len(item) > 32:
        raise Invalid("RLP: not a number")
    return int.from_bytes(item, "big")


def octets(item: Item, length: int | None = None) -> bytes:
    """A byte string of this length. Raises Invalid."""
    if isinstance(item, list) or len(item) != (len(item) if length is None else length):
        raise Invalid(f"RLP: not a string of {length} bytes")
    return item


def _with_length(kind: int, content: bytes) -> bytes:
    if len(content) < 56:
        return bytes([kind + len(content)]) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8, "big")
    return bytes([kind + 55 + len(length)]) + length + content


def _decode(data: bytes, start: int, end: int, depth: int) -> tuple[Item, int]:
    """The item at `start`, and the position after it, which is at most `end`."""
    if start >= end:
        raise Invalid("RLP: too short")
    first = data[start]
    if first < 0x80:
        return data[start : start + 1], start + 1
    is_list, length, start = first >= 0xC0, first & 0x3F, start + 1
    if length > 55:
        size = length - 55
        if start + size > end or data[start] == 0:
            raise Invalid("RLP: bad length")
        length, start = int.from_bytes(data[start : start + size], "big"), start + size
        if length < 56:
            raise Invalid("RLP: long form of a short length")
    stop = start + length
    if stop > end:
        raise Invalid("RLP: too short")
    if not is_list:
        if length == 1 and data[start] < 0x80:
            raise Invalid("RLP: long form of a single byte")
        return data[start:stop], stop
    if not depth:
        raise Invalid("RLP: nested too deeply")
    items = []
    while start < stop:
        item, start = _decode(data, start, stop, depth - 1)
        items.append(item)
    return items, stop
