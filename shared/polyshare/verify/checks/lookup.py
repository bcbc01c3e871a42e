"""The part of a client that verification uses to find documents. The registry's answers are untrusted."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from polyshare.core import api
    from polyshare.core.domain.listing import FileList
    from polyshare.core.domain.trust_root import TrustRoot


class ProfileLike(Protocol):
    """The part of `polyshare.client.Profile` that verification uses."""

    @property
    def rpc(self) -> str | None: ...

    def trust_root(self) -> TrustRoot | None: ...


class DocumentSource(Protocol):
    @property
    def profile(self) -> ProfileLike: ...

    def trusted(self) -> ProfileLike: ...

    def document(self, ref: str) -> api.AssetDocument: ...

    def files(self, ref: api.AssetDocument) -> FileList: ...

    def list(self, *, sha256: str) -> api.Listing: ...

    def by_content(self, content_root: bytes) -> api.Listing: ...
