"""Presign S3 requests (AWS Signature Version 4 in the query string) with the standard library.

botocore can do this too, but is slow to import and slow for datasets of many files. tests/ports/test_store_sign.py
checks that both create the same URLs.
"""

from __future__ import annotations

import hashlib
import hmac
import time
from collections.abc import Callable, Mapping
from functools import lru_cache
from urllib.parse import quote, urlsplit

from polyshare.registry.store.keys import AccessKey

_ALGORITHM = "AWS4-HMAC-SHA256"
_LONGEST = 7 * 86_400  # seconds, AWS's limit
_DEFAULT_PORTS = {"http": ":80", "https": ":443"}


class UrlSigner:
    """Signs path-style requests to one endpoint with the current key.

    Source of the rules: "Authenticating Requests: Using Query Parameters" of the Amazon S3 API reference.
    """

    def __init__(self, endpoint: str, region: str, key: Callable[[], AccessKey]) -> None:
        self._endpoint = endpoint.rstrip("/")
        self._host = _host_header(self._endpoint)
        self._base = urlsplit(self._endpoint).path
        self._region, self._key = region, key
        self._signing_key = lru_cache(maxsize=2)(lambda secret, day: _signing_key(secret, day, region))

    def __repr__(self) -> str:
        return f"UrlSigner({self._endpoint!r}, {self._region!r})"

    def url(
        self,
        method: str,
        bucket: str,
        key: str,
        *,
        seconds: int,
        headers: Mapping[str, str] | None = None,
        query: Mapping[str, str] | None = None,
        now: float | None = None,
    ) -> str:
        """A URL that permits this request, with exactly these headers, for `seconds`."""
        credentials = self._key()
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now))
        signed = {"host": self._host, **{name.lower(): value.strip() for name, value in (headers or {}).items()}}
        names = ";".join(sorted(signed))
        scope = f"{stamp[:8]}/{self._region}/s3/aws4_request"
        parameters = {
            **(query or {}),
            "X-Amz-Algorithm": _ALGORITHM,
            "X-Amz-Credential": f"{credentials.access}/{scope}",
            "X-Amz-Date": stamp,
            "X-Amz-Expires": str(max(1, min(seconds, _LONGEST))),
            "X-Amz-SignedHeaders": names,
            **({"X-Amz-Security-Token": credentials.token} if credentials.token else {}),
        }
        path = f"{self._base}/{quote(bucket, safe='-._~')}/{quote(key, safe='/-._~')}"
        pairs = sorted((quote(name, safe="-._~"), quote(value, safe="-._~")) for name, value in parameters.items())
        search = "&".join(f"{name}={value}" for name, value in pairs)
        lines = "".join(f"{name}:{signed[name]}\n" for name in sorted(signed))
        canonical = f"{method}\n{path}\n{search}\n{lines}\n{names}\nUNSIGNED-PAYLOAD"
        text = f"{_ALGORITHM}\n{stamp}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        signature = hmac.new(
            self._signing_key(credentials.secret, stamp[:8]), text.encode(), hashlib.sha256
        ).hexdigest()
        return f"{urlsplit(self._endpoint).scheme}://{self._host}{path}?{search}&X-Amz-Signature={signature}"


def _host_header(endpoint: str) -> str:
    """The host as HTTP clients send it: in lower case, and without the scheme's default port."""
    parts = urlsplit(endpoint)
    return parts.netloc.lower().removesuffix(_DEFAULT_PORTS.get(parts.scheme, ""))


def _signing_key(secret_key: str, day: str, region: str) -> bytes:
    key = f"AWS4{secret_key}".encode()
    for step in (day, region, "s3", "aws4_request"):
        key = hmac.new(key, step.encode(), hashlib.sha256).digest()
    return key
