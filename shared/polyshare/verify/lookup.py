"""The part of a client that verification uses to find documents. The registry's answers are untrusted."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from polyshare import api
    from polyshare.client import Profile
    from polyshare.domain.listing import Listing


class Registry(Protocol):
    @property
    def profile(self) -> Profile: ...

    def trusted(self) -> Profile: ...

    def document(self, ref: str) -> api.AssetDocument: ...

    def files(self, ref: api.AssetDocument) -> Listing: ...

    def list(self, *, sha256: str) -> api.Listing: ...

    def by_content(self, content_root: bytes) -> api.Listing: ...
