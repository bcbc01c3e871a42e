"""Checks the signature with which a user signs a registration.

An operator who registers something else in the user's name can't forge this signature.

A signature is a field of an asset's metadata: an SSH signature (OpenSSH's PROTOCOL.sshsig) by an Ed25519 key in the
namespace `polyshare`, over the RFC 8785 form of kind, organisation, name, metadata and content root. For a training,
that root is of its environment, inputs, parameters and code. If a training has literal arguments, its metadata have the
field `signed_arguments`, with the SHA-256 of their RFC 8785 form. So verifiers that don't know arguments accept it too.
Likewise, `signed_seed` has a seed that the registrant chose.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import rfc8785

from polyshare.core.domain import delivery
from polyshare.errors import Invalid, Mismatch

FIELD = "signature"
ARGUMENTS_FIELD = "signed_arguments"
SEED_FIELD = "signed_seed"
NAMESPACE = "polyshare"
_KEY_TYPE = b"ssh-ed25519"
_FIELD = 2**255 - 19  # of Ed25519's coordinates
_OF_ORDER_8 = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7
_SMALL_ORDER = {0, 1, _FIELD - 1, _OF_ORDER_8, _FIELD - _OF_ORDER_8}  # keys of small order fit signatures of anything
# Fields that the registry adds, for all kinds and for some.
_FROM_SERVER = {"kind", "organisation", "registrant", "name", "version", "files", "bytes", FIELD}
_MORE_FROM_SERVER = {"model": {"environment"}, "imported_model": {"trained_by_platform", *delivery.FIELDS}}
_TRAINING = ("environment", "inputs", "parameters", "program", "source")  # fields of a job's request


def statement(kind: str, organisation: str, name: str | None, metadata: Mapping[str, Any], root: bytes) -> bytes:
    """Returns the bytes that a registrant signs. Fields of `metadata` that the registry adds are left out."""
    added = _FROM_SERVER | _MORE_FROM_SERVER.get(kind, set())
    chosen = {field: value for field, value in metadata.items() if field not in added}
    named = {"kind": kind, "organisation": organisation, "name": name}
    return rfc8785.dumps({**named, "metadata": chosen, "content": root.hex()})


def training_root(request: Mapping[str, Any]) -> bytes:
    """Returns the hash of the signed fields of a training's request.

    The limits are left out: the registry may set them.
    """
    return hashlib.sha256(rfc8785.dumps({field: request.get(field) for field in _TRAINING})).digest()


def arguments_digest(arguments: Sequence[str] | None) -> str | None:
    """The value of ARGUMENTS_FIELD for a training's literal arguments; None if it has none."""
    return hashlib.sha256(rfc8785.dumps(arguments)).hexdigest() if arguments else None


def signing_key(signature: str, signed: bytes) -> bytes:
    """The Ed25519 public key (32 bytes) of a signature. Raises Invalid, or Mismatch if it signed something else."""
    # Late, because only signed assets need this library, which loads slowly.
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        data = base64.b64decode(signature, validate=True)
        if data[:10] != b"SSHSIG\0\0\0\1":
            raise ValueError("header")
        public, namespace, reserved, algorithm, blob = _strings(data[10:], 5)
        (key_type, key), (signature_type, value) = _strings(public, 2), _strings(blob, 2)
        if {key_type, signature_type} != {_KEY_TYPE} or namespace != NAMESPACE.encode() or len(key) != 32:
            raise ValueError("type")
        if int.from_bytes(key, "little") % 2**255 % _FIELD in _SMALL_ORDER:
            raise ValueError("key")
        digest = {b"sha256": hashlib.sha256, b"sha512": hashlib.sha512}[algorithm](signed).digest()
    except (ValueError, KeyError, binascii.Error) as error:
        raise Invalid("the registrant's signature is not an SSH signature by an Ed25519 key for polyshare") from error
    message = b"SSHSIG" + b"".join(
        len(one).to_bytes(4, "big") + one for one in (namespace, reserved, algorithm, digest)
    )
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(value, message)
    except (InvalidSignature, ValueError) as error:
        raise Mismatch("the registrant signed something else") from error
    return key


def parse_key(line: str) -> bytes:
    """The public key (32 bytes) in a line such as `ssh-ed25519 AAAA… comment`. Raises Invalid."""
    try:
        name, encoded, *_ = line.split()
        key_type, key = _strings(base64.b64decode(encoded, validate=True), 2)
        if name.encode() != _KEY_TYPE or key_type != _KEY_TYPE or len(key) != 32:
            raise ValueError("type")
    except (ValueError, binascii.Error) as error:
        raise Invalid(f"{line[:60]!r} is not the public part of an Ed25519 SSH key") from error
    return key


def describe_signer(key: bytes, signers: Mapping[str, str]) -> tuple[bool, str]:
    """Whether a trust root with these `signers` accepts a key, and who signed with it."""
    name = next((name for name, line in signers.items() if parse_key(line) == key), None)
    if name is None and signers:
        return False, f"by the SSH key {fingerprint(key)}, which you don't know"
    who = f"{name}, with" if name else "the holder of"
    return True, f"by {who} the SSH key {fingerprint(key)}"


def fingerprint(key: bytes) -> str:
    """As `ssh-keygen -l` prints it."""
    blob = b"".join(len(one).to_bytes(4, "big") + one for one in (_KEY_TYPE, key))
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def _strings(data: bytes, count: int) -> list[bytes]:
    """SSH's strings: a length of four bytes, then the content. Raises ValueError unless there are `count`."""

    def read() -> Iterator[bytes]:
        at = 0
        while at < len(data):
            end = at + 4 + int.from_bytes(data[at : at + 4], "big")
            if end > len(data) or at + 4 > len(data):
                raise ValueError("length")
            yield data[at + 4 : end]
            at = end

    found = list(read())
    if len(found) != count:
        raise ValueError("count")
    return found
