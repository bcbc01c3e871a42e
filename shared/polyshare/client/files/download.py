"""Downloads an asset's files in parallel, into a folder for incomplete files. Each part is verified as it streams.

Large files come in parts, and small files can come from packs, which are tar files. A resumed download keeps the valid
parts of its incomplete files. A download that replaces a file reuses that file's unchanged parts.
"""

from __future__ import annotations

import hashlib
import os
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import IO

from polyshare.client.calls.cache import Cache
from polyshare.client.calls.endpoint import Endpoint, segment
from polyshare.client.files.transfer import expected_parts, get_part
from polyshare.core.api import AskDownloadUrls, AssetDocument, DownloadUrl, DownloadUrls, WorkFiles
from polyshare.core.disk.hashing import OnBytes, read_small
from polyshare.core.disk.packs import runs
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.hashing import part_range
from polyshare.core.domain.listing import Contents, FileList, ListedFile
from polyshare.core.domain.manifest import LIST, pack_path
from polyshare.core.transport.pool import STREAMS, Transfers, batches
from polyshare.core.transport.retry import renewing
from polyshare.errors import Conflict, Mismatch, Unavailable
from polyshare.verify.document import check_listing, files_of, manifest_of

_MAX_URLS = 500
_MAX_BYTES = 256 * 1024 * 1024
_AT_ONCE = 8 * 1024 * 1024  # bytes of packs for one request for URLs
_PATIENCE = 30.0
_OPEN = os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)  # Windows has only O_BINARY


def open_listing(
    endpoint: Endpoint, document: AssetDocument, part: str = "main", cache: Cache | None = None
) -> FileList:
    """The files of an asset, checked against its document. A long list is downloaded first. Raises Mismatch."""
    if part == "work":  # no document lists these files
        work = endpoint.call("GET", "fetch_asset", segment(document.id) + "/work", WorkFiles)
        return FileList.of(manifest_of(work.files))
    manifest = manifest_of(files_of(document, part))
    listed = next((entry for entry in manifest.entries if entry.path == LIST), None)
    if listed is None:
        return FileList.of(manifest)
    file = tempfile.TemporaryFile(prefix="polyshare-", buffering=0)  # noqa: SIM115 - the list reads it
    if not (cache and cache.copy(listed.digest.sha256.hex(), file)):
        file.truncate(0)
        (signed,) = ask_urls(endpoint, document.id, [LIST], part, allow_revoked=True)  # the list is part of the record
        parts = expected_parts(listed.digest, [bytes.fromhex(one) for one in signed.parts])
        for number, sha256 in enumerate(parts, 1):
            get_part(endpoint.connections, signed.url, signed.headers, file, listed.size, number, sha256, LIST)
        if cache and cache.make_room(listed.size):
            file.seek(0)
            cache.add(listed.digest.sha256.hex(), file)
    listing = FileList.read(file)
    if part == "main":
        check_listing(document, listing)
    else:  # the root of a source covers the list itself
        Contents.of(manifest, listing)
    return listing


def ask_urls(
    endpoint: Endpoint, asset: str, paths: list[str], part: str = "main", *, allow_revoked: bool
) -> list[DownloadUrl]:
    """Signed URLs of files or packs."""
    body = AskDownloadUrls(paths=paths, part=part, allow_revoked=allow_revoked)
    answer = endpoint.call("POST", "fetch_asset", segment(asset) + "/urls", DownloadUrls, body, patience=_PATIENCE)
    if len(answer.urls) != len(paths):
        raise Unavailable(f"fetch_asset answered {len(answer.urls)} URLs for {len(paths)} files")
    return answer.urls


Pack = tuple[str, list[ListedFile]]  # its path, and some or all of its files


class StoredPart:
    """Access to the stored objects of one group of an asset's files (`part`), such as "main" or "report".

    It also reads a revoked asset: `fetch_asset` checks for revocations before and after the download.
    """

    def __init__(self, endpoint: Endpoint, asset: str, part: str = "main") -> None:
        self.endpoint, self.asset, self.part = endpoint, asset, part
        self._unpacking = threading.Semaphore(3)  # more threads would only wait for each other

    def ask(self, paths: list[str]) -> list[DownloadUrl]:
        return ask_urls(self.endpoint, self.asset, paths, self.part, allow_revoked=True)

    def signed(self, files: Iterable[ListedFile]) -> Iterator[list[tuple[ListedFile, DownloadUrl]]]:
        """The files with their URLs, in batches that can be transferred before the URLs expire."""
        for batch in batches(files, lambda file: file.size, max_items=_MAX_URLS, max_weight=_MAX_BYTES):
            yield list(zip(batch, self.ask([file.path for file in batch]), strict=True))

    def receive(
        self,
        path: str,
        signed: DownloadUrl,
        target: IO[bytes],
        size: int,
        number: int,
        sha256: bytes | None,
        on_bytes: OnBytes = lambda count: None,
        offset: int = 0,
    ) -> None:
        """As `get_part`. An expired URL is renewed in place, for the other parts too."""
        connections = self.endpoint.connections

        def get(current: DownloadUrl) -> None:
            get_part(
                connections, current.url, current.headers, target, size, number, sha256, path, on_bytes, offset=offset
            )

        def renew() -> DownloadUrl:
            (renewed,) = self.ask([path])
            signed.url, signed.headers = renewed.url, renewed.headers
            return signed

        renewing(get, signed, renew)

    def unpack(
        self, pack: Pack, signed: DownloadUrl, buffer: IO[bytes], take: Callable[[ListedFile, bytes], None]
    ) -> None:
        """Download files of a pack through a temporary file, and pass each to `take`, unchecked."""
        path, files = pack
        for start, length, run in runs((file.offset, file.size, file) for file in files):
            if length:  # HTTP has no empty ranges
                self.receive(path, signed, buffer, length, 1, None, offset=start)
            with self._unpacking:
                for position, file in run:
                    buffer.seek(position)
                    take(file, buffer.read(file.size))


def pack_batches(files: Iterable[ListedFile]) -> Iterator[list[Pack]]:
    """Group the packed files by pack, and the packs into batches that each need one request for URLs."""
    by_pack = groupby((file for file in files if file.pack is not None), lambda file: file.pack or 0)
    packs = ((pack_path(number), list(members)) for number, members in by_pack)
    return batches(packs, _weigh, max_items=_MAX_URLS, max_weight=_AT_ONCE)


def staged(partial: Path, file: ListedFile) -> str:
    """The path in the folder `partial` where a file is downloaded, and stays until all other files are complete."""
    name = hashlib.sha256(f"sha256:{file.sha256}/{file.size}/{file.path}".encode()).hexdigest()[:32]
    return f"{partial}/{name}"


class Download:
    """Downloads files to their `staged` paths in `partial`. `folder` has the files that they will replace."""

    def __init__(self, remote: StoredPart, folder: Path, partial: Path, progress: Progress) -> None:
        self.remote, self.folder, self.partial, self.progress = remote, folder, partial, progress

    def run(self, wanted: Sequence[ListedFile]) -> None:
        if any(file.pack is not None for file in wanted):
            begun = {f"{self.partial}/{name}" for name in os.listdir(self.partial)}
            wanted = [file for file in wanted if not self._is_unpacked(file, begun)]
        self.progress.begin("fetching", sum(file.size for file in wanted))
        with Transfers(self.remote.endpoint.connections) as transfers:
            for some in pack_batches(wanted):
                transfers.submit(partial(self._unpack, some))
                transfers.drain(2 * STREAMS)
            for batch in self.remote.signed(file for file in wanted if file.pack is None):
                for listed, signed in batch:
                    file = _File(self, listed, signed)
                    for part in range(1, listed.digest.parts + 1):
                        transfers.submit(file.download(part))
                transfers.drain(2 * STREAMS)
        self.progress.end()

    def _is_unpacked(self, file: ListedFile, begun: Set[str]) -> bool:
        """Whether an interrupted download has already extracted this file from its pack, with the right content."""
        if file.pack is None or (place := staged(self.partial, file)) not in begun or os.path.islink(place):
            return False
        data = read_small(place, file.size)
        return data is not None and hashlib.sha256(data).hexdigest() == file.sha256

    def _unpack(self, packs: Sequence[Pack]) -> None:
        with tempfile.TemporaryFile(dir=self.partial, buffering=0) as buffer:
            for pack, signed in zip(packs, self.remote.ask([path for path, _ in packs]), strict=True):
                self.remote.unpack(pack, signed, buffer, self._write)

    def _write(self, file: ListedFile, data: bytes) -> None:
        if hashlib.sha256(data).hexdigest() != file.sha256:
            raise Mismatch(f"the store sent wrong bytes for {file.path}")
        _write_small(staged(self.partial, file), data)
        self.progress.advance(file.size)


def _weigh(pack: Pack) -> int:
    return sum(file.size for file in pack[1])


class _File:
    """A file being downloaded. Parts arrive in any order."""

    def __init__(self, fetch: Download, file: ListedFile, signed: DownloadUrl) -> None:
        entry, target = file.entry, fetch.folder / file.path
        self.fetch, self.entry, self.target, self.signed = fetch, entry, target, signed
        self.expected = expected_parts(entry.digest, [bytes.fromhex(part) for part in signed.parts])
        self.partial = Path(staged(fetch.partial, file))
        self.begun = self.partial.exists()
        self.replaces = entry.digest.parts > 1 and target.is_file()
        os.close(os.open(self.partial, _OPEN, 0o666))
        self.identity = self.partial.stat()
        self.lock = threading.Lock()
        self.there: set[int] = set()  # parts on disk
        self.whole, self.hashed, self.hashing = hashlib.sha256(), 0, False  # `whole` covers the first `hashed` parts

    def download(self, number: int) -> Callable[[], None]:
        def download() -> None:
            sha256 = self.expected[number - 1]
            with self.partial.open("r+b", buffering=0) as file:
                if not os.path.samestat(os.fstat(file.fileno()), self.identity):  # some locks hold on one machine only
                    raise Conflict(f"another machine is downloading {self.target}: try again")
                if (self.begun and _is_valid(file, self.entry.size, number, sha256)) or self.reuse(file, number):
                    self.fetch.progress.advance(part_range(self.entry.size, number)[1])
                else:
                    path, size, advance = self.entry.path, self.entry.size, self.fetch.progress.advance
                    self.fetch.remote.receive(path, self.signed, file, size, number, sha256, advance)
            if self.add(number):
                if self.entry.digest.parts > 1 and self.whole.digest() != self.entry.digest.sha256:
                    self.partial.unlink()
                    raise Mismatch(f"{self.entry.path} does not have its registered SHA-256: tell its owner")
                os.truncate(self.partial, self.entry.size)

        return download

    def reuse(self, file: IO[bytes], number: int) -> bool:
        """Copy a part from the old file that this download replaces. Returns False unless that part is unchanged."""
        if not self.replaces:
            return False
        size, sha256 = self.entry.size, self.expected[number - 1]
        with self.target.open("rb") as old:
            if not _is_valid(old, size, number, sha256):
                return False
            file.seek(part_range(size, number)[0])
            for block in _blocks(old, size, number):
                file.write(block)
        return _is_valid(file, size, number, sha256)

    def add(self, number: int) -> bool:
        """Note that a part is on disk, and hash the parts in order. Returns whether all parts are now hashed."""
        with self.lock:
            self.there.add(number)
            if self.hashing:
                return False
            self.hashing = True
        while True:
            with self.lock:
                if self.hashed + 1 not in self.there:
                    self.hashing = False
                    return self.hashed == self.entry.digest.parts
            if self.entry.digest.parts > 1:
                with self.partial.open("rb", buffering=0) as file:
                    hash_part(file, self.entry.size, self.hashed + 1, self.whole)
            self.hashed += 1


def _is_valid(file: IO[bytes], size: int, number: int, sha256: bytes) -> bool:
    """Whether part `number` of a file on disk has this SHA-256."""
    state = hashlib.sha256()
    hash_part(file, size, number, state)
    return state.digest() == sha256


def hash_part(file: IO[bytes], size: int, number: int, state: hashlib._Hash) -> None:
    """Add a part of a file to a hash."""
    for block in _blocks(file, size, number):
        state.update(block)


def _blocks(file: IO[bytes], size: int, number: int) -> Iterator[bytes]:
    start, length = part_range(size, number)
    file.seek(start)
    while length and (block := file.read(min(length, 1024 * 1024))):
        yield block
        length -= len(block)


def _write_small(path: str, data: bytes) -> None:
    """Like Path.write_bytes, in half the time: there can be millions of files."""
    file = os.open(path, _OPEN | os.O_TRUNC, 0o666)
    try:
        while data:
            data = data[os.write(file, data) :]
    finally:
        os.close(file)
