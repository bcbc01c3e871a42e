"""An inbox on Azurite, Microsoft's emulator of Azure Blob Storage."""

from __future__ import annotations

import base64
import hashlib
import hmac
import http.client
from dataclasses import dataclass
from email.utils import formatdate
from urllib.parse import quote, urlsplit

from harness.servers.stores import ACCOUNT, ACCOUNT_KEY
from polyshare.registry.store.inbox import CloudInbox


@dataclass(frozen=True)
class Azure:
    """Azurite, with the Blob service requests that obstore lacks."""

    endpoint: str

    def container(self, name: str) -> None:
        assert self._put(f"/{ACCOUNT}/{name}", "restype=container", {}, b"") == 201

    def put(self, container: str, key: str, data: bytes) -> None:
        assert self._put(f"/{ACCOUNT}/{container}/{quote(key)}", "", {"x-ms-blob-type": "BlockBlob"}, data) == 201

    def _put(self, path: str, query: str, headers: dict[str, str], data: bytes) -> int:
        headers = headers | {"x-ms-date": formatdate(usegmt=True), "x-ms-version": "2021-08-06"}
        named = "".join(f"{name}:{headers[name]}\n" for name in sorted(headers))
        resource = f"/{ACCOUNT}{path}" + "".join(f"\n{pair.replace('=', ':')}" for pair in query.split("&") if pair)
        unused = "\n" * 9
        text = f"PUT\n\n\n{len(data) or ''}{unused}{named}{resource}"
        signature = base64.b64encode(
            hmac.new(base64.b64decode(ACCOUNT_KEY), text.encode(), hashlib.sha256).digest()
        ).decode()
        headers["authorization"] = f"SharedKey {ACCOUNT}:{signature}"
        connection = http.client.HTTPConnection(urlsplit(self.endpoint).netloc, timeout=20)
        connection.request("PUT", f"{path}?{query}".rstrip("?"), data, headers)
        status = connection.getresponse().status
        connection.close()
        return status

    def inbox(self, container: str, **changes: str) -> CloudInbox:
        config = {"account_name": ACCOUNT, "account_key": ACCOUNT_KEY, "endpoint": self.endpoint} | changes
        return CloudInbox(f"az://{container}", config=config, client_options={"allow_http": True})
