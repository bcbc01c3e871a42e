"""Signing keys for the ledger, from a file or a KMS."""

from __future__ import annotations

import os
import secrets
import sys
from pathlib import Path
from typing import Protocol

from polyshare.core.disk.private_files import is_shared, sync, write_private
from polyshare.core.domain.metadata import keccak256
from polyshare.errors import Misconfigured

ORDER = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141  # of secp256k1


class Signer(Protocol):
    """An account's secp256k1 key, in this process or elsewhere."""

    @property
    def address(self) -> bytes: ...

    def sign(self, digest: bytes) -> tuple[int, int]:
        """r and s of an ECDSA signature of 32 bytes."""
        ...


class Key:
    """A secp256k1 key in memory, from its secret of 32 bytes."""

    __slots__ = ("_key", "address")

    def __init__(self, secret: bytes) -> None:
        from cryptography.hazmat.primitives.asymmetric import ec
        from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

        self._key = ec.derive_private_key(int.from_bytes(secret, "big"), ec.SECP256K1())
        public = self._key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        self.address = address_of(public)

    def __repr__(self) -> str:
        return f"Key(0x{self.address.hex()})"

    def sign(self, digest: bytes) -> tuple[int, int]:
        from cryptography.hazmat.primitives.asymmetric import ec, utils
        from cryptography.hazmat.primitives.hashes import SHA256

        signature = self._key.sign(digest, ec.ECDSA(utils.Prehashed(SHA256())))
        return utils.decode_dss_signature(signature)


def address_of(public_key: bytes) -> bytes:
    """The account of a public key, given as an uncompressed point (65 bytes)."""
    return keccak256(public_key[1:])[12:]


def load_key(path: str | Path) -> Key:
    """Read a key file of 64 hexadecimal digits. Raises Misconfigured, also if other users can read this user's file.

    A file of another owner may be readable by all, because it is taken to be a secret that is mounted into a container.
    """
    path = Path(path)
    try:
        with path.open("rb") as file:
            status = os.fstat(file.fileno())
            text = file.read(1024).strip()
    except OSError as error:
        raise Misconfigured(f"the ledger key {path} can't be read: {error.strerror}") from error
    if sys.platform != "win32" and is_shared(status) and status.st_uid == os.geteuid():
        raise Misconfigured(f"other users can read the ledger key {path}: run chmod 600 {path}")
    try:
        secret = bytes.fromhex(text.decode("ascii").removeprefix("0x"))
        if len(secret) != 32 or not 0 < int.from_bytes(secret, "big") < ORDER:
            raise ValueError
    except ValueError:
        raise Misconfigured(f"{path} is not a ledger key: expected 64 hexadecimal digits") from None
    return Key(secret)


def make_key(path: str | Path) -> Key:
    """Read a key file; if it doesn't exist, create it with a new key."""
    path = Path(path)
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        secret = (secrets.randbelow(ORDER - 1) + 1).to_bytes(32, "big")
        write_private(draft, secret.hex() + "\n")
        try:
            os.link(draft, path)  # fails if another process created it first: that key counts
        except FileExistsError:
            pass
        finally:
            draft.unlink()
        sync(path.parent)
    return load_key(path)
