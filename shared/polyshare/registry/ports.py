"""The ports of operations. `bootstrap` builds their adapters; harness/fakes has fakes with the same behaviour."""

from __future__ import annotations

import enum
import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from polyshare.core.domain.manifest import LARGEST_DOCUMENT
from polyshare.core.domain.trust_root import AssetState, Log, TrustRoot, Validators

if TYPE_CHECKING:
    import sqlalchemy as sa

    from polyshare.core.api import LedgerProof
    from polyshare.core.domain.assets import Caller
    from polyshare.core.events import Event


class Bucket(enum.StrEnum):
    """The purpose of a bucket. Its name is a setting."""

    BLOBS = "blobs"
    JOURNAL = "journal"
    INBOX = "inbox"


@dataclass(frozen=True, slots=True)
class Head:
    """An object's metadata in the store."""

    size: int
    etag: str
    sha256: str | None  # in S3's form: base64, with -N for N parts; None if the store has none
    keeps_digests: bool = True  # whether this store notes the digests of what the registry stores


@dataclass(frozen=True, slots=True)
class StoredObject:
    key: str
    size: int
    etag: str
    modified: float  # Unix seconds


@dataclass(frozen=True, slots=True)
class Signed:
    """A presigned request. It must be sent with exactly these headers and can be repeated until it expires."""

    url: str
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Intake:
    """The outcome of `Store.take_uploads`."""

    is_complete: bool = True
    refused: frozenset[str] = frozenset()  # the keys for which wrong bytes were uploaded


class Store(Protocol):
    """Objects in buckets. Methods raise errors.Unavailable if the store does not answer."""

    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool:
        """Store bytes. With if_absent, an existing key is kept and returns False."""
        ...

    def get(self, bucket: Bucket, key: str, *, limit: int = LARGEST_DOCUMENT) -> bytes:
        """Read an object. Raises NotFound, or TooLarge above `limit` bytes."""
        ...

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        """Read `length` bytes from `start`, or fewer at the end of the object. Raises NotFound."""
        ...

    def head(self, bucket: Bucket, key: str) -> Head | None: ...

    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]:
        """List objects by prefix. Each folder's objects are together, sorted by the UTF-8 bytes of their keys."""
        ...

    def flush(self, bucket: Bucket) -> None:
        """Sync earlier writes to a bucket to disk, so that they survive a power failure. Cloud stores always do."""
        ...

    def delete(self, bucket: Bucket, keys: Iterable[str], *, older: bool = False) -> set[str]:
        """Delete all versions of objects, or only the older ones. Missing ones are ignored.

        Blobs under retention are only hidden, and their keys returned. In other buckets, retention raises Conflict.
        """
        ...

    def all_keys(self, bucket: Bucket, prefix: str) -> set[str]:
        """The keys with this prefix, including those of hidden objects, and of unfinished uploads to such keys."""
        ...

    def recoverable_until(self, bucket: Bucket, prefix: str) -> float:
        """The time until which the service's soft delete keeps deleted objects with this prefix; 0 if it keeps none."""
        ...

    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed: ...

    def sign_put(self, bucket: Bucket, key: str, *, sha256: bytes, size: int, seconds: int) -> Signed:
        """Sign a PUT through which only bytes with this SHA-256 can reach the key, perhaps only by `take_uploads`."""
        ...

    def take_uploads(self, bucket: Bucket, prefix: str, *, seconds: float) -> Intake:
        """Check the bytes that signed PUTs have sent for keys with this prefix, and move them to their final keys.

        A store that checks digests itself has nothing to do. The call stops after about `seconds`: repeat it until the
        result `is_complete`.
        """
        ...

    def expire_uploads(self, bucket: Bucket, *, before: float) -> None:
        """Delete what signed PUTs have sent before this time, if `take_uploads` has not taken it."""
        ...

    def start_multipart(self, bucket: Bucket, key: str, *, checked: bool = True) -> str:
        """Start an upload in parts. Unless it is `checked`, its parts have no digests."""
        ...

    def sign_part(
        self, bucket: Bucket, key: str, upload: str, part: int, *, sha256: bytes, size: int, seconds: int
    ) -> Signed:
        """As `sign_put`, for a part of a checked upload."""
        ...

    def put_part(self, bucket: Bucket, key: str, upload: str, part: int, data: bytes, *, checked: bool = True) -> None:
        """Store a part; `checked` as at the start. Raises NotFound if the upload was completed or aborted."""
        ...

    def list_parts(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        """Sizes of uploaded parts, by number. Raises NotFound if the upload was completed or aborted."""
        ...

    def complete_multipart(self, bucket: Bucket, key: str, upload: str, parts: Sequence[bytes | None]) -> None:
        """Combine the parts with these SHA-256 digests to an object. Raises Mismatch if a part is missing.

        Each digest is None in an upload that is not checked. Only a store that keeps digests compares them again.
        """
        ...

    def abort_multipart(self, bucket: Bucket, key: str, upload: str) -> None: ...


class Inbox(Protocol):
    """Bucket to which users upload datasets. Methods raise errors.Unavailable if it does not answer."""

    def list(self, prefix: str = "") -> Iterator[StoredObject]:
        """List objects by prefix, which ends at a folder. Each folder's objects are together."""
        ...

    def find(self, key: str) -> StoredObject | None:
        """One object, as `list` returns it."""
        ...

    def get(self, key: str, *, limit: int) -> bytes:
        """Read an object. Raises NotFound, or TooLarge above `limit` bytes."""
        ...

    def put(self, key: str, data: bytes) -> None: ...

    def delete(self, keys: Iterable[str]) -> None:
        """Delete objects. Missing ones are ignored."""
        ...

    def sign_get(self, key: str, *, seconds: int, if_match: str | None = None) -> Signed: ...


class Catalogue(Protocol):
    """Transactions on the registry's database. catalogue/database.py explains their isolation."""

    @property
    def dialect(self) -> str:
        """The name of the database system in SQLAlchemy."""
        ...

    def reading(self) -> AbstractContextManager[sa.Connection]:
        """A read-only transaction on a consistent snapshot."""
        ...

    def transaction(self, *, flushed: bool = True) -> AbstractContextManager[sa.Connection]:
        """A transaction that writes. Unless it is `flushed`, a power failure can undo it."""
        ...

    def close(self) -> None: ...


class Authenticator(Protocol):
    """Finds the caller of a request by its Authorization header. Without one, the caller is anonymous."""

    def caller(self, authorization: str | None, now: float, on_login: Callable[[Caller], None] = ...) -> Caller:
        """Verify a token, and call `on_login` if it is valid and not cached. Raises Unauthenticated."""
        ...


class Clock(Protocol):
    def now(self) -> float:
        """Unix seconds."""
        ...


class SystemClock:
    def now(self) -> float:
        return time.time()


class Random(Protocol):
    def bytes(self, count: int) -> bytes:
        """Cryptographically secure random bytes."""
        ...


class SystemRandom:
    def bytes(self, count: int) -> bytes:
        return os.urandom(count)


class Bus(Protocol):
    """Delivers events to their subscribers at least once, in any order."""

    def publish(self, sent: Sequence[Event]) -> list[bool]:
        """For each event, whether delivery to all subscribers ended. If not, it is sent again later."""
        ...


# --- ledger -------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Register:
    """A registration. `record` is packed by `verify.ledger.record`."""

    id: bytes  # 16 bytes
    kind: int
    record: bytes


@dataclass(frozen=True, slots=True)
class Result:
    """A job's result. Outcome 1 is completed, 2 failed; the other values have 32 bytes."""

    id: bytes
    outcome: int
    commitment: bytes
    metadata_root: bytes
    provenance: bytes


@dataclass(frozen=True, slots=True)
class RevocationEntry:
    """A revocation: the 32-byte digest of (reason, time)."""

    id: bytes
    digest: bytes


@dataclass(frozen=True, slots=True)
class AttestationEntry:
    """The 32-byte digest of somebody's statement about an asset (see `verify.checks.attestations`)."""

    id: bytes
    digest: bytes


Entry = Register | Result | RevocationEntry | AttestationEntry
Entries = Sequence[Register] | Sequence[Result] | Sequence[RevocationEntry] | Sequence[AttestationEntry]  # of one type


@dataclass(frozen=True, slots=True)
class SignedTransaction:
    hash: bytes
    raw: bytes = field(repr=False)
    nonce: int
    sender: bytes  # an address of 20 bytes


@dataclass(frozen=True, slots=True)
class Receipt:
    """The receipt of a final transaction."""

    succeeded: bool
    block: int
    time: float  # Unix seconds, of the block
    rejected: Mapping[bytes, str]  # asset id → reason, for entries that the registry rejected


class Ledger(Protocol):
    """The chain with the registry. Methods raise errors.Unavailable if the node does not answer."""

    def trust_root(self) -> TrustRoot: ...

    def writer(self) -> bytes:
        """The account that signs (20 bytes)."""
        ...

    def sign(self, entries: Entries, nonce: int) -> SignedTransaction:
        """Sign one transaction for entries of one type, without sending it."""
        ...

    def send(self, raw: bytes) -> None:
        """Send a signed transaction. Can be repeated. Raises TooLarge if the node refuses its size or its gas."""
        ...

    def receipt(self, transaction: bytes, *, wait: float = 0) -> Receipt | None:
        """The receipt of a final transaction, or None after `wait` seconds.

        Also None if the registry rejected the whole transaction because its sender was not a writer.
        """
        ...

    def next_nonce(self, sender: bytes | None = None) -> int:
        """The next nonce of an account (default: the writer) in the mined state."""
        ...

    def capacity(self) -> int:
        """Gas that one transaction may use: 60% of the block's limit."""
        ...

    def asset(self, address: bytes) -> AssetState: ...

    def revoked_in_lineage(self, address: bytes) -> list[bytes]:
        """Return the revoked contracts among a contract and its ancestors. Empty if the ledger lacks the contract."""
        ...

    def record_count(self) -> int:
        """The number of assets on the ledger."""
        ...

    def numbers(self, ids: Sequence[bytes]) -> list[int]:
        """The numbers of assets in order of registration, from 1; 0 for an id that isn't on the ledger."""
        ...

    def forward(self, request: object) -> object:
        """The node's response to a JSON-RPC request or batch, if it only reads. Raises Invalid."""
        ...

    def finality(self) -> Validators | Log | None:
        """Return the signers that vouch for new blocks: the chain's validators, or its log. None if there are none."""
        ...

    def prove(self, address: bytes, since: int = 0, logged: int = 0, move: bytes | None = None) -> LedgerProof:
        """Prove the state of an asset and its ancestors, or the state of the registry.

        The proof is for a verifier that knows the validators of block `since`, or that saw the log when it had `logged`
        entries. `move` is the address of an alias's move: the proof then also shows whether that move is the newest.
        Raises NotFound if the asset isn't on the ledger yet.
        """
        ...
