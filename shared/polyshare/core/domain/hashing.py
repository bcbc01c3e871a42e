"""Digests of files: plain SHA-256, as `sha256sum` prints it.

A file also has parts of `part_size(size)` bytes, whose digests let the store check each part of an upload, and a client
each part of a download. Users never see the parts.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence

import msgspec

from polyshare.core.domain.tree import root
from polyshare.errors import Invalid, Mismatch

SMALLEST_PART = 16 * 1024 * 1024
MOST_PARTS = 10_000  # S3's limit
LARGEST_FILE = 5 * 1024**4  # S3's limit, in bytes
_FORM = re.compile(r"sha256:([0-9a-f]{64})")


def part_size(size: int) -> int:
    """Bytes of each part (but the last) of a file of `size` bytes: 16 MiB, doubled until there are at most 10,000."""
    part = SMALLEST_PART
    while size > part * MOST_PARTS:
        part *= 2
    return part


def part_count(size: int) -> int:
    """The number of parts of a file of `size` bytes. An empty file has one."""
    return max(1, -(-size // part_size(size)))


def part_range(size: int, part: int) -> tuple[int, int]:
    """First byte and length of part `part` (counted from 1) of a file of `size` bytes."""
    step = part_size(size)
    start = (part - 1) * step
    return start, min(step, size - start)


class Digest(msgspec.Struct, frozen=True, order=True, gc=False):
    """The SHA-256 of a file, and the Merkle root over the digests of its parts if it has several."""

    size: int
    sha256: bytes
    parts_root: bytes = b""

    def __post_init__(self) -> None:
        if not 0 <= self.size <= LARGEST_FILE:
            raise Invalid(f"a file of {self.size} bytes is too large: the limit is {LARGEST_FILE}")
        if len(self.sha256) != 32:
            raise Invalid(f"a SHA-256 digest has 32 bytes, not {len(self.sha256)}")
        if len(self.parts_root) != (32 if self.size > SMALLEST_PART else 0):
            raise Invalid(
                f"a file of {self.size} bytes has {self.parts} parts: their digests are missing or superfluous"
            )

    @property
    def parts(self) -> int:
        """The number of parts."""
        return part_count(self.size)

    @classmethod
    def parse(cls, text: str, size: int, parts_root: str = "") -> Digest:
        """Read `sha256:<hex>` of a file of `size` bytes, and its parts' root in hexadecimal; raises Invalid."""
        form = _FORM.fullmatch(text)
        if form is None:
            raise Invalid(f"invalid digest {text[:100]!r}: write sha256:<64 hex digits>")
        try:
            return cls(size, bytes.fromhex(form[1]), bytes.fromhex(parts_root))
        except ValueError as error:
            raise Invalid(f"invalid digest of parts {parts_root[:100]!r}: write 64 hex digits") from error

    def __str__(self) -> str:
        return f"sha256:{self.sha256.hex()}"

    def check_parts(self, parts: Sequence[bytes]) -> None:
        """Raises Mismatch unless these are the digests of the file's parts."""
        if not self._has_parts(parts):
            raise Mismatch(f"the {len(parts)} part digests are not those of {self}")

    def _has_parts(self, parts: Sequence[bytes]) -> bool:
        if len(parts) != self.parts:
            return False
        if self.parts == 1:
            return parts[0] == self.sha256
        return root(parts) == self.parts_root


class Hashed(msgspec.Struct, frozen=True, gc=False):
    """A file's digest and the digests of its parts, in order."""

    digest: Digest
    parts: tuple[bytes, ...]

    @classmethod
    def of(cls, size: int, sha256: bytes, parts: Sequence[bytes]) -> Hashed:
        """Builds the digest from a file's size, SHA-256 and part digests.

        Raises Invalid for a wrong number of parts.
        """
        if len(parts) != part_count(size):
            raise Invalid(f"a file of {size} bytes has {part_count(size)} part digests, not {len(parts)}")
        return cls(Digest(size, sha256, root(parts) if len(parts) > 1 else b""), tuple(parts))


def hash_bytes(data: bytes) -> Hashed:
    """Hash bytes in memory."""
    ranges = (part_range(len(data), part + 1) for part in range(part_count(len(data))))
    parts = [hashlib.sha256(data[start : start + length]).digest() for start, length in ranges]
    return Hashed.of(len(data), hashlib.sha256(data).digest(), parts)


def digest_bytes(data: bytes) -> Digest:
    return hash_bytes(data).digest
