"""A seekable file of an asset, for `Client.open`. It downloads parts of 16 MiB on demand, and verifies each first."""

from __future__ import annotations

import hashlib
import io
import os
import tempfile

from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.files.download import ask_urls, hash_part
from polyshare.client.files.transfer import expected_parts, get_part
from polyshare.core.api import DownloadUrl
from polyshare.core.domain.hashing import part_range, part_size
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import pack_path
from polyshare.core.transport.retry import renewing
from polyshare.errors import Mismatch


class File(io.BufferedReader):
    """A file of an asset, open for reading."""

    raw: RawFile

    @property
    def size(self) -> int:
        """Its length, which fsspec asks for."""
        return self.raw.size


class RawFile(io.RawIOBase):
    """A file for reading. Its parts are kept in a temporary file until it is closed."""

    def __init__(self, endpoint: Endpoint, asset: str, file: ListedFile, *, allow_revoked: bool) -> None:
        self._allow_revoked = allow_revoked
        self._endpoint, self._asset, self._position = endpoint, asset, 0
        self._entry, self._offset = file.entry, file.offset
        self._object = file.path if file.pack is None else pack_path(file.pack)
        self._signed = self._sign()
        self._expected = expected_parts(self._entry.digest, [bytes.fromhex(part) for part in self._signed.parts])
        self._begin()
        self.name = file.path

    def _begin(self) -> None:
        self._file = tempfile.TemporaryFile(prefix="polyshare-", buffering=0)  # noqa: SIM115 - closed with this one
        self._there: set[int] = set()
        self._whole, self._hashed = hashlib.sha256(), 0  # the first `_hashed` parts
        self._process = os.getpid()

    @property
    def size(self) -> int:
        return self._entry.size

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        start = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.size}[whence]
        if start + offset < 0:
            raise ValueError(f"negative seek position {start + offset}")
        self._position = start + offset
        return self._position

    def readinto(self, buffer: object) -> int:
        into = memoryview(buffer).cast("B")  # type: ignore[arg-type]
        number = self._position // part_size(self.size) + 1
        start, length = part_range(self.size, number)
        count = min(len(into), start + length - self._position)
        if count <= 0:
            return 0
        if self._process != os.getpid():  # a fork, such as a worker of a DataLoader: it would share the file's position
            self._begin()
        if number not in self._there:
            self._fetch(number)
        self._check_whole()
        self._file.seek(self._position)
        read: int = self._file.readinto(into[:count])
        self._position += read
        return read

    def close(self) -> None:
        if not self.closed:
            self._file.close()
        super().close()

    def _fetch(self, number: int) -> None:
        connections, sha256, path = self._endpoint.connections, self._expected[number - 1], self._entry.path

        def get(signed: DownloadUrl) -> None:
            self._signed = signed  # a renewed URL serves the other parts too
            url, headers = signed.url, signed.headers
            get_part(connections, url, headers, self._file, self.size, number, sha256, path, offset=self._offset)

        renewing(get, self._signed, self._sign)
        self._there.add(number)

    def _check_whole(self) -> None:
        """Raises Mismatch if all parts are there, and together don't have the registered SHA-256."""
        if self._entry.digest.parts == 1:
            return
        while self._hashed + 1 in self._there:
            self._hashed += 1
            hash_part(self._file, self.size, self._hashed, self._whole)
        if self._hashed == self._entry.digest.parts and self._whole.digest() != self._entry.digest.sha256:
            raise Mismatch(f"{self._entry.path} does not have its registered SHA-256: tell its owner")

    def _sign(self) -> DownloadUrl:
        return ask_urls(self._endpoint, self._asset, [self._object], allow_revoked=self._allow_revoked)[0]
