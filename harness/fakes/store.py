"""An in-memory store that behaves like S3, including presigned requests. For tests and simulation."""

from __future__ import annotations

import hashlib
import hmac
import os
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from polyshare.core.domain.manifest import LARGEST_DOCUMENT
from polyshare.errors import Mismatch, NotFound
from polyshare.registry.ports import Bucket, Clock, Head, Intake, Signed, StoredObject, SystemClock
from polyshare.registry.store.answers import check_size

_CHECKSUM = "x-amz-checksum-sha256"
_MOST_PARTS = 10_000


@dataclass(slots=True)
class _Object:
    data: bytes = field(repr=False)
    head: Head
    modified: float


@dataclass(slots=True)
class _Upload:
    bucket: Bucket
    key: str
    parts: dict[int, bytes] = field(default_factory=dict, repr=False)


class MemoryStore:
    """Objects in dictionaries. `request` and `read` send a presigned request like an HTTP client."""

    def __init__(self, clock: Clock | None = None, *, smallest_part: int = 5 * 1024 * 1024) -> None:
        self._clock = clock or SystemClock()
        self._smallest_part = smallest_part  # bytes; as in S3, the last part can be smaller
        self._objects: dict[tuple[Bucket, str], _Object] = {}
        self._uploads: dict[str, _Upload] = {}
        self._started = 0
        self._secret = os.urandom(16)
        self.has_random_etags = False  # as in S3 with SSE-KMS

    def put(self, bucket: Bucket, key: str, data: bytes, *, if_absent: bool = False) -> bool:
        if if_absent and (bucket, key) in self._objects:
            return False
        self._place(bucket, key, data, hashlib.md5(data, usedforsecurity=False).hexdigest(), _encoded([data]))
        return True

    def get(self, bucket: Bucket, key: str, *, limit: int = LARGEST_DOCUMENT) -> bytes:
        return check_size(self._find(bucket, key).data, limit, key)

    def get_range(self, bucket: Bucket, key: str, start: int, length: int) -> bytes:
        return self._find(bucket, key).data[start : start + length]

    def head(self, bucket: Bucket, key: str) -> Head | None:
        found = self._objects.get((bucket, key))
        return None if found is None else found.head

    def list(self, bucket: Bucket, prefix: str = "", *, after: str = "") -> Iterator[StoredObject]:
        keys = [k for b, k in self._objects if b is bucket and k.startswith(prefix) and k.encode() > after.encode()]
        for key in sorted(keys, key=str.encode):
            found = self._objects.get((bucket, key))
            if found is not None:
                yield StoredObject(key, found.head.size, found.head.etag, found.modified)

    def flush(self, bucket: Bucket) -> None:
        pass

    def delete(self, bucket: Bucket, keys: Iterable[str], *, older: bool = False) -> set[str]:
        for key in () if older else keys:
            self._objects.pop((bucket, key), None)
        return set()

    def all_keys(self, bucket: Bucket, prefix: str) -> set[str]:
        return {item.key for item in self.list(bucket, prefix)}

    def sign_get(self, bucket: Bucket, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        return self._sign("GET", bucket, key, seconds, {"if-match": f'"{if_match}"'} if if_match else {})

    def sign_put(self, bucket: Bucket, key: str, *, sha256: bytes, size: int, seconds: int) -> Signed:
        return self._sign("PUT", bucket, key, seconds, {_CHECKSUM: b64encode(sha256).decode()})

    def take_uploads(self, bucket: Bucket, prefix: str, *, seconds: float) -> Intake:
        return Intake()

    def expire_uploads(self, bucket: Bucket, *, before: float) -> None:
        pass

    def recoverable_until(self, bucket: Bucket, prefix: str) -> float:
        return 0.0

    def start_multipart(self, bucket: Bucket, key: str, *, checked: bool = True) -> str:
        self._started += 1
        upload = f"upload-{self._started}"
        self._uploads[upload] = _Upload(bucket, key)
        return upload

    def sign_part(
        self, bucket: Bucket, key: str, upload: str, part: int, *, sha256: bytes, size: int, seconds: int
    ) -> Signed:
        headers = {_CHECKSUM: b64encode(sha256).decode()}
        return self._sign("PUT", bucket, key, seconds, headers, uploadId=upload, partNumber=str(part))

    def put_part(self, bucket: Bucket, key: str, upload: str, part: int, data: bytes, *, checked: bool = True) -> None:
        self._upload(bucket, key, upload).parts[part] = data

    def list_parts(self, bucket: Bucket, key: str, upload: str) -> dict[int, int]:
        return {number: len(data) for number, data in sorted(self._upload(bucket, key, upload).parts.items())}

    def complete_multipart(self, bucket: Bucket, key: str, upload: str, parts: Sequence[bytes | None]) -> None:
        digests = [digest for digest in parts if digest]
        checksum = _composite(digests) if digests else None
        found = self._objects.get((bucket, key))
        if upload not in self._uploads and found is not None and found.head.sha256 == checksum:
            return  # already completed by a call whose answer was lost
        there = self._upload(bucket, key, upload).parts
        for number, digest in enumerate(parts, 1):
            if number not in there:
                raise Mismatch(f"part {number} of {key} was not uploaded")
            if digest and hashlib.sha256(there[number]).digest() != digest:
                raise Mismatch(f"part {number} of {key} does not match its digest")
            if number < len(parts) and len(there[number]) < self._smallest_part:
                raise Mismatch(f"part {number} of {key} is smaller than {self._smallest_part} bytes")
        chosen = [there[number] for number in range(1, len(parts) + 1)]
        md5 = b"".join(hashlib.md5(data, usedforsecurity=False).digest() for data in chosen)
        etag = f"{hashlib.md5(md5, usedforsecurity=False).hexdigest()}-{len(chosen)}"
        self._place(bucket, key, b"".join(chosen), etag, checksum)
        del self._uploads[upload]

    def abort_multipart(self, bucket: Bucket, key: str, upload: str) -> None:
        self._uploads.pop(upload, None)

    def request(self, method: str, signed: Signed, body: bytes = b"") -> int:
        """Send a presigned request and return the HTTP status."""
        return self.make(method, signed, body)[0]

    def read(self, signed: Signed) -> tuple[int, bytes]:
        """Send a presigned GET and return the HTTP status and the bytes."""
        return self.make("GET", signed, b"")

    def make(self, method: str, signed: Signed, body: bytes = b"") -> tuple[int, bytes]:
        parts = urlsplit(signed.url)
        query = dict(parse_qsl(parts.query))
        signature = query.pop("signature", "")
        if not hmac.compare_digest(
            signature, self._signature(method, signed.url.partition("?")[0], query, signed.headers)
        ):
            return 403, b""
        if float(query["expires"]) < self._clock.now():
            return 403, b""
        bucket, key = Bucket(parts.netloc), unquote(parts.path[1:])
        if method == "GET":
            found = self._objects.get((bucket, key))
            if found is None:
                return 404, b""
            wanted = signed.headers.get("if-match")
            return (200, found.data) if wanted is None or wanted.strip('"') == found.head.etag else (412, b"")
        expected = signed.headers.get(_CHECKSUM)
        if expected is not None and hashlib.sha256(body).digest() != b64decode(expected):
            return 400, b""
        if "uploadId" not in query:
            self.put(bucket, key, body)
            return 200, b""
        upload, number = self._uploads.get(query["uploadId"]), int(query["partNumber"])
        if upload is None or (upload.bucket, upload.key) != (bucket, key):
            return 404, b""
        if not 1 <= number <= _MOST_PARTS:
            return 400, b""
        upload.parts[number] = body
        return 200, b""

    def _sign(
        self, method: str, bucket: Bucket, key: str, seconds: int, headers: dict[str, str], **query: str
    ) -> Signed:
        url = f"memory://{bucket}/{quote(key)}"
        query["expires"] = repr(self._clock.now() + seconds)
        query["signature"] = self._signature(method, url, query, headers)
        return Signed(f"{url}?{urlencode(query)}", headers)

    def _signature(self, method: str, url: str, query: dict[str, str], headers: Mapping[str, str]) -> str:
        text = repr((method, url, sorted(query.items()), sorted(headers.items())))
        return hmac.new(self._secret, text.encode(), hashlib.sha256).hexdigest()

    def _place(self, bucket: Bucket, key: str, data: bytes, etag: str, sha256: str | None) -> None:
        if self.has_random_etags:
            etag = os.urandom(16).hex()
        self._objects[bucket, key] = _Object(data, Head(len(data), etag, sha256), self._clock.now())

    def _find(self, bucket: Bucket, key: str) -> _Object:
        try:
            return self._objects[bucket, key]
        except KeyError:
            raise NotFound(f"there is no object {key} in the {bucket} bucket") from None

    def _upload(self, bucket: Bucket, key: str, upload: str) -> _Upload:
        found = self._uploads.get(upload)
        if found is None or (found.bucket, found.key) != (bucket, key):
            raise NotFound(f"the upload of {key} was already completed or aborted")
        return found


def _encoded(data: Sequence[bytes]) -> str:
    return b64encode(hashlib.sha256(b"".join(data)).digest()).decode()


def _composite(parts: Sequence[bytes]) -> str:
    return f"{_encoded(parts)}-{len(parts)}"
