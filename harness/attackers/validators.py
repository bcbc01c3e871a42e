"""A laboratory of QBFT validators, honest and not, that seal any header."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from hashlib import sha256

from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness.fakes.ledger_state import header_of
from polyshare.core.api import SealedHeader
from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.registry.ledger.keys import ORDER
from polyshare.verify.ledger.headers import Header


class Sealer:
    """A validator with a key that follows from its name."""

    def __init__(self, name: str) -> None:
        self._key = ec.derive_private_key(int.from_bytes(sha256(name.encode()).digest(), "big"), ec.SECP256K1())

    @cached_property
    def public(self) -> bytes:
        return self._key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)[1:]

    @property
    def address(self) -> bytes:
        return keccak256(self.public)[12:]

    def seal(self, digest: bytes, *, high: bool = False) -> bytes:
        r, s = utils.decode_dss_signature(self._key.sign(digest, ec.ECDSA(utils.Prehashed(SHA256()))))
        s = max(s, ORDER - s) if high else min(s, ORDER - s)
        return r.to_bytes(32, "big") + s.to_bytes(32, "big") + b"\0"


HONEST = [Sealer(f"validator {number}") for number in range(4)]
EVIL = [Sealer(f"attacker {number}") for number in range(4)]


def sealed(
    root: bytes,
    by: Sequence[Sealer],
    listed: Sequence[Sealer] = HONEST,
    *,
    block: int = 100,
    time: int = 1_800_000_000,
    parent: bytes = bytes(32),
    high: bool = False,
) -> SealedHeader:
    """A header with this state root and list of validators, sealed by these."""
    addresses: list[rlp.Item] = [one.address for one in listed]

    def header(seals: list[rlp.Item]) -> Header:
        return Header(header_of(root, block, time, rlp.encode([bytes(32), addresses, [], b"", seals]), parent))

    digest = header([bytes(65)]).signed_hash
    return SealedHeader(header([one.seal(digest, high=high) for one in by]).encoded, [one.public for one in by])


def change(listed: Sequence[Sealer], by: Sequence[Sealer], *, count: int = 2, block: int = 50) -> list[SealedHeader]:
    """Consecutive headers that list these validators."""
    headers: list[SealedHeader] = []
    parent = bytes(32)
    for number in range(count):
        headers.append(sealed(bytes(32), by, listed, block=block + number, parent=parent))
        parent = Header(headers[-1].header).hash
    return headers
