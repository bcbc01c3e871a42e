"""Signed checkpoints of a log, in the formats of public transparency logs and their witnesses (https://c2sp.org).

- signed-note: a text, an empty line, and lines with signatures
- tlog-checkpoint: the log's name, size and root
- tlog-cosignature: a witness's signature over a checkpoint and the time

No witness signs a log again that has lost entries. A new log then replaces it: its name ends in `/since-TIME`, and its
key stays.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from hashlib import sha256

from polyshare.errors import Invalid, Mismatch

LOG, WITNESS = 0x01, 0x04  # kinds of keys: Ed25519, and Ed25519 of a witness
_LONGEST = 16_384  # bytes of a note
_MOST_SIGNATURES = 32
_SIGNATURE = re.compile(r"— (\S{1,200}) ([A-Za-z0-9+/]{8,200}={0,2})")
_NUMBER = re.compile(r"0|[1-9][0-9]{0,15}")
_SINCE = re.compile(r"/since-([1-9][0-9]{0,9})$")


@dataclass(frozen=True, slots=True)
class VerifierKey:
    """The public key of a log or a witness, as text `name+id+key`. Raises Invalid."""

    text: str

    def __post_init__(self) -> None:
        name, digest, encoded = ("", "", "") if self.text.count("+") < 2 else self.text.split("+", 2)
        try:
            key = base64.b64decode(encoded, validate=True)
        except (binascii.Error, ValueError):
            key = b""
        is_known = len(key) == 33 and key[0] in (LOG, WITNESS)
        if not is_known or not re.fullmatch(r"[^\s+]{1,200}", name) or digest != key_id(name, key).hex():
            raise Invalid(f"{self.text[:200]!r} is not the verifier key of a log or a witness")

    @property
    def name(self) -> str:
        return self.text.split("+", 1)[0]

    @property
    def key(self) -> bytes:
        """The kind and the public key."""
        return base64.b64decode(self.text.split("+", 2)[2])

    @property
    def since(self) -> int:
        """When this log replaced an earlier one with the same key, in Unix seconds; 0 for the first log."""
        return _since(self.name)

    def log_since(self, since: int) -> VerifierKey:
        """The log with the same key that began at this time."""
        first = self.name.removesuffix(f"/since-{self.since}")
        return verifier_key(f"{first}/since-{since}" if since else first, self.key[1:])

    @property
    def dating(self) -> VerifierKey:
        """A log's key in the form of a witness's, with which it signs the time at which a checkpoint is current."""
        return verifier_key(self.name, self.key[1:], WITNESS)

    def has_signed(self, text: str, signature: bytes) -> bool:
        from cryptography.exceptions import InvalidSignature
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

        if self.key[0] == WITNESS:
            if len(signature) != 72:
                return False
            text = cosigned(text, int.from_bytes(signature[:8], "big"))
            signature = signature[8:]
        try:
            Ed25519PublicKey.from_public_bytes(self.key[1:]).verify(signature, text.encode())
        except (InvalidSignature, ValueError):
            return False
        return True


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """A log's name, its number of leaves, and the root of its Merkle tree."""

    origin: str
    size: int
    root: bytes

    @property
    def text(self) -> str:
        return f"{self.origin}\n{self.size}\n{base64.b64encode(self.root).decode()}\n"


@dataclass(frozen=True, slots=True)
class Note:
    """A signed text. Each of the `signatures` is a pair: the signer's name, and the key's id with the signature."""

    text: str
    signatures: tuple[tuple[str, bytes], ...]

    @classmethod
    def parse(cls, note: str) -> Note:
        """Raises Invalid."""
        text, separator, lines = note.rpartition("\n\n")
        found = [_SIGNATURE.fullmatch(line) for line in lines.removesuffix("\n").split("\n")]
        if len(note) > _LONGEST or not separator or len(found) > _MOST_SIGNATURES or not lines.endswith("\n"):
            raise Invalid("this is not a signed checkpoint")
        try:
            signatures = tuple((one[1], base64.b64decode(one[2], validate=True)) for one in found if one)
        except binascii.Error as error:
            raise Invalid("a signature of the checkpoint is not base64") from error
        if len(signatures) != len(found):
            raise Invalid("a signature line of the checkpoint is malformed")
        return cls(text + "\n", signatures)

    def __str__(self) -> str:
        lines = [signature_line(name, signature) for name, signature in self.signatures]
        return f"{self.text}\n{''.join(lines)}"

    @property
    def checkpoint(self) -> Checkpoint:
        """Raises Invalid."""
        lines = self.text.split("\n")
        if len(lines) < 4 or not lines[0] or not _NUMBER.fullmatch(lines[1]):
            raise Invalid("this is not the checkpoint of a log")
        try:
            root = base64.b64decode(lines[2], validate=True)
        except (binascii.Error, ValueError):
            root = b""
        if len(root) != 32 or base64.b64encode(root).decode() != lines[2]:
            raise Invalid("the checkpoint's root is malformed")
        return Checkpoint(lines[0], int(lines[1]), root)

    def signed_by(self, key: VerifierKey) -> bool:
        return self.signature_of(key) is not None

    def signature_of(self, key: VerifierKey) -> tuple[str, bytes] | None:
        """The first valid signature of a key."""
        wanted = key_id(key.name, key.key)
        for name, signature in self.signatures:
            if name == key.name and signature[:4] == wanted and key.has_signed(self.text, signature[4:]):
                return name, signature
        return None

    def signed_at(self, witness: VerifierKey) -> int | None:
        """The time in a witness's signature, in Unix seconds."""
        found = self.signature_of(witness)
        if found is None or witness.key[0] != WITNESS:
            return None
        return int.from_bytes(found[1][4:12], "big")


def check_checkpoint(note: str, log: VerifierKey, witnesses: Sequence[VerifierKey]) -> tuple[Checkpoint, list[str]]:
    """A log's checkpoint, and the names of the witnesses that signed it. Raises Invalid, Mismatch."""
    parsed = Note.parse(note)
    checkpoint = parsed.checkpoint
    if checkpoint.origin != log.name or not parsed.signed_by(log):
        raise Mismatch(f"the checkpoint is not signed by the log {log.name}")
    keys = {witness.key: witness for witness in witnesses}  # one witness under two names counts once
    return checkpoint, [witness.name for witness in keys.values() if parsed.signed_by(witness)]


def signing_log(note: str, known: VerifierKey) -> VerifierKey:
    """The log that a checkpoint claims to be of, among `known` and those with the same key. Raises Invalid."""
    return known.log_since(_since(Note.parse(note).checkpoint.origin))


def _since(name: str) -> int:
    found = _SINCE.search(name)
    return int(found[1]) if found else 0


def key_id(name: str, key: bytes) -> bytes:
    return sha256(name.encode() + b"\n" + key).digest()[:4]


def verifier_key(name: str, public: bytes, kind: int = LOG) -> VerifierKey:
    """The verifier key for a name and an Ed25519 public key of 32 bytes."""
    key = bytes([kind]) + public
    return VerifierKey(f"{name}+{key_id(name, key).hex()}+{base64.b64encode(key).decode()}")


def cosigned(text: str, time: int) -> str:
    """The text that a witness signs."""
    return f"cosignature/v1\ntime {time}\n{text}"


def signature_line(name: str, signature: bytes) -> str:
    return f"— {name} {base64.b64encode(signature).decode()}\n"


def sign_note(text: str, key: VerifierKey, signer: Callable[[bytes], bytes], *, time: int = 0) -> tuple[str, bytes]:
    """A signature of a note, by a log or, at a time, by a witness."""
    identity = key_id(key.name, key.key)
    if key.key[0] == WITNESS:
        return key.name, identity + time.to_bytes(8, "big") + signer(cosigned(text, time).encode())
    return key.name, identity + signer(text.encode())
