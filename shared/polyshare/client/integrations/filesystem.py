"""The file system polyshare:// for fsspec, and so for pandas, PyArrow, datasets and others.

pandas.read_csv("polyshare://acme/digits@3/train/digits.csv")
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from fsspec import AbstractFileSystem

from polyshare.client import Client
from polyshare.client.files.remote_file import File
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import split_path
from polyshare.core.domain.listing import ListedFile


class FileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Paths are org/name[@version]/path or uuid/path. Files can only be read, and are verified while they are."""

    protocol = "polyshare"

    def __init__(self, client: Client | None = None, **options: Any) -> None:
        """The default client uses the saved profile."""
        super().__init__(**options)
        self._client = client or Client()
        self._assets: dict[str, _Files] = {}

    def info(self, path: str, **_options: Any) -> dict[str, Any]:
        reference, inner = _split(self._strip_protocol(path))
        return {"name": f"{reference}/{inner}".rstrip("/"), **self._asset(reference).about(inner)}

    def ls(self, path: str, detail: bool = True, **_options: Any) -> list[Any]:
        reference, inner = _split(self._strip_protocol(path))
        asset, above = self._asset(reference), f"{inner}/".lstrip("/")
        if inner in asset.folders:
            paths = [above + name for name in asset.folders[inner]]
            listed = [{"name": f"{reference}/{one}", **asset.about(one)} for one in paths]
        else:
            listed = [self.info(path)]
        return listed if detail else [one["name"] for one in listed]

    def _open(self, path: str, mode: str = "rb", **_options: Any) -> File:
        if mode != "rb":
            raise PermissionError("assets never change: register a new version instead")
        reference, inner = _split(self._strip_protocol(path))
        asset = self._asset(reference)
        if inner not in asset.files:
            raise FileNotFoundError(path)
        return self._client.open(asset.document, asset.files[inner])

    def _asset(self, reference: str) -> _Files:
        """The asset's files, checked against the ledger. Versions, aliases and revocations are looked up each time."""
        status = self._client.status(reference)
        known = self._assets.get(reference)
        is_withdrawn = status.revoked or status.sources_revoked or status.erased
        if known is None or known.document.id != status.id or is_withdrawn or not known.files:
            document = self._client.checked_document(reference)
            document.refuse_revoked(reference)
            known = self._assets[reference] = _Files(document, self._client.files(document))
        return known


class _Files:
    """The files of an asset by path, and the names in each folder."""

    def __init__(self, document: AssetDocument, listing: Iterable[ListedFile]) -> None:
        self.document = document
        self.files = {file.path: file for file in listing}
        self.folders: dict[str, dict[str, None]] = {"": {}}
        for path in self.files:
            above, _, name = path.rpartition("/")
            while above not in self.folders:
                self.folders[above] = {name: None}
                above, _, name = above.rpartition("/")
            self.folders[above][name] = None

    def about(self, path: str) -> dict[str, Any]:
        """The size and type of a file or folder, and a file's SHA-256, for fsspec. Raises FileNotFoundError."""
        file = self.files.get(path)
        if file is None:
            if path not in self.folders:
                raise FileNotFoundError(path)
            return {"size": 0, "type": "directory"}
        return {"size": file.size, "type": "file", "sha256": file.sha256}


def _split(path: str) -> tuple[str, str]:
    reference, inner = split_path(path)
    if reference.endswith("/"):
        raise FileNotFoundError(f"{path}: write polyshare://org/name@version/path or polyshare://UUID/path")
    return reference, inner
