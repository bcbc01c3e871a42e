"""Loads the ledger's key and signs legacy transactions with it (type 0, EIP-155)."""

from __future__ import annotations

from contextlib import suppress
from typing import cast

from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.errors import Misconfigured
from polyshare.registry.ledger.keys import ORDER, Signer, load_key
from polyshare.registry.ledger.kms import KmsSigner
from polyshare.registry.ports import SignedTransaction


def find_signer(key_file: str | None, kms_key: str | None) -> Signer | None:
    """The key in a file, or in AWS KMS by its id or ARN; None without either. Raises Misconfigured for both."""
    if key_file and kms_key:
        raise Misconfigured(f"two ledger keys are configured, {key_file} and {kms_key} in KMS: remove one")
    if kms_key:
        return KmsSigner(kms_key)
    return load_key(key_file) if key_file else None


def sign_transaction(
    signer: Signer, *, chain_id: int, nonce: int, gas: int, to: bytes | None, data: bytes
) -> SignedTransaction:
    """Sign a contract call, or without `to` a contract creation, at a gas price of zero."""
    fields: list[rlp.Encodable] = [nonce, 0, gas, to or b"", 0, data]
    digest = keccak256(rlp.encode([*fields, chain_id, 0, 0]))
    r, s = signer.sign(digest)
    s = min(s, ORDER - s)  # both are valid signatures; nodes accept only the lower (EIP-2)
    raw = rlp.encode([*fields, chain_id * 2 + 35 + _recovery_id(signer.address, digest, r, s), r, s])
    return SignedTransaction(keccak256(raw), raw, nonce, signer.address)


def nonce_of(raw: bytes) -> int:
    """The nonce of a signed transaction."""
    return rlp.number(cast(list[rlp.Item], rlp.decode(raw))[0])


def _recovery_id(address: bytes, digest: bytes, r: int, s: int) -> int:
    """0 or 1: which of the two public keys that fit a signature is the account's."""
    from eth_keys.datatypes import Signature
    from eth_keys.exceptions import BadSignature

    for parity in (0, 1):
        with suppress(BadSignature):
            key = Signature(vrs=(parity, r, s)).recover_public_key_from_msg_hash(digest)
            if key.to_canonical_address() == address:
                return parity
    raise Misconfigured(
        f"the signature does not match the account 0x{address.hex()}: configure the key of that account"
    )
