"""Block headers, and the seals with which the validators of a QBFT network sign them.

A QBFT header's extra data is RLP[vanity, validators, vote, round, seals]. A validator signs the hash of the header with
`seals` empty; the block's hash also has round 0. GoQuorum and Besu use the same encoding.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.errors import Invalid

_HALF_ORDER = 0x7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF5D576E7357A4501DDFE92F46681B20A0  # of secp256k1
_EXTRA = 12
_FIELDS = (
    *("parentHash", "sha3Uncles", "miner", "stateRoot", "transactionsRoot", "receiptsRoot", "logsBloom"),
    *("difficulty", "number", "gasLimit", "gasUsed", "timestamp", "extraData", "mixHash", "nonce"),
    *("baseFeePerGas", "withdrawalsRoot", "blobGasUsed", "excessBlobGas", "parentBeaconBlockRoot", "requestsHash"),
)
_NUMBERS = {"difficulty", "number", "gasLimit", "gasUsed", "timestamp", "baseFeePerGas", "blobGasUsed", "excessBlobGas"}


@dataclass(frozen=True)
class Header:
    """A block header. Raises Invalid if it is malformed."""

    encoded: bytes

    def __post_init__(self) -> None:
        if not isinstance(self._items, list) or not _FIELDS.index("nonce") < len(self._items) <= len(_FIELDS):
            raise Invalid("the block header has the wrong number of fields")
        _ = self.parent, self.state_root, self.number, self.time, rlp.octets(self._items[_EXTRA])

    @classmethod
    def of_node(cls, block: Mapping[str, Any]) -> Header:
        """From a node's answer to eth_getBlockByNumber."""
        items: list[rlp.Item] = []
        for name in _FIELDS:
            if (text := block.get(name)) is None:
                break
            number = int(text, 16) if name in _NUMBERS else 0
            items.append(
                number.to_bytes((number.bit_length() + 7) // 8, "big") if name in _NUMBERS else bytes.fromhex(text[2:])
            )
        return cls(rlp.encode(items))

    @cached_property
    def _items(self) -> list[rlp.Item]:
        items = rlp.decode(self.encoded)
        return items if isinstance(items, list) else []

    @property
    def parent(self) -> bytes:
        return rlp.octets(self._items[0], 32)

    @property
    def state_root(self) -> bytes:
        return rlp.octets(self._items[3], 32)

    @property
    def number(self) -> int:
        return rlp.number(self._items[8])

    @property
    def time(self) -> int:
        """Unix seconds."""
        return rlp.number(self._items[11])

    def is_before(self, number: int, time: int) -> bool:
        """Whether this block is older than the one with this number and time.

        Both must agree: a corrected clock sets the times back, and a restore from a backup the numbers.
        """
        return self.number < number and self.time < time

    @cached_property
    def _qbft(self) -> list[rlp.Item]:
        extra = rlp.decode(rlp.octets(self._items[_EXTRA]))
        if not isinstance(extra, list) or len(extra) != 5:
            raise Invalid("the block header has no validators")
        return extra

    @property
    def is_sealed(self) -> bool:
        """Whether validators sealed the header, as on a QBFT network."""
        try:
            return bool(self._qbft[4])
        except Invalid:
            return False

    @property
    def validators(self) -> tuple[bytes, ...]:
        """The addresses in the header. Empty on networks of Besu that keep them in a contract. Raises Invalid."""
        addresses = self._qbft[1]
        if not isinstance(addresses, list):
            raise Invalid("the block header's validators are not a list")
        return tuple(rlp.octets(address, 20) for address in addresses)

    @property
    def seals(self) -> tuple[bytes, ...]:
        """Signatures of 65 bytes: r, s and the recovery number. Raises Invalid."""
        seals = self._qbft[4]
        if not isinstance(seals, list):
            raise Invalid("the block header's seals are not a list")
        return tuple(rlp.octets(seal, 65) for seal in seals)

    @property
    def signed_hash(self) -> bytes:
        """The hash that the validators sign."""
        return self._hash(self._qbft[3])

    @property
    def hash(self) -> bytes:
        """The block's hash, which the next header has as its parent."""
        return self._hash(b"") if self.is_sealed else keccak256(self.encoded)

    def _hash(self, round_: rlp.Item) -> bytes:
        items = list(self._items)
        items[_EXTRA] = rlp.encode([*self._qbft[:3], round_, []])
        return keccak256(rlp.encode(items))

    def signers(self, keys: Sequence[bytes]) -> set[bytes]:
        """The addresses that sealed the header. `keys` are the seals' public keys (64 bytes), in the same order.

        The keys save a verifier from recovering them, which only slow or rare packages can. Raises Invalid.
        """
        from cryptography.exceptions import InvalidSignature
        from cryptography.hazmat.primitives.asymmetric import ec, utils
        from cryptography.hazmat.primitives.hashes import SHA256

        if len(keys) != len(self.seals):
            raise Invalid(f"the header has {len(self.seals)} seals, but the proof {len(keys)} keys for them")
        algorithm, digest = ec.ECDSA(utils.Prehashed(SHA256())), self.signed_hash
        found = set()
        for seal, key in zip(self.seals, keys, strict=True):
            r, s = int.from_bytes(seal[:32], "big"), int.from_bytes(seal[32:64], "big")
            if s > _HALF_ORDER:
                raise Invalid("a seal is not in its canonical form")
            try:
                public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256K1(), b"\x04" + key)
                public.verify(utils.encode_dss_signature(r, s), digest, algorithm)
            except (InvalidSignature, ValueError) as error:
                raise Invalid("a seal is not a signature of the header") from error
            found.add(keccak256(key)[12:])
        return found


def quorum(validators: int) -> int:
    """Seals that make a block final: two thirds, rounded up."""
    return -(-2 * validators // 3)


def faulty(validators: int) -> int:
    """The most validators that can be dishonest without harm."""
    return (validators - 1) // 3


def confirms(signers: Sequence[Collection[bytes]], known: Collection[bytes]) -> bool:
    """Whether consecutive headers prove their list of validators to somebody who trusts the earlier, `known` ones.

    `signers` has the addresses that sealed each header. A list is only one proposer's claim, because GoQuorum's
    validators don't compare it. So more headers must have the list than there can be dishonest validators. A seal
    vouches for all earlier headers too. So a quorum of the known validators must have sealed the last of these headers
    or later ones, taken together. One header alone often has only the seals of the new validators' quorum.
    """
    return len({one for each in signers[faulty(len(known)) :] for one in each} & set(known)) >= quorum(len(known))


def seal_keys(header: Header) -> list[bytes]:
    """The public keys of the header's seals, recovered from them. For the side that makes a proof."""
    from eth_keys.datatypes import Signature

    return [
        Signature(seal[:64] + bytes([seal[64] % 27])).recover_public_key_from_msg_hash(header.signed_hash).to_bytes()
        for seal in header.seals
    ]
