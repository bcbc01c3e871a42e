"""The object store on any S3-compatible service. boto3 is imported on first use; signing does not need it."""

from __future__ import annotations

import copy
import hashlib
import os
import threading
from base64 import b64encode
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from itertools import islice
from os.path import commonprefix
from typing import IO, Any, Literal
from urllib.parse import urlsplit

from polyshare.core.disk.full import full_disk
from polyshare.core.domain.manifest import LARGEST_DOCUMENT
from polyshare.errors import Conflict, Misconfigured, Mismatch, NotFound, PolyshareError, Unavailable
from polyshare.registry.ports import Bucket, Head, Intake, Signed, StoredObject
from polyshare.registry.store.answers import CHECK_STORE, check_size
from polyshare.registry.store.disk import Disk, RemoteDisk, is_starved
from polyshare.registry.store.keys import RoleCredentials, StaticCredentials
from polyshare.registry.store.sign import UrlSigner

_CHECKSUM = "x-amz-checksum-sha256"
_CONNECT_SECONDS, _READ_SECONDS, _ATTEMPTS = 5, 60, 3
_DELETE_AT_ONCE = 1000  # S3's limit
_BLOCK = 1024 * 1024  # bytes per read
_MISSING = {"NoSuchKey", "NoSuchUpload", "404", "NotFound"}
_BAD_PARTS = {"InvalidPart", "InvalidPartOrder", "EntityTooSmall", "BadDigest", "InvalidRequest"}
_RETAINED = {"AccessDenied", "InvalidRequest"}  # for a version under Object Lock; the second is MinIO's
_REFUSED = {
    "AccessDenied",
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "ExpiredToken",
    "InvalidToken",
    "403",
    "Forbidden",
}
_LISTED_PER_KEY = 4  # `_versions_of` uses one listing for all keys if that has fewer versions than this for each key
_THIS_MACHINE = {"127.0.0.1", "localhost", "::1"}  # never reached through a proxy


class S3Store:
    """Objects in three buckets of one S3 endpoint. Thread-safe."""

    def __init__(
        self,
        *,
        endpoint: str,
        region: str,
        keys: StaticCredentials | RoleCredentials,
        buckets: Mapping[Bucket, str],
        public_endpoint: str | None = None,
        folder: str = "",
        sync_url: str = "",
        verify: bool = True,
    ) -> None:
        """Only SeaweedFS needs `folder` or `sync_url`, to sync its files to disk.

        `folder` contains these files, and `sync_url` is the address of `store.sync` beside them. `verify` says whether
        the endpoint's TLS certificate is checked.
        """
        self.endpoint = endpoint
        self._region, self._buckets, self._folder = region, dict(buckets), folder
        self._checks_digests = True
        self._keys, self._verify = keys, verify
        self._signer = UrlSigner(public_endpoint or endpoint, region, keys)
        self._disks = {
            bucket: Disk(folder, name) if folder else RemoteDisk(sync_url, name)
            for bucket, name in buckets.items()
            if folder or sync_url
        }
        self._made: Any = None
        self._lock = threading.Lock()

    def __repr__(self) -> str:
        return f"S3Store({self.endpoint!r})"

    @property
    def is_own(self) -> bool:
        """Whether this store is the SeaweedFS that polyshare runs."""
        return bool(self._disks)

    def without_digests(self) -> S3Store:
        """Return a copy for `StagingStore` that sends no SHA-256, because a store that can't check it may refuse it."""
        self._client()  # so that both share it
        plain = copy.copy(self)
        plain._checks_digests = False
        return plain

    def nearby(self) -> S3Store:
        """Return a copy whose signed URLs have this process's endpoint of the store, not the clients' endpoint."""
        near = copy.copy(self)
        near._signer = UrlSigner(self.endpoint, self._region, self._keys)
        return near

    def create_buckets(self) -> None:
        """Create missing buckets. If all exist, the credentials need no rights beyond them."""
        for name in self._buckets.values():
            if self._try("list_objects_v2", {"NoSuchBucket"}, Bucket=name, MaxKeys=1) is not None:
                continue
            if self._try("create_bucket", {"IllegalLocationConstraintException"}, Bucket=name) is None:
                self._call("create_bucket", Bucket=name, CreateBucketConfiguration={"LocationConstraint": self._region})

    def describe(self, bucket: Bucket) -> str:
        """A bucket's Object Lock, versioning and CORS, for its operator. Raises Misconfigured if it can't be listed."""
        from botocore.exceptions import ClientError

        def read(what: str) -> dict[str, Any]:
            with suppress(ClientError, Misconfigured):  # not set, not supported, or not readable with this key
                return self._call(f"get_{what}", Bucket=self._buckets[bucket])
            return {}

        self._call("list_objects_v2", Bucket=self._buckets[bucket], MaxKeys=1)
        lock = read("object_lock_configuration").get("ObjectLockConfiguration", {})
        retention = "default retention, which delays erasures" if "Rule" in lock else "no default retention"
        versioning = "on" if read("bucket_versioning").get("Status") == "Enabled" else "off"
        cors = "CORS is set" if read("bucket_cors") else "no CORS rule, which only a page at another address needs"
        return f"{retention}; versioning is {versioning}; {cors}"

    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool:
        request: dict[str, Any] = {"Bucket": self._buckets[bucket], "Key": key, "Body": data}
        request |= _checksum_of(data, "sha256" if self._checks_digests else "md5")
        if if_absent:
            request["IfNoneMatch"] = "*"
        return self._try("put_object", {"PreconditionFailed"}, **request) is not None

    def get(self, bucket: Bucket, key: str, *, limit: int = LARGEST_DOCUMENT) -> bytes:
        found = self._try("get_object", {"NoSuchKey"}, **self._reading(bucket, key))
        if found is None:
            raise NotFound(f"there is no object {key} in the {bucket} bucket")
        with self._translating(), found["Body"] as body:
            data: bytes = body.read(limit + 1)
        return check_size(data, limit, key)

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        request = {"Bucket": self._buckets[bucket], "Key": key, "Range": f"bytes={start}-{start + length - 1}"}
        found = self._try("get_object", {"NoSuchKey", "InvalidRange"}, **request)
        if found is None and self.head(bucket, key) is None:
            raise NotFound(f"there is no object {key} in the {bucket} bucket")
        if found is None:
            return b""
        with self._translating():
            data: bytes = found["Body"].read()
            return data

    def head(self, bucket: Bucket, key: str) -> Head | None:
        found = self._try("head_object", {"404", "NoSuchKey"}, **self._reading(bucket, key))
        if found is None:
            return None
        digest = found.get("ChecksumSHA256") if self._checks_digests else None
        return Head(found["ContentLength"], found["ETag"].strip('"'), digest, self._checks_digests)

    def _reading(self, bucket: Bucket, key: str) -> dict[str, str]:
        request = {"Bucket": self._buckets[bucket], "Key": key}
        if self._checks_digests:
            request["ChecksumMode"] = "ENABLED"
        return request

    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]:
        """List objects in the store's order. S3 sorts by UTF-8 bytes, SeaweedFS only within a folder (`a/b`, `a-b`).

        With StartAfter, SeaweedFS omits objects below that key, so they are listed separately.
        """
        while True:
            request = {"Bucket": self._buckets[bucket], "Prefix": prefix, **({"StartAfter": after} if after else {})}
            page = self._call("list_objects_v2", **request)
            if after and f"{after}/".startswith(prefix) and _is_seaweedfs(page):
                yield from self.list(bucket, f"{after}/")
            for found in page.get("Contents", ()):
                after = found["Key"]
                yield StoredObject(after, found["Size"], found["ETag"].strip('"'), found["LastModified"].timestamp())
            if not page["IsTruncated"]:
                return

    def flush(self, bucket: Bucket) -> None:
        if bucket in self._disks:
            self._disks[bucket].flush()

    def delete(self, bucket: Bucket, keys: Iterable[str], *, older: bool = False) -> set[str]:
        name, todo = self._buckets[bucket], list(keys)
        if todo and self._is_versioned(name):
            versions = [
                {"Key": found["Key"], "VersionId": found["VersionId"]}
                for found in self._versions_of(name, todo)
                if not (older and found["IsLatest"])
            ]
            retained = self._delete(name, versions)
            if retained and (older or bucket is not Bucket.BLOBS):
                raise Conflict(f"{min(retained)} is under retention in the store", key=min(retained))
            self._delete(name, [{"Key": key} for key in retained])  # adds delete markers, which retention allows
            return retained
        return self._delete(name, [] if older else [{"Key": key} for key in todo])

    def _delete(self, name: str, objects: Sequence[Mapping[str, str]]) -> set[str]:
        """Delete objects or versions in batches. Returns the keys of the versions that are under retention."""
        retained = set()
        for start in range(0, len(objects), _DELETE_AT_ONCE):
            batch = {"Objects": objects[start : start + _DELETE_AT_ONCE], "Quiet": True}
            for error in self._call("delete_objects", Bucket=name, Delete=batch).get("Errors", ()):
                code, key = error["Code"], error["Key"]
                if code in _RETAINED and "VersionId" in objects[0]:
                    retained.add(key)
                elif code not in _MISSING:
                    unknown = Unavailable(f"the store could not delete {key}: {code}; polyshare will retry")
                    raise self._problem("DeleteObjects", code, 0) or unknown
        return retained

    def all_keys(self, bucket: Bucket, prefix: str) -> set[str]:
        name = self._buckets[bucket]
        if self._is_versioned(name):
            return {found["Key"] for found in self._versions(name, prefix)}
        return {item.key for item in self.list(bucket, prefix)}

    def recoverable_until(self, bucket: Bucket, prefix: str) -> float:
        return 0.0  # S3 has versions instead, which `delete` removes or reports

    def delete_empty_folders(self, bucket: Bucket, folder: str) -> None:
        """Delete a folder and those below it, unless they have objects. SeaweedFS keeps their names for a while."""
        name = self._buckets[bucket]
        request = {"Bucket": name, "Prefix": folder, "Delimiter": "/"}
        while True:
            page = self._call("list_objects_v2", **request)
            for below in page.get("CommonPrefixes", ()):
                self.delete_empty_folders(bucket, below["Prefix"])
            if not page["IsTruncated"]:
                break
            request["ContinuationToken"] = page["NextContinuationToken"]
        self._call("delete_object", Bucket=name, Key=folder)

    def _is_versioned(self, name: str) -> bool:
        return "Status" in (self._try("get_bucket_versioning", {"NotImplemented"}, Bucket=name) or {})

    def _versions_of(self, name: str, keys: Sequence[str]) -> Sequence[dict[str, Any]]:
        """Return all versions of these keys.

        One listing of their common prefix serves all keys, unless that prefix has too many other objects.
        """
        limit = _LISTED_PER_KEY * len(keys)
        nearby = list(islice(self._versions(name, commonprefix(keys)), limit))  # noqa: RUF071 - keys are no paths
        if len(nearby) == limit:
            return [found for key in keys for found in self._versions(name, key) if found["Key"] == key]
        wanted = set(keys)
        return [found for found in nearby if found["Key"] in wanted]

    def _versions(self, name: str, prefix: str) -> Iterator[dict[str, Any]]:
        request: dict[str, Any] = {"Bucket": name, "Prefix": prefix}
        while True:
            page = self._call("list_object_versions", **request)
            yield from (*page.get("Versions", ()), *page.get("DeleteMarkers", ()))
            if not page["IsTruncated"]:
                return
            request |= {"KeyMarker": page["NextKeyMarker"], "VersionIdMarker": page["NextVersionIdMarker"]}

    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        return self._sign("GET", bucket, key, seconds, {"if-match": f'"{if_match}"'} if if_match else {})

    def sign_put(self, bucket: Bucket, key: str, *, sha256: bytes, size: int, seconds: int) -> Signed:
        return self._sign("PUT", bucket, key, seconds, {_CHECKSUM: b64encode(sha256).decode()})

    def sign_part(
        self, bucket: Bucket, key: str, upload: str, part: int, *, sha256: bytes, size: int, seconds: int
    ) -> Signed:
        headers = {_CHECKSUM: b64encode(sha256).decode()}
        return self._sign("PUT", bucket, key, seconds, headers, partNumber=str(part), uploadId=upload)

    def sign_unchecked(self, bucket: Bucket, key: str, *, size: int, seconds: int) -> Signed:
        """Sign a PUT of any bytes of this size. Clients send the length by themselves, and browsers can't set it."""
        return Signed(self._sign("PUT", bucket, key, seconds, {"content-length": str(size)}).url)

    def take_uploads(self, bucket: Bucket, prefix: str, *, seconds: float) -> Intake:
        return Intake()

    def expire_uploads(self, bucket: Bucket, *, before: float) -> None:
        pass

    def send(self, method: str, signed: Signed, body: bytes = b"") -> tuple[int, bytes]:
        """Send a presigned request, with boto3's proxies and certificates. Returns the status and the body."""
        from botocore.awsrequest import AWSRequest

        request = AWSRequest(method, signed.url, dict(signed.headers), body).prepare()
        for _ in range(_ATTEMPTS):  # a store may close the connection after it refused a request
            with suppress(Unavailable), self._translating(), closing(self._http_session()) as session:
                answer = session.send(request)
                if answer.status_code < 500 or answer.status_code == 501:
                    return answer.status_code, answer.content
        raise self._unavailable()

    def _http_session(self) -> Any:
        """A session with the timeouts, proxies and certificates that boto3 chooses for the client."""
        from botocore.httpsession import URLLib3Session
        from botocore.utils import get_environ_proxies

        bundle = self._keys.session().get_config_variable("ca_bundle") or os.environ.get("REQUESTS_CA_BUNDLE")
        trusted = bundle or True  # True: botocore's own certificates
        return URLLib3Session(
            verify=trusted if self._verify else False,  # type: ignore[arg-type]  # the stubs lack paths
            proxies={} if self._is_on_this_machine() else get_environ_proxies(self.endpoint),
            timeout=(_CONNECT_SECONDS, _READ_SECONDS),  # type: ignore[arg-type]  # and pairs
        )

    def _is_on_this_machine(self) -> bool:
        return urlsplit(self.endpoint).hostname in _THIS_MACHINE

    def _sign(
        self, method: str, bucket: Bucket, key: str, seconds: int, headers: dict[str, str], **query: str
    ) -> Signed:
        name = self._buckets[bucket]
        return Signed(self._signer.url(method, name, key, seconds=seconds, headers=headers, query=query), headers)

    def start_multipart(self, bucket: Bucket, key: str, *, checked: bool = True) -> str:
        request = {"Bucket": self._buckets[bucket], "Key": key}
        if checked and self._checks_digests:
            request["ChecksumAlgorithm"] = "SHA256"
        upload: str = self._call("create_multipart_upload", **request)["UploadId"]
        return upload

    def put_part(
        self, bucket: Bucket, key: str, upload: str, part: int, data: bytes | IO[bytes], *, checked: bool = True
    ) -> None:
        request: dict[str, Any] = {"Bucket": self._buckets[bucket], "Key": key, "UploadId": upload, "PartNumber": part}
        request |= _checksum_of(data, "sha256" if checked and self._checks_digests else "md5")
        if self._try("upload_part", {"NoSuchUpload"}, Body=data, **request) is None:
            raise NotFound(f"the upload of {key} was already completed or aborted")

    def list_parts(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        return {number: size for number, (size, _) in self._parts(bucket, key, upload).items()}

    def _parts(self, bucket: Bucket, key: str, upload: str) -> dict[int, tuple[int, str]]:
        request: dict[str, Any] = {"Bucket": self._buckets[bucket], "Key": key, "UploadId": upload}
        found: dict[int, tuple[int, str]] = {}
        while True:
            page = self._try("list_parts", {"NoSuchUpload"}, **request)
            if page is None:
                raise NotFound(f"the upload of {key} was already completed or aborted")
            found |= {part["PartNumber"]: (part["Size"], part["ETag"]) for part in page.get("Parts", ())}
            if not page["IsTruncated"]:
                return found
            request["PartNumberMarker"] = page["NextPartNumberMarker"]

    def complete_multipart(self, bucket: Bucket, key: str, upload: str, parts: Sequence[bytes | None]) -> None:
        if not self._checks_digests:
            parts = [None] * len(parts)
        digests = [digest for digest in parts if digest]
        checksum = f"{b64encode(hashlib.sha256(b''.join(digests)).digest()).decode()}-{len(parts)}" if digests else None
        try:
            there = self._parts(bucket, key, upload)
        except NotFound:
            head = self.head(bucket, key)
            if head is not None and head.sha256 == checksum:
                return  # already completed by a call whose answer was lost
            raise
        for number in range(1, len(parts) + 1):
            if number not in there:
                raise Mismatch(f"part {number} of {key} was not uploaded")
        wanted = [
            {
                "PartNumber": number,
                "ETag": there[number][1],
                **({"ChecksumSHA256": b64encode(digest).decode()} if digest else {}),
            }
            for number, digest in enumerate(parts, 1)
        ]

        request = {
            "Bucket": self._buckets[bucket],
            "Key": key,
            "UploadId": upload,
            "MultipartUpload": {"Parts": wanted},
        }
        if self._try("complete_multipart_upload", _BAD_PARTS, **request) is None:
            raise Mismatch(f"the uploaded parts of {key} do not match its digest: upload them again")
        head = self.head(bucket, key)
        if head is None or (checksum and head.sha256 not in (None, checksum)):
            self.delete(bucket, [key])
            raise Mismatch(f"the object {key} does not match its part digests: upload it again")

    def abort_multipart(self, bucket: Bucket, key: str, upload: str) -> None:
        request = {"Bucket": self._buckets[bucket], "Key": key, "UploadId": upload}
        self._try("abort_multipart_upload", {"NoSuchUpload"}, **request)

    def _call(self, operation: str, **request: Any) -> dict[str, Any]:
        return self._try(operation, (), **request) or {}

    def _try(self, operation: str, expected: Collection[str], **request: Any) -> dict[str, Any] | None:
        """Call an operation of boto3's client. Returns None if the store answers with an error code in `expected`."""
        from botocore.exceptions import ClientError

        self._keys()  # raises the reason if there are no valid credentials
        with self._translating():
            try:
                answer: dict[str, Any] = getattr(self._client(), operation)(**request)
            except ClientError as error:
                if error.response["Error"]["Code"] in expected:
                    return None
                raise
            return answer

    @contextmanager
    def _translating(self) -> Iterator[None]:
        from botocore.exceptions import ClientError, ConnectionError, HTTPClientError, IncompleteReadError

        try:
            yield
        except (ConnectionError, HTTPClientError, IncompleteReadError) as error:
            raise self._unavailable() from error
        except ClientError as error:
            code, status = error.response["Error"].get("Code", ""), error.response["ResponseMetadata"]["HTTPStatusCode"]
            problem = self._problem(error.operation_name, code, status)
            if problem is None:
                raise
            raise problem from error

    def _unavailable(self) -> Unavailable:
        return Unavailable(f"the object store at {self.endpoint} does not answer{CHECK_STORE}")

    def _problem(self, operation: str, code: str, status: int) -> PolyshareError | None:
        """Translate a known error code of S3."""
        if code == "NoSuchBucket":
            return Misconfigured(
                f"the object store at {self.endpoint} lacks one of the buckets"
                f" {', '.join(self._buckets.values())}: create it, or correct the POLYSHARE_BUCKET_… settings"
            )
        if code in _REFUSED:
            return Misconfigured(
                f"the object store at {self.endpoint} rejects the credentials ({code} for {operation}): check their"
                " permissions, POLYSHARE_S3_ACCESS_KEY_FILE and POLYSHARE_S3_SECRET_KEY_FILE, or this process's role"
            )
        if code == "NotImplemented" or status == 501:
            return Misconfigured(f"the object store at {self.endpoint} doesn't support {operation} as S3 does")
        if code == "RequestTimeTooSkewed":
            return Unavailable("the clocks of this machine and the object store differ by minutes: synchronise them")
        if status >= 500 and self._folder and is_starved(self._folder):
            return full_disk("the registry")
        if status >= 500 or code in ("SlowDown", "ConditionalRequestConflict"):
            return Unavailable(
                f"the object store at {self.endpoint} answered {status} {code}: if this continues, its disk may be"
                " full (polyshare doctor)"
            )
        return None

    def _client(self) -> Any:
        with self._lock:
            if self._made is None:
                import boto3
                from botocore.config import Config

                self._made = boto3.session.Session(botocore_session=self._keys.session()).client(
                    "s3",
                    endpoint_url=self.endpoint,
                    region_name=self._region,
                    verify=None if self._verify else False,  # None: AWS_CA_BUNDLE applies
                    config=Config(
                        connect_timeout=_CONNECT_SECONDS,
                        read_timeout=_READ_SECONDS,
                        retries={"mode": "standard", "total_max_attempts": _ATTEMPTS},
                        max_pool_connections=32,
                        request_checksum_calculation="when_required",  # uploads have an explicit SHA-256
                        response_checksum_validation="when_required",  # and reads ask for it
                        s3={"addressing_style": "path", "payload_signing_enabled": False},
                        proxies={} if self._is_on_this_machine() else None,
                    ),
                )
                self._made.meta.events.register("before-sign.s3.DeleteObjects", _add_md5)
            return self._made


def _add_md5(request: Any, **_: Any) -> None:
    """boto3 sends only a CRC32 with DeleteObjects, but many stores require the MD5 that it used to send."""
    request.headers["Content-MD5"] = _checksum_of(request.body, "md5")["ContentMD5"]


def _checksum_of(data: bytes | IO[bytes], algorithm: Literal["sha256", "md5"]) -> dict[str, str]:
    """Return the request parameter with the data's checksum. A bucket with default retention requires a checksum."""
    state = hashlib.new(algorithm, usedforsecurity=False)
    if isinstance(data, bytes):
        state.update(data)
    else:
        while block := data.read(_BLOCK):
            state.update(block)
        data.seek(0)
    return {"ChecksumSHA256" if algorithm == "sha256" else "ContentMD5": b64encode(state.digest()).decode()}


def _is_seaweedfs(answer: dict[str, Any]) -> bool:
    return str(answer["ResponseMetadata"]["HTTPHeaders"].get("server", "")).startswith("SeaweedFS")
