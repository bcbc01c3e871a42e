"""Parses POLYSHARE_STORE_URL, which selects an object store in Azure or in Google Cloud."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Literal
from urllib.parse import unquote

from polyshare.errors import Misconfigured

_NAME = r"(?P<name>[a-z0-9][a-z0-9_.-]{0,54})"  # a bucket's name has up to 63 characters, with its suffix
_ENDPOINT = r"/?(\?endpoint=(?P<endpoint>https?://[^\s?#&@]+))?"
_AZURE = re.compile(rf"az://(?P<account>[a-z0-9]{{3,24}})/{_NAME}{_ENDPOINT}")
_GOOGLE = re.compile(rf"gs://{_NAME}{_ENDPOINT}")


@dataclass(frozen=True, slots=True)
class StoreUrl:
    """The buckets `name`-blobs, `name`-journal and `name`-inbox at the service with this `endpoint`."""

    cloud: Literal["azure", "google"]
    name: str
    endpoint: str
    account: str = ""  # Azure's storage account

    @classmethod
    def parse(cls, url: str) -> StoreUrl:
        """Reads the URL. Raises Misconfigured without quoting the URL, because somebody may have put a secret in it."""
        if found := _AZURE.fullmatch(unquote(url)):
            endpoint = found["endpoint"] or f"https://{found['account']}.blob.core.windows.net"
            return cls("azure", found["name"], endpoint.rstrip("/"), found["account"])
        if found := _GOOGLE.fullmatch(unquote(url)):
            endpoint = found["endpoint"] or "https://storage.googleapis.com"
            return cls("google", found["name"], endpoint.rstrip("/"))
        raise Misconfigured(
            "POLYSHARE_STORE_URL must have the form az://ACCOUNT/NAME or gs://NAME, in lower case, and can end in"
            " ?endpoint=URL. For an S3 store, set POLYSHARE_S3_ENDPOINT instead (see docs/stores.md)"
        )
