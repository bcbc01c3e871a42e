"""Google Cloud Storage. The parts of an upload are objects, which the service composes.

An object's generation serves as its ETag, because a signed URL can name a generation.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import timedelta
from functools import cached_property
from io import BytesIO
from typing import IO, Any

import google.auth
import requests
from google.api_core import exceptions
from google.auth import crypt, iam
from google.auth.credentials import AnonymousCredentials, Credentials, Signing
from google.auth.exceptions import GoogleAuthError, TransportError
from google.auth.transport.requests import AuthorizedSession, Request
from google.cloud import storage
from google.cloud.storage.exceptions import DataCorruption
from google.cloud.storage.retry import DEFAULT_RETRY
from google.oauth2 import service_account

from polyshare.core.domain.hashing import SMALLEST_PART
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
    marker_of,
)

_SCOPES = ["https://www.googleapis.com/auth/cloud-platform"]
_SCOPE = "A virtual machine also needs the access scope cloud-platform"
_LONGEST_URL = 7 * 86_400
_COMPOSED_AT_ONCE = 32  # Google's limit
_ABSENT = 0  # the generation of an object that doesn't exist
# By default, the SDK repeats only conditional writes. All of ours can be repeated.
_PATIENTLY: dict[str, Any] = {"retry": DEFAULT_RETRY.with_timeout(15), "timeout": (CONNECT_SECONDS, READ_SECONDS)}


class GoogleStore(CloudStore):
    """Three buckets. An endpoint without TLS is an emulator, which gets no credentials."""

    def __init__(self, url: StoreUrl, buckets: Mapping[Bucket, str], key: str | None) -> None:
        """`key` is the JSON key of a service account. With None, the SDK finds this process's identity."""
        super().__init__(url.endpoint, buckets)
        self._is_emulator = url.endpoint.startswith("http://")
        with self._translating():
            self._credentials = AnonymousCredentials() if self._is_emulator else _credentials(key)
        session = AuthorizedSession(self._credentials)
        session.mount(url.endpoint, requests.adapters.HTTPAdapter(pool_maxsize=CONNECTIONS))
        options = {"api_endpoint": url.endpoint}
        self._client = storage.Client(None, self._credentials, session, client_options=options)

    @property
    def checks_signatures(self) -> bool:
        return not self._is_emulator

    def create_buckets(self) -> None:
        """Create the buckets, but only in an emulator. An operator must choose a real bucket's project and location."""
        for name in self._buckets.values() if self._is_emulator else ():
            with self._translating(exceptions.Conflict):
                self._client.create_bucket(name, project="emulator", **_PATIENTLY)

    def check_soft_delete(self, deleted_blob: str) -> None:
        with self._translating():
            found = [self._client.get_bucket(name, **_PATIENTLY) for name in self._buckets.values()]
        keeping = [f"gs://{bucket.name}" for bucket in found if bucket.soft_delete_policy.retention_duration_seconds]
        if keeping:
            remedy = f"gcloud storage buckets update {' '.join(keeping)} --clear-soft-delete"
            raise Misconfigured(f"soft delete keeps erased files. Turn it off: {remedy}")

    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool:
        with self._translating(exceptions.PreconditionFailed):
            self._upload(bucket, key, data, if_generation_match=_ABSENT if if_absent else None)
            return True
        return False

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        with self._translating(exceptions.RequestRangeNotSatisfiable):
            try:
                range_ = {"start": start, "end": start + length - 1, "checksum": None}  # ranges have no checksum
                return bytes(self._blob(bucket, key).download_as_bytes(raw_download=True, **range_, **_PATIENTLY))
            except exceptions.NotFound:
                raise NotFound(f"there is no object {key} in the {bucket} bucket") from None
        return b""

    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]:
        for blob in self._listing(bucket, prefix, start_offset=after or None):
            if blob.name != after:
                yield StoredObject(blob.name, blob.size, str(blob.generation), blob.time_created.timestamp())

    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        return Signed(self._signed_url("GET", bucket, key, seconds, generation=if_match))

    def sign_unchecked(self, bucket: Bucket, key: str, *, size: int, seconds: int) -> Signed:
        headers = {"x-goog-content-length-range": f"{size},{size}"}
        return Signed(self._signed_url("PUT", bucket, key, seconds, headers=dict(headers)), headers)

    def _signed_url(self, method: str, bucket: Bucket, key: str, seconds: int, **more: Any) -> str:
        options = {"method": method, "version": "v4", "api_access_endpoint": self.endpoint, **more}
        lifetime = timedelta(seconds=min(seconds, _LONGEST_URL))
        with self._translating():
            return str(self._blob(bucket, key).generate_signed_url(lifetime, credentials=self._signer, **options))

    @cached_property
    def _signer(self) -> Signing:
        """The credentials that sign URLs. A workload identity has no private key, so Google's IAM signs for it."""
        if isinstance(self._credentials, Signing):
            return self._credentials
        if self._is_emulator:
            return service_account.Credentials(_throwaway_signer(), "emulator@example.org", token_uri="")
        request = Request()
        self._credentials.refresh(request)  # the account's address comes with its first token
        address = getattr(self._credentials, "service_account_email", None) or ""
        if "@" not in address:
            raise Misconfigured(
                "only a Google service account can sign URLs: let this process impersonate one (on GKE, annotate its"
                " ServiceAccount with iam.gke.io/gcp-service-account), or set POLYSHARE_STORE_KEY_FILE"
            )
        return service_account.Credentials(iam.Signer(request, self._credentials, address), address, token_uri="")

    def _current(self, bucket: Bucket, key: str) -> Current | None:
        with self._translating(exceptions.NotFound):
            blob = self._blob(bucket, key)
            blob.reload(**_PATIENTLY)
            return Current(blob.size, str(blob.generation), (blob.metadata or {}).get(UPLOAD_ID, ""))
        return None

    def _copies(self, bucket: Bucket, prefix: str) -> Iterator[ObjectVersion]:
        for blob in self._listing(bucket, prefix, versions=True):
            yield ObjectVersion(blob.name, str(blob.generation), is_current=blob.time_deleted is None)

    def _remove(self, bucket: Bucket, copy: ObjectVersion, *, keep_current: bool) -> bool:
        if copy.is_current and keep_current:
            return True
        with self._translating(exceptions.NotFound):
            try:
                self._bucket(bucket).delete_blob(copy.key, generation=copy.version, **_PATIENTLY)
            except exceptions.Forbidden as error:
                if "retention" in error.message or " hold" in error.message:
                    return False
                raise
        return True

    def _ends_of_soft_delete(self, bucket: Bucket, prefix: str) -> Iterator[float]:
        with self._translating(exceptions.BadRequest):  # the answer of a bucket without soft delete
            for blob in self._bucket(bucket).list_blobs(prefix=prefix, soft_deleted=True, **_PATIENTLY):
                if blob.hard_delete_time is not None:
                    yield blob.hard_delete_time.timestamp()

    def _put_part(self, bucket: Bucket, key: str, upload: str, part: int, data: bytes | IO[bytes]) -> None:
        with self._translating():
            self._upload(bucket, _part_key(key, upload, part), data)

    def _part_sizes(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        start = f"{marker_of(key, upload)}.part"
        return {int(item.key.removeprefix(start)): item.size for item in self.list(bucket, start)}

    def _join(self, bucket: Bucket, key: str, upload: str, count: int, replaced: Current | None) -> bool:
        sources = [self._blob(bucket, _part_key(key, upload, part)) for part in range(1, count + 1)]
        with self._translating(exceptions.NotFound, exceptions.PreconditionFailed):
            while len(sources) > _COMPOSED_AT_ONCE:
                starts = range(0, len(sources), _COMPOSED_AT_ONCE)
                groups = [sources[start : start + _COMPOSED_AT_ONCE] for start in starts]
                sources = [self._compose_group(bucket, key, upload, group) for group in groups]
            joined = self._blob(bucket, key)
            joined.metadata = {UPLOAD_ID: upload}
            joined.compose(sources, if_generation_match=int(replaced.etag) if replaced else _ABSENT, **_PATIENTLY)
            return True
        return False

    def _compose_group(self, bucket: Bucket, key: str, upload: str, sources: Sequence[storage.Blob]) -> storage.Blob:
        group = self._blob(bucket, f"{marker_of(key, upload)}.group{os.urandom(8).hex()}")
        group.compose(sources, **_PATIENTLY)
        return group

    def _discard_parts(self, bucket: Bucket, key: str, upload: str) -> None:
        self.delete(bucket, [copy.key for copy in self._copies(bucket, f"{marker_of(key, upload)}.")])

    def _upload(self, bucket: Bucket, key: str, data: bytes | IO[bytes], **condition: int | None) -> None:
        file = BytesIO(data) if isinstance(data, bytes) else data
        size = file.seek(0, os.SEEK_END)
        blob = self._bucket(bucket).blob(key, chunk_size=SMALLEST_PART)  # the SDK has one chunk in memory
        blob.upload_from_file(file, rewind=True, size=size, **condition, **_PATIENTLY)

    def _bucket(self, bucket: Bucket) -> storage.Bucket:
        return self._client.bucket(self._buckets[bucket])

    def _blob(self, bucket: Bucket, key: str) -> storage.Blob:
        return self._bucket(bucket).blob(key)

    def _listing(self, bucket: Bucket, prefix: str, **options: Any) -> Iterator[storage.Blob]:
        with self._translating():
            yield from self._bucket(bucket).list_blobs(prefix=prefix, **options, **_PATIENTLY)

    @contextmanager
    def _translating(self, *expected: type[Exception]) -> Iterator[None]:
        """Translate the SDK's errors. An `expected` error is suppressed, and ends the `with` block."""
        try:
            yield
        except expected:
            pass
        except (exceptions.RetryError, requests.RequestException, DataCorruption) as error:
            raise self._unavailable() from error
        except GoogleAuthError as error:
            raise self._identity_problem(error) from error
        except exceptions.GoogleAPICallError as error:
            raise self._problem(error) from error

    def _problem(self, error: exceptions.GoogleAPICallError) -> PolyshareError:
        status, store = error.code or 0, f"the object store at {self.endpoint}"
        names = ", ".join(self._buckets.values())
        if status == 404:
            return Misconfigured(f"{store} lacks one of the buckets {names}: create it")
        if status in (401, 403):
            return Misconfigured(
                f"{store} refuses this process's identity: give it the roles roles/storage.objectUser and"
                f" roles/storage.legacyBucketReader on the buckets {names}. {_SCOPE}."
                f" Google says: {error.message[:500]}"
            )
        if status >= 500 or status in (408, 429):
            return self._unavailable(f"answered {status}")
        return Misconfigured(f"{store} answered {status}: {error.message[:500]}")

    def _identity_problem(self, error: GoogleAuthError) -> PolyshareError:
        if "signBlob" in str(error) and "PERMISSION_DENIED" in str(error):
            return Misconfigured(
                "this process's service account can't sign URLs: enable the API iamcredentials.googleapis.com, and give"
                f" the account the role roles/iam.serviceAccountTokenCreator on itself. {_SCOPE}"
            )
        if isinstance(error, TransportError) or error.retryable:
            return self._unavailable("can't be used, because Google's identity service does not answer")
        return Misconfigured(
            "Google gives this process no token: give it a workload identity or a service account, or set"
            f" POLYSHARE_STORE_KEY_FILE (see docs/stores.md). {str(error)[:300]}"
        )


def _credentials(key: str | None) -> Credentials:
    if key is None:
        return google.auth.default(_SCOPES)[0]
    try:
        return service_account.Credentials.from_service_account_info(json.loads(key), scopes=_SCOPES)
    except (ValueError, AttributeError):
        raise Misconfigured("POLYSHARE_STORE_KEY_FILE doesn't contain the JSON key of a service account") from None


def _throwaway_signer() -> crypt.Signer:
    from cryptography.hazmat.primitives.asymmetric import rsa

    return crypt.RSASigner(rsa.generate_private_key(public_exponent=65537, key_size=2048))


def _part_key(key: str, upload: str, part: int) -> str:
    return f"{marker_of(key, upload)}.part{part:05}"
