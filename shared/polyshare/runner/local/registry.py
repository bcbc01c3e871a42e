"""The methods of `polyshare.Client` that a job on the user's machine calls. The runner doesn't import the client."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from polyshare.core.api import AssetDocument, FileDocument


class Login(Protocol):
    """The registry's address, and the user's name there."""

    @property
    def url(self) -> str: ...

    @property
    def user(self) -> str | None: ...


class RegistryClient(Protocol):
    """A source of documents and verified files. `Client` documents these methods."""

    @property
    def profile(self) -> Login: ...

    def document(self, ref: str) -> AssetDocument: ...

    def checked_document(self, ref: str | AssetDocument, *, proven: bool = True) -> AssetDocument: ...

    def translation(self, ref: str | AssetDocument) -> AssetDocument | None: ...

    def work_files(self, ref: str) -> Sequence[FileDocument]: ...

    def fetch(
        self, ref: str | AssetDocument, folder: Path, *, part: str = "main", allow_revoked: bool = False
    ) -> object: ...
