"""Download an asset's files in parallel. Each part is verified as it streams; complete files move into place.

A resumed download hashes the parts of its incomplete files and keeps valid ones. So does one that replaces a file.
"""

from __future__ import annotations

import hashlib
import os
import secrets
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import BinaryIO

from polyshare.api import AskDownloadUrls, AssetDocument, DownloadUrl, DownloadUrls
from polyshare.client.endpoint import Endpoint, segment
from polyshare.client.files.cache import Cache
from polyshare.client.files.transfers import STREAMS, Transfers, batches
from polyshare.domain.hashing import part_range
from polyshare.domain.listing import Contents, Listed, Listing
from polyshare.domain.manifest import LIST, Entry, pack_path
from polyshare.errors import Conflict, Mismatch, Unavailable
from polyshare.transport.packs import runs
from polyshare.transport.progress import Progress
from polyshare.transport.transfer import Expired, expected_parts, get_part
from polyshare.verify.document import check_listing, files_of, manifest_of

_MAX_URLS = 500
_MAX_BYTES = 256 * 1024 * 1024
_AT_ONCE = 8 * 1024 * 1024  # bytes of packs for one request for URLs
_PATIENCE = 30.0
_OPEN = os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)  # Windows has the last only


def open_listing(
    endpoint: Endpoint, document: AssetDocument, part: str = "main", cache: Cache | None = None
) -> Listing:
    """The files of an asset, checked against its document. A long list is downloaded first. Raises Mismatch."""
    manifest = manifest_of(files_of(document, part))
    listed = next((entry for entry in manifest.entries if entry.path == LIST), None)
    if listed is None:
        return Listing.of(manifest)
    file = tempfile.TemporaryFile(prefix="polyshare-", buffering=0)  # noqa: SIM115 - the list reads it
    if not (cache and cache.copy(listed.digest.sha256.hex(), file)):
        file.truncate(0)
        (signed,) = ask_urls(endpoint, document.id, [LIST], part)
        parts = expected_parts(listed.digest, [bytes.fromhex(one) for one in signed.parts])
        for number, sha256 in enumerate(parts, 1):
            get_part(endpoint.connections, signed.url, signed.headers, file, listed.size, number, sha256, LIST)
        if cache and cache.make_room(listed.size):
            file.seek(0)
            cache.add(listed.digest.sha256.hex(), file)
    listing = Listing.read(file)
    if part == "main":
        check_listing(document, listing)
    else:  # the root of a source covers the list itself
        Contents.of(manifest, listing)
    return listing


def ask_urls(endpoint: Endpoint, asset: str, paths: list[str], part: str = "main") -> list[DownloadUrl]:
    """Signed URLs of files or packs."""
    body = AskDownloadUrls(paths=paths, part=part)
    answer = endpoint.call("POST", "fetch_asset", segment(asset) + "/urls", DownloadUrls, body, patience=_PATIENCE)
    if len(answer.urls) != len(paths):
        raise Unavailable(f"fetch_asset answered {len(answer.urls)} URLs for {len(paths)} files")
    return answer.urls


class Download:
    """Files of one part of an asset, to a folder whose subfolders exist. Incomplete ones are in `partial`."""

    def __init__(
        self, endpoint: Endpoint, asset: str, part: str, folder: Path, partial: Path, progress: Progress
    ) -> None:
        self.endpoint, self.asset, self.part, self.folder, self.progress = endpoint, asset, part, folder, progress
        self.partial = partial
        self.unpacking = threading.Semaphore(3)  # more threads would only wait for each other

    def run(self, wanted: Sequence[Listed]) -> None:
        self.progress.begin("fetching", sum(file.size for file in wanted))
        alone = [file.entry for file in wanted if file.pack is None]
        by_pack = groupby((file for file in wanted if file.pack is not None), lambda file: file.pack or 0)
        packs = ((pack_path(number), list(files)) for number, files in by_pack)
        with Transfers(self.endpoint.connections) as transfers:
            for some in batches(packs, _weigh, max_items=_MAX_URLS, max_weight=_AT_ONCE):
                transfers.submit(partial(self.unpack, some))
                transfers.drain(2 * STREAMS)
            for batch in batches(alone, lambda entry: entry.size, max_items=_MAX_URLS, max_weight=_MAX_BYTES):
                for entry, signed in zip(batch, self.ask([entry.path for entry in batch]), strict=True):
                    file = _File(self, entry, self.folder / entry.path, signed)
                    for part in range(1, entry.digest.parts + 1):
                        transfers.submit(file.download(part))
                transfers.drain(2 * STREAMS)
        self.progress.end()

    def unpack(self, packs: Sequence[tuple[str, list[Listed]]]) -> None:
        """Download some or all files of each pack."""
        temporary = f"{self.partial}/pack-{secrets.token_hex(8)}"
        with tempfile.TemporaryFile(dir=self.partial, buffering=0) as target:
            for (pack, files), signed in zip(packs, self.ask([pack for pack, _ in packs]), strict=True):
                for start, length, run in runs((file.offset, file.size, file) for file in files):
                    if length:  # HTTP has no empty ranges
                        self.receive(target, pack, signed, start, length)
                    with self.unpacking:
                        for position, file in run:
                            target.seek(position)
                            data = target.read(file.size)
                            if hashlib.sha256(data).hexdigest() != file.sha256:
                                raise Mismatch(f"the store sent wrong bytes for {file.path}")
                            _write_small(temporary, data)
                            os.replace(temporary, f"{self.folder}/{file.path}")
                            self.progress.advance(file.size)

    def receive(self, target: BinaryIO, pack: str, signed: DownloadUrl, start: int, length: int) -> None:
        """Download a range of a pack to the beginning of `target`."""
        for attempt in range(3):
            try:
                connections, headers = self.endpoint.connections, signed.headers
                get_part(connections, signed.url, headers, target, length, 1, None, pack, offset=start)
                return
            except Expired:
                if attempt == 2:
                    raise
                (signed,) = self.ask([pack])

    def ask(self, paths: list[str]) -> list[DownloadUrl]:
        return ask_urls(self.endpoint, self.asset, paths, self.part)


def _weigh(pack: tuple[str, list[Listed]]) -> int:
    return sum(file.size for file in pack[1])


class _File:
    """A file being downloaded. Parts arrive in any order; the last one moves the file into place."""

    def __init__(self, fetch: Download, entry: Entry, target: Path, signed: DownloadUrl) -> None:
        self.fetch, self.entry, self.target, self.signed = fetch, entry, target, signed
        self.expected = expected_parts(entry.digest, [bytes.fromhex(part) for part in signed.parts])
        name = hashlib.sha256(f"{entry.digest}/{entry.size}/{entry.path}".encode()).hexdigest()[:32]
        self.partial = fetch.partial / name
        self.begun = self.partial.exists()
        self.replaces = entry.digest.parts > 1 and target.is_file()
        os.close(os.open(self.partial, _OPEN, 0o666))
        self.identity = self.partial.stat()
        self.lock = threading.Lock()
        self.there: set[int] = set()  # parts on disk
        self.whole, self.hashed, self.hashing = hashlib.sha256(), 0, False  # the first `hashed` parts

    def download(self, number: int) -> Callable[[], None]:
        def download() -> None:
            sha256 = self.expected[number - 1]
            with self.partial.open("r+b", buffering=0) as file:
                if not os.path.samestat(os.fstat(file.fileno()), self.identity):  # some locks hold on one machine only
                    raise Conflict(f"another machine is downloading {self.target}: try again")
                if (self.begun and _is_valid(file, self.entry.size, number, sha256)) or self.reuse(file, number):
                    self.fetch.progress.advance(part_range(self.entry.size, number)[1])
                else:
                    self.receive(file, number, sha256)
            if self.add(number):
                if self.entry.digest.parts > 1 and self.whole.digest() != self.entry.digest.sha256:
                    self.partial.unlink()
                    raise Mismatch(f"{self.entry.path} does not have its registered SHA-256: tell its owner")
                os.truncate(self.partial, self.entry.size)
                self.partial.replace(self.target)

        return download

    def reuse(self, file: BinaryIO, number: int) -> bool:
        """Take a part from the file that this one replaces, if it is the same there."""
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
        """Note that a part is on disk, and hash the parts in order; returns whether that was the last one."""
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

    def receive(self, file: BinaryIO, number: int, sha256: bytes) -> None:
        for attempt in range(3):
            try:
                get_part(
                    self.fetch.endpoint.connections,
                    self.signed.url,
                    self.signed.headers,
                    file,
                    self.entry.size,
                    number,
                    sha256,
                    self.entry.path,
                    self.fetch.progress.advance,
                )
                return
            except Expired:
                if attempt == 2:
                    raise
                self.signed = self.fetch.ask([self.entry.path])[0]


def _is_valid(file: BinaryIO, size: int, number: int, sha256: bytes) -> bool:
    """Check a part that is on disk."""
    state = hashlib.sha256()
    hash_part(file, size, number, state)
    return state.digest() == sha256


def hash_part(file: BinaryIO, size: int, number: int, state: hashlib._Hash) -> None:
    """Add a part of a file to a hash."""
    for block in _blocks(file, size, number):
        state.update(block)


def _blocks(file: BinaryIO, size: int, number: int) -> Iterator[bytes]:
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
