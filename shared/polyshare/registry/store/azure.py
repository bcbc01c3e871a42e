"""Azure Blob Storage. The parts of an upload are uncommitted blocks of the final blob."""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from typing import IO, Any

import requests
from azure.core import MatchConditions
from azure.core.credentials import AzureNamedKeyCredential, TokenCredential
from azure.core.exceptions import (
    ClientAuthenticationError,
    HttpResponseError,
    IncompleteReadError,
    ServiceRequestError,
    ServiceResponseError,
)
from azure.storage.blob import (
    BlobBlock,
    BlobClient,
    BlobLeaseClient,
    BlobProperties,
    BlobServiceClient,
    ExponentialRetry,
    UserDelegationKey,
    generate_blob_sas,
)

from polyshare.core.domain.store_url import StoreUrl
from polyshare.errors import Misconfigured, NotFound, PolyshareError
from polyshare.registry.ports import Bucket, Signed, StoredObject
from polyshare.registry.store.cloud import (
    CONNECT_SECONDS,
    CONNECTIONS,
    READ_SECONDS,
    UPLOAD_ID,
    CloudStore,
    Current,
    ObjectVersion,
)

_API_VERSION = "2026-02-06"  # the first that can start a listing at a name
_DAY = 86_400
_LONGEST_URL = 5 * _DAY  # a delegation key lasts up to seven days
_CLOCK_SKEW = timedelta(minutes=15)
_CHECK_ADDRESS = ": check this address, and see docs/stores.md for the accounts that work"
_EXISTS = ("BlobAlreadyExists", "ConditionNotMet")
_RETAINED = ("BlobImmutableDueToPolicy", "BlobImmutableDueToLegalHold")


class AzureStore(CloudStore):
    """Three containers of one storage account."""

    def __init__(self, url: StoreUrl, buckets: Mapping[Bucket, str], credential: str | TokenCredential | None) -> None:
        """`credential` is the account's key, or an identity. With None, the SDK finds this process's identity."""
        super().__init__(url.endpoint, buckets)
        self._account = url.account
        self._account_key = credential if isinstance(credential, str) else None
        self._delegation: tuple[UserDelegationKey, datetime] | None = None  # with its expiry
        self._delegation_lock = threading.Lock()
        session = requests.Session()
        session.mount(url.endpoint, requests.adapters.HTTPAdapter(pool_maxsize=CONNECTIONS))
        self._service = BlobServiceClient(
            url.endpoint,
            _credential_for(url, credential),
            api_version=_API_VERSION,
            session=session,
            connection_timeout=CONNECT_SECONDS,
            read_timeout=READ_SECONDS,
            retry_policy=ExponentialRetry(initial_backoff=0, increment_base=2, random_jitter_range=1),
        )

    def create_buckets(self) -> None:
        for name in self._buckets.values():
            with self._translating("ContainerAlreadyExists"):
                if not self._service.get_container_client(name).exists():
                    self._service.create_container(name)

    def check_soft_delete(self, deleted_blob: str) -> None:
        """Raise Misconfigured if a deleted blob is still recoverable.

        The registry's role can't read the policy itself.
        """
        if self.recoverable_until(Bucket.BLOBS, deleted_blob):
            raise Misconfigured(
                "soft delete keeps erased files. Turn it off: az storage account blob-service-properties update"
                f" --account-name {self._account} --enable-delete-retention false"
            )

    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool:
        with self._translating(*(_EXISTS if if_absent else ())):
            self._blob(bucket, key).upload_blob(data, overwrite=not if_absent)
            return True
        return False

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        with self._translating("InvalidRange"):
            try:
                return self._blob(bucket, key).download_blob(start, length, decompress=False).readall()
            except HttpResponseError as error:
                if _code(error) == "BlobNotFound":
                    raise NotFound(f"there is no object {key} in the {bucket} bucket") from None
                raise
        return b""

    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]:
        include = ["metadata"] if bucket is Bucket.INBOX else None
        for blob in self._listing(bucket, prefix, include=include, start_from=max(after, prefix) if after else None):
            if blob.name != after and not _is_folder(blob):
                yield StoredObject(blob.name, blob.size, blob.etag.strip('"'), blob.last_modified.timestamp())

    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        return Signed(self._signed_url(bucket, key, "r", seconds), {"if-match": f'"{if_match}"'} if if_match else {})

    def sign_unchecked(self, bucket: Bucket, key: str, *, size: int, seconds: int) -> Signed:
        return Signed(self._signed_url(bucket, key, "w", seconds), {"x-ms-blob-type": "BlockBlob"})

    def _signed_url(self, bucket: Bucket, key: str, permission: str, seconds: int) -> str:
        expiry = datetime.now(UTC) + timedelta(seconds=min(seconds, _LONGEST_URL))
        signature = generate_blob_sas(
            self._account,
            self._buckets[bucket],
            key,
            account_key=self._account_key,
            user_delegation_key=None if self._account_key else self._delegation_key(expiry),
            permission=permission,
            expiry=expiry,
        )
        return f"{self._blob(bucket, key).url}?{signature}"

    def _delegation_key(self, needed_until: datetime) -> UserDelegationKey:
        with self._delegation_lock, self._translating():
            if self._delegation is None or self._delegation[1] < needed_until:
                expiry = needed_until + timedelta(hours=1)
                key = self._service.get_user_delegation_key(datetime.now(UTC) - _CLOCK_SKEW, expiry)
                self._delegation = key, expiry
        return self._delegation[0]

    def _current(self, bucket: Bucket, key: str) -> Current | None:
        with self._translating("BlobNotFound"):
            blob = self._blob(bucket, key).get_blob_properties()
            return Current(blob.size, blob.etag.strip('"'), blob.metadata.get(UPLOAD_ID, ""))
        return None

    def _copies(self, bucket: Bucket, prefix: str) -> Iterator[ObjectVersion]:
        for blob in self._listing(bucket, prefix, include=["versions", "uncommittedblobs"]):
            yield ObjectVersion(
                blob.name, blob.version_id, is_current=not blob.version_id or bool(blob.is_current_version)
            )

    def _remove(self, bucket: Bucket, copy: ObjectVersion, *, keep_current: bool) -> bool:
        blob = self._blob(bucket, copy.key)
        if copy.is_current and keep_current:
            return self._delete(blob, delete_snapshots="only")
        if copy.is_current and not self._delete(blob, delete_snapshots="include"):
            return False
        return copy.version is None or self._delete(blob, version_id=copy.version)  # a deleted blob stays as a version

    def _delete(self, blob: BlobClient, **which: Any) -> bool:
        with self._translating(*_RETAINED):
            try:
                blob.delete_blob(**which)
            except HttpResponseError as error:
                if _code(error) == "LeaseIdMissing":  # an upload URL also allows its holder to lease the blob
                    BlobLeaseClient(blob).break_lease(lease_break_period=0)
                    blob.delete_blob(**which)
                elif _code(error) != "BlobNotFound":
                    raise
            return True
        return False

    def _ends_of_soft_delete(self, bucket: Bucket, prefix: str) -> Iterator[float]:
        for blob in self._listing(bucket, prefix, include=["deleted", "versions", "snapshots"]):
            if blob.deleted:
                yield time.time() + ((blob.remaining_retention_days or 0) + 1) * _DAY  # Azure counts whole days

    def _put_part(self, bucket: Bucket, key: str, upload: str, part: int, data: bytes | IO[bytes]) -> None:
        with self._translating():
            self._blob(bucket, key).stage_block(_block_id(upload, part), data)

    def _part_sizes(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        with self._translating("BlobNotFound"):
            _, blocks = self._blob(bucket, key).get_block_list("uncommitted")
            return {int(block.id.removeprefix(upload)): block.size for block in blocks if block.id.startswith(upload)}
        return {}

    def _join(self, bucket: Bucket, key: str, upload: str, count: int, replaced: Current | None) -> bool:
        blocks = [BlobBlock(_block_id(upload, part)) for part in range(1, count + 1)]
        with self._translating("InvalidBlockList", *_EXISTS):
            condition = _if_unchanged(replaced.etag if replaced else None)
            self._blob(bucket, key).commit_block_list(blocks, metadata={UPLOAD_ID: upload}, **condition)
            return True
        return False

    def _discard_parts(self, bucket: Bucket, key: str, upload: str) -> None:
        """Discard an upload's blocks by committing an empty blob and deleting it: Azure has no other way.

        The conditions protect a blob that somebody completes in the meantime.
        """
        if self._part_sizes(bucket, key, upload):
            with self._translating("BlobNotFound", *_EXISTS):
                empty = self._blob(bucket, key).commit_block_list([], **_if_unchanged(None))
                self._blob(bucket, key).delete_blob(**_if_unchanged(str(empty["etag"]).strip('"')))

    def _blob(self, bucket: Bucket, key: str) -> BlobClient:
        return self._service.get_blob_client(self._buckets[bucket], key)

    def _listing(self, bucket: Bucket, prefix: str, **options: Any) -> Iterator[BlobProperties]:
        with self._translating():
            yield from self._service.get_container_client(self._buckets[bucket]).list_blobs(prefix or None, **options)

    @contextmanager
    def _translating(self, *expected: str) -> Iterator[None]:
        """Translate the SDK's errors. An `expected` error code is suppressed, and ends the `with` block."""
        try:
            yield
        except (ServiceRequestError, ServiceResponseError, IncompleteReadError) as error:
            raise self._unavailable() from error
        except HttpResponseError as error:
            if _code(error) not in expected:
                raise self._problem(error) from None  # the SDK's text can quote a signature

    def _problem(self, error: HttpResponseError) -> PolyshareError:
        code, status = _code(error), error.status_code or 0
        store = f"the object store at {self.endpoint}"
        if code == "ContainerNotFound":
            return Misconfigured(f"{store} lacks one of the containers {', '.join(self._buckets.values())}: create it")
        if code == "AuthorizationPermissionMismatch":
            return Misconfigured(
                f"{store} refuses this process's identity: give it the role Storage Blob Data Owner on the storage"
                f" account {self._account}, since lower roles can't delete versions. A new role can take ten minutes"
                " to apply"
            )
        if status in (401, 403):
            return Misconfigured(
                f"{store} refuses this process ({code}): check its identity or POLYSHARE_STORE_KEY_FILE, and the"
                " account's network rules"
            )
        if isinstance(error, ClientAuthenticationError):
            return Misconfigured(
                "Azure gives this process no token: give it a workload identity or a managed identity, or set"
                f" POLYSHARE_STORE_KEY_FILE (see docs/stores.md). {str(error).splitlines()[0]}"
            )
        # ConditionNotMet: the blob was replaced while it was read.
        if status >= 500 or status in (408, 429) or code == "ConditionNotMet":
            return self._unavailable(f"answered {status} {code}")
        return Misconfigured(f"{store} answered {status} {code}".rstrip() + _CHECK_ADDRESS)


def _credential_for(url: StoreUrl, given: str | TokenCredential | None) -> AzureNamedKeyCredential | TokenCredential:
    if isinstance(given, str):
        if not re.fullmatch(r"[A-Za-z0-9+/]+={0,2}", given) or len(given) % 4:
            raise Misconfigured("POLYSHARE_STORE_KEY_FILE must contain only the account's key, not a connection string")
        return AzureNamedKeyCredential(url.account, given)
    if not url.endpoint.startswith("https://"):
        raise Misconfigured(
            f"Azure accepts an identity only over HTTPS: for {url.endpoint}, set POLYSHARE_STORE_KEY_FILE"
        )
    from azure.identity import DefaultAzureCredential

    return given or DefaultAzureCredential()


def _is_folder(blob: BlobProperties) -> bool:
    """Spark, Databricks and blobfuse store each folder as an empty blob with this metadata."""
    metadata = {name.lower(): value for name, value in (blob.metadata or {}).items()}
    return not blob.size and metadata.get("hdi_isfolder") == "true"


def _block_id(upload: str, part: int) -> str:
    return f"{upload}{part:05}"  # all ids of a blob must have the same length


def _if_unchanged(etag: str | None) -> dict[str, Any]:
    """The condition that a blob has this ETag, or that there is none."""
    if etag is None:
        return {"match_condition": MatchConditions.IfMissing}
    return {"match_condition": MatchConditions.IfNotModified, "etag": f'"{etag}"'}


def _code(error: HttpResponseError) -> str:
    return str(error.response.headers.get("x-ms-error-code", "")) if error.response else ""  # type: ignore[attr-defined]
