"""A ledger key in AWS KMS (ECC_SECG_P256K1, SIGN_VERIFY). Its secret never leaves KMS."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.ledger.keys import address_of

# The DER of a secp256k1 public key (SubjectPublicKeyInfo, RFC 5480) starts with this; its point follows.
_DER_PREFIX = bytes.fromhex("3056301006072a8648ce3d020106052b8104000a034200")
_SECONDS = 10


class KmsSigner:
    """A key by its id, alias or ARN. boto3 finds region, endpoint and credentials, such as the pod's role."""

    def __init__(self, key: str) -> None:
        import boto3
        from botocore.config import Config

        region = key.split(":")[3] if key.startswith("arn:") and key.count(":") >= 5 else None
        config = Config(
            connect_timeout=_SECONDS, read_timeout=_SECONDS, retries={"mode": "standard", "max_attempts": 3}
        )
        self._key = key
        with _explain_failures(key):
            self._client = boto3.Session().client("kms", region_name=region, config=config)
            found = self._client.get_public_key(KeyId=key)
        public = found["PublicKey"]
        if found["KeyUsage"] != "SIGN_VERIFY" or not public.startswith(_DER_PREFIX):
            raise Misconfigured(
                f"the KMS key {key} is {found.get('KeySpec')} for {found['KeyUsage']}: the ledger needs a key of "
                "spec ECC_SECG_P256K1 for SIGN_VERIFY"
            )
        self.address = address_of(public[len(_DER_PREFIX) :])

    def __repr__(self) -> str:
        return f"KmsSigner({self._key}, 0x{self.address.hex()})"

    def sign(self, digest: bytes) -> tuple[int, int]:
        from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

        with _explain_failures(self._key):
            answer = self._client.sign(
                KeyId=self._key, Message=digest, MessageType="DIGEST", SigningAlgorithm="ECDSA_SHA_256"
            )
        return decode_dss_signature(answer["Signature"])


@contextmanager
def _explain_failures(key: str) -> Iterator[None]:
    """Translate boto3's failures, with what the operator can do."""
    from botocore.exceptions import BotoCoreError, ClientError, ConnectionError, HTTPClientError

    try:
        yield
    except (ConnectionError, HTTPClientError) as error:
        raise Unavailable(f"KMS does not answer for the ledger key {key}: {error}") from error
    except ClientError as error:
        code = error.response["Error"]["Code"]
        if code in ("ThrottlingException", "KMSInternalException", "DependencyTimeoutException"):
            raise Unavailable(f"KMS can't use the ledger key {key} now: {code}") from error
        raise Misconfigured(
            f"KMS refuses the ledger key {key}: {error}. Check that it exists and is enabled in that region, and "
            "that this process's role allows kms:GetPublicKey and kms:Sign"
        ) from error
    except BotoCoreError as error:  # no region, no credentials
        raise Misconfigured(f"the ledger key {key} in KMS can't be reached: {error}") from error
